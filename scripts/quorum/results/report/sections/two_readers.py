"""How the default consensus has combined the masks of cases with two readers."""

import math
from collections.abc import Iterator

import pandas as pd

from quorum.agreement.consensus import MAJORITY
from quorum.agreement.two_readers import AVERAGE, UNION, describe_pairs
from quorum.agreement.voting import reader_indices
from quorum.data.samples.shards import SampleSet
from quorum.results.report import SECTIONS, TWO_READERS_LINES
from quorum.results.report.section import Content, File, Section

# Each examined case is averaged again. The voxels are those of 25 CTs.
_MAX_EXAMINED = 200
_MAX_EXAMINED_VOX = 2e9


@SECTIONS.register
class TwoReaders(Section):
    """Which structures have two readers' average as their reference, and which their union."""

    title = "The consensus of two readers"
    pages = {"readers": 25}

    def build(self) -> Content | None:
        """Return the same note for the page and for the console."""
        samples = self.inputs.samples
        if samples is None or self.inputs.study.consensus != MAJORITY or self.terms.object_kind:
            return None
        paired = [index for index in range(len(samples)) if _paired_structures(samples, index)]
        num_vox = samples.size_vox[paired].prod(axis=1, dtype=float).sum()
        step = math.ceil(max(1, len(paired) / _MAX_EXAMINED, num_vox / _MAX_EXAMINED_VOX))
        examined = paired[::step]
        rows = [row for index in examined for row in _rows(samples, index)]
        note = describe_pairs(pd.DataFrame(rows, columns=["structure", "pair_consensus"]))
        if not note:
            return None
        if step > 1:
            note += f" This was examined in {len(examined)} of {len(paired)} cases."
        return Content(values={"note": note}, files=[File(TWO_READERS_LINES, f"{note}\n")])


def _paired_structures(samples: SampleSet, index: int) -> list[int]:
    """Return the structures of a sample that exactly two people labelled."""
    if samples.num_readers[index] < 2:
        return []
    readings = map(reader_indices, samples.drawn_by[index])
    people = map(samples.legend.first_readings, readings)
    return [structure for structure, readers in enumerate(people) if len(readers) == 2]


def _rows(samples: SampleSet, index: int) -> Iterator[tuple[str, str]]:
    """Yield each marked structure of two readers, and its consensus on the grid of the scores."""
    native = samples.native_masks(index)
    readings = native.readings() if samples.is_whole else samples.readings(index, native.masks)
    for structure in _paired_structures(samples, index):
        if any(mask.num_voxels for mask in readings.by_structure[structure].values()):
            is_union = readings.has_union_of_pair(structure)
            yield samples.structures[structure], UNION if is_union else AVERAGE
