"""Plan a linear probe: how finely DINOv2 can see every image once, within the budget."""

import math

import numpy as np
from numpy.typing import ArrayLike

from quorum.config.planned import LINEAR_PROBE
from quorum.learning.networks.blocks.settings import DINOV2_PATCH_PX
from quorum.learning.networks.dinov2_probe import MAX_PATCHES_PER_SIDE, count_views
from quorum.learning.planning.costs import probed_voxels
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.topology import as_shape, next_multiples

# Two operations for each of DINOv2's 21 million weights, and a tenth more for its attention.
_WORK_PER_PATCH = 4.7e7
# ASSUME: a slice keeps 8 x 8 patches, unless that would enlarge its area more than ninefold.
_MIN_PATCHES = 64
_MAX_ENLARGEMENT = 9
# The features and heat maps of this many patches take about 1 GB.
_MAX_PATCHES_PER_IMAGE = 1 << 14


def plan_linear_probe(draft: Draft, slice_px: ArrayLike) -> None:
    """Choose the network and its crop, which has all slices and `slice_px` (y, x) of each."""
    data = draft.data
    depth, height, width = draft.given_crop_vox or as_shape(
        np.append(data.largest_vox[0], slice_px)
    )
    per_image = min(draft.total_work / _WORK_PER_PATCH / data.num_cases, _MAX_PATCHES_PER_IMAGE)
    affordable = per_image / count_views(data.num_channels, is_2d=data.is_2d)
    native = height * width / DINOV2_PATCH_PX**2
    most = min(native, probed_voxels(draft.budget, is_2d=True) / DINOV2_PATCH_PX**2)
    fewest = min(_MIN_PATCHES, _MAX_ENLARGEMENT * native)
    # Slices get coarser first, and only then are they joined to slabs.
    per_slice = max(min(affordable / depth, most), fewest)
    thickness = min(math.ceil(depth * fewest / affordable), depth)

    scale = math.sqrt(per_slice / native)
    grid = np.rint(np.array([height, width]) * scale / DINOV2_PATCH_PX)
    grid = grid.clip(1, MAX_PATCHES_PER_SIDE).astype(int)
    reason = "frozen features are extracted once, as finely as the budget affords, for all folds"
    if depth > 1:
        reason += f"; all slices are seen, up to {depth} per volume, {thickness} at a time"
    draft.choose(
        {"network": {"name": LINEAR_PROBE, "num_patches": grid, "slices_per_slab": thickness}},
        reason,
    )
    if not draft.is_open("crop_vox"):
        return
    # The network's own interpolation would skip pixels of a much larger slice.
    factor = max(int(1 / scale), 1)
    downsampling = (1, factor, factor)
    draft.settings = draft.settings.replace(
        task=draft.settings.task.replace(downsampling=downsampling)
    )
    divisors = np.multiply(downsampling, draft.settings.network.crop_divisors())
    draft.choose({"crop_vox": next_multiples((depth, height, width), divisors)}, "the whole image")
