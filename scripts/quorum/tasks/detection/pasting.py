"""Paste the training scans' nodules into the crops of a batch, at new places in each step.

A nodule moves by whole voxels, so it stays as sharp as it was. Blur and noise come afterwards, for
the whole crop alike: neither may tell a pasted nodule from tissue.

Source: Ghiasi 2021, Simple copy-paste (arXiv 2012.07177).
"""

from typing import NamedTuple

import numpy as np
from scipy import ndimage

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.datasets import MARGIN_VOX
from quorum.datasets.pasted_nodules.variations import TISSUE_HU, vary_density, vary_slice_thickness
from quorum.images.geometry import near_boxes
from quorum.images.lungs import AIR_HU

# ASSUME: a nodule fades out within 2 voxels around its ball. If less than 70 % of these are air, it
# would bring the wall along, and isn't pasted (choice).
_FADE_VOX = 2
_MIN_AIR_SHARE = 0.7
# ASSUME: every fifth nodule becomes ground glass, which is rare and often missed (choice).
_GROUND_GLASS_SHARE = 0.2
_GROUND_GLASS_DENSITY_RANGE = (0.15, 0.5)
# ASSUME: scanners differ by this much (choice). Negative blur sharpens.
_BLUR_RANGE = (-0.6, 0.6)
_MAX_NOISE_HU = 25.0


class Patch(NamedTuple):
    """A nodule that was cut out of a scan."""

    tissue: FloatArray
    """The share of each voxel's air that the nodule fills with tissue: a cube (z, y, x)."""
    box: FloatArray
    """The box around its ball, in voxels of that cube: (6,)."""


def cut_patch(image_hu: FloatArray, boxes: FloatArray) -> Patch | None:
    """Cut out the nodule that is nearest to the centre of a crop (z, y, x), to paste elsewhere.

    Args:
        image_hu: The crop.
        boxes: Its scan's nodules in voxels of the crop, (n, 6), padded with nan; at least one.

    Returns:
        None if that nodule lies at the wall, or doesn't fit into the crop.
    """
    centers_vox = (boxes[:, :3] + boxes[:, 3:]) / 2
    nearest = np.nanargmin(np.linalg.norm(centers_vox - np.array(image_hu.shape) / 2, axis=1))
    box = boxes[nearest]
    radius_vox = (box[3:] - box[:3]).mean() / 2
    half_side = int(np.ceil(radius_vox)) + _FADE_VOX
    start = np.rint(centers_vox[nearest]).astype(int) - half_side
    if (start < 0).any() or (start + 2 * half_side > image_hu.shape).any():
        return None

    cube_hu = image_hu[_cube(start, 2 * half_side)]
    voxel_centers = np.moveaxis(np.indices(cube_hu.shape), 0, -1) + start + 0.5
    beyond_ball_vox = np.linalg.norm(voxel_centers - centers_vox[nearest], axis=-1) - radius_vox
    shell_hu = cube_hu[(beyond_ball_vox > 0) & (beyond_ball_vox < _FADE_VOX)]
    # Too little air around the nodule means that it lies at the wall.
    if (shell_hu < AIR_HU).mean() < _MIN_AIR_SHARE:
        return None
    lung_hu = np.median(shell_hu)
    # 1 up to the middle of the shell, then falling to 0 at its outer edge.
    fade = np.interp(beyond_ball_vox, (_FADE_VOX / 2, _FADE_VOX), (1, 0))
    # On a scale from 0 for the surrounding lung to 1 for tissue.
    tissue_share = fade * (cube_hu - lung_hu) / (TISSUE_HU - lung_hu)
    box_in_cube = box - np.tile(start, 2)
    return Patch(tissue_share, box_in_cube)


def paste_into_crop(
    image_hu: FloatArray,
    patches: list[Patch],
    rng: np.random.Generator,
    *,
    lungs: BoolArray,
    boxes: FloatArray,
) -> tuple[FloatArray, FloatArray]:
    """Paste nodules into a crop's lungs, and make it look like another scanner's.

    Args:
        image_hu: The crop, (z, y, x).
        patches: The nodules.
        rng: Makes all choices.
        lungs: Where nodules may be centred, (z, y, x).
        boxes: The crop's own nodules, (n, 6), padded with nan. Pasted ones keep away from them.

    Returns:
        The new crop [HU], and the patches' boxes in it: (patches, 6), nan for one without room.
    """
    own_boxes = boxes[np.isfinite(boxes[:, 0])]
    is_free = lungs & (image_hu < AIR_HU) & ~near_boxes(own_boxes, image_hu.shape, MARGIN_VOX)
    image_hu = vary_density(image_hu, rng)
    pasted_boxes = np.full((len(patches), 6), np.nan)
    for index, patch in enumerate(patches):
        side = len(patch.tissue)
        start = _choose_start(is_free, side, rng)
        if start is None:
            continue
        is_ground_glass = rng.random() < _GROUND_GLASS_SHARE
        density = rng.uniform(*_GROUND_GLASS_DENSITY_RANGE) if is_ground_glass else 1.0
        cube = _cube(start, side)
        # Each voxel rises by a share of what it lacks to be tissue; denser voxels stay as they are.
        image_hu[cube] += density * patch.tissue * np.maximum(TISSUE_HU - image_hu[cube], 0)
        is_free[cube] = False
        pasted_boxes[index] = patch.box + np.tile(start, 2)
    return _vary_scanner(image_hu, rng), pasted_boxes


def _vary_scanner(image_hu: FloatArray, rng: np.random.Generator) -> FloatArray:
    """Return a crop (z, y, x) [HU] with another sharpness, slice thickness and noise."""
    blurred_hu = ndimage.uniform_filter(image_hu, 3, mode="nearest")
    image_hu = image_hu + rng.uniform(*_BLUR_RANGE) * (blurred_hu - image_hu)
    noise_hu = rng.uniform(0, _MAX_NOISE_HU) * rng.standard_normal(image_hu.shape, np.float32)
    return vary_slice_thickness(image_hu, rng) + noise_hu


def _choose_start(is_free: BoolArray, side: int, rng: np.random.Generator) -> IntArray | None:
    """Return the first voxel (3,) of a random cube that fits into the crop.

    The cube's centre is a voxel of `is_free`, (z, y, x). The result is None if there is none.
    """
    margin = side // 2
    # Cutting off the margin shifts the indices by `margin`: from a cube's centre to its start.
    starts = np.argwhere(is_free[margin:-margin, margin:-margin, margin:-margin])
    return starts[rng.integers(len(starts))] if len(starts) else None


def _cube(start: IntArray, side: int) -> tuple[slice, ...]:
    return tuple(map(slice, start, start + side))
