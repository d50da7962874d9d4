"""Take an image that is in memory, and give results back with its axes."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
import SimpleITK as sitk

from quorum.core.arrays import Array
from quorum.core.errors import InputError, reading
from quorum.images.geometry import Geometry
from quorum.images.lengths import UNKNOWN_STEPS
from quorum.images.limits import BadFile
from quorum.images.nifti_forms import FORM_FIELDS, are_alike
from quorum.images.volume_files import describe_itk, nifti_geometry, warn_of_conflict

if TYPE_CHECKING:
    from nibabel import Nifti1Header
    from nibabel.spatialimages import SpatialImage

# A 2D image's last axis holds grey or RGB, and perhaps alpha.
_MAX_COLOURS = 4
_VOLUME_AXES = (
    "an array has no orientation, so its axes were taken as (z, y, x), running towards the head, "
    "the back and the patient's left; to be sure, pass a path, or a SimpleITK or nibabel image"
)
_IMAGE_2D_AXES = "the array's axes were taken as (row, column), from the image's top left"


class Axes(NamedTuple):
    """How the caller's array differs from Quorum's (z, y, x)."""

    is_2d: bool
    """Whether it lacks z."""
    is_reversed: bool = False
    """Whether x comes first, as in nibabel."""

    def arrange(self, values: Array) -> Array:
        """Return a view of values (z, y, x) with the caller's axes."""
        values = values[0] if self.is_2d else values
        return values.T if self.is_reversed else values


class InMemoryImage(NamedTuple):
    """An image with Quorum's order of axes, and its geometry."""

    values: Array
    """(channel, z, y, x)."""
    geometry: Geometry
    axes: Axes
    assumptions: tuple[str, ...] = ()


def from_itk(image: sitk.Image) -> InMemoryImage:
    """Return an image of SimpleITK. A pixel's components, or a fourth axis, are its channels.

    Raises:
        InputError: If it has too many axes, or ITK has lost the geometry of its NIfTI file.
    """
    num_components = image.GetNumberOfComponentsPerPixel()
    with reading(
        "the SimpleITK image that you passed to predict",
        "an image with two to four axes",
        "pass one image at a time",
        BadFile,
    ):
        num_channels, geometry = describe_itk(image, num_components)
        if image.GetDimension() > 2 and all(map(image.HasMetaDataKey, FORM_FIELDS)):
            geometry = _as_its_nifti_file(image, geometry)
    warn_of_conflict("the image's header", geometry)
    values = sitk.GetArrayFromImage(image)
    if num_components > 1:
        values = np.moveaxis(values, -1, 0)
    values = values.reshape(num_channels, *geometry.shape)
    return InMemoryImage(_as_numbers(values), geometry, Axes(is_2d=image.GetDimension() == 2))


def from_nibabel(image: SpatialImage) -> InMemoryImage:
    """Return an image of nibabel, placed as its file would be. A fourth axis holds its channels.

    Raises:
        InputError: If it has too many axes or can't be read, or its axes aren't perpendicular.
    """
    if not 2 <= image.ndim <= 4:
        raise InputError(
            f"the image has {image.ndim} axes, so predict can't use it",
            "two or three spatial axes, and at most one further axis of channels",
            "pass one image at a time",
        )
    with reading(
        "the nibabel image that you passed to predict",
        "an image whose file is still there and complete",
        "check that the file isn't damaged, and load it again with nibabel.load",
        (OSError, EOFError, ValueError),
    ):
        values = _as_numbers(np.asarray(image.dataobj).T)
    shape = (*image.shape, 1)[:3][::-1]
    with reading(
        "the nibabel image that you passed to predict",
        "an affine matrix whose three axes are perpendicular",
        "correct the image's affine, or resample the image to a grid without shear",
        BadFile,
    ):
        geometry = nifti_geometry(_header_if_saved(image), shape)
    warn_of_conflict("the image's header", geometry)
    return InMemoryImage(
        values.reshape(-1, *shape), geometry, Axes(image.ndim == 2, is_reversed=True)
    )


def from_array(
    array: Array, spacing_mm: Sequence[float] | None, num_channels: int
) -> InMemoryImage:
    """Return an array (z, y, x) or (y, x), whose first or last axis may hold its channels.

    Args:
        array: The values.
        spacing_mm: Along its two or three spatial axes, if known.
        num_channels: How many the model takes.

    Raises:
        InputError: If its shape fits neither the spacing nor the channels, or fits in two ways.
    """
    steps_mm = UNKNOWN_STEPS
    if spacing_mm is not None:
        steps_mm = spacing_zyx_mm(spacing_mm)
        num_axes = len(spacing_mm)
    else:
        has_colours = array.ndim == 3 and array.shape[-1] <= _MAX_COLOURS
        has_channel_axis = array.ndim > 3 or has_colours or (array.ndim == 3 and num_channels > 1)
        num_axes = array.ndim - has_channel_axis
    if num_axes not in (2, 3) or array.ndim - num_axes not in (0, 1) or not array.size:
        raise InputError(
            f"the array has the shape {array.shape}, and the spacing {spacing_mm}",
            "an array of the shape (z, y, x) or (y, x) with a spacing for each of these axes, and "
            "at most one further axis of channels",
            "call predict with one image at a time and one voxel size for each spatial axis, as "
            "in predict(array, spacing_mm=(2.5, 0.7, 0.7))",
        )

    if array.ndim == num_axes:
        array = array[None]
    elif array.shape[0] == array.shape[-1] == num_channels > 1:
        raise InputError(
            f"the array has the shape {array.shape}, so its first or its last axis may hold the "
            f"model's {num_channels} channels",
            "only one axis that can hold the channels",
            "pass predict the path of the image file, or a SimpleITK or nibabel image, instead of "
            "an array",
        )
    elif array.shape[0] != num_channels or array.shape[-1] == num_channels:
        array = np.moveaxis(array, -1, 0)
    is_2d = num_axes == 2
    values = _as_numbers(array[:, None] if is_2d else array)
    geometry = Geometry.regular(values.shape[1:], steps_mm)
    return InMemoryImage(
        values, geometry, Axes(is_2d), (_IMAGE_2D_AXES if is_2d else _VOLUME_AXES,)
    )


def spacing_zyx_mm(spacing_mm: Sequence[float]) -> tuple[float, float, float]:
    """Return a spacing (y, x) or (z, y, x) with three axes.

    Raises:
        InputError: If it isn't two or three sizes.
    """
    if np.shape(spacing_mm) not in ((2,), (3,)) or not all(0 < mm < np.inf for mm in spacing_mm):
        raise InputError(
            f"the spacing is {spacing_mm} in your call of predict",
            "two or three voxel sizes above 0, in mm",
            "pass the voxel size along z, y and x, as in spacing_mm=(2.5, 0.7, 0.7), or along y "
            "and x for a 2D image",
        )
    *_, z_mm, y_mm, x_mm = 1.0, *map(float, spacing_mm)
    return z_mm, y_mm, x_mm


def _header_if_saved(image: SpatialImage) -> Nifti1Header:
    """Return the header that an image of nibabel would have in a NIfTI file."""
    from nibabel import Nifti1Image, Nifti1Pair

    if isinstance(image, Nifti1Pair):
        # A new image gets a copy of the header, which follows any change of the affine.
        return type(image)(image.dataobj, image.affine, image.header).header
    affine = image.header.get_best_affine() if image.affine is None else image.affine
    return Nifti1Image(image.dataobj, affine, dtype=np.float32).header


def _as_its_nifti_file(image: sitk.Image, by_itk: Geometry) -> Geometry:
    """Return the geometry of the NIfTI file that ITK read an image from, unless it was moved since.

    ITK chooses between qform and sform by another rule. Its metadata have both, except for the
    qform's handedness. That is known only if ITK has chosen the qform.
    """
    from nibabel import Nifti1Header

    header = Nifti1Header()
    header.set_data_shape(by_itk.shape[::-1])
    for name in FORM_FIELDS:
        header[name] = np.array(image.GetMetaData(name).split(), float).squeeze()
    header["pixdim"][0] = np.sign(np.linalg.det(by_itk.direction))
    header["pixdim"][1:4] = [float(image.GetMetaData(f"pixdim[{axis}]")) for axis in (1, 2, 3)]
    geometry = nifti_geometry(header, by_itk.shape)
    forms = geometry.nifti
    assert forms is not None
    if are_alike(by_itk.affine, geometry.affine):
        is_ordinary = forms.used and not forms.conflict
        # The metadata are rounded to six digits.
        return by_itk if is_ordinary else geometry
    if forms.rival is None or not are_alike(by_itk.affine, forms.rival):
        return by_itk
    if forms.used == "qform":
        raise InputError(
            "the two geometries in the image's NIfTI header (qform and sform) disagree, and "
            "SimpleITK has kept only the one that is a placeholder",
            "the image's true position",
            "pass the path of the file instead of the SimpleITK image",
        )
    return geometry


def _as_numbers(values: Array) -> Array:
    """Return a contiguous copy in this machine's byte order, as files are read."""
    if values.dtype.kind not in "iuf":
        raise InputError(
            f"the image has values of the type {values.dtype}",
            "real numbers",
            "convert it to integers or floating-point numbers before you call predict, for "
            "example with array.astype('float32')",
        )
    dtype = np.float32 if values.dtype == np.float16 else values.dtype.newbyteorder("=")
    return np.array(values, dtype, order="C")
