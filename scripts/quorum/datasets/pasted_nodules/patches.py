"""Turn a cut-out nodule into a patch on the detector's grid, and paste it into lungs.

Source: Dwibedi et al. 2017, arXiv 1708.01642 (cut, paste and learn).
"""

import functools
from collections.abc import Sequence
from pathlib import Path
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
from scipy import ndimage

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.datasets._nodule_boxes import SPACING_MM, VOXEL_MM, NoduleBoxes, equivalent_ball_box
from quorum.datasets.pasted_nodules.donors import Donor
from quorum.datasets.pasted_nodules.variations import MAX_STRETCH, TISSUE_HU
from quorum.images.geometry import Geometry, tight_box
from quorum.images.image_files import read_image
from quorum.images.lungs import AIR_HU
from quorum.images.resampling import resample_all

# ASSUME: a nodule fades out from 1 to 3 mm around its readers' masks (choice).
_FADE_RANGE_MM = (1.0, 3.0)
_MARGIN_MM = 6.0
# ASSUME: in varied copies, 4 % of the nodules become masses of 22 to 80 mm, 12 % ground glass of 6
# to 32 mm; 30 % touch the wall, which hides up to half of them (choice; log-uniform sizes).
_MASS_SHARE = 0.04
_MASS_RANGE_MM = (22.0, 80.0)
_GROUND_GLASS_SHARE = 0.12
_GROUND_GLASS_RANGE_MM = (6.0, 32.0)
_WALL_SHARE = 0.3
# The part of a nodule that replaces aerated lung.
_AIR_RANGE_AT_WALL = (0.5, 0.9)
_AIR_RANGE_IN_LUNG = (0.8, 1.0)
_NUM_TRIES = 200
# The edge of an enlarged nodule is where its share of tissue is this. Sharpening moves it to 0.5.
_EDGE_TISSUE = 0.4
_MIN_EDGE_SLOPE = 1.25
_EDGE_SIGMA_RANGE_VOX = (0.4, 0.8)
_INNER_TISSUE_RANGE = (0.96, 1.03)

_Variant: TypeAlias = Literal["unchanged", "mass", "ground_glass"]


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


def make_patch(donor: Donor, rng: np.random.Generator, *, is_varied: bool) -> Patch:
    """Return a donor's nodule as a patch on the detector's grid, shifted and mirrored at random.

    If it `is_varied`, it is also stretched, and may become a mass or large ground glass.
    """
    cut_out = _read_cut_out(donor.path)
    variant = _draw_variant(rng) if is_varied else "unchanged"
    scale = 1.0
    if variant != "unchanged":
        range_mm = _MASS_RANGE_MM if variant == "mass" else _GROUND_GLASS_RANGE_MM
        new_diameter_mm = np.exp(rng.uniform(*np.log(range_mm)))
        scale = new_diameter_mm / _diameter_mm(cut_out)
        cut_out = _solidify(cut_out, scale)

    # The nodule is scaled and stretched by giving its voxels another size before resampling.
    spacing_mm = cut_out.spacing_mm * scale
    stretch = 1 + rng.uniform(-MAX_STRETCH, MAX_STRETCH, 3)
    if is_varied:
        spacing_mm *= stretch
    native = Geometry.regular(cut_out.tissue.shape, spacing_mm)
    shape_vox = np.array(native.shape) * spacing_mm // SPACING_MM
    sub_voxel_shift_mm = rng.uniform(0, SPACING_MM, 3)
    grid = Geometry.regular(shape_vox, VOXEL_MM, sub_voxel_shift_mm)
    fade = np.interp(cut_out.distance_mm * scale, _FADE_RANGE_MM, (1, 0))
    tissue = resample_all(cut_out.tissue * fade, native, grid)
    soft_mask = resample_all(cut_out.distance_mm == 0, native, grid)

    # LIDC-IDRI's textures run from 1, ground glass, to 5, solid.
    if variant == "mass":
        patch = Patch(_sharpen(tissue, scale, rng), soft_mask, texture=5.0)
    elif variant == "ground_glass":
        patch = Patch(tissue * rng.uniform(0.1, 0.45), soft_mask, texture=1.0)
    else:
        patch = Patch(tissue, soft_mask, donor.texture)
    return _mirror(patch, rng)


def paste_patches(
    image_hu: FloatArray,
    patches: Sequence[Patch],
    rng: np.random.Generator,
    *,
    aerated_lungs: BoolArray,
    is_free: BoolArray,
    is_varied: bool,
) -> NoduleBoxes:
    """Paste nodules into `image_hu`, in place, and return the boxes of those that found room.

    The largest are pasted first, each at a random free place in the lungs.

    Args:
        image_hu: The scan, (z, y, x).
        patches: The nodules.
        rng: Chooses their places.
        aerated_lungs: The air-filled part of the lungs: (z, y, x).
        is_free: Where nodules may go: (z, y, x).
        is_varied: Whether some nodules should touch the chest wall.
    """
    is_free = is_free.copy()
    is_air = aerated_lungs & (image_hu < AIR_HU)
    air_voxels = np.argwhere(is_air)
    boxes = []
    textures = []
    for patch in sorted(patches, key=lambda patch: -patch.tissue.size):
        is_at_wall = is_varied and rng.random() < _WALL_SHARE
        air_range = _AIR_RANGE_AT_WALL if is_at_wall else _AIR_RANGE_IN_LUNG
        box = _find_room(patch, rng.choice(air_voxels, _NUM_TRIES), is_free, is_air, air_range)
        if box is None:
            continue
        image_hu[box] += patch.tissue * np.maximum(TISSUE_HU - image_hu[box], 0)
        is_free[box] = False
        start = [side.start for side in box]
        boxes.append(equivalent_ball_box(patch.soft_mask * aerated_lungs[box], start))
        textures.append(patch.texture)
    return NoduleBoxes.unread(boxes, textures)


def _find_room(
    patch: Patch,
    centers: IntArray,
    is_free: BoolArray,
    is_air: BoolArray,
    air_range: tuple[float, float],
) -> tuple[slice, ...] | None:
    """Return the patch's box around the first of the centres at which it fits, or None.

    Args:
        patch: The nodule.
        centers: The voxels to try, (tries, 3).
        is_free: Where nodules may go, (z, y, x).
        is_air: Where aerated lung is, (z, y, x).
        air_range: The least and the greatest share of the nodule that may lie in aerated lung.
    """
    min_air, max_air = air_range
    # A nodule that fills no voxel by half still has its fullest one.
    mask = patch.soft_mask >= min(0.5, patch.soft_mask.max())
    for start in centers - np.array(mask.shape) // 2:
        box = _box_inside(start, mask.shape, is_free.shape)
        if box is None or not is_free[box][mask].all():
            continue
        if min_air <= is_air[box][mask].mean() <= max_air:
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


def _draw_variant(rng: np.random.Generator) -> _Variant:
    """Choose at random what becomes of a nodule in a varied copy."""
    draw = rng.random()
    if draw < _MASS_SHARE:
        return "mass"
    return "ground_glass" if draw < _MASS_SHARE + _GROUND_GLASS_SHARE else "unchanged"


def _diameter_mm(cut_out: _CutOut) -> float:
    """Return the diameter of a ball with the volume of the nodule's mask."""
    num_voxels = np.count_nonzero(cut_out.distance_mm == 0)
    return float((6 / np.pi * num_voxels * cut_out.spacing_mm.prod()) ** (1 / 3))


def _solidify(cut_out: _CutOut, scale: float) -> _CutOut:
    """Return a nodule as dense as soft tissue, for enlarging it by the factor `scale`.

    It is cropped so that its margin is 6 mm again once it is enlarged.
    """
    is_in_mask = cut_out.distance_mm == 0
    typical_density = np.percentile(cut_out.tissue[is_in_mask], 70)
    # Scale the typical density up to 1, which is soft tissue, but by a factor of 20 at most.
    tissue = (cut_out.tissue / np.clip(typical_density, 0.05, 1)).clip(0, 1)
    box = tight_box(cut_out.distance_mm * scale <= _MARGIN_MM, margin=1)
    return _CutOut(tissue[box], cut_out.distance_mm[box], cut_out.spacing_mm)


def _sharpen(tissue: FloatArray, scale: float, rng: np.random.Generator) -> FloatArray:
    """Return the `Patch.tissue` of a nodule enlarged by `scale`, with its edge as sharp as before.

    The density inside and the edge's blur vary a little at random.
    """
    slope = max(scale, _MIN_EDGE_SLOPE)
    max_tissue = rng.uniform(*_INNER_TISSUE_RANGE)
    steepened = ((tissue - _EDGE_TISSUE) * slope + 0.5).clip(0, max_tissue)
    blurred: FloatArray = ndimage.gaussian_filter(steepened, rng.uniform(*_EDGE_SIGMA_RANGE_VOX))
    return blurred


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
