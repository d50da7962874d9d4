"""The few numbers that are kept of each reader's masks, until all cases have been seen."""

from dataclasses import dataclass
from typing import Self

import numpy as np

from quorum.core.arrays import FloatArray, IntArray
from quorum.results.label_checks.appearance import measure_appearance
from quorum.results.label_checks.comparison import MasksBesideModel
from quorum.results.label_checks.other_cases import MaskSketch
from quorum.results.label_checks.repairs import Repair, find_repairs


@dataclass(frozen=True, eq=False)
class MaskCheck:
    """One reader's masks of a case, measured. The arrays have a row for each structure.

    Attributes:
        index: The sample.
        reader: Counted from 0.
        is_held_out: Whether the model was trained without this case.
        is_sparse: Whether the masks are scribbles, or on every few slices.
        dices: With the model's masks; 1 if both are empty, and nan if it is unlabelled.
        drawn_vox: The sizes of the reader's masks.
        predicted_vox: Those of the model's.
        confidences: The model's soft Dice confidence.
        appearance: See `measure_appearance`.
        repairs: Those that would make the masks fit better.
        sketch: To recognise the masks in another case.
    """

    index: int
    reader: int
    is_held_out: bool
    is_sparse: bool
    dices: FloatArray
    drawn_vox: IntArray
    predicted_vox: IntArray
    confidences: FloatArray
    appearance: FloatArray
    repairs: list[Repair]
    sketch: MaskSketch

    @classmethod
    def of(cls, case: MasksBesideModel, *, is_held_out: bool) -> Self:
        """Measure a reader's masks."""
        return cls(
            index=case.index,
            reader=case.reader,
            is_held_out=is_held_out,
            is_sparse=case.is_sparse,
            dices=case.dices(case.drawn),
            drawn_vox=np.array([mask.num_voxels for mask in case.drawn]),
            predicted_vox=np.array([mask.num_voxels for mask in case.predicted]),
            confidences=case.confidences,
            appearance=measure_appearance(case),
            repairs=find_repairs(case),
            sketch=MaskSketch.of(case),
        )
