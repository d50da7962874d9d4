"""The common grid of whole images: choose its voxel size as nnU-Net does, and resample to it.

Source: Isensee 2021, nnU-Net, doi 10.1038/s41592-020-01008-z.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.mask import Mask
from quorum.images.resampling import resample_all
from quorum.samples.fields import BOXES, SampleField
from quorum.samples.sample import ImageSize, Sample

PLACES = SampleField(
    "places", "float64", BOXES, "voxel", "some segmented voxels, equally many per structure"
)
"""The field of whole images around which training crops are centred."""

# ASSUME: this many segmented voxels per structure are enough to centre crops on (choice).
PLACES_PER_STRUCTURE = 32

# ASSUME: an axis with three times the spacing of the others and a third of their voxels has thick
# slices. Its spacing is a low percentile of the images' (nnU-Net).
_ANISOTROPY = 3
_THICK_SLICES_PERCENTILE = 10
# ASSUME: a spacing within 1 % of the grid's needs no resampling (choice).
SPACING_TOLERANCE = 0.01
# ASSUME: a classifier on a CPU sees images of 64 x 64 x 32 voxels or 224 x 224 pixels (choice).
_CLASSIFIER_VOXELS = 64 * 64 * 32
_CLASSIFIER_PIXELS = 224 * 224
# ASSUME: however many images there are, each keeps 128 x 128 x 64 voxels for its masks (choice).
_MIN_SEGMENTATION_VOXELS = 128 * 128 * 64
# ASSUME: intensities inside the masks matter (nnU-Net clips CT to these percentiles of them).
_WINDOW_PERCENTILES = (0.5, 99.5)
_SPACING_DECIMALS = 4
_MIN_SHARE_INSIDE = 0.5


class ChosenSpacing(NamedTuple):
    """A voxel size along z, y and x, and in words how it was chosen."""

    spacing_mm: tuple[float, ...]
    reason: str


def choose_spacing(
    sizes: Sequence[ImageSize], max_megavoxels: float | None = None, *, is_seen_whole: bool = False
) -> ChosenSpacing:
    """Choose one voxel size for all images of a data set.

    Args:
        sizes: Each image's size and spacing.
        max_megavoxels: The most voxels in all images together [millions], for a quick run. The
            median image isn't reduced below `_MIN_SEGMENTATION_VOXELS` for it.
        is_seen_whole: Whether a classifier sees the images whole, so that they must be small.
            Then `max_megavoxels` is ignored.
    """
    shapes_vox = np.array([shape_vox for shape_vox, _ in sizes])
    spacings_mm = np.array([spacing_mm for _, spacing_mm in sizes])
    spacing_mm = _nnunet_spacing(shapes_vox, spacings_mm)
    reason = "chosen as in nnU-Net"

    median_shape = np.median([shape_on_grid(*size, spacing_mm) for size in sizes], axis=0)
    if is_seen_whole:
        max_voxels = _CLASSIFIER_VOXELS if median_shape[0] > 1 else _CLASSIFIER_PIXELS
        spacing_mm = _coarsen(spacing_mm, median_shape, max_voxels)
        reason = "small enough for a classifier"
    elif max_megavoxels:
        voxels_per_image = max(_MIN_SEGMENTATION_VOXELS, 1e6 * max_megavoxels / len(sizes))
        coarse_spacing_mm = _coarsen(spacing_mm, median_shape, voxels_per_image)
        if coarse_spacing_mm != spacing_mm:
            spacing_mm = coarse_spacing_mm
            reason = "coarse, for a quick first run"
    return ChosenSpacing(spacing_mm, f"{reason}; the images have {_spacing_range(spacings_mm)}")


def shape_on_grid(
    shape_vox: Sequence[int], native_spacing_mm: Sequence[float], spacing_mm: Sequence[float]
) -> tuple[int, ...]:
    """Return an image's size at another spacing; all three arguments are (z, y, x).

    An axis whose spacing hardly changes keeps its length.
    """
    ratio = np.array(native_spacing_mm, float) / np.array(spacing_mm, float)
    scale = np.where(np.abs(ratio - 1) <= SPACING_TOLERANCE, 1.0, ratio)
    return tuple(max(1, int(side)) for side in np.rint(np.array(shape_vox) * scale))


def to_grid(
    sample: Sample, spacing_mm: Sequence[float], fields: Iterable[SampleField] = ()
) -> Sample:
    """Resample a sample to a spacing.

    The image is interpolated linearly. As in nnU-Net, so is each of a reader's labels, and a voxel
    gets the one with the largest share. A sample whose spacing is already within
    `SPACING_TOLERANCE` keeps its voxels, and only gets the new geometry.

    Args:
        sample: A whole image.
        spacing_mm: The new spacing along z, y, x.
        fields: The fields of its labels. Those that are boxes are scaled.
    """
    native = sample.geometry or Geometry.regular(sample.shape_vox, (1, 1, 1))
    shape_vox = shape_on_grid(sample.shape_vox, native.spacing_mm, spacing_mm)
    # Both grids fill the same box, so the corners of their first voxels coincide. The new origin
    # is half a native voxel back to that corner, and then half a new voxel on.
    new_voxel_in_native_vox = np.array(spacing_mm) / native.spacing_mm
    origin_lps_mm = native.index_to_lps((new_voxel_in_native_vox - 1) / 2)
    grid = Geometry.regular(shape_vox, spacing_mm, origin_lps_mm, native.direction)

    if _keeps_voxels(native, spacing_mm):
        return replace(sample, geometry=grid)

    image = resample_all(sample.image, native, grid)
    if np.issubdtype(sample.image.dtype, np.integer):
        np.rint(image, out=image)
    image = image.astype(sample.image.dtype)
    masks = None if sample.masks is None else sample.masks.resampled(native, grid)
    coverage = None
    if sample.coverage is not None and not sample.coverage.all():
        coverage = resample_all(sample.coverage, native, grid) >= _MIN_SHARE_INSIDE
    ignored = None
    if sample.ignored is not None:
        ignored = resample_all(sample.ignored, native, grid) > _MIN_SHARE_INSIDE

    labels = dict(sample.labels)
    # A box is two corners (z, y, x), so the three factors are needed twice.
    box_scale = np.tile(np.array(shape_vox) / sample.shape_vox, 2)
    for field in fields:
        if field.shape == BOXES and field.name in labels:
            labels[field.name] = np.asarray(labels[field.name]) * box_scale

    return replace(
        sample,
        image=image,
        masks=masks,
        coverage=coverage,
        ignored=ignored,
        geometry=grid,
        labels=labels,
    )


def as_stored(own: Geometry, stored: Geometry) -> Geometry:
    """Return the geometry to which a sample from `to_grid` is resampled to get its own voxels back.

    That is the image's `own`, unless it has kept its voxels. Both are in canonical orientation.
    """
    is_unchanged = own.shape == stored.shape and _keeps_voxels(own, stored.spacing_mm)
    return stored if is_unchanged else own


def marked_places(masks: LabelMap | None) -> FloatArray:
    """Return the field `PLACES`: `PLACES_PER_STRUCTURE` voxels of each structure, evenly spread.

    Returns:
        Boxes of one voxel each, (n, 6): z0 y0 x0 z1 y1 x1. Those of an empty structure are nan.
        Without any mask, there are none.
    """
    if masks is None or not masks.table.any():
        return np.zeros((0, 6))
    structures = range(masks.num_structures)
    starts = np.concatenate([_spread_voxels(masks.mask(number)) for number in structures])
    return np.hstack([starts, starts + 1])


def intensity_window(sample: Sample) -> tuple[float, float]:
    """Return a robust lowest and highest intensity inside the masks, or else in the image.

    They are the `_WINDOW_PERCENTILES` of the segmented voxels. If there are none, or the two
    percentiles are equal, the whole image is used. The results are never equal. An 8-bit image
    keeps its whole range.
    """
    if sample.image.dtype == np.uint8:
        return 0.0, 255.0
    regions = [sample.image]
    if sample.masks is not None and sample.masks.values.any():
        regions.insert(0, sample.image[:, sample.masks.values > 0])
    for intensities in regions:
        low, high = map(float, np.percentile(intensities, _WINDOW_PERCENTILES))
        if high > low:
            return low, high
    # The image has a single value, or nearly so.
    return low, low + 1.0


def _keeps_voxels(native: Geometry, spacing_mm: Sequence[float]) -> bool:
    deviation = np.abs(np.divide(native.spacing_mm, spacing_mm) - 1)
    is_flat_axis = np.array(native.shape) == 1
    return bool((deviation[~is_flat_axis] <= SPACING_TOLERANCE).all())


def _spread_voxels(mask: Mask) -> FloatArray:
    """Return `PLACES_PER_STRUCTURE` voxels (n, 3) of a mask, from its first to its last."""
    flat_indices = np.flatnonzero(mask.inside)
    if not len(flat_indices):
        return np.full((PLACES_PER_STRUCTURE, 3), np.nan)
    chosen = np.linspace(0, len(flat_indices) - 1, PLACES_PER_STRUCTURE).astype(int)
    in_box = np.stack(np.unravel_index(flat_indices[chosen], mask.inside.shape), axis=1)
    voxels: FloatArray = in_box + np.array([side.start for side in mask.box], float)
    return voxels


def _nnunet_spacing(shapes_vox: FloatArray, spacings_mm: FloatArray) -> tuple[float, ...]:
    """Return the images' median spacing (z, y, x), but a finer one across thick slices.

    Both arguments have a row (z, y, x) per image.
    """
    spacing_mm = np.median(spacings_mm, axis=0)
    shape_vox = np.median(shapes_vox, axis=0)
    coarsest = int(np.argmax(spacing_mm))
    in_plane_mm = np.delete(spacing_mm, coarsest).max()
    has_thick_slices = spacing_mm[coarsest] > _ANISOTROPY * in_plane_mm
    has_few_slices = shape_vox[coarsest] * _ANISOTROPY < np.delete(shape_vox, coarsest).min()
    if has_thick_slices and has_few_slices:
        thin_slices_mm = np.percentile(spacings_mm[:, coarsest], _THICK_SLICES_PERCENTILE)
        spacing_mm[coarsest] = max(thin_slices_mm, in_plane_mm)
    return tuple(map(_round_spacing, spacing_mm))


def _coarsen(
    spacing_mm: tuple[float, ...], shape_vox: FloatArray, max_voxels: float
) -> tuple[float, ...]:
    """Return the spacing (z, y, x), enlarged until an image has at most `max_voxels`.

    `shape_vox` is that image's size at the given spacing. Its axes of length 1 stay as they are.
    """
    is_extended = shape_vox > 1
    num_dimensions = max(int(is_extended.sum()), 1)
    scale = max((np.prod(shape_vox) / max_voxels) ** (1 / num_dimensions), 1.0)
    coarse_spacing_mm = np.array(spacing_mm) * np.where(is_extended, scale, 1)
    return tuple(map(_round_spacing, coarse_spacing_mm))


def _round_spacing(step_mm: float) -> float:
    """Round a spacing. That of a microscope keeps as many digits as that of a scanner."""
    num_leading_zeros = max(0, int(-np.log10(step_mm)))
    return round(float(step_mm), _SPACING_DECIMALS + num_leading_zeros)


def _spacing_range(spacings_mm: FloatArray) -> str:
    """Return spacings (images, 3) as text, such as `1 x 0.5 x 0.5 to 5 x 0.8 x 0.8`."""
    finest = " x ".join(f"{step:.3g}" for step in spacings_mm.min(axis=0))
    coarsest = " x ".join(f"{step:.3g}" for step in spacings_mm.max(axis=0))
    return finest if finest == coarsest else f"{finest} to {coarsest}"
