"""Scores of one structure: model and readers against every reference, on one grid and region."""

import itertools
from collections.abc import Iterable, Mapping, Sequence

import numpy as np
from numpy.typing import ArrayLike

from quorum.agreement.consensus import (
    consensus_mask,
    majorities_of_others,
    reader_indices,
    single_reader,
)
from quorum.agreement.measures import MEASURES
from quorum.config.types import Consensus
from quorum.core.arrays import Array, BoolArray, FloatArray, ReaderBits
from quorum.core.tables import Row
from quorum.data.samples.native_masks import NativeMasks
from quorum.images.geometry import tight_box
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.metrics.masks import GridMask, MaskPair, diagonal_mm

# Values of the columns `subject` and `reference`, besides reader1, others1 and so on.
MODEL = "model"
CONSENSUS = "consensus"
LATENT = "latent"


# ASSUME: a nodule is hit if the IoU with the reference is at least 0.1 (the overlap at which
# nnDetection, arXiv 2106.00817, counts a nodule as found on LUNA16).
HIT_IOU = 0.1


def reference_masks(
    readers: ReaderBits,
    num_readers: int,
    *,
    reader_indices: Sequence[int] | None = None,
    staple: FloatArray | None = None,
    latent: Array | None = None,
    consensus: Consensus = "majority",
) -> dict[str, BoolArray]:
    """Return all reference masks of a sample by name. All arrays are (z, y, x).

    They are `consensus`; `reader1` and so on; with at least two readers, `others1`, the majority
    without reader 1, and so on; and for a simulation, `latent`.

    Args:
        readers: The readers' masks.
        num_readers: How many readers segmented the sample.
        reader_indices: Which of them are compared as readers, from 0; by default the first ones.
        staple: STAPLE's probability, if that is the consensus.
        latent: The simulated true mask.
        consensus: How the readers' masks are combined.
    """
    if reader_indices is None:
        reader_indices = range(num_readers)
    masks = {CONSENSUS: consensus_mask(readers, num_readers, staple, consensus)}
    reader_masks = np.array([(readers >> index & 1) > 0 for index in reader_indices])
    for index, mask in zip(reader_indices, reader_masks, strict=True):
        masks[f"reader{index + 1}"] = mask
    if len(reader_masks) > 1:
        for index, majority in zip(reader_indices, majorities_of_others(reader_masks), strict=True):
            masks[f"others{index + 1}"] = majority
    if latent is not None:
        masks[LATENT] = latent > 0
    return masks


def reference_readers(
    native: NativeMasks, structure: int, legend: Legend, consensus: Consensus
) -> dict[str, Mask]:
    """Return the readers' first masks of a structure by name; one, if that is the consensus."""
    indices = legend.first_readings(reader_indices(native.drawn_by[structure]))
    if number := single_reader(consensus):
        indices = [number - 1]
    return {legend.reader_name(index): native.masks.mask(structure, index) for index in indices}


def reader_comparisons(references: Iterable[str]) -> list[tuple[str, str]]:
    """Return the (subject, reference) names of all comparisons in which a reader is scored.

    `references` are the names of `reference_masks`; the readers' numbers are taken from these.

    Each reader is compared with the majority of the others, and with the consensus (which includes
    that reader). Then comes every pair of readers, once.
    """
    numbers = [name.removeprefix("others") for name in references if name.startswith("others")]
    readers = [f"reader{number}" for number in numbers]
    return [
        *((f"reader{number}", f"others{number}") for number in numbers),
        *((reader, CONSENSUS) for reader in readers),
        *itertools.combinations(readers, 2),
    ]


def score_structure(
    predicted: Mapping[float, BoolArray],
    references: Mapping[str, BoolArray],
    *,
    coverage: BoolArray,
    spacing_mm: ArrayLike,
    size_vox: ArrayLike | None = None,
    readers_distance_mm: float | None = None,
) -> list[Row]:
    """Score the model's masks of a structure, and its readers'. All arrays are (z, y, x).

    Args:
        predicted: The model's mask for each click, by the click's offset [mm]. The smallest offset
            gets every measure against all references; the others only overlap and volume, against
            the consensus.
        references: From `reference_masks`.
        coverage: The voxels to score. Neither their border nor the array's counts as surface.
        spacing_mm: The voxels' spacing.
        size_vox: The image's size, if it is smaller than the arrays.
        readers_distance_mm: The second tolerance of the surface Dice.

    Returns:
        A row of the table `scores` per offset, subject and reference, without the columns that
        name the run and the sample.
    """
    window = tight_box(*references.values(), *predicted.values())
    # ASSUME: the value of a distance if one of two masks is empty is the image's diagonal, the
    # largest possible one, as in challenges (Maier-Hein 2024, 10.1038/s41592-023-02151-z: a missing
    # value would reward an empty prediction).
    penalty_mm = diagonal_mm(coverage.shape if size_vox is None else size_vox, spacing_mm)

    def on_grid(mask: BoolArray) -> GridMask:
        return GridMask(mask[window], spacing_mm, coverage=coverage[window])

    masks = {name: on_grid(mask) for name, mask in references.items()}
    central_offset_mm, *other_offsets_mm = sorted(predicted)
    central = on_grid(predicted[central_offset_mm])

    def score_model(reference: str) -> Row:
        return _score_pair(MaskPair(central, masks[reference], readers_distance_mm), penalty_mm)

    against_consensus = score_model(CONSENSUS)
    rows = []
    for reference in references:
        # A single reader is the consensus, and distances between large surfaces are slow.
        is_consensus = np.array_equal(masks[reference].mask, masks[CONSENSUS].mask)
        scores = against_consensus if is_consensus else score_model(reference)
        rows.append(_key_columns(central_offset_mm, MODEL, reference) | scores)
    for reader, reference in reader_comparisons(references):
        pair = MaskPair(masks[reader], masks[reference], readers_distance_mm)
        rows.append(_key_columns(0.0, reader, reference) | _score_pair(pair, penalty_mm))
    for offset_mm in other_offsets_mm:
        pair = MaskPair(on_grid(predicted[offset_mm]), masks[CONSENSUS])
        scores = _score_pair(pair, penalty_mm, has_distances=False)
        rows.append(_key_columns(offset_mm, MODEL, CONSENSUS) | scores)
    return rows


def _key_columns(offset_mm: float, subject: str, reference: str) -> Row:
    return {"offset_mm": offset_mm, "subject": subject, "reference": reference}


def _score_pair(pair: MaskPair, penalty_mm: float, *, has_distances: bool = True) -> Row:
    """Return the columns of the table `scores` that compare two masks.

    `penalty_mm` stands for a distance to an empty mask. Without `has_distances`, the slow measures
    of surfaces and distances are nan.
    """
    values = dict.fromkeys(MEASURES, np.nan)
    for name, measure in MEASURES.items():
        if has_distances or not (measure.is_of_surface or measure.is_distance):
            values[name] = measure.value(pair, penalty_mm)
    return {
        **values,
        # If both are empty, there was nothing to find, and nothing was found.
        "is_hit": pair.num_empty == 2 or values["iou"] >= HIT_IOU,
        "volume_mm3": pair.subject.volume_mm3,
        "is_empty": pair.num_empty > 0,
        "is_penalized": pair.num_empty == 1,
    }
