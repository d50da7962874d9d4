"""Shape-based averaging: a border midway between the borders of several masks.

Source: Rohlfing and Maurer 2007, doi 10.1109/TIP.2006.884936.
"""

from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry
from quorum.images.lesions import label_components, split_components
from quorum.images.mask import Mask
from quorum.images.voxel_positions import DECIMALS, positions_mm


class PairConsensus(NamedTuple):
    """The consensus (z, y, x) of two masks, and whether it is their union, not their average."""

    inside: BoolArray
    is_union: bool


def combine_pair(masks: BoolArray, geometry: Geometry, coverage: BoolArray) -> PairConsensus:
    """Return the `average_shapes` of two masks or, if it has more components, their union.

    Where readers draw a thin structure side by side, its average falls apart.
    """
    average = average_shapes(masks, geometry, coverage)
    union = masks[0] | masks[1]
    num_components = label_components(average).max()
    # If each reader found a lesion that the other missed, they drew as many as their union has.
    is_broken = num_components > 1 and all(
        num_components > label_components(drawn).max() for drawn in (union, *masks)
    )
    return PairConsensus(union if is_broken else average, bool(is_broken))


def average_shapes(masks: BoolArray, geometry: Geometry, coverage: BoolArray) -> BoolArray:
    """Return the voxels (z, y, x) whose mean signed distance from the masks' borders is negative.

    Each connected component of the union is averaged alone, over the masks that have it. It is left
    out unless at least half of the masks share a voxel of it.

    Args:
        masks: (reader, z, y, x), with an empty margin where the image goes on.
        geometry: Theirs.
        coverage: (z, y, x), false where it is unknown whether the structure continues.
    """
    votes = masks.sum(axis=0, dtype=np.int16)
    majority = 2 * votes >= len(masks)
    consensus: BoolArray = np.zeros_like(majority)
    for lesion in split_components(Mask.of(votes > 0)):
        box = with_neighbours(lesion.box, votes.shape)
        union = lesion.within(box)
        voted = majority[box] & union
        if not voted.any():
            continue
        marks = masks[:, *box] & union
        marks = marks[marks.any(axis=(1, 2, 3))]
        part = geometry.part([(side.start, side.stop) for side in box])
        average = _average(_Lesion(marks, part, coverage[box]))
        consensus[box] |= _with_lost_lesions(average, voted)
    return consensus


def with_neighbours(box: tuple[slice, ...], shape: tuple[int, ...]) -> tuple[slice, ...]:
    """Return a box with a margin of one voxel, as far as an image of this shape reaches."""
    return tuple(
        slice(max(side.start - 1, 0), min(side.stop + 1, length))
        for side, length in zip(box, shape, strict=True)
    )


class _Lesion(NamedTuple):
    masks: BoolArray
    geometry: Geometry
    coverage: BoolArray

    @property
    def votes(self) -> IntArray:
        votes: IntArray = self.masks.sum(axis=0, dtype=np.int16)
        return votes


def _with_lost_lesions(average: BoolArray, majority: BoolArray) -> BoolArray:
    """Return an average (z, y, x) with the majority's lesions that it lacks.

    Masks that only touch have no average. And if one reader joins a small lesion to a large one,
    the small one may vanish, because it is far from the border of a reader who missed it.
    """
    lesions = split_components(Mask.of(majority))
    lost = [lesion for lesion in lesions if not average[lesion.box][lesion.inside].any()]
    return average | Mask.merge(average.shape, lost).to_array()


def _average(lesion: _Lesion) -> BoolArray:
    """Return the average shape (z, y, x) of one lesion's masks, of which none is empty."""
    votes = lesion.votes
    average: BoolArray = votes == len(lesion.masks)
    is_disputed = (votes > 0) & ~average
    if not is_disputed.any():
        return average
    distances_mm = [_signed_distances_mm(mask, is_disputed, lesion) for mask in lesion.masks]
    mean_mm = np.mean(distances_mm, axis=0).round(DECIMALS)
    average[is_disputed] = mean_mm < 0

    # On a grid, many voxels are exactly midway. With all of them, a nodule is 12 % too large, and
    # with none, 19 % too small.
    is_tied = np.zeros_like(average)
    is_tied[is_disputed] = mean_mm == 0
    num_missing = votes.sum() / len(lesion.masks) - np.count_nonzero(average)
    if is_tied.any() and num_missing > 0:
        average[is_tied] = _innermost(is_tied, num_missing, lesion)
    return average


def _signed_distances_mm(mask: BoolArray, is_wanted: BoolArray, lesion: _Lesion) -> FloatArray:
    """Return how far some voxels are from a mask's border: (voxels,), negative inside."""
    border = scipy.spatial.KDTree(_border_mm(mask, lesion.coverage, lesion.geometry))
    distances_mm, _ = border.query(positions_mm(np.nonzero(is_wanted), lesion.geometry))
    # A mask that fills the image has no border.
    distances_mm = np.minimum(distances_mm, np.dot(mask.shape, lesion.geometry.spacing_mm))
    signed_mm: FloatArray = np.where(mask[is_wanted], -distances_mm, distances_mm)
    return signed_mm


def _border_mm(mask: BoolArray, coverage: BoolArray, geometry: Geometry) -> FloatArray:
    """Return the centres (faces, 3) of the faces between a mask's voxels and the others.

    Where the image or its coverage ends, the structure may continue, so that is no border.
    """
    faces_mm = []
    for axis in range(mask.ndim):
        is_face = np.diff(mask, axis=axis)
        is_face &= np.delete(coverage, 0, axis) & np.delete(coverage, -1, axis)
        voxels = np.nonzero(is_face)
        centers_mm = positions_mm(voxels, geometry)
        centers_mm[:, axis] = geometry.axes[axis].upper_mm[voxels[axis]]
        faces_mm.append(centers_mm)
    return np.concatenate(faces_mm)


def _innermost(is_tied: BoolArray, num_wanted: float, lesion: _Lesion) -> BoolArray:
    """Return which of the tied voxels to add: (voxels,).

    Those with the most votes around them come first, and then those nearest to the lesion's centre.
    Voxels that are equal in both go together, so that the order of the image's axes doesn't matter.
    """
    votes, geometry = lesion.votes, lesion.geometry
    is_long = np.greater(votes.shape, 1)
    spacing_mm = np.array(geometry.spacing_mm)
    sigma_vox = is_long * spacing_mm[is_long].min() / spacing_mm
    smoothed = scipy.ndimage.gaussian_filter(votes.astype(float), sigma_vox, mode="nearest")
    support = smoothed[is_tied]
    center_mm = positions_mm(np.nonzero(votes), geometry).mean(axis=0)
    radii_mm = np.linalg.norm(positions_mm(np.nonzero(is_tied), geometry) - center_mm, axis=1)

    keys = np.column_stack([-support, radii_mm]).round(DECIMALS)
    _, ranks, sizes = np.unique(keys, axis=0, return_inverse=True, return_counts=True)
    # A group is added if that brings the volume closer to the readers' mean.
    is_added: BoolArray = sizes.cumsum() - sizes / 2 <= num_wanted
    return is_added[ranks.ravel()]
