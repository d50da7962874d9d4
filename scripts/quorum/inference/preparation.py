"""Read a new image, check that it suits a model, and prepare it as in training."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.case import FolderCase
from quorum.cases.channel_values import ChannelValues, require_same_unit
from quorum.cases.loading import load_case
from quorum.cases.reading import CaseImage, grid_scan
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped
from quorum.core.logs import LOG
from quorum.images.geometry import Geometry
from quorum.images.identical_channels import identical_channel_warnings
from quorum.images.intensities import to_network_scale
from quorum.images.legend import EIGHT_BIT, RELATIVE, Channel, Legend
from quorum.images.lengths import spacing_line
from quorum.images.limits import MAX_VALUES
from quorum.images.orientation import Orientation, find_orientation
from quorum.images.resampling import resample_all
from quorum.images.sample_grid import (
    as_stored,
    coverage_to_grid,
    image_to_grid,
    nominal_geometry,
    sample_grid,
)
from quorum.images.scans import Scan
from quorum.images.suffixes import IMAGE_SUFFIXES, RASTER_SUFFIXES
from quorum.images.usable_files import read_usable_geometry
from quorum.images.volume_files import is_nifti, warn_of_conflict
from quorum.images.whole_series import acquired_geometry
from quorum.inference.blank_images import require_content
from quorum.inference.crops import NetworkImage
from quorum.inference.description import ModelDescription, SegmenterDescription
from quorum.inference.domain import domain_warnings

# ASSUME: voxels that are 30 times larger or smaller are in another unit of length (choice).
_MAX_SPACING_RATIO = 30
# ASSUME: so are those that are 5 times off, as cm are, if the field of view is too (choice).
_MAX_SCALE_RATIO = 5
# ASSUME: a volume is a slab if it is at most half as long as the shortest training image, and has
# fewer than 8 slices or fills at most a quarter of the crop (choice).
_MAX_SLAB_SHARE_OF_IMAGE = 0.5
_MAX_SLAB_SHARE_OF_CROP = 0.25
_MAX_SLAB_SLICES = 7


@dataclass(frozen=True, eq=False)
class NewImage:
    """An image as it is in its files, and as a network sees it."""

    case: FolderCase
    original: CaseImage
    scan: Scan | None
    """The DICOM series that gives its grid, if it has any."""
    prepared: NetworkImage
    prepared_grid: Geometry
    reoriented_grid: Geometry
    """The original voxels, in the orientation and the unit of length of `prepared_grid`."""
    orientation: Orientation
    """How the original was mapped to `reoriented_grid`."""
    warnings: tuple[str, ...]
    """What was assumed about it, and how it is far from the model's training images."""

    @property
    def suffix(self) -> str:
        """The extension for its masks: PNG or TIFF for raster images, and NIfTI for volumes."""
        path = self.case.images[0].lower()
        is_2d_dicom = self.scan is None and not path.endswith(IMAGE_SUFFIXES)
        if is_2d_dicom or path.endswith(RASTER_SUFFIXES):
            return ".png" if self.original.geometry.shape[0] == 1 else ".tif"
        return ".nii.gz"

    @property
    def has_spacing(self) -> bool:
        """Whether the size of its pixels is known."""
        return self.original.geometry.has_spacing

    def to_original_grid(self, values: FloatArray) -> FloatArray:
        """Return values (.., z, y, x) of the prepared grid on the original; 0 without coverage."""
        reoriented = resample_all(values, self.prepared_grid, self.reoriented_grid)
        return np.where(self.original.coverage, self.orientation.undo(reoriented), 0)


class CheckedImage(NamedTuple):
    """An image that suits a model, as it is in its files."""

    case: FolderCase
    original: CaseImage
    scan: Scan | None
    """The DICOM series that gives its grid, if it has any."""


def read_new_image(case: FolderCase, root: Path, model: ModelDescription) -> NewImage:
    """Return an image of `list_images`, prepared for a model; `root` is from `root_of`.

    Raises:
        Dropped: If it can't be read, or has other channels, units or scale than in training.
    """
    return prepare_image(*read_checked_image(case, root, model), model)


def read_checked_image(case: FolderCase, root: Path, model: ModelDescription) -> CheckedImage:
    """Do `read_new_image` without resampling the image, for a model that sees only a part of it."""
    if case.dropped:
        raise Dropped(*case.dropped)
    case = with_channels(case, model)
    for path in filter(is_nifti, map(Path, case.images)):
        warn_of_conflict(path.name, read_usable_geometry(path))
    loaded = load_case(case, root)
    if loaded.repairs:
        LOG.warning("warning: %s", loaded.repairs)
    return check_image(case, loaded.image, loaded.scans, model)


def with_channels(case: FolderCase, model: ModelDescription) -> FolderCase:
    """Return a case whose legend names the channels that a model expects, and their grid."""
    channels = model.legend.channels or _plain_channels(model, RELATIVE)
    legend = Legend(
        channels,
        grid_channel=model.legend.grid_channel,
        registers_channels=model.legend.registers_channels or case.legend.registers_channels,
    )
    return replace(case, legend=legend)


def check_image(
    case: FolderCase, original: CaseImage, scans: Sequence[Scan], model: ModelDescription
) -> CheckedImage:
    """Return the image of a case from `with_channels`, if it suits a model.

    Raises:
        Dropped: If it is blank, or has other channels, units or scale than in training.
    """
    if model.num_channels == 1 and (original.values[1:] == original.values[0]).all():
        # A greyscale image that was saved in colour.
        original = original._replace(values=original.values[:1])
    if len(original.values) != model.num_channels:
        detail = (
            f"the image's number of channels is {len(original.values)}, but the model was trained "
            f"on {model.num_channels}"
        )
        raise Dropped("other channels", detail)
    if not model.legend.channels and original.values.dtype == np.uint8:
        case = replace(case, legend=Legend(_plain_channels(model, EIGHT_BIT)))
    modalities = [scan.modality for scan in scans] if len(scans) == model.num_channels else []
    for channel, values, modality in zip_longest(case.legend.channels, original.values, modalities):
        require_same_unit(channel, ChannelValues.of(values), modality)
    _, geometry = _as_trained(original.geometry, model)
    _require_spacing(case, original.geometry, model)
    _require_similar_spacing(geometry, model)
    if 1 in geometry.shape and 1 not in model.crop_vox:
        raise Dropped(
            "single slice", "the image is a single slice, but the model was trained on volumes"
        )
    require_content(original, model)
    return CheckedImage(case, original, grid_scan(case, scans))


def prepare_image(
    case: FolderCase, original: CaseImage, scan: Scan | None, model: ModelDescription
) -> NewImage:
    """Return an image that suits a model, with the scale and the grid of its training.

    Raises:
        Dropped: If it has no values, too many on that grid, or is only a thin slab.
    """
    orientation, native = _as_trained(original.geometry, model)
    _require_more_than_a_slab(native, model)
    scaled = to_network_scale(original.values, original.coverage, case.legend.channels)
    grid = sample_grid(native, model.spacing_zyx_mm) if model.resamples else native
    if len(scaled) * math.prod(grid.shape) > MAX_VALUES:
        raise Dropped(
            "too large",
            f"resampled to the model's spacing, the image would have {grid.shape} voxels, which "
            "is too many; crop it, or check its voxel size",
        )
    image = image_to_grid(orientation.apply(scaled), native, grid)
    coverage = coverage_to_grid(orientation.apply(original.coverage), native, grid)
    warnings = (*case.assumptions, *identical_channel_warnings(original.values, model.legend))
    if model.domain:
        acquired = _as_trained(acquired_geometry(scan), model)[1] if scan else native
        warnings += domain_warnings(model.domain, model.legend, image, grid, acquired)
    return NewImage(
        case=case,
        original=original,
        scan=scan,
        prepared=NetworkImage(image, coverage),
        prepared_grid=grid,
        reoriented_grid=as_stored(native, grid),
        orientation=orientation,
        warnings=warnings,
    )


def _plain_channels(model: ModelDescription, other_unit: str) -> tuple[Channel, ...]:
    """Return the channels of a model whose data set only says whether it is CT."""
    return (Channel("image", model.image_unit or other_unit),) * model.num_channels


def _as_trained(stored: Geometry, model: ModelDescription) -> tuple[Orientation, Geometry]:
    """Return how to reorient an image, and its new geometry in the model's unit of length."""
    if model.legend.has_spacing is False:
        stored = Geometry.regular(stored.shape, (1, 1, 1), direction=stored.direction)
    orientation = find_orientation(stored, model.legend.planes, model.spacing_zyx_mm)
    reoriented = orientation.apply_to_geometry(stored)
    legend = model.legend
    sizes = model.whole_image_sizes
    if sizes and not sizes.includes(reoriented.shape[1:]):
        legend = replace(legend, common_size_px=sizes.median_px)
    return orientation, nominal_geometry(reoriented, legend)


def _require_spacing(case: FolderCase, stored: Geometry, model: ModelDescription) -> None:
    """Raise `Dropped` if a length is unknown. Between a loop's frames, only masks need one."""
    is_loop = bool(case.dicom_2d) and stored.has_partial_spacing
    counts_frames = is_loop and not isinstance(model, SegmenterDescription)
    if model.legend.has_spacing is False or counts_frames:
        return
    if stored.has_partial_spacing or (model.legend.has_spacing and not stored.has_spacing):
        lacking = "slice distance" if all(stored.known_spacing_mm[1:]) else "voxel size"
        remedy = (
            f"add the line `{spacing_line(stored.known_spacing_mm)}`, with the {lacking} in mm, to "
            f"a file {SETTINGS_FILE} in the images' folder"
        )
        detail = f"the image's file has no {lacking}, but {_trained_voxels(model)}; {remedy}"
        raise Dropped("no spacing", detail)


def _require_similar_spacing(reoriented: Geometry, model: ModelDescription) -> None:
    if model.legend.has_spacing is False:
        return
    ratios = np.divide(reoriented.spacing_mm, model.spacing_zyx_mm)[np.greater(reoriented.shape, 1)]
    is_far_off = (np.maximum(ratios, 1 / ratios) > _MAX_SPACING_RATIO).any()
    if is_far_off or _is_in_other_unit(reoriented, model):
        raise Dropped(
            "other spacing",
            f"the image's voxels have {reoriented.spacing_mm} mm, but {_trained_voxels(model)}; "
            "check the voxel size in its header",
        )


def _trained_voxels(model: ModelDescription) -> str:
    return f"the model was trained on voxels of {model.spacing_zyx_mm} mm"


def _is_in_other_unit(image: Geometry, model: ModelDescription) -> bool:
    """Return whether its voxels and its field of view are all far too large, or far too small."""
    if not model.domain:
        return False
    extent_mm = np.multiply(image.shape, image.spacing_mm)
    voxel_ratios = np.divide(image.spacing_mm, model.spacing_zyx_mm)
    too_large = np.minimum(voxel_ratios, extent_mm / model.domain.max_extent_mm)
    too_small = np.minimum(1 / voxel_ratios, model.domain.min_extent_mm / extent_mm)
    is_spatial = np.greater(image.shape, 1)
    return any((ratios[is_spatial] >= _MAX_SCALE_RATIO).all() for ratios in (too_large, too_small))


def _require_more_than_a_slab(image: Geometry, model: ModelDescription) -> None:
    """Raise `Dropped` if a network would see a volume's repeated end slices, and little else."""
    if 1 in image.shape:
        return
    extent_mm = np.multiply(image.shape, image.spacing_mm)
    crop_mm = np.multiply(model.crop_vox, model.spacing_zyx_mm)
    shortest_mm = np.array(model.domain.min_extent_mm) if model.domain else crop_mm
    is_short = extent_mm <= _MAX_SLAB_SHARE_OF_IMAGE * shortest_mm
    has_few_slices = np.less_equal(image.shape, _MAX_SLAB_SLICES)
    is_thin = has_few_slices | (extent_mm <= _MAX_SLAB_SHARE_OF_CROP * crop_mm)
    for axis in np.flatnonzero(is_short & is_thin & np.greater(model.crop_vox, 1)):
        raise Dropped(
            "thin slab",
            f"the image has only {image.shape[axis]} slices ({extent_mm[axis]:.3g} mm), but the "
            f"model learned from {shortest_mm[axis]:.0f} mm or more along that axis, and is "
            "unreliable without the neighbouring slices; predict the whole scan",
        )
