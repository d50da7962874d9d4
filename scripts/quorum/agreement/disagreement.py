"""Say how each reader's mark of a lesion differs from the majority of the other readers' marks."""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

import numpy as np

from quorum.agreement.voting import majorities_of_others, rules_for_ties
from quorum.core.arrays import BoolArray
from quorum.images.lesions import equivalent_diameter_mm
from quorum.images.mask import Mask

LOW_DICE = 0.5
"""Below this, a mark has less in common with the others' than it differs from them."""

# ASSUME: two marks are in other places if under half of the smaller is inside the larger, and their
# centres are a quarter of a diameter apart, unlike those of two rings. They differ in extent if one
# has a fifth more volume (choice).
_MIN_CONTAINMENT = 0.5
_MIN_DISTANCE_IN_DIAMETERS = 0.25
_MIN_VOLUME_RATIO = 1.2
# ASSUME: the slices are the difference if the Dice comes half-way to 1 on the shared ones (choice).
_MIN_SHARE_OF_SLICES = 0.5


class DisagreementKind(StrEnum):
    """What mainly sets a mark apart."""

    OTHER_PLACE = "other_place"
    OTHER_SLICES = "other_slices"
    LARGER = "larger"
    SMALLER = "smaller"
    OTHER_OUTLINE = "other_outline"


class Disagreement(NamedTuple):
    """One reader's mark beside the majority of the others'.

    Attributes:
        dice: Their Dice; where the others can tie, the mean of both rules for ties.
        kind: What mainly sets it apart.
        detail: The evidence for that, as a phrase that follows the reader's name.
    """

    dice: float
    kind: DisagreementKind
    detail: str


def compare_marks(marks: Sequence[Mask], spacing_mm: Sequence[float]) -> list[Disagreement]:
    """Return the disagreement of each of at least two readers. Slices are those across z."""
    box = Mask.merge(marks[0].shape, marks).box
    arrays = np.stack([mark.within(box) for mark in marks])
    by_rule = [majorities_of_others(arrays, ties) for ties in rules_for_ties(len(marks))]
    disagreements = []
    for reader, array in enumerate(arrays):
        majorities = [each[reader] for each in by_rule]
        dice = np.mean([_dice(array, majority) for majority in majorities])
        others = np.delete(arrays, reader, axis=0)
        # If the others don't overlap either, they have no majority, and the largest stands for it.
        has_majority = all(majority.any() for majority in majorities)
        reference = majorities[0] if has_majority else max(others, key=np.count_nonzero)
        kind, detail = _explain(array, reference, others.any(axis=0), spacing_mm)
        disagreements.append(Disagreement(float(dice), kind, detail))
    return disagreements


def _dice(first: BoolArray, second: BoolArray) -> float:
    return Mask.of(first).dice(Mask.of(second))


def _explain(
    mark: BoolArray, reference: BoolArray, all_others: BoolArray, spacing_mm: Sequence[float]
) -> tuple[DisagreementKind, str]:
    ours, theirs = Mask.of(mark), Mask.of(reference)
    if not ours.num_voxels:
        return DisagreementKind.SMALLER, "marks less than a voxel"
    if not theirs.num_voxels:
        return DisagreementKind.LARGER, "marks it, and the others less than a voxel"

    our_slices, their_slices = mark.any(axis=(1, 2)), reference.any(axis=(1, 2))
    is_shared = our_slices & their_slices
    dice = ours.dice(theirs)
    shared_dice = _dice(mark[is_shared], reference[is_shared]) if is_shared.any() else 0
    if shared_dice - dice > _MIN_SHARE_OF_SLICES * (1 - dice):
        lengths_mm = {
            "adds": (our_slices & ~their_slices).sum() * spacing_mm[0],
            "leaves out": (their_slices & ~our_slices).sum() * spacing_mm[0],
        }
        changes = [f"{verb} {mm:.3g} mm" for verb, mm in lengths_mm.items() if mm]
        return DisagreementKind.OTHER_SLICES, f"{' and '.join(changes)} of slices"

    distance_mm = np.linalg.norm((ours.center_vox - theirs.center_vox) * spacing_mm)
    is_apart = distance_mm >= _MIN_DISTANCE_IN_DIAMETERS * equivalent_diameter_mm(
        theirs, spacing_mm
    )
    if ours.containment(theirs) < _MIN_CONTAINMENT and is_apart:
        overlap = "" if (mark & all_others).any() else ", and overlaps none of them"
        detail = f"marks a place {distance_mm:.0f} mm from the others{overlap}"
        return DisagreementKind.OTHER_PLACE, detail

    ratio = ours.num_voxels / theirs.num_voxels
    if ratio >= _MIN_VOLUME_RATIO:
        return DisagreementKind.LARGER, f"marks {ratio:.1f} times the others' volume"
    if ratio <= 1 / _MIN_VOLUME_RATIO:
        return DisagreementKind.SMALLER, f"marks {100 * ratio:.0f} % of the others' volume"
    return DisagreementKind.OTHER_OUTLINE, "marks about the same volume, with another outline"
