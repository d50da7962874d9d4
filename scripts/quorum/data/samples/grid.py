"""Resample whole images to the common grid, and note where their structures are."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.data.samples.fields import BOXES, SampleField
from quorum.data.samples.sample import Sample
from quorum.images.geometry import Geometry
from quorum.images.label_map import LabelMap
from quorum.images.legend import Legend
from quorum.images.mask import Mask
from quorum.images.resampling import resample_all

PLACES = SampleField(
    "places", "float64", BOXES, "voxel", "some segmented voxels, equally many per structure"
)
"""The field of whole images around which training crops are centred."""

# ASSUME: this many segmented voxels per structure are enough to centre crops on (choice).
PLACES_PER_STRUCTURE = 32

# ASSUME: a spacing within 1 % of the grid's needs no resampling (choice).
SPACING_TOLERANCE = 0.01
# ASSUME: intensities inside the masks matter (nnU-Net clips CT to these percentiles of them).
_WINDOW_PERCENTILES = (0.5, 99.5)
_MIN_SHARE_INSIDE = 0.5


def nominal_geometry(geometry: Geometry, legend: Legend) -> Geometry:
    """Return a picture's geometry with pixels so large that it has the data set's common size.

    Resampling to the samples' spacing then makes all pictures equally large. Without a common size,
    the geometry is returned as it is.
    """
    if legend.common_size_px is None:
        return geometry
    pixel_size = np.divide(legend.common_size_px, geometry.shape[1:])
    return Geometry.regular(geometry.shape, (1, *pixel_size), direction=geometry.direction)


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
