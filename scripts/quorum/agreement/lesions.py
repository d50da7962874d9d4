"""What counts as a lesion, and when another mask has found it."""

from collections.abc import Sequence

import numpy as np
import scipy  # loads its parts on first use

from quorum.agreement.settings import MIN_LESION_MM
from quorum.core.arrays import BoolArray, FloatArray, IntArray

TOUCHING = np.ones((3, 3, 3), bool)
"""Voxels of one lesion share a face, an edge or a corner."""

# ASSUME: a lesion is found by a mask that covers a tenth of it (the overlap of the MSSEG challenge,
# Commowick 2018, doi 10.1038/s41598-018-31911-7). So a touch isn't enough, and splitting or merging
# lesions is no error of detection: the overlap judges contours.
MIN_COVERED_SHARE = 0.1


def label_lesions(
    mask: BoolArray, spacing_mm: FloatArray, min_lesion_mm: float = MIN_LESION_MM
) -> IntArray:
    """Return a mask's lesions (z, y, x), numbered from 1 without gaps.

    A lesion is a connected component with at least the volume of a ball of the diameter
    `min_lesion_mm`. In a mask with a single slice, it has at least the area of such a disc. Smaller
    components are specks, and get 0.
    """
    if len(mask) == 1:
        min_voxels = np.pi / 4 * min_lesion_mm**2 / spacing_mm[1:].prod()
    else:
        min_voxels = np.pi / 6 * min_lesion_mm**3 / spacing_mm.prod()
    components, _ = scipy.ndimage.label(mask, TOUCHING)
    is_lesion = np.bincount(components[mask], minlength=1) >= max(min_voxels, 1)
    numbers = np.cumsum(is_lesion, dtype=np.int32) * is_lesion
    lesions: IntArray = numbers[components]
    return lesions


def count_specks(mask: BoolArray, lesions: IntArray) -> int:
    """Return how many components of a mask (z, y, x) are not among its `label_lesions`."""
    specks = mask & (lesions == 0)
    return int(scipy.ndimage.label(specks, TOUCHING)[1]) if specks.any() else 0


def match_lesions(
    masks: Sequence[BoolArray], lesions: Sequence[IntArray]
) -> tuple[IntArray, IntArray]:
    """Match the lesions of every two masks (z, y, x), given each mask's `label_lesions`.

    Returns:
        Each mask's number of lesions, (masks,); and at [a, b] of (masks, masks), how many of b's
        lesions a misses. Seen from a, these are the false positives of b.
    """
    num_lesions = np.zeros(len(masks), int)
    num_missed = np.zeros((len(masks), len(masks)), int)
    for column, mask in enumerate(masks):
        numbers = lesions[column][mask]
        sizes = np.bincount(numbers)[1:]
        num_lesions[column] = len(sizes)
        covered = np.array([np.bincount(numbers, other[mask])[1:] for other in masks])
        num_missed[:, column] = (covered < MIN_COVERED_SHARE * sizes).sum(axis=1)
    return num_lesions, num_missed


def measure_elongation(mask: BoolArray, spacing_mm: FloatArray) -> float:
    """Return the length of a mask's largest component over its thickness; nan if it is empty.

    The length is the longest side of its box. The thickness is the side of a cube, or in 2D a
    square, with the same ratio of volume to surface. A ball has 1.5, and retinal vessels over 50.
    """
    if not mask.any():
        return np.nan
    components, _ = scipy.ndimage.label(mask, TOUCHING)
    largest = int(np.bincount(components[mask]).argmax())
    box = scipy.ndimage.find_objects(components, largest)[-1]
    inside = components[box] == largest
    # Along an axis on which it is one voxel thick, a component is treated as 2D.
    axes = [axis for axis, length in enumerate(inside.shape) if length > 1] or [2]
    surface = sum(_count_faces(inside, axis) / spacing_mm[axis] for axis in axes)
    thickness_mm = 2 * len(axes) * np.count_nonzero(inside) / surface
    return float((inside.shape * spacing_mm)[axes].max() / thickness_mm)


def largest_missed(
    lesions: IntArray, readers: list[BoolArray], models: list[BoolArray]
) -> BoolArray | None:
    """Return the largest lesion that a model missed, or else that any mask lacks; or None.

    `lesions` is the `label_lesions` of the union of all masks. All arrays are (z, y, x).
    """
    sizes = np.bincount(lesions.ravel())
    covered = np.array(
        [np.bincount(lesions[mask], minlength=len(sizes)) for mask in readers + models]
    )
    is_lacking = covered < MIN_COVERED_SHARE * covered.max(axis=0)
    is_lacking[:, 0] = False
    of_readers, of_models = np.split(is_lacking, [len(readers)])
    is_missed = of_models.any(axis=0) & (of_readers.mean(axis=0) <= 0.5)
    for is_candidate in (is_missed, is_lacking.any(axis=0)):
        if is_candidate.any():
            largest: BoolArray = lesions == (sizes * is_candidate).argmax()
            return largest
    return None


def _count_faces(mask: BoolArray, axis: int) -> int:
    """Return how many faces across an axis are on a mask's surface: two per run of voxels."""
    lines = mask.swapaxes(axis, 0)
    num_runs = np.count_nonzero(lines) - np.count_nonzero(lines[1:] & lines[:-1])
    return 2 * int(num_runs)
