"""Sparse masks: scribbles, and masks on every few slices. Most of their voxels aren't drawn.

All arrays are (z, y, x). `is_undrawn` marks the voxels of which nothing is known.
"""

import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry, tight_box
from quorum.images.label_map import LabelMap
from quorum.images.mask import Mask
from quorum.images.resampling import grid_weights

# ASSUME: a mask is sparse if at least half of its outline borders on undrawn voxels (choice).
_MIN_OPEN_SHARE = 0.5
# ASSUME: slices were skipped if at least half of the drawn ones stand alone, and those on both
# sides of a gap usually show the same thing: the smaller is half inside the larger (choice).
_MIN_LONE_SHARE = 0.5
_MIN_CONTAINMENT = 0.5
# ASSUME: a structure extends beyond its scribbles by at most a quarter of their length (choice).
_MARGIN_SHARE = 0.25
# ASSUME: so many dots of background per drawn voxel are enough to learn from, and few enough for
# the strokes to prevail where an unmarked structure looks like a marked one (choice).
_DOTS_PER_DRAWN_VOXEL = 0.5
# ASSUME: a brush stroke is at least this many times as long as it is wide (choice).
_MIN_STROKE_ELONGATION = 3
_UNDRAWN = -1


class SparseMasks(NamedTuple):
    """Masks, with the voxels that aren't drawn. These are background in the label map."""

    label_map: LabelMap
    is_undrawn: BoolArray

    def resampled(self, geometry: Geometry, grid: Geometry) -> "SparseMasks":
        """Return the masks, which have `geometry`, on a parallel grid.

        Interpolation would erase thin scribbles and lone slices. Instead, a new voxel takes the
        label of the nearest old one or, if that isn't drawn, of any drawn one that it contains.
        """
        values = np.where(self.is_undrawn, np.int32(_UNDRAWN), self.label_map.values)
        for axis, weights in enumerate(grid_weights(geometry, grid)):
            values = _resample_axis(values, axis, weights)
        drawn_values = values.clip(min=0).astype(self.label_map.values.dtype)
        return SparseMasks(LabelMap(drawn_values, self.label_map.table), values == _UNDRAWN)

    def completed(self, spacing_mm: tuple[float, ...]) -> LabelMap:
        """Return masks in which undrawn voxels near the structures take the nearest drawn label.

        That gives the structures' rough size, thickness and place. It is too crude to learn from.
        """
        values = self.label_map.values.copy()
        if not values.any():
            return self.label_map
        box = _surroundings(values > 0, spacing_mm)
        nearest = scipy.ndimage.distance_transform_edt(
            self.is_undrawn[box], spacing_mm, return_distances=False, return_indices=True
        )
        values[box] = values[box][tuple(nearest)]
        return LabelMap(values, self.label_map.table)

    def with_far_background(self, spacing_mm: tuple[float, ...]) -> "SparseMasks":
        """Return masks in which some scattered voxels far from the structures are background.

        Readers scribble near the structures, so a network would be free to guess anywhere else.
        The dots are in the slices that have strokes, and outside the structures' surroundings. The
        stroke nearest to a dot is background, and is nearer to the structures than the dot is.
        """
        is_segmented = self.label_map.values > 0
        if not is_segmented.any():
            return self
        _, rows, columns = _surroundings(is_segmented, spacing_mm)
        distance_mm = scipy.ndimage.distance_transform_edt(
            ~is_segmented.any(axis=0), spacing_mm[1:]
        )
        is_undrawn = self.is_undrawn.copy()
        for undrawn, segmented in zip(is_undrawn, is_segmented, strict=True):
            num_dots = int(_DOTS_PER_DRAWN_VOXEL * np.count_nonzero(~undrawn))
            if not num_dots or not undrawn.any():
                continue
            nearest = scipy.ndimage.distance_transform_edt(
                undrawn, spacing_mm[1:], return_distances=False, return_indices=True
            )
            is_far = ~segmented[*nearest] & (distance_mm > distance_mm[*nearest])
            is_far[rows, columns] = False
            far = np.flatnonzero(is_far)
            chosen = np.linspace(0, len(far) - 1, min(num_dots, len(far))).astype(int)
            undrawn.flat[far[chosen]] = False
        return SparseMasks(self.label_map, is_undrawn)


def is_sparse(is_segmented: BoolArray, is_undrawn: BoolArray) -> bool:
    """Return whether masks leave open where their structures end.

    Masks within a field of view aren't sparse, and neither are those with a thin undrawn rim.
    """
    if not is_segmented.any():
        # Only background is drawn. It is sparse if it is thin, like a scribble or a single slice.
        is_drawn = ~is_undrawn
        at_edge = is_drawn & scipy.ndimage.binary_dilation(is_undrawn)
        return bool(at_edge.sum() >= _MIN_OPEN_SHARE * is_drawn.sum())
    box = tight_box(is_segmented, margin=1)
    outline = scipy.ndimage.binary_dilation(is_segmented[box]) & ~is_segmented[box]
    is_outline_open = (outline & is_undrawn[box]).sum() >= _MIN_OPEN_SHARE * outline.sum()
    is_more_than_rim = np.count_nonzero(is_undrawn) >= np.count_nonzero(is_segmented)
    return bool(is_outline_open and is_more_than_rim)


def are_strokes(masks: Sequence[Mask]) -> bool:
    """Return whether several masks look like scribbles: thin lines that don't touch each other.

    They are judged in the slice that has most of their voxels. One mask alone could be vessels.
    """
    if len(masks) < 2:
        return False
    union = Mask.merge(masks[0].shape, masks)
    counts = [np.count_nonzero(union.inside, axis=axes) for axes in ((1, 2), (0, 2), (0, 1))]
    axis = int(np.argmax([count.max() for count in counts]))
    planes = [mask.within(union.box).take(counts[axis].argmax(), axis) for mask in masks]
    planes = [plane for plane in planes if plane.any()]
    are_touching = any(
        (scipy.ndimage.binary_dilation(first) & second).any()
        for first, second in itertools.combinations(planes, 2)
    )
    return len(planes) > 1 and not are_touching and all(map(_is_stroke, planes))


def skipped_slices(mask: Mask) -> Mask | None:
    """Return the empty slices that a reader skipped, who drew only every few; None if none.

    These are the slices between the drawn ones, along any axis, and as many as the widest gap
    has beyond both ends. There the structure must have ended, or another slice would be drawn.
    """
    for axis in range(3):
        slices = np.moveaxis(mask.inside, axis, 0)
        drawn = np.flatnonzero(slices.any(axis=(1, 2)))
        if not _are_every_few(slices, drawn):
            continue
        drawn += mask.box[axis].start
        widest_gap = np.diff(drawn).max() - 1
        is_skipped = np.zeros(mask.shape, bool)
        along_axis = np.moveaxis(is_skipped, axis, 0)
        along_axis[max(drawn[0] - widest_gap, 0) : drawn[-1] + widest_gap + 1] = True
        along_axis[drawn] = False
        return Mask.of(is_skipped)
    return None


def skipped_in_structures(structures: Sequence[Mask]) -> Mask | None:
    """Return the `skipped_slices` of a reader's structures together or, if none, of any of them."""
    if not structures:
        return None
    shape = structures[0].shape
    if together := skipped_slices(Mask.merge(shape, structures)):
        return together
    skipped = [found for found in map(skipped_slices, structures) if found]
    return Mask.merge(shape, skipped) if skipped else None


def with_touched_components(drawn: Mask, predicted: Mask) -> Mask:
    """Return a sparse mask together with those components of a prediction that it overlaps."""
    confirmed = scipy.ndimage.binary_propagation(
        drawn.within(predicted.box) & predicted.inside, np.ones((3, 3, 3)), predicted.inside
    )
    return Mask.merge(drawn.shape, [drawn, Mask(predicted.shape, predicted.box, confirmed)])


def _is_stroke(plane: BoolArray) -> bool:
    """Return whether the largest piece of a 2D mask is much longer than it is wide."""
    pieces, _ = scipy.ndimage.label(plane, np.ones((3, 3)))
    largest = pieces == np.bincount(pieces[plane]).argmax()
    width = 2 * scipy.ndimage.distance_transform_edt(np.pad(largest, 1)).max() - 1
    length = np.count_nonzero(largest) / width
    return bool(length >= _MIN_STROKE_ELONGATION * max(width, 2))


def _are_every_few(slices: BoolArray, drawn: IntArray) -> bool:
    """Return whether the `drawn` slices of a mask are cuts through something that goes on."""
    after_gaps = np.flatnonzero(np.diff(drawn) > 1) + 1
    if not after_gaps.size:
        return False
    runs = np.split(drawn, after_gaps)
    containments = [
        _containment(slices[before[-1]], slices[after[0]])
        for before, after in itertools.pairwise(runs)
    ]
    # Pairs of slices count too, if they recur. Only two of them may well be two thin structures.
    max_length = 2 if len(runs) > 2 else 1
    lone_share = sum(len(run) for run in runs if len(run) <= max_length) / len(drawn)
    return bool(lone_share >= _MIN_LONE_SHARE and np.median(containments) >= _MIN_CONTAINMENT)


def _containment(first: BoolArray, second: BoolArray) -> float:
    return float((first & second).sum() / min(first.sum(), second.sum()))


def _surroundings(is_segmented: BoolArray, spacing_mm: tuple[float, ...]) -> tuple[slice, ...]:
    """Return the box around some strokes, with the same margin [mm] on all sides."""
    box = tight_box(is_segmented, margin=0)
    extent_mm = np.multiply(is_segmented[box].shape, spacing_mm)
    margins_vox = np.ceil(_MARGIN_SHARE * extent_mm.max() / np.array(spacing_mm)).astype(int)
    return tuple(
        slice(max(side.start - margin, 0), side.stop + margin)
        for side, margin in zip(box, margins_vox, strict=True)
    )


def _resample_axis(values: IntArray, axis: int, weights: FloatArray) -> IntArray:
    """Resample labels along an axis, given the weights (new, old) that would interpolate it."""
    old = np.moveaxis(values, axis, 0)
    new: IntArray = old[weights.argmax(axis=1)]
    for old_plane, nearest in zip(old, weights.argmax(axis=0), strict=True):
        np.copyto(new[nearest], old_plane, where=new[nearest] == _UNDRAWN)
    return np.moveaxis(new, 0, axis)
