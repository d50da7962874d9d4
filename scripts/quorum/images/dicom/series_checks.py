"""Prepare a DICOM series for training: its row of the table `issues`, and its slices' rows.

`select_slices` checks the series, as it does for reading. Masks are drawn on the stored slices, so
these keep their positions here, and must cover the nodules.
"""

from dataclasses import replace
from pathlib import Path
from statistics import mode

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike
from pydicom.uid import UID

from quorum.core.arrays import FloatArray
from quorum.core.data_kinds import label_of
from quorum.core.tables import Row
from quorum.images.dicom.files import (
    SliceHeader,
    count_expected_images,
)
from quorum.images.dicom.frame_sets import frames_of_volume
from quorum.images.dicom.pixels import local_path, pixel_digest
from quorum.images.dicom.search import digest_below, read_frames
from quorum.images.dicom.series_geometry import (
    MAX_OFF_AXIS_DEG,
    OrderedSlices,
    make_stack,
    off_axis_deg,
    perpendicular_directions,
    why_not_axial,
)
from quorum.images.dicom.series_info import VOLUME_MARK, stored_uid
from quorum.images.dicom.slice_selection import SliceSelection, select_slices
from quorum.images.even_slices import describe_steps, even_slices
from quorum.images.geometry import MAX_SLICE_OFFSET
from quorum.images.issues import CheckResult, Decision, excluded
from quorum.images.limits import BadFile, check_size
from quorum.images.settings import ImageChecksConfig

LATENT_NAME = "latent.h5"
"""The file beside simulated slices that holds their true surfaces."""

NO_NODULES = pd.DataFrame(columns=["sample_id", "center_z_mm", "min_z_mm", "max_z_mm"], dtype=float)
"""The `nodules` of an axial CT that nobody annotated."""

# How far a nodule's cube extends from its centre along z: 20 mm for (40, 80, 80) voxels of 1 mm,
# and 5 mm for the resampling kernel on thick slices. It only affects the wording of a result;
# coverage is always computed exactly, whatever the cube's size.
_NEAR_NODULE_MM = 25.0


def check_dicom(
    files: pd.DataFrame,
    nodules: pd.DataFrame | None,
    root: str | Path,
    config: ImageChecksConfig,
    num_expected: int | None = None,
    annotated_z_mm: ArrayLike = (),
) -> CheckResult:
    """Accept, repair or exclude a series of DICOM files; the step check_images says how.

    Args:
        files: Its rows of the table `files`.
        nodules: The nodules in it, with the columns of `NO_NODULES`; it must then be an axial CT.
            None for a series of any kind.
        root: The folder that the files' paths are relative to.
        config: Limits on its geometry.
        num_expected: Its number of files according to a public index, if there is one. It is
            ignored unless the files' `data_kind` is "scan".
        annotated_z_mm: The z of the slices that the nodules' readers saw.
    """
    first_file = files.iloc[0]
    if first_file.data_kind != "scan":
        num_expected = None
    measurements: Row = {"num_expected": num_expected}

    images = []
    for path in files.path:
        try:
            local_path(root, path)  # It refuses a path that leads outside.
            images += read_frames(Path(root), path)
        except BadFile as error:
            reason = f"{error.reason}: {path} ({error.detail}); download that file again"
            return excluded(reason, measurements)

    if issue := _why_other_images(images, first_file.images_uid, first_file.data_kind):
        return excluded(issue, measurements)
    try:
        digest = digest_below(Path(root))
        if VOLUME_MARK in first_file.images_uid:
            # The numbers of its files also count the series' other volumes.
            num_expected = 0
            images = frames_of_volume(first_file.images_uid, images, digest)
        selection = select_slices(images, [] if nodules is None else ["CT"], digest)
    except BadFile as error:
        return excluded(str(error), measurements)

    stack = make_stack(selection.slices, config.max_spacing_deviation)
    measurements |= _measure_headers(selection.slices) | _measure_stack(stack, selection)
    if nodules is None:
        nodules = NO_NODULES
    elif issue := why_not_axial(selection.slices[0].orientation):
        return excluded(issue, measurements)
    if not all(header.has_rescale for header in selection.slices):
        return excluded("no rescale: RescaleSlope or RescaleIntercept is missing", measurements)
    if issue := _why_no_volume(stack) or _why_undecodable(stack, nodules, root):
        return excluded(issue, measurements)

    is_tilted = stack.tilt_deg > config.max_tilt_deg
    result = _judge_stack(
        stack,
        nodules,
        measurements,
        uncovered=_uncovered_nodules(nodules, stack, np.asarray(annotated_z_mm, float)),
        repairs=selection.repairs,
        num_found=len(images),
        num_expected=count_expected_images(images) if num_expected is None else num_expected,
        is_tilted=is_tilted,
    )
    if result.decision == "excluded":
        return result
    return replace(result, slices=_slice_rows(stack, first_file, root, is_tilted=is_tilted))


def _why_other_images(images: list[SliceHeader], images_uid: str, data_kind: str) -> str | None:
    """Return which image is of another series or kind of data than the table `files` says."""
    for image in images:
        if VOLUME_MARK not in images_uid and image.info.series_uid != stored_uid(images_uid):
            return f"another series: {image.path} belongs to {image.info.series_uid[:70]}"
        if image.data_kind != data_kind:
            return f"{image.data_kind}: its files are not marked as {data_kind}"
    return None


def _why_no_volume(stack: OrderedSlices) -> str | None:
    """Return why a stack can't become a regular volume."""
    if stack.tilt_deg > MAX_OFF_AXIS_DEG:
        return (
            f"sheared: the stack is tilted by {stack.tilt_deg:.2f} degrees against its slices' "
            f"normal, at most {MAX_OFF_AXIS_DEG:.0f} expected"
        )
    half_pixel_mm = min(stack.headers[0].pixel_spacing_mm) / 2
    if stack.drift_mm > half_pixel_mm:
        return f"shifted in plane: a slice is {stack.drift_mm:.2f} mm off the others"
    try:
        check_size([len(even_slices(stack.axis).axis), *stack.headers[0].shape])
    except BadFile as error:
        return str(error)
    return None


def _measure_headers(headers: list[SliceHeader]) -> Row:
    """Return the columns of the table `issues` that come from a series' headers.

    Each has the first slice's value, or the most frequent one.
    """
    first = headers[0]
    return {
        "orientation": list(first.orientation),
        "off_axis_deg": off_axis_deg(first.orientation),
        "pixel_spacing_mm": first.pixel_spacing_mm[0],
        "column_spacing_mm": first.pixel_spacing_mm[1],
        "num_rows": first.num_rows,
        "num_columns": first.num_columns,
        "slice_thickness_mm": mode(header.slice_thickness_mm for header in headers),
        "rescale_slope": mode(header.slope for header in headers),
        "rescale_intercept": mode(header.intercept for header in headers),
        "padding_value": mode(header.padding_value for header in headers),
        "transfer_syntax": mode(header.transfer_syntax for header in headers),
        "manufacturer": first.manufacturer or None,
        "kernel": first.kernel or None,
    }


def _measure_stack(stack: OrderedSlices, selection: SliceSelection) -> Row:
    """Return the columns of the table `issues` that describe the positions of the slices."""
    return {
        "num_slices": len(stack.headers),
        "num_missing": stack.num_missing,
        "num_doubled": selection.num_duplicates + selection.num_different,
        "num_doubled_different": selection.num_different,
        "num_uneven": stack.num_uneven,
        "min_z_mm": stack.z_mm[0],
        "max_z_mm": stack.z_mm[-1],
        "slice_spacing_mm": stack.axis.spacing_mm,
        "max_gap_mm": float(np.diff(stack.axis.centers_mm).max()),
        "tilt_deg": stack.tilt_deg,
    }


def _why_undecodable(stack: OrderedSlices, nodules: pd.DataFrame, root: str | Path) -> str | None:
    """Return why a compressed slice near a nodule can't be decoded; None if all of them can.

    Only decoding shows that a compressed slice is intact. For uncompressed files, the length has
    already shown that they are complete.
    """
    centers_mm = nodules["center_z_mm"].to_numpy(float)
    for header, z_mm in zip(stack.headers, stack.z_mm, strict=True):
        is_near_nodule = (np.abs(centers_mm - z_mm) <= _NEAR_NODULE_MM).any()
        if is_near_nodule and UID(header.transfer_syntax).is_encapsulated:
            try:
                pixel_digest(header, local_path(root, header.path))
            except BadFile as error:
                return f"{error}; download that file again"
    return None


def _judge_stack(
    stack: OrderedSlices,
    nodules: pd.DataFrame,
    measurements: Row,
    *,
    uncovered: list[str],
    repairs: list[str],
    num_found: int,
    num_expected: int,
    is_tilted: bool,
) -> CheckResult:
    """Return the result for valid slices: the decision, and a note on everything unusual.

    Args:
        stack: The slices.
        nodules: The nodules in them, with the columns of `NO_NODULES`.
        measurements: The series' columns so far, which the result carries.
        uncovered: The `_uncovered_nodules`.
        repairs: Those of the `SliceSelection`.
        num_found: The number of the series' images.
        num_expected: How many it should have.
        is_tilted: Whether the slices will be shifted upright.
    """
    _, covered_mm = _covered_intervals(stack)
    has_gaps = len(covered_mm) > 1
    has_gap_near_nodule = _has_gap_near_nodule(nodules, covered_mm)

    notes = []
    if num_found < num_expected:
        notes.append(f"only {num_found} of its {num_expected} slices found")
    notes += repairs
    if is_tilted:
        notes.append(
            f"tilted by {stack.tilt_deg:.1f} degrees: its slices are shifted upright to form a "
            "straight volume"
        )
    if has_gaps:
        notes.append(_describe_gaps(covered_mm, len(nodules), has_gap_near_nodule))
    if uneven_steps := describe_steps(stack.axis):
        notes.append(uneven_steps)
    if uncovered:
        notes.append(f"{len(uncovered)} of {len(nodules)} nodules lie outside the slices")

    decision: Decision = "accepted"
    if uncovered and len(uncovered) == len(nodules):
        decision = "excluded"
    elif num_found < num_expected:
        decision = "partial"
    elif repairs or is_tilted or has_gap_near_nodule or uncovered:
        decision = "repaired"
    return CheckResult(decision, "; ".join(notes) or None, measurements, uncovered)


def _covered_intervals(stack: OrderedSlices) -> tuple[FloatArray, FloatArray]:
    """Return the slices' z (n,), and the intervals of z that they cover: (m, 2), start and end.

    For slices that aren't axial, the position along their normal is used as z.
    """
    axis = stack.axis
    if off_axis_deg(stack.headers[0].orientation) > MAX_OFF_AXIS_DEG:
        # Sagittal and coronal slices share their z; they have no nodules, but can have gaps.
        return axis.centers_mm, axis.covered_mm
    return stack.z_mm, stack.z_mm[0] + stack.rise * (axis.covered_mm - axis.centers_mm[0])


def _has_gap_near_nodule(nodules: pd.DataFrame, covered_mm: FloatArray) -> bool:
    """Return whether a gap between the covered intervals of z, (m, 2), is near any nodule."""
    gap_starts_mm = covered_mm[:-1, 1]
    gap_ends_mm = covered_mm[1:, 0]
    centers_mm = nodules["center_z_mm"].to_numpy(float)[:, None]
    # Both are (nodules, gaps).
    starts_below = gap_starts_mm < centers_mm + _NEAR_NODULE_MM
    ends_above = gap_ends_mm > centers_mm - _NEAR_NODULE_MM
    return bool((starts_below & ends_above).any())


def _describe_gaps(covered_mm: FloatArray, num_nodules: int, is_near_nodule: bool) -> str:
    """Return a note on the gaps between the covered intervals of z, (m, 2)."""
    gaps_mm = covered_mm[1:, 0] - covered_mm[:-1, 1]
    gaps = f"{len(gaps_mm)} gaps ({', '.join(f'{gap_mm:.4g}' for gap_mm in gaps_mm)} mm)"
    if num_nodules == 0:
        return f"{gaps} left uncovered"
    if is_near_nodule:
        return f"{gaps} near a nodule, left uncovered"
    return f"{gaps} away from nodules"


def _uncovered_nodules(
    nodules: pd.DataFrame, stack: OrderedSlices, annotated_z_mm: FloatArray
) -> list[str]:
    """Return the IDs of the nodules whose contours lie outside the slices.

    A nodule is covered if one interval contains it from its lowest to its highest contour, and both
    lie on a slice (within a tenth of the spacing). So it is uncovered if it contains a gap, extends
    beyond the series, or its contours lie half a step off the slices. It is also uncovered if a
    slice that its readers drew on is missing.
    """
    z_mm, covered_mm = _covered_intervals(stack)
    tolerance_mm = MAX_SLICE_OFFSET * stack.axis.spacing_mm
    lowest_mm = nodules["min_z_mm"].to_numpy(float)[:, None]
    highest_mm = nodules["max_z_mm"].to_numpy(float)[:, None]
    # Both are (nodules, intervals).
    starts_inside = covered_mm[:, 0] <= lowest_mm + tolerance_mm
    ends_inside = highest_mm - tolerance_mm <= covered_mm[:, 1]
    is_covered = (starts_inside & ends_inside).any(axis=1)
    for end_mm in (lowest_mm, highest_mm):
        is_covered &= np.abs(z_mm - end_mm).min(axis=1) <= tolerance_mm
    is_missing = np.abs(z_mm - annotated_z_mm[:, None]).min(axis=1) > tolerance_mm
    missing_mm = annotated_z_mm[is_missing]
    is_covered &= ~((lowest_mm < missing_mm) & (missing_mm < highest_mm)).any(axis=1)
    return list(nodules["sample_id"][~is_covered])


def _slice_rows(
    stack: OrderedSlices, file: pd.Series, root: str | Path, *, is_tilted: bool
) -> list[Row]:
    """Return a stack's rows of the table `series_slices`; `file` is one of its rows of `files`.

    Only if `is_tilted` do they have each slice's `shift_px`.
    """
    axis = stack.axis
    shifts_px = stack.shifts_px().tolist()
    right, down = perpendicular_directions(*np.reshape(stack.headers[0].orientation, (2, 3)))
    latent_path = str(Path(file.path).with_name(LATENT_NAME))
    has_latent = label_of(file.data_kind).is_simulated and local_path(root, latent_path).is_file()
    series_columns: Row = {
        "images_uid": file.images_uid,
        "series_uid": file.series_uid,
        "data_kind": file.data_kind,
        "kind": "dicom",
        "row0": 0,
        "column0": 0,
        "num_slices": 1,
        "is_cut_out": False,
        "orientation": [*right, *down],
        "slice_direction": stack.direction.tolist(),
        "slice_spacing_mm": axis.spacing_mm,
        "latent": latent_path if has_latent else None,
    }
    return [
        {
            **series_columns,
            "path": header.path,
            "frame_index": header.frame_index,
            "sop_instance_uid": header.sop_instance_uid,
            "modality": header.modality,
            "num_rows": header.num_rows,
            "num_columns": header.num_columns,
            "slope": header.slope,
            "intercept": header.intercept,
            "padding_value": header.padding_value,
            "padding_limit": header.padding_limit,
            "slice_index": index,
            "position_lps_mm": list(header.position_lps_mm),
            "row_spacing_mm": header.pixel_spacing_mm[0],
            "column_spacing_mm": header.pixel_spacing_mm[1],
            "slice_lower_mm": axis.centers_mm[index] - axis.lower_mm[index],
            "slice_upper_mm": axis.upper_mm[index] - axis.centers_mm[index],
            "shift_px": shifts_px[index] if is_tilted else None,
        }
        for index, header in enumerate(stack.headers)
    ]
