"""Read a user's CT from a volume file, whatever its axes and unit, and say what is in doubt."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from quorum.core.arrays import Array, FloatArray
from quorum.images.dicom.image_kinds import ORTHONORMAL_TOLERANCE
from quorum.images.dicom.series_geometry import perpendicular_directions
from quorum.images.limits import BadFile, check_size
from quorum.images.nifti_forms import RAS_TO_LPS, NiftiForms, is_identity
from quorum.images.padding import whole_hu
from quorum.images.parse_errors import unreadable
from quorum.images.regular_volume import SliceStack
from quorum.images.volume_files import (
    has_one_byte_per_voxel,
    is_nifti,
    read_any_header,
    read_nifti,
    read_nifti_header,
    read_voxels,
)

SIZE_UNKNOWN = (
    "Size and side are unknown: the file has voxels of 1 mm and no position, as when an array is "
    "saved without its geometry."
)
_SIDE_UNKNOWN = (
    "The side is unknown: the file has a voxel size, but no position in the patient, so left and "
    "right may be exchanged."
)


@dataclass(frozen=True, eq=False)
class VolumeHeader:
    """What a volume file says about its voxels.

    Attributes:
        shape: (slices, rows, columns), as stored.
        num_volumes: How many such arrays it holds: time points or channels.
        affine: (3, 4), from (column, row, slice, 1) to LPS [mm].
        doubt: Why the geometry may be wrong, as a sentence.
        is_side_known: Whether left and right can be told all the same.
        nifti: Its qform and sform, if it is a NIfTI file.
    """

    shape: tuple[int, ...]
    num_volumes: int
    affine: FloatArray
    doubt: str | None
    is_side_known: bool
    nifti: NiftiForms | None = None

    @property
    def slice_spacing_mm(self) -> float:
        """The longest side of a voxel: the slices were acquired along it, however it is stored."""
        return float(np.linalg.norm(self.affine[:, :3], axis=0).max())


def read_ct_header(path: Path) -> VolumeHeader:
    """Return the header of a volume file.

    Raises:
        BadFile: If it is damaged, or shows that the file is no CT volume.
    """
    header = _nifti_header(path) if is_nifti(path) else _itk_header(path)
    if min(header.shape) < 2:
        raise BadFile("no volume", "it is a single slice")
    steps_mm = header.affine[:, :3]
    if not np.isfinite(header.affine).all() or np.linalg.det(steps_mm) == 0:
        raise BadFile("no spacing", "its geometry is impossible: its voxels have no size")
    right, down, _ = (steps_mm / np.linalg.norm(steps_mm, axis=0)).T
    if abs(right @ down) > ORTHONORMAL_TOLERANCE:
        raise BadFile("sheared", "its geometry is impossible: rows and columns are at an angle")
    return header


def read_ct_stack(path: Path, header: VolumeHeader) -> SliceStack:
    """Return the slices of a volume file; of several volumes, the first. Raises BadFile."""
    num_slices = header.shape[0]
    hu = np.empty(header.shape, np.int16)
    for index, values in enumerate(_read_first_volume(path, header)):
        hu[index] = whole_hu(values)

    column_step_mm, row_step_mm, slice_step_mm, origin_lps_mm = header.affine.T
    right, down = perpendicular_directions(column_step_mm, row_step_mm)
    repairs = []
    if header.num_volumes > 1:
        repairs.append(f"the file holds {header.num_volumes} volumes, and the first was read")
    return SliceStack(
        hu=hu,
        corners_lps_mm=origin_lps_mm + np.outer(np.arange(num_slices), slice_step_mm),
        right=right,
        down=down,
        pixel_spacing_mm=(float(row_step_mm @ down), float(column_step_mm @ right)),
        repairs=tuple(repairs),
    )


def _read_first_volume(path: Path, header: VolumeHeader) -> Array:
    """Return the values (slices, rows, columns)."""
    if is_nifti(path):
        with unreadable():
            volumes = read_nifti(path, box=[(0, length) for length in header.shape])
    else:
        volumes, _ = read_voxels(path)
    first: Array = volumes.reshape(-1, *header.shape)[0]
    return first


def _itk_header(path: Path) -> VolumeHeader:
    """Return the header of a volume that isn't NIfTI. Raises BadFile if its values can't be HU."""
    num_volumes, geometry = read_any_header(path)
    if has_one_byte_per_voxel(path):
        raise _no_hu()
    doubt = SIZE_UNKNOWN if is_identity(geometry.affine) else None
    return VolumeHeader(geometry.shape, num_volumes, geometry.affine, doubt, doubt is None)


def _nifti_header(path: Path) -> VolumeHeader:
    """Return a NIfTI file's header, in LPS and mm. Raises BadFile if its values can't be HU."""
    from nibabel.spatialimages import HeaderDataError

    header = read_nifti_header(path)
    with unreadable(HeaderDataError):
        lengths = header.get_data_shape()
        dtype = header.get_data_dtype()
        slope, _ = header.get_slope_inter()
    check_size(lengths)
    is_number = dtype.kind in "iuf"
    # Without a rescale, 8 bits are too few for HU.
    if not is_number or (dtype.itemsize == 1 and slope in (None, 1)):
        raise _no_hu()
    forms = NiftiForms.of(header)
    side_doubt = _side_doubt(forms)
    num_columns, num_rows, num_slices = (*lengths, 1, 1)[:3]
    return VolumeHeader(
        shape=(num_slices, num_rows, num_columns),
        num_volumes=int(np.prod(lengths[3:])),
        affine=forms.affine,
        doubt=side_doubt or (forms.conflict and f"The file's {forms.conflict}."),
        is_side_known=side_doubt is None,
        nifti=forms,
    )


def _side_doubt(forms: NiftiForms) -> str | None:
    """Return why a NIfTI file's left and right may be exchanged, as a sentence."""
    if is_identity(forms.affine):
        return SIZE_UNKNOWN
    if forms.is_ambiguous:
        return f"Size and side are in doubt: the file's {forms.conflict}."
    # A positive diagonal and zeros elsewhere, as from `np.diag([*spacing, 1])`. No scanner's slices
    # have this direction and place.
    affine_ras = RAS_TO_LPS @ forms.affine
    is_only_spacing = np.array_equal(affine_ras, np.eye(3, 4) * np.abs(affine_ras))
    is_placeholder = forms.used == "sform" and is_identity(forms.header.get_sform()[:3])
    return _SIDE_UNKNOWN if is_only_spacing or is_placeholder or not forms.used else None


def _no_hu() -> BadFile:
    return BadFile("no HU", "its values aren't HU, but those of a mask or a windowed image")
