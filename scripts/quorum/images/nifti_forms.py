"""The one rule for where a NIfTI file's voxels are in the patient.

A header can state two affines, the sform and the qform, and a voxel size besides. The sform counts,
whatever its code, as in nibabel. The qform counts if the sform is missing, impossible or an
identity matrix, which programs write as a placeholder. Without either, the axes are those of LPS,
as in ITK. An sform with steps of 1 takes the header's voxel size.

Source: nifti1.h, "3D image (volume) orientation and location in space".
"""

from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Literal

import numpy as np

from quorum.core.arrays import FloatArray
from quorum.images.limits import BadFile

if TYPE_CHECKING:
    from nibabel import Nifti1Header

RAS_TO_LPS = np.diag([-1.0, -1.0, 1.0])
"""It is its own inverse."""
FORM_FIELDS = (
    *("qform_code", "quatern_b", "quatern_c", "quatern_d", "qoffset_x", "qoffset_y", "qoffset_z"),
    *("sform_code", "srow_x", "srow_y", "srow_z", "xyzt_units"),
)
"""With `pixdim`, these fields of a header place its voxels."""
SHEARED = (
    "its slices aren't perpendicular to their stack, as after a gantry tilt; "
    "resample it, or use its DICOM files"
)
IN_DOUBT = (
    "the header's sform disagrees with its qform or voxel size, so volumes or left and right may "
    "be wrong"
)
REPAIR_ADVICE = "if the qform is right, `fslorient -copyqform2sform FILE` repairs a file"

_SCANNER_CODE = 1
# By the three lowest bits of xyzt_units. Without a unit, it is mm.
_MM_PER_UNIT = {1: 1000.0, 3: 0.001}
_SPACE_UNIT_BITS = 0b111
# Headers round their directions and sizes by far less.
_ROUNDING = 1e-3
_FLOAT32_ROUNDING = 1e-6
# ASSUME: two affines agree if their steps differ by at most 1 %, and their origins by a tenth of a
# voxel. A gantry tilts by up to 30 degrees, which changes a step by less than 60 % (choice).
_MAX_STEP_ERROR = 0.01
_MAX_SHIFT_VOX = 0.1
_MAX_SHEARED_STEP_ERROR = 0.6
# Up to 45 degrees, an axis points to the same side of the patient.
_MIN_SAME_COSINE = 0.5**0.5


@dataclass(frozen=True, eq=False)
class NiftiForms:
    """A header's affines, each (3, 4), from the index (x, y, z, 1) to LPS [mm].

    Attributes:
        header: As it is stored.
        sform: None if it is missing or impossible.
        qform: Likewise.
        pixdim_mm: The voxel size (x, y, z) that the header states apart from the sform.
        used: The form that counts, if any.
    """

    header: Nifti1Header
    sform: FloatArray | None
    qform: FloatArray | None
    pixdim_mm: FloatArray
    used: Literal["sform", "qform"] | None

    @staticmethod
    def of(header: Nifti1Header) -> NiftiForms:
        """Apply the rule to a NIfTI-1 or NIfTI-2 header; raises BadFile if it places no voxel."""
        mm_per_unit = _MM_PER_UNIT.get(int(header["xyzt_units"]) & _SPACE_UNIT_BITS, 1.0)
        pixdim = header["pixdim"][1:4].astype(float)
        # A single slice needs no thickness.
        if not pixdim[2] and (header["dim"][0] < 3 or header["dim"][3] == 1):
            pixdim[2] = 1 / mm_per_unit
        has_sform = header["sform_code"] > 0 and header.get_sform()[:3].any()
        sform = _to_lps_mm(header.get_sform(), mm_per_unit) if has_sform else None
        qform = (
            _to_lps_mm(_qform(header, pixdim), mm_per_unit) if header["qform_code"] > 0 else None
        )

        forms = NiftiForms(header, sform, qform, mm_per_unit * pixdim, used=None)
        is_placeholder = sform is None or is_identity(header.get_sform()[:3])
        if qform is not None and is_placeholder and (sform is None or not is_identity(qform)):
            return replace(forms, used="qform")
        if sform is not None:
            return replace(forms, used="sform")
        if has_sform or not _is_possible(forms.affine):
            raise BadFile("no spacing", "its geometry is impossible: its voxels have no size")
        return forms

    @cached_property
    def affine(self) -> FloatArray:
        """The affine that counts. It may be sheared."""
        form = self.sform if self.used == "sform" else self.qform
        if form is None:
            return np.column_stack([np.diag(self.pixdim_mm), np.zeros(3)])
        return self._with_voxel_size(form)

    @property
    def rival(self) -> FloatArray | None:
        """The affine that ITK or else nibabel would use, if it isn't the one that counts."""
        if self.sform is None:
            return None
        by_itk = self.qform
        if by_itk is None or self.header["sform_code"] == _SCANNER_CODE:
            by_itk = self.sform * [*np.abs(self.pixdim_mm) / _lengths(self.sform), 1]
        others = filter(_is_possible, (by_itk, self._with_voxel_size(self.sform)))
        return next((other for other in others if not are_alike(other, self.affine)), None)

    @cached_property
    def conflict(self) -> str | None:
        """How the header contradicts itself, as a clause that follows "the file's"."""
        if self.sform is None:
            return None
        if self.qform is not None:
            # A qform can't hold a shear, so a sheared sform has to differ from it.
            is_explained = self.used == "sform" and self.is_sheared
            if self.is_ambiguous or not (is_explained or are_alike(self.sform, self.qform)):
                return f"qform and sform disagree, and the {self.used} was used"
        elif not self.is_sheared:
            agrees = np.isclose(self.spacing_mm, np.abs(self.pixdim_mm), rtol=_MAX_STEP_ERROR)
            if not agrees[: self.header["dim"][0]].all():
                return "sform and voxel size disagree, and the sform was used"
        return None

    @property
    def is_in_doubt(self) -> bool:
        """Whether the `conflict` changes a result: the size of a voxel, or which side is which.

        A shift or a slight rotation, as after a rigid registration, changes neither.
        """
        if self.sform is None or not self.conflict:
            return False
        if self.qform is None:
            return not np.allclose(np.abs(self.pixdim_mm), 1)
        if not self.is_ambiguous:
            return False
        sizes_mm = _lengths(self.sform), _lengths(self.qform)
        cosines = (direction_of(self.sform) * direction_of(self.qform)).sum(axis=0)
        has_same_sides = bool(cosines.min() >= _MIN_SAME_COSINE)
        return not (has_same_sides and np.allclose(*sizes_mm, rtol=_MAX_STEP_ERROR))

    @property
    def is_ambiguous(self) -> bool:
        """Whether the forms give other sides or sizes, and neither is a mere placeholder."""
        if self.sform is None or self.qform is None:
            return False
        if is_identity(self.sform) or is_identity(self.qform):
            return False
        tolerance = _MAX_SHEARED_STEP_ERROR if self.is_sheared else _MAX_STEP_ERROR
        return _step_error(self.sform, self.qform) > tolerance

    @cached_property
    def is_sheared(self) -> bool:
        """Whether the sform's axes aren't perpendicular, as after a gantry tilt."""
        return self.sform is not None and _shear(self.sform) > _ROUNDING

    @property
    def spacing_mm(self) -> FloatArray:
        """The lengths (x, y, z) of the `affine`'s steps, without the noise of its rounding."""
        lengths_mm, stated_mm = _lengths(self.affine), np.abs(self.pixdim_mm)
        return np.where(np.isclose(lengths_mm, stated_mm, rtol=_ROUNDING), stated_mm, lengths_mm)

    def without_shear(self) -> NiftiForms:
        """Return the forms for a grid with perpendicular axes: a sheared sform yields to the qform.

        Raises:
            BadFile: If there is no qform that gives the same sides.
        """
        if not self.is_sheared:
            return self
        if self.qform is None or _step_error(self.affine, self.qform) > _MAX_SHEARED_STEP_ERROR:
            raise BadFile("sheared", SHEARED)
        return replace(self, used="qform")

    def _with_voxel_size(self, form: FloatArray) -> FloatArray:
        scaled: FloatArray = form * [*np.abs(self.pixdim_mm), 1]
        lacks_size = np.allclose(_lengths(form), 1, atol=_FLOAT32_ROUNDING)
        return scaled if lacks_size and _is_possible(scaled) else form


def is_identity(affine: FloatArray) -> bool:
    """Return whether an affine (3, 4) has steps of 1 or -1 along the axes, and starts at 0."""
    return bool(np.array_equal(np.abs(affine), np.eye(3, 4)))


def are_alike(affine: FloatArray, other: FloatArray) -> bool:
    """Return whether two affines (3, 4) differ only by rounding."""
    shift_vox = np.linalg.solve(other[:, :3], affine[:, 3] - other[:, 3])
    is_near = bool(np.abs(shift_vox).max() <= _MAX_SHIFT_VOX)
    return is_near and _step_error(affine, other) <= _MAX_STEP_ERROR


def direction_of(affine: FloatArray) -> FloatArray:
    """Return the perpendicular unit vectors (3, 3) that are nearest to an affine's steps."""
    direction: FloatArray = affine[:, :3] / _lengths(affine)
    if _shear(affine) > _FLOAT32_ROUNDING:
        left, _, right = np.linalg.svd(direction)
        direction = left @ right
    return direction


def _qform(header: Nifti1Header, pixdim: FloatArray) -> FloatArray:
    """Return the qform (3, 4). Unlike `get_qform`, this forgives what nifti1_io.c does."""
    from nibabel.quaternions import quat2mat

    vector = np.array([header[f"quatern_{name}"] for name in "bcd"], float)
    remainder = 1 - vector @ vector
    scalar = np.sqrt(remainder) if remainder > np.finfo(np.float32).eps else 0
    handedness = -1 if header["pixdim"][0] < 0 else 1
    steps = quat2mat([scalar, *vector]) * np.abs(pixdim) * [1, 1, handedness]
    return np.column_stack([steps, [header[f"qoffset_{axis}"] for axis in "xyz"]])


def _to_lps_mm(affine_ras: FloatArray, mm_per_unit: float) -> FloatArray | None:
    return mm_per_unit * RAS_TO_LPS @ affine_ras[:3] if _is_possible(affine_ras[:3]) else None


def _is_possible(affine: FloatArray) -> bool:
    return bool(np.isfinite(affine).all() and np.linalg.det(affine[:, :3]) != 0)


def _lengths(affine: FloatArray) -> FloatArray:
    lengths: FloatArray = np.linalg.norm(affine[:, :3], axis=0)
    return lengths


def _step_error(affine: FloatArray, other: FloatArray) -> float:
    """Return the largest difference between two affines' steps, relative to a step's length."""
    return float((_lengths(affine - other) / _lengths(other)).max())


def _shear(affine: FloatArray) -> float:
    """Return the largest cosine between two of an affine's steps."""
    directions = affine[:, :3] / _lengths(affine)
    return float(np.abs(directions.T @ directions - np.eye(3)).max())
