"""Turn a cut-out nodule into a patch on the detector's grid, and paste it into lungs.

Source: Dwibedi et al. 2017, arXiv 1708.01642 (cut, paste and learn).
"""

import functools
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from scipy import ndimage

from quorum.chest.lungs import AIR_HU
from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.data.datasets import TISSUE_HU
from quorum.data.datasets._nodule_boxes import SPACING_MM, VOXEL_MM, NoduleBoxes
from quorum.images.geometry import Geometry, equivalent_ball_box, tight_box
from quorum.images.image_files import read_image
from quorum.images.resampling import resample_all
from quorum_generation.datasets.pasted_nodules.donors import Donor

# ASSUME: a nodule fades out from 1 to 3 mm around its readers' masks (choice).
_FADE_RANGE_MM = (1.0, 3.0)
_MARGIN_MM = 6.0
# The least part of a nodule that replaces aerated lung.
_MIN_AIR_SHARE = 0.8
_NUM_TRIES = 200


class Patch(NamedTuple):
    """A nodule on the detector's grid. Arrays are (z, y, x).

    Attributes:
        tissue: The share of each voxel's air that the nodule replaces by soft tissue.
        soft_mask: The share of each voxel inside the readers' union. A threshold would make small
            nodules smaller.
        texture: Its texture rating.
    """

    tissue: FloatArray
    soft_mask: FloatArray
    texture: float


class _CutOut(NamedTuple):
    """A nodule on its own grid: `tissue` as in `Patch`, and the distance from its masks."""

    tissue: FloatArray
    distance_mm: FloatArray
    spacing_mm: FloatArray


def make_patch(donor: Donor, rng: np.random.Generator) -> Patch:
    """Return a donor's nodule as a patch on the detector's grid, shifted and mirrored at random."""
    cut_out = _read_cut_out(donor.path)
    native = Geometry.regular(cut_out.tissue.shape, cut_out.spacing_mm)
    shape_vox = np.array(native.shape) * cut_out.spacing_mm // SPACING_MM
    sub_voxel_shift_mm = rng.uniform(0, SPACING_MM, 3)
    grid = Geometry.regular(shape_vox, VOXEL_MM, sub_voxel_shift_mm)
    fade = np.interp(cut_out.distance_mm, _FADE_RANGE_MM, (1, 0))
    tissue = resample_all(cut_out.tissue * fade, native, grid)
    soft_mask = resample_all(cut_out.distance_mm == 0, native, grid)
    return _mirror(Patch(tissue, soft_mask, donor.texture), rng)


def paste_patches(
    image_hu: FloatArray,
    patches: Sequence[Patch],
    rng: np.random.Generator,
    *,
    aerated_lungs: BoolArray,
    is_free: BoolArray,
) -> NoduleBoxes:
    """Paste nodules into `image_hu`, in place, and return the boxes of those that found room.

    The largest are pasted first, each at a random free position in the lungs.

    Args:
        image_hu: The scan, (z, y, x).
        patches: The nodules.
        rng: Chooses their positions.
        aerated_lungs: The air-filled part of the lungs: (z, y, x).
        is_free: Where nodules may go: (z, y, x).
    """
    is_free = is_free.copy()
    is_air = aerated_lungs & (image_hu < AIR_HU)
    air_voxels = np.argwhere(is_air)
    boxes = []
    textures = []
    for patch in sorted(patches, key=lambda patch: -patch.tissue.size):
        box = _find_room(patch, rng.choice(air_voxels, _NUM_TRIES), is_free, is_air)
        if box is None:
            continue
        image_hu[box] += patch.tissue * np.maximum(TISSUE_HU - image_hu[box], 0)
        is_free[box] = False
        start = [side.start for side in box]
        boxes.append(equivalent_ball_box(patch.soft_mask * aerated_lungs[box], start))
        textures.append(patch.texture)
    return NoduleBoxes.without_readers(boxes, textures)


def _find_room(
    patch: Patch,
    centers: IntArray,
    is_free: BoolArray,
    is_air: BoolArray,
) -> tuple[slice, ...] | None:
    """Return the patch's box around the first of the centres at which it fits, or None.

    Args:
        patch: The nodule.
        centers: The voxels to try, (tries, 3).
        is_free: Where nodules may go, (z, y, x).
        is_air: Where aerated lung is, (z, y, x).
    """
    # A nodule that fills no voxel by half still has its fullest one.
    mask = patch.soft_mask >= min(0.5, float(patch.soft_mask.max()))
    for start in centers - np.array(mask.shape) // 2:
        box = _box_inside(start, mask.shape, is_free.shape)
        if box is None or not is_free[box][mask].all():
            continue
        if is_air[box][mask].mean() >= _MIN_AIR_SHARE:
            return box
    return None


@functools.lru_cache(maxsize=256)
def _read_cut_out(path: Path) -> _CutOut:
    """Read a nodule's image and its mask in the folder masks/, and crop to 6 mm around the mask."""
    channels, geometry = read_image(path)
    mask_channels, _ = read_image(path.parents[1] / "masks" / path.name)
    margins = [int(np.ceil(_MARGIN_MM / step)) for step in geometry.spacing_mm]
    padding = [(margin, margin) for margin in margins]
    image_hu = np.pad(channels[0], padding, mode="edge")
    mask = np.pad(mask_channels[0] > 0, padding)

    distance_mm = ndimage.distance_transform_edt(~mask, sampling=geometry.spacing_mm)
    # With AIR_HU, there is a median even if the nodule has no lung around it.
    lung_hu = np.median(np.append(image_hu[~mask & (image_hu < AIR_HU)], AIR_HU))
    tissue = (image_hu - lung_hu) / (TISSUE_HU - lung_hu)
    box = tight_box(distance_mm <= _MARGIN_MM)
    return _CutOut(
        tissue=tissue[box].astype(np.float32),
        distance_mm=distance_mm[box].astype(np.float32),
        spacing_mm=np.array(geometry.spacing_mm),
    )


def _mirror(patch: Patch, rng: np.random.Generator) -> Patch:
    """Return a patch flipped at random along each axis. Half of the time, y and x are swapped."""
    flips = tuple(slice(None, None, int(step)) for step in rng.choice([-1, 1], 3))
    axes = (0, 1, 2) if rng.random() < 0.5 else (0, 2, 1)

    def mirrored(array: Array) -> Array:
        return array.transpose(axes)[flips]

    return Patch(mirrored(patch.tissue), mirrored(patch.soft_mask), patch.texture)


def _box_inside(
    start: IntArray, shape: Sequence[int], image_shape: Sequence[int]
) -> tuple[slice, ...] | None:
    """Return the box of `shape` from the voxel `start` as slices; None if it leaves the image."""
    stop = start + shape
    if (start < 0).any() or (stop > image_shape).any():
        return None
    return tuple(map(slice, start, stop))
