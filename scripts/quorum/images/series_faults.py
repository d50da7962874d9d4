"""Find out why a series or volume can't be used, and which nodules it doesn't contain."""

from statistics import mode

import numpy as np

from quorum.images.dicom_files import STACK_MODALITIES
from quorum.images.dicom_pixels import missing_decoder
from quorum.images.geometry import Geometry
from quorum.images.series_geometry import (
    ALIKE_COSINE,
    ALIKE_MM,
    GAP_SHARE,
    MAX_OFF_AXIS_DEG,
    MAX_UNEVEN_SHARE,
    Stack,
    is_orthonormal,
    is_parallel,
    off_axis_deg,
)

MAX_ORIGIN_MM = 0.1  # a fifth of the smallest pixel: origins are written with one decimal or more
MAX_SPACING_SHARE = 2e-3  # headers keep four digits of the pixel spacing
# How far a nodule's cube extends from its centre along z: 20 mm for (40, 80, 80) voxels of 1 mm,
# and 5 mm for the resampling kernel on thick slices. It only affects the wording of a finding;
# coverage is always computed exactly, whatever the cube's size.
REACH_MM = 25.0
# ASSUME: up to a tenth of a series' images, or one, may be something else: overviews, dose reports
# (choice; none of LIDC-IDRI's series has any)
MAX_ASIDE_SHARE = 0.1
# ASSUME: a volume that contains four fifths of the box around a nodule's outlines was cut for it
# (the minimum of the 706 real ones is 0.84, due to a stray outline of three points: patient 0454)
MIN_HELD = 0.8


def set_aside(headers: list) -> tuple:
    """Return the slices of a series without images of another kind, and how many these are.

    They are marked as localizers, show another plane than nearly all others, or have no position
    and another size.
    """
    slices = [header for header in headers if not header.is_localizer] or headers
    orientation, *size = mode((h.orientation, h.num_rows, h.num_columns) for h in slices)
    alike = [h for h in slices if ([h.num_rows, h.num_columns] == size if lacks_geometry(h)
                                   else is_parallel(h.orientation, orientation))]  # fmt: skip
    if len(slices) - len(alike) <= max(1, MAX_ASIDE_SHARE * len(slices)):
        slices = alike
    return slices, len(headers) - len(slices)


def why_unusable(headers: list, images_uid: str, data_kind: str, *, is_chest: bool):
    """Return why slices can't be read as one series (with `is_chest`, an axial CT), or None."""
    first = headers[0]
    other = next((h for h in headers if h.series_uid != images_uid), None)
    if other:
        return f"another series: {other.path} belongs to {other.series_uid[:70]}"
    if any(h.is_phantom != (data_kind == "phantom") for h in headers):
        return f"phantom: its files are not marked as {data_kind}"
    modalities = ("CT",) if is_chest else STACK_MODALITIES
    other = next((h for h in headers if h.modality not in modalities), None)
    if other:
        expected = " or ".join(modalities)
        return f"wrong modality: {other.modality!r} in {other.path}, {expected} expected"
    for what, is_bad in SLICE_FAULTS.items():
        bad = next((h for h in headers if is_bad(h, first)), None)
        if bad:
            return what.format(h=bad)
    fault = why_not_axial(first.orientation)
    if fault and (is_chest or not is_orthonormal(first.orientation)):
        return fault
    for syntax in sorted({header.transfer_syntax for header in headers}):
        if detail := missing_decoder(syntax):
            return f"no decoder for the transfer syntax {syntax}: {detail}"
    return None


def lacks_geometry(header) -> bool:
    """Return whether a slice lacks position, orientation or spacing."""
    values = (*header.position_lps_mm, *header.orientation, *header.pixel_spacing_mm)
    return not np.all(np.isfinite(values)) or min(header.pixel_spacing_mm) <= 0


# A series is excluded if one of its slices has one of these faults, reported in this order:
# message, and test of a slice against the first one.
SLICE_FAULTS = {
    "no grey pixels: {h.samples_per_pixel} x {h.photometric} in {h.path}, one MONOCHROME2 value a "
    "pixel expected": lambda h, _: (h.samples_per_pixel, h.photometric) != (1, "MONOCHROME2"),
    "no rescale: RescaleSlope or RescaleIntercept is missing in {h.path}":
        lambda h, _: not (np.isfinite([h.slope, h.intercept]).all() and h.slope),
    "no geometry: position, orientation or pixel spacing is missing in {h.path}":
        lambda h, _: lacks_geometry(h),
    "mixed sizes: {h.num_rows} x {h.num_columns} pixels in {h.path}":
        lambda h, first: (h.num_rows, h.num_columns) != (first.num_rows, first.num_columns),
    "mixed pixel spacing: {h.pixel_spacing_mm} mm in {h.path}":
        lambda h, first: not np.allclose(h.pixel_spacing_mm, first.pixel_spacing_mm, 0, ALIKE_MM),
    "mixed orientation: {h.orientation} in {h.path}":
        lambda h, first: not np.allclose(h.orientation, first.orientation, 0, ALIKE_COSINE),
}  # fmt: skip


def why_not_axial(orientation):
    """Return why an orientation isn't axial, or None."""
    if not is_orthonormal(orientation):
        return f"bad orientation: {tuple(orientation)} are not orthogonal unit vectors"
    angle = off_axis_deg(orientation)
    if angle > MAX_OFF_AXIS_DEG:
        return (
            f"not axial: its slices are tilted by {angle:.1f} degrees against the patient's axis, "
            f"at most {MAX_OFF_AXIS_DEG:.0f} expected"
        )
    return None


def why_not_even(stack: Stack):
    """Return why a stack can't become a regular volume, or None."""
    if stack.tilt_deg > MAX_OFF_AXIS_DEG:
        return (
            f"sheared: the stack is tilted by {stack.tilt_deg:.2f} degrees against its slices' "
            f"normal, at most {MAX_OFF_AXIS_DEG:.0f} expected"
        )
    half_pixel = min(stack.headers[0].pixel_spacing_mm) / 2
    if stack.drift_mm > half_pixel:
        return f"shifted in plane: a slice is {stack.drift_mm:.2f} mm off the others"
    num_steps = len(stack.headers) - 1
    if stack.num_uneven > 1 and stack.num_uneven > MAX_UNEVEN_SHARE * num_steps:
        return (
            f"uneven slices: {stack.num_uneven} of {num_steps} steps differ from the median of "
            f"{stack.spacing_mm:.4g} mm and are not a multiple of it"
        )
    return None


def why_volume_misplaced(entry, geometry: Geometry, series, series_z_mm):
    """Return why a volume's geometry contradicts its stated position in the series, or None."""
    size = (entry.num_slices, entry.num_rows, entry.num_columns)
    if size != geometry.shape:
        return f"size: {geometry.shape} voxels (z, y, x), but {size} are stated"
    if fault := why_not_axial(geometry.orientation):
        return fault
    normal = np.cross(geometry.vector(2), geometry.vector(1))
    if normal[2] < 0:
        return (
            "mirrored: rows and columns were flipped when it was made, so readers' outlines don't "
            "match; convert the DICOM again without reorienting (SimpleITK does)"
        )
    if abs(normal @ geometry.vector(0)) < 1 - ALIKE_COSINE:
        return "sheared: its slices are not stacked along their normal"
    in_plane = np.array(geometry.spacing_mm[1:])
    if np.max(np.abs(in_plane / series.pixel_spacing_mm - 1)) > MAX_SPACING_SHARE:
        return f"pixel spacing: {in_plane} mm, but the series has {series.pixel_spacing_mm} mm"
    return why_off_origin(entry, geometry) or why_off_slices(entry, geometry, series_z_mm)


def why_off_origin(entry, geometry: Geometry):
    """Return how far a volume's first voxel is from where row0 and col0 put it, or None."""
    if np.isnan(entry.series_origin_x_mm) or np.isnan(entry.series_origin_y_mm):
        return None
    _, row_spacing, column_spacing = geometry.spacing_mm
    expected = (
        np.array([entry.series_origin_x_mm, entry.series_origin_y_mm])
        + entry.column0 * column_spacing * geometry.vector(2)[:2]
        + entry.row0 * row_spacing * geometry.vector(1)[:2]
    )
    found = geometry.origin_lps_mm[:2]
    if np.max(np.abs(found - expected)) > MAX_ORIGIN_MM:
        return (
            f"origin: its first voxel is at {found.round(2)} mm, but row0 and col0 put it at "
            f"{expected.round(2)} mm"
        )
    return None


def why_off_slices(entry, geometry: Geometry, series_z_mm):
    """Return how a volume's slices differ from the series' slices, or None."""
    found = np.sort(volume_z(geometry))
    first = int(entry.slice0)
    if geometry.vector(0)[2] < 0:
        first = first - len(found) + 1 if entry.is_cut_out else 0
    expected = series_z_mm[first : first + len(found)]
    if len(expected) < len(found) or (not entry.is_cut_out and len(found) < len(series_z_mm)):
        return f"slices: {len(found)} from slice {first} on, but the series has {len(series_z_mm)}"
    limit = 0.1 * geometry.spacing_mm[0]
    if np.max(np.abs(found - expected)) > limit:
        return (
            f"slices: it spans z {found[0]:.2f} to {found[-1]:.2f} mm, but these slices of the "
            f"series {expected[0]:.2f} to {expected[-1]:.2f} mm"
        )
    return None


def volume_z(geometry: Geometry) -> np.ndarray:
    """Return the z of each slice of a volume, in the volume's order, mm."""
    return geometry.origin_lps_mm[2] + geometry.axes[0].centers_mm * geometry.vector(0)[2]


def uncovered_in_z(nodules, z_mm, covered, spacing_mm: float) -> list:
    """Return the ids of nodules whose outlines lie outside the slices.

    A nodule is covered if one interval of `covered` (from `covered_z`) contains it from its lowest
    to its highest outline, and both lie on a slice (within a tenth of the spacing). So it is
    uncovered if it contains a gap, extends beyond the series, or its outlines lie half a step off
    the slices.
    """
    limit = GAP_SHARE * spacing_mm
    low, high = nodules[["min_z_mm", "max_z_mm"]].to_numpy(float).T[..., None]
    is_inside = ((covered[:, 0] <= low + limit) & (high - limit <= covered[:, 1])).any(axis=1)
    is_on_slice = [np.abs(z_mm - end).min(axis=1) <= limit for end in (low, high)]
    return nodules["sample_id"][~(is_inside & np.all(is_on_slice, axis=0))].tolist()


def uncovered_by_volume(nodules, entry, geometry: Geometry) -> list:
    """Return the ids of nodules that a volume doesn't contain: not MIN_HELD of their outlines' box.

    The volume is widened by one pixel and one slice, as outline points lie one pixel outside the
    nodule. An outline may also enclose no voxel, so the box is larger than the masks (in nine of
    the 706 real volumes, all of which contain every voxel of the masks).
    """
    z_mm, reach = volume_z(geometry), (0.5 + 1 + GAP_SHARE) * geometry.spacing_mm[0]
    low, high = (nodules[[f"{end}_{axis}" for axis in ("z_mm", "row", "column")]].to_numpy(float)
                 for end in ("min", "max"))  # fmt: skip
    first = (min(z_mm) - reach, entry.row0 - 1, entry.column0 - 1)
    last = (max(z_mm) + reach, entry.row0 + entry.num_rows, entry.column0 + entry.num_columns)
    shared = np.minimum(high, last) - np.maximum(low, first)
    share = shared.clip(min=0) / (high - low).clip(min=1e-6)
    share = np.where(high > low, share, shared >= 0).prod(axis=1)  # of a point, 1 or 0
    return nodules["sample_id"][share < MIN_HELD].tolist()


def has_gap_in_reach(nodules, covered) -> bool:
    """Return whether there is an uncovered interval near a nodule."""
    centers = nodules["center_z_mm"].to_numpy(float)[:, None]
    is_near = (covered[:-1, 1] < centers + REACH_MM) & (centers - REACH_MM < covered[1:, 0])
    return bool(is_near.any())
