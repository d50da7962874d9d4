"""Find masks that belong to another case: exchanged with its masks, or a copy of them."""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Self

import numpy as np

from quorum.core.arrays import IntArray
from quorum.images.label_map import label_dtype
from quorum.images.mask import Mask, pack_masks
from quorum.metrics.overlap import dice_of_counts
from quorum.results.label_checks.comparison import MasksBesideModel
from quorum.results.label_checks.repairs import MIN_GAIN

_THUMBNAIL_2D = (1, 48, 48)
_THUMBNAIL_3D = (24, 32, 32)
# All pairs of the worst cases are compared, so their number is limited.
_MAX_COMPARED = 200
# ASSUME: a mask fits another image if its Dice there is this near to the usual (choice).
_MAX_DEFICIT = 0.15


@dataclass(frozen=True, eq=False)
class MaskSketch:
    """A reader's and the model's masks as small label maps, stretched to one size.

    Attributes:
        digest: Of the reader's masks in full; empty if they are.
        dice: Between the two maps.
        drawn: The reader's map; None if it fits too well to be another case's.
        predicted: The model's, likewise.
    """

    digest: bytes
    dice: float
    drawn: IntArray | None
    predicted: IntArray | None

    @classmethod
    def of(cls, case: MasksBesideModel) -> Self:
        """Return the sketch of a reader's masks."""
        if case.is_sparse or not any(mask.num_voxels for mask in case.drawn):
            return cls(b"", np.nan, None, None)
        boxes, voxels = pack_masks(case.drawn)
        digest = hashlib.sha256(boxes.tobytes() + voxels.tobytes()).digest()
        drawn, predicted = _thumbnail(case.drawn, case), _thumbnail(case.predicted, case)
        dice = _dice(drawn, predicted)
        if dice > 1 - MIN_GAIN:
            return cls(digest, dice, None, None)
        return cls(digest, dice, drawn, predicted)


def find_owners(sketches: Sequence[MaskSketch], cases: Sequence[int]) -> dict[int, int]:
    """Return, the position of each sketch whose mask belongs to another, with that one's position.

    Among hundreds of lesions, some have one place and shape by chance. So the other case must have
    the very same mask, or else one that fits this case.

    Args:
        sketches: Of all readers and cases.
        cases: The sample of each.
    """
    dices = np.array([sketch.dice for sketch in sketches])
    if np.isnan(dices).all():
        return {}
    min_dice = np.nanmedian(dices) - _MAX_DEFICIT
    poor = [k for k in np.argsort(dices).tolist() if dices[k] < min_dice]
    compared = poor[:_MAX_COMPARED]

    best_fit = {}
    for k in compared:
        fits = {
            other: _dice(sketches[k].drawn, sketches[other].predicted)
            for other in compared
            if cases[other] != cases[k]
        }
        if max(fits.values(), default=-1) >= max(min_dice, dices[k] + MIN_GAIN):
            best_fit[k] = max(fits, key=fits.__getitem__)
    owners = {
        k: other
        for k, other in best_fit.items()
        if other in best_fit and cases[best_fit[other]] == cases[k]
    }

    fitting = {sketches[k].digest: k for k in np.flatnonzero(dices >= min_dice).tolist()}
    return owners | {k: fitting[sketches[k].digest] for k in poor if sketches[k].digest in fitting}


def _thumbnail(masks: Sequence[Mask], case: MasksBesideModel) -> IntArray:
    """Return a small label map of the labelled structures. Of overlapping ones, the last counts."""
    labels = np.zeros(case.shape, label_dtype(len(masks) + 1))
    for number in np.flatnonzero(case.is_labelled).tolist():
        labels[masks[number].box][masks[number].inside] = number + 1
    sides = zip(case.shape, _THUMBNAIL_3D if case.shape[0] > 1 else _THUMBNAIL_2D, strict=True)
    nearest = [((np.arange(new) + 0.5) * old / new).astype(int) for old, new in sides]
    thumbnail: IntArray = labels[np.ix_(*nearest)]
    return thumbnail


def _dice(first: IntArray | None, second: IntArray | None) -> float:
    """Return the Dice of all structures together; 0 for a 2D image beside a volume."""
    if first is None or second is None or first.shape != second.shape:
        return 0
    num_shared = np.count_nonzero((first == second) & (first > 0))
    num_total = np.count_nonzero(first) + np.count_nonzero(second)
    return float(dice_of_counts(num_shared, num_total, if_empty=0))
