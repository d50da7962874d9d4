"""From a nodule's predicted probability to its mask: threshold, nearest component and holes."""

import numpy as np
import scipy  # Loads its parts on first use.
from numpy.typing import ArrayLike

from quorum.core.arrays import BoolArray, FloatArray

# ASSUME: nodules have at least 3 mm, as in LIDC-IDRI (Armato 2011, doi 10.1118/1.3528204).
MIN_DIAMETER_MM = 3.0
# ASSUME: below this, there is nothing to segment, although someone clicked there.
MIN_PEAK_PROBABILITY = 0.2
# ASSUME: a click is at most this far from its nodule along each axis, as in training.
CLICK_RADIUS_VOX = 3


def threshold_mask(probability: FloatArray, threshold: float, point: ArrayLike) -> BoolArray:
    """Return the mask (z, y, x) of the voxels whose probability reaches the threshold.

    Someone clicked on a nodule at the `point` (z, y, x) [voxels]. So the threshold is relative to
    the highest probability near it: a faint nodule then keeps its size, and doesn't lose to a
    clearer structure nearby. Below `MIN_PEAK_PROBABILITY`, the threshold stays as it is.
    """
    peak = float(probability[near_click(point)].max(initial=0))
    if peak < MIN_PEAK_PROBABILITY:
        return probability >= threshold
    if peak < threshold:
        # A faint nodule is cut at half of its peak, or lower.
        threshold = min(threshold, 0.5)
    return probability >= threshold * peak


def near_click(point: ArrayLike) -> tuple[slice, ...]:
    """Return the box within `CLICK_RADIUS_VOX` of a point (z, y, x) [voxels]."""
    click = np.rint(np.asarray(point)).astype(int)
    start = (click - CLICK_RADIUS_VOX).clip(min=0)
    stop = (click + CLICK_RADIUS_VOX + 1).clip(min=0)
    return tuple(map(slice, start, stop))


def clean_mask(
    mask: BoolArray, point: ArrayLike, *, keeps_nearest_component: bool, fills_holes: bool
) -> BoolArray:
    """Return a mask (z, y, x) after the chosen steps. `point` is the click (z, y, x) [voxels]."""
    if not (keeps_nearest_component or fills_holes) or not mask.any():
        return mask
    # A nodule is a small part of its crop, so work in its bounding box.
    box = scipy.ndimage.find_objects(mask.astype(np.uint8))[0]
    inner_mask = mask[box]
    if keeps_nearest_component:
        corner = [side.start for side in box]
        inner_mask = nearest_component(inner_mask, np.asarray(point) - corner)
    if fills_holes:
        inner_mask = fill_holes(inner_mask)
    cleaned = np.zeros_like(mask)
    cleaned[box] = inner_mask
    return cleaned


def nearest_component(mask: BoolArray, point: ArrayLike) -> BoolArray:
    """Return the 6-connected component of a mask that is nearest to a point (z, y, x), if any."""
    labels, num_components = scipy.ndimage.label(mask)
    if num_components < 2:
        return np.asarray(mask, bool)
    voxels = np.argwhere(labels)
    squared_distances = ((voxels - np.asarray(point)) ** 2).sum(1)
    nearest_voxel = voxels[np.argmin(squared_distances)]
    component: BoolArray = labels == labels[tuple(nearest_voxel)]
    return component


def fill_holes(mask: BoolArray) -> BoolArray:
    """Return a mask (z, y, x) with all enclosed holes filled."""
    # A border of background joins all that is outside into the component at the corner.
    background_labels, _ = scipy.ndimage.label(np.pad(~mask, 1, constant_values=True))
    is_mask_or_hole: BoolArray = background_labels != background_labels[0, 0, 0]
    return is_mask_or_hole[1:-1, 1:-1, 1:-1]
