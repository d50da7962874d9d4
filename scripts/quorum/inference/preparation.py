"""Read a new image, check that it suits a model, and prepare it as in training."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from itertools import zip_longest
from pathlib import Path

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.core.errors import Dropped
from quorum.data.datasets.folder.samples import image_sample
from quorum.data.samples.grid import as_stored, nominal_geometry, to_grid
from quorum.data.samples.sample import Sample
from quorum.folders.cases import Case
from quorum.folders.channels import require_like
from quorum.folders.grids import from_canonical, has_spacing
from quorum.folders.reading import CaseImage, open_scans, read_channels
from quorum.folders.settings import SETTINGS_FILE
from quorum.folders.survey import ChannelValues
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import PHOTOGRAPH_SUFFIXES, SUFFIXES
from quorum.images.legend import EIGHT_BIT, RELATIVE, Channel, Legend
from quorum.images.resampling import resample_all
from quorum.images.scans import Scan
from quorum.images.whole_series import axial_geometry
from quorum.inference.crops import NetworkImage
from quorum.inference.description import ModelDescription

# ASSUME: voxels that are 30 times larger or smaller are in another unit of length (choice).
_MAX_SPACING_RATIO = 30


@dataclass(frozen=True, eq=False)
class NewImage:
    """An image as it is in its files, and as a network sees it."""

    case: Case
    original: CaseImage
    scan: Scan | None
    """Its DICOM series, if it is one."""
    prepared: NetworkImage
    prepared_grid: Geometry
    upright_grid: Geometry
    """The original voxels, in the orientation and the unit of length of `prepared_grid`."""

    @property
    def suffix(self) -> str:
        """The extension for its masks: PNG or TIFF for pictures, and NIfTI for volumes."""
        path = self.case.images[0].lower()
        is_dicom_picture = self.scan is None and not path.endswith(SUFFIXES)
        if is_dicom_picture or path.endswith(PHOTOGRAPH_SUFFIXES):
            return ".png" if self.original.geometry.shape[0] == 1 else ".tif"
        return ".nii.gz"

    @property
    def has_spacing(self) -> bool:
        """Whether the size of its pixels is known."""
        return _is_spacing_known(self.case, self.original.geometry)

    def to_own_grid(self, values: FloatArray) -> FloatArray:
        """Return values (.., z, y, x) of the prepared grid on the original; 0 without coverage."""
        upright = resample_all(values, self.prepared_grid, self.upright_grid)
        return np.where(self.original.coverage, from_canonical(upright, self.original.geometry), 0)


def read_new_image(case: Case, root: Path, model: ModelDescription) -> NewImage:
    """Return an image of `list_images`, prepared for a model; `root` is from `root_of`.

    Raises:
        Dropped: If it can't be read, or has other channels, units or scale than in training.
    """
    if case.dropped:
        raise Dropped(*case.dropped)
    case = with_channels(case, model)
    scans = open_scans(case, root)
    return check_and_prepare(case, read_channels(case, root, scans), scans, model)


def with_channels(case: Case, model: ModelDescription) -> Case:
    """Return a case whose legend names the channels that a model expects."""
    return replace(case, legend=Legend(model.legend.channels or _plain_channels(model, RELATIVE)))


def check_and_prepare(
    case: Case, original: CaseImage, scans: Sequence[Scan], model: ModelDescription
) -> NewImage:
    """Return the image of a case from `with_channels`, prepared for a model.

    Raises:
        Dropped: If it has other channels, units or scale than in training.
    """
    if model.num_channels == 1 and (original.values[1:] == original.values[0]).all():
        # A grey picture that was saved in colour.
        original = original._replace(values=original.values[:1])
    if len(original.values) != model.num_channels:
        detail = f"it has {len(original.values)}, but the model was trained on {model.num_channels}"
        raise Dropped("other channels", detail)
    if not model.legend.channels and original.values.dtype == np.uint8:
        case = replace(case, legend=Legend(_plain_channels(model, EIGHT_BIT)))
    modalities = case.channel_names if len(scans) == model.num_channels else ()
    for channel, values, modality in zip_longest(case.legend.channels, original.values, modalities):
        require_like(channel, ChannelValues.of(values), modality)
    geometry = _as_trained(original.geometry, model)
    _require_like_spacing(case, geometry, model)
    if 1 in geometry.shape and 1 not in model.crop_vox:
        raise Dropped("single slice", "the model was trained on volumes")

    return prepare_image(case, original, scans[0] if scans else None, model)


def prepare_image(
    case: Case, original: CaseImage, scan: Scan | None, model: ModelDescription
) -> NewImage:
    """Return an image that suits a model, with the scale and the grid of its training."""
    geometry = _as_trained(original.geometry, model)
    sample = image_sample(replace(case, labels={}), original._replace(geometry=geometry))
    prepared, prepared_grid = _flipped(to_grid(sample, model.spacing_zyx_mm))
    upright_grid = as_stored(axial_geometry(geometry).canonical(), prepared_grid)
    return NewImage(case, original, scan, prepared, prepared_grid, upright_grid)


def _is_spacing_known(case: Case, geometry: Geometry) -> bool:
    return bool(case.spacing_mm) or has_spacing(case.images[0], geometry)


def _plain_channels(model: ModelDescription, other_unit: str) -> tuple[Channel, ...]:
    """Return the channels of a model whose data set only says whether it is CT."""
    return (Channel("image", model.image_unit or other_unit),) * model.num_channels


def _as_trained(geometry: Geometry, model: ModelDescription) -> Geometry:
    """Return a geometry in pixels if the training images had no spacing, and otherwise as it is."""
    if model.legend.has_spacing is False:
        geometry = Geometry.regular(geometry.shape, (1, 1, 1), direction=geometry.direction)
    return nominal_geometry(geometry, model.legend)


def _require_like_spacing(case: Case, geometry: Geometry, model: ModelDescription) -> None:
    trained = f"the model was trained on voxels of {model.spacing_zyx_mm} mm"
    if model.legend.has_spacing and not _is_spacing_known(case, geometry):
        remedy = f"add the line `spacing_mm: [z, y, x]` to {SETTINGS_FILE} in the folder"
        raise Dropped("no spacing", f"{trained}; {remedy}")
    axial = axial_geometry(geometry)
    ratios = np.divide(axial.spacing_mm, model.spacing_zyx_mm)[np.greater(axial.shape, 1)]
    if (np.maximum(ratios, 1 / ratios) > _MAX_SPACING_RATIO).any():
        raise Dropped("other spacing", f"its voxels have {axial.spacing_mm} mm, but {trained}")


def _flipped(sample: Sample) -> tuple[NetworkImage, Geometry]:
    """Return a sample from `to_grid` flipped as in a shard, and its geometry then."""
    assert sample.geometry is not None
    flips = sample.geometry.canonical_flips()
    coverage = np.ones(sample.shape_vox, bool) if sample.coverage is None else sample.coverage
    image = NetworkImage(flip_array(sample.image, flips), flip_array(coverage, flips))
    return image, sample.geometry.flipped(flips)
