"""Sparse masks: scribbles, and masks on every few slices. Most of their voxels are unlabelled.

All arrays are (z, y, x). `is_unlabelled` marks the voxels of which nothing is known.
"""

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry, tight_box
from quorum.images.label_map import LabelMap
from quorum.images.mask import Mask
from quorum.images.resampling import grid_weights

# ASSUME: a mask is sparse if at least half of its outline borders on unlabelled voxels (choice).
_MIN_OPEN_SHARE = 0.5
# ASSUME: a structure extends beyond its scribbles by at most a quarter of their length (choice).
_MARGIN_SHARE = 0.25
# ASSUME: so many dots of background per labelled voxel are enough to learn from, and few enough for
# the strokes to prevail where an unmarked structure looks like a marked one (choice).
_DOTS_PER_LABELLED_VOXEL = 0.5
# ASSUME: a brush stroke is at least this many times as long as it is wide (choice).
_MIN_STROKE_ELONGATION = 3
_UNLABELLED = -1


class SparseMasks(NamedTuple):
    """Masks, with the voxels that are unlabelled. These are background in the label map."""

    label_map: LabelMap
    is_unlabelled: BoolArray

    def resampled(self, geometry: Geometry, grid: Geometry) -> SparseMasks:
        """Return the masks, which have `geometry`, on a parallel grid.

        Interpolation would erase thin scribbles and lone slices. Instead, a new voxel takes the
        label of the nearest old one or, if that is unlabelled, of any labelled one inside it.
        """
        values = np.where(self.is_unlabelled, np.int32(_UNLABELLED), self.label_map.values)
        for axis, weights in enumerate(grid_weights(geometry, grid)):
            values = _resample_axis(values, axis, weights)
        labelled_values = values.clip(min=0).astype(self.label_map.values.dtype)
        return SparseMasks(LabelMap(labelled_values, self.label_map.table), values == _UNLABELLED)

    def completed(self, spacing_mm: tuple[float, ...]) -> LabelMap:
        """Return masks in which unlabelled voxels near the structures take the nearest label.

        That gives their rough size, thickness and position, but is too crude to learn from.
        """
        values = self.label_map.values.copy()
        if not values.any():
            return self.label_map
        box = _surroundings(values > 0, spacing_mm)
        nearest = scipy.ndimage.distance_transform_edt(
            self.is_unlabelled[box], spacing_mm, return_distances=False, return_indices=True
        )
        values[box] = values[box][tuple(nearest)]
        return LabelMap(values, self.label_map.table)

    def with_far_background(self, spacing_mm: tuple[float, ...]) -> SparseMasks:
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
        is_unlabelled = self.is_unlabelled.copy()
        for unlabelled, segmented in zip(is_unlabelled, is_segmented, strict=True):
            num_dots = int(_DOTS_PER_LABELLED_VOXEL * np.count_nonzero(~unlabelled))
            if not num_dots or not unlabelled.any():
                continue
            nearest = scipy.ndimage.distance_transform_edt(
                unlabelled, spacing_mm[1:], return_distances=False, return_indices=True
            )
            is_far = ~segmented[*nearest] & (distance_mm > distance_mm[*nearest])
            is_far[rows, columns] = False
            far = np.flatnonzero(is_far)
            chosen = np.linspace(0, len(far) - 1, min(num_dots, len(far))).astype(int)
            unlabelled.flat[far[chosen]] = False
        return SparseMasks(self.label_map, is_unlabelled)


def is_sparse(is_segmented: BoolArray, is_unlabelled: BoolArray) -> bool:
    """Return whether masks leave open where their structures end.

    Masks within a field of view aren't sparse, and neither are those with a thin unlabelled rim.
    """
    if not is_segmented.any():
        # Only background is labelled. It is sparse if it is thin, like a scribble or one slice.
        is_labelled = ~is_unlabelled
        at_edge = is_labelled & scipy.ndimage.binary_dilation(is_unlabelled)
        return bool(at_edge.sum() >= _MIN_OPEN_SHARE * is_labelled.sum())
    box = tight_box(is_segmented, margin=1)
    outline = scipy.ndimage.binary_dilation(is_segmented[box]) & ~is_segmented[box]
    is_outline_open = (outline & is_unlabelled[box]).sum() >= _MIN_OPEN_SHARE * outline.sum()
    is_more_than_rim = np.count_nonzero(is_unlabelled) >= np.count_nonzero(is_segmented)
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
    box = list(union.box)
    position = box[axis].start + int(counts[axis].argmax())
    box[axis] = slice(position, position + 1)
    planes = [plane for mask in masks if (plane := mask.within(box).squeeze(axis)).any()]
    if len(planes) < 2 or not all(map(_is_stroke, planes)):
        return False
    num_masks = np.sum(planes, axis=0)
    return not any(
        (num_masks > plane)[scipy.ndimage.binary_dilation(plane)].any() for plane in planes
    )


def with_touched_components(labelled: Mask, predicted: Mask) -> Mask:
    """Return a sparse mask together with those components of a prediction that it overlaps."""
    confirmed = scipy.ndimage.binary_propagation(
        labelled.within(predicted.box) & predicted.inside, np.ones((3, 3, 3)), predicted.inside
    )
    return Mask.merge(labelled.shape, [labelled, Mask(predicted.shape, predicted.box, confirmed)])


def _is_stroke(plane: BoolArray) -> bool:
    """Return whether a 2D mask's largest connected component is much longer than it is wide."""
    components, _ = scipy.ndimage.label(plane, np.ones((3, 3)))
    largest = components == np.bincount(components[plane]).argmax()
    width = 2 * scipy.ndimage.distance_transform_edt(np.pad(largest, 1)).max() - 1
    length = np.count_nonzero(largest) / width
    return bool(length >= _MIN_STROKE_ELONGATION * max(width, 2))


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
        np.copyto(new[nearest], old_plane, where=new[nearest] == _UNLABELLED)
    return np.moveaxis(new, 0, axis)
