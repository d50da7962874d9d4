"""Find out why DICOM slices can't be used as a series. Each `why_*` returns a reason, or None."""

from collections.abc import Sequence
from statistics import mode

import numpy as np

from quorum.images.dicom_files import STACK_MODALITIES, SliceHeader
from quorum.images.dicom_pixels import missing_decoder
from quorum.images.series_geometry import (
    COSINE_TOLERANCE,
    MAX_OFF_AXIS_DEG,
    Orientation,
    Stack,
    is_orthonormal,
    is_parallel,
    off_axis_deg,
)

# ASSUME: up to a tenth of a series' images, or one, may be something else: overviews, dose reports
# (choice; none of LIDC-IDRI's series has any).
_MAX_ASIDE_SHARE = 0.1
# ASSUME: a series with more than a quarter of uneven steps has no common spacing (LIDC-IDRI has at
# most three such steps per series: 0123).
_MAX_UNEVEN_SHARE = 0.25
# Pixel spacings this close differ only by rounding.
_SPACING_TOLERANCE_MM = 1e-3


def only_slices(headers: list[SliceHeader]) -> list[SliceHeader]:
    """Return the slices of a series, without its few images of another kind.

    Localizers are left out, unless there is nothing else. So are images that show another plane
    than most, or have no position and another size, but only if they are few (`_MAX_ASIDE_SHARE`).
    """
    remaining = [header for header in headers if not header.is_localizer] or headers
    usual_orientation, usual_shape = mode(
        (header.orientation, header.shape) for header in remaining
    )

    def is_usual(header: SliceHeader) -> bool:
        if _lacks_geometry(header):
            return header.shape == usual_shape
        return is_parallel(header.orientation, usual_orientation)

    usual = [header for header in remaining if is_usual(header)]
    num_unusual = len(remaining) - len(usual)
    if num_unusual <= max(1, _MAX_ASIDE_SHARE * len(remaining)):
        return usual
    return remaining


def why_unusable(
    headers: Sequence[SliceHeader], images_uid: str, data_kind: str, *, is_axial_ct: bool
) -> str | None:
    """Return why slices can't be read as one series.

    Args:
        headers: The slices.
        images_uid: The series that they should belong to.
        data_kind: What they should show.
        is_axial_ct: Whether only an axial CT will do.
    """
    modalities = ("CT",) if is_axial_ct else STACK_MODALITIES
    orientation = headers[0].orientation
    if fault := _why_other_images(headers, images_uid, data_kind, modalities):
        return fault
    if fault := _why_incomplete(headers) or _why_mixed(headers):
        return fault
    if fault := why_not_axial(orientation) if is_axial_ct else _why_bad_orientation(orientation):
        return fault
    for syntax in sorted({header.transfer_syntax for header in headers}):
        if detail := missing_decoder(syntax):
            return f"no decoder for the transfer syntax {syntax}: {detail}"
    return None


def why_not_axial(orientation: Orientation) -> str | None:
    """Return why an orientation isn't axial."""
    if fault := _why_bad_orientation(orientation):
        return fault
    angle_deg = off_axis_deg(orientation)
    if angle_deg > MAX_OFF_AXIS_DEG:
        return (
            f"not axial: its slices are tilted by {angle_deg:.1f} degrees against the patient's "
            f"axis, at most {MAX_OFF_AXIS_DEG:.0f} expected"
        )
    return None


def why_not_even(stack: Stack) -> str | None:
    """Return why a stack can't become a regular volume."""
    if stack.tilt_deg > MAX_OFF_AXIS_DEG:
        return (
            f"sheared: the stack is tilted by {stack.tilt_deg:.2f} degrees against its slices' "
            f"normal, at most {MAX_OFF_AXIS_DEG:.0f} expected"
        )
    half_pixel_mm = min(stack.headers[0].pixel_spacing_mm) / 2
    if stack.drift_mm > half_pixel_mm:
        return f"shifted in plane: a slice is {stack.drift_mm:.2f} mm off the others"
    num_steps = len(stack.headers) - 1
    if stack.num_uneven > 1 and stack.num_uneven > _MAX_UNEVEN_SHARE * num_steps:
        return (
            f"uneven slices: {stack.num_uneven} of {num_steps} steps differ from the median of "
            f"{stack.spacing_mm:.4g} mm and are not a multiple of it"
        )
    return None


def _why_other_images(
    headers: Sequence[SliceHeader], images_uid: str, data_kind: str, modalities: Sequence[str]
) -> str | None:
    """Return which slice is of another series, kind of data or modality than expected."""
    for header in headers:
        if header.series_uid != images_uid:
            return f"another series: {header.path} belongs to {header.series_uid[:70]}"
    if any(header.is_phantom != (data_kind == "phantom") for header in headers):
        return f"phantom: its files are not marked as {data_kind}"
    for header in headers:
        if header.modality not in modalities:
            expected = " or ".join(modalities)
            return f"wrong modality: {header.modality!r} in {header.path}, {expected} expected"
    return None


def _why_incomplete(headers: Sequence[SliceHeader]) -> str | None:
    """Return which slice lacks grey pixels, a rescale or its geometry."""
    for header in headers:
        if (header.samples_per_pixel, header.photometric) != (1, "MONOCHROME2"):
            return (
                f"no grey pixels: {header.samples_per_pixel} x {header.photometric} in "
                f"{header.path}, one MONOCHROME2 value a pixel expected"
            )
    for header in headers:
        if not np.isfinite([header.slope, header.intercept]).all() or header.slope == 0:
            return f"no rescale: RescaleSlope or RescaleIntercept is missing in {header.path}"
    for header in headers:
        if _lacks_geometry(header):
            return (
                f"no geometry: position, orientation or pixel spacing is missing in {header.path}"
            )
    return None


def _why_mixed(headers: Sequence[SliceHeader]) -> str | None:
    """Return which slice differs from the first in size, pixel spacing or orientation."""
    first = headers[0]
    for header in headers:
        if header.shape != first.shape:
            return f"mixed sizes: {header.num_rows} x {header.num_columns} pixels in {header.path}"
    for header in headers:
        if not _is_close(header.pixel_spacing_mm, first.pixel_spacing_mm, _SPACING_TOLERANCE_MM):
            return f"mixed pixel spacing: {header.pixel_spacing_mm} mm in {header.path}"
    for header in headers:
        if not _is_close(header.orientation, first.orientation, COSINE_TOLERANCE):
            return f"mixed orientation: {header.orientation} in {header.path}"
    return None


def _why_bad_orientation(orientation: Orientation) -> str | None:
    if is_orthonormal(orientation):
        return None
    return f"bad orientation: {tuple(orientation)} are not orthogonal unit vectors"


def _lacks_geometry(header: SliceHeader) -> bool:
    values = (*header.position_lps_mm, *header.orientation, *header.pixel_spacing_mm)
    return not np.all(np.isfinite(values)) or min(header.pixel_spacing_mm) <= 0


def _is_close(values: Sequence[float], others: Sequence[float], tolerance: float) -> bool:
    return all(abs(value - other) <= tolerance for value, other in zip(values, others, strict=True))
