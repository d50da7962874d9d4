"""Check the volumes of one series: from their files to a result and the rows to read them by."""

import dataclasses
import math
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.tables import Row
from quorum.images.dicom.pixels import local_path
from quorum.images.dicom.series_geometry import (
    COSINE_TOLERANCE,
    off_axis_deg,
    why_not_axial,
)
from quorum.images.geometry import MAX_SLICE_OFFSET, Geometry
from quorum.images.issues import CheckResult, Decision
from quorum.images.limits import BadFile
from quorum.images.volume_files import read_volume_header, read_voxels

# A fifth of the smallest pixel: origins are written with one decimal or more.
_MAX_ORIGIN_DEVIATION_MM = 0.1
# Headers keep four digits of the pixel spacing.
_MAX_SPACING_DEVIATION = 2e-3
# ASSUME: a volume that contains four fifths of the box around a nodule's contours was cut for it
# (the minimum of the 706 real ones is 0.84, due to a stray contour of three points: patient 0454).
_MIN_CONTAINED_SHARE = 0.8
_MAX_REASON_LENGTH = 1000
_MAX_NOTE_LENGTH = 800


@dataclass(frozen=True)
class VolumeFile:
    """What the table `files` states of a volume. By default, it is a patient's whole series."""

    images_uid: str
    series_uid: str
    path: str
    num_slices: int
    num_rows: int
    num_columns: int
    slice0: int = 0
    row0: int = 0
    column0: int = 0
    series_origin_x_mm: float = math.nan
    series_origin_y_mm: float = math.nan
    is_cut_out: bool = False
    data_kind: str = "scan"


def check_volumes(
    files: pd.DataFrame,
    nodules: pd.DataFrame,
    root: str | Path,
    *,
    pixel_spacing_mm: float,
    series_z_mm: FloatArray,
) -> CheckResult:
    """Check that a series' volumes are complete, lie where they should, and hold its nodules.

    Args:
        files: Their rows of the table `files`.
        nodules: The nodules in the series: `sample_id`, and the ends of their contours.
        root: The folder that the files' paths are relative to.
        pixel_spacing_mm: That of the annotated series.
        series_z_mm: The z of the annotated series' slices, ascending.
    """
    columns = [field.name for field in dataclasses.fields(VolumeFile)]
    usable: list[tuple[VolumeFile, Geometry]] = []
    faults = []
    for row in files[columns].itertuples(index=False):
        file = VolumeFile(*row)
        path = local_path(root, file.path)
        try:
            geometry = read_volume_header(path)
            if fault := why_volume_misplaced(file, geometry, pixel_spacing_mm, series_z_mm):
                faults.append(f"{file.path}: {fault}")
                continue
            # Only reading it shows that it is complete.
            read_voxels(path)
            usable.append((file, geometry))
        except BadFile as error:
            faults.append(f"{file.path}: {error}")

    uncovered = set(nodules["sample_id"])
    for file, geometry in usable:
        uncovered -= _contained_nodules(nodules, file, geometry)
    if not usable:
        reason = "; ".join(faults)[:_MAX_REASON_LENGTH]
        return CheckResult("excluded", reason, {}, sorted(uncovered))

    notes = []
    if faults:
        listed_faults = "; ".join(faults)[:_MAX_NOTE_LENGTH]
        notes.append(f"{len(faults)} of {len(files)} volumes skipped: {listed_faults}")
    if uncovered:
        notes.append(f"{len(uncovered)} of {len(nodules)} nodules are in no volume")
    decision: Decision = "repaired" if notes else "accepted"
    slices = [volume_row(file, geometry) for file, geometry in usable]
    if len(uncovered) == len(nodules):
        decision = "excluded"
        slices = []
    remarks = "; ".join(notes) or None
    return CheckResult(decision, remarks, _measure(usable), sorted(uncovered), slices)


def volume_row(file: VolumeFile, geometry: Geometry) -> Row:
    """Return a volume's row of the table `series_slices`."""
    num_slices, num_rows, num_columns = geometry.shape
    slice_mm, row_mm, column_mm = geometry.spacing_mm
    return {
        "images_uid": file.images_uid,
        "series_uid": file.series_uid,
        "path": file.path,
        "kind": "volume",
        "data_kind": file.data_kind,
        "is_cut_out": file.is_cut_out,
        "slice_index": file.slice0,
        "row0": file.row0,
        "column0": file.column0,
        "num_slices": num_slices,
        "num_rows": num_rows,
        "num_columns": num_columns,
        "position_lps_mm": geometry.origin_lps_mm.tolist(),
        "orientation": list(geometry.orientation),
        "slice_direction": geometry.vector(0).tolist(),
        "row_spacing_mm": row_mm,
        "column_spacing_mm": column_mm,
        "slice_spacing_mm": slice_mm,
        "slice_lower_mm": slice_mm / 2,
        "slice_upper_mm": slice_mm / 2,
        "slope": 1.0,
        "intercept": 0.0,
    }


def why_volume_misplaced(
    file: VolumeFile, geometry: Geometry, pixel_spacing_mm: float, series_z_mm: FloatArray
) -> str | None:
    """Return why a volume's geometry contradicts its stated place in the series, or None."""
    stated_shape = (file.num_slices, file.num_rows, file.num_columns)
    if stated_shape != geometry.shape:
        return f"size: {geometry.shape} voxels (z, y, x), but {stated_shape} are stated"
    if fault := why_not_axial(geometry.orientation):
        return fault
    normal = np.cross(geometry.vector(2), geometry.vector(1))
    if normal[2] < 0:
        return (
            "mirrored: rows and columns were flipped when it was made, so readers' contours don't "
            "match; convert the DICOM again without reorienting (SimpleITK does)"
        )
    if abs(normal @ geometry.vector(0)) < 1 - COSINE_TOLERANCE:
        return "sheared: its slices are not stacked along their normal"
    in_plane_mm = np.array(geometry.spacing_mm[1:])
    if np.max(np.abs(in_plane_mm / pixel_spacing_mm - 1)) > _MAX_SPACING_DEVIATION:
        return f"pixel spacing: {in_plane_mm} mm, but the series has {pixel_spacing_mm} mm"
    return _why_off_origin(file, geometry) or _why_off_slices(file, geometry, series_z_mm)


def _why_off_origin(file: VolumeFile, geometry: Geometry) -> str | None:
    """Return why a volume's first voxel isn't at its stated row and column of the series.

    None if it is, or if the series' origin is unknown.
    """
    series_origin_mm = np.array([file.series_origin_x_mm, file.series_origin_y_mm])
    if np.isnan(series_origin_mm).any():
        return None
    _, row_mm, column_mm = geometry.spacing_mm
    expected_mm = (
        series_origin_mm
        + file.column0 * column_mm * geometry.vector(2)[:2]
        + file.row0 * row_mm * geometry.vector(1)[:2]
    )
    actual_mm = geometry.origin_lps_mm[:2]
    if np.max(np.abs(actual_mm - expected_mm)) > _MAX_ORIGIN_DEVIATION_MM:
        return (
            f"origin: its first voxel is at {actual_mm.round(2)} mm, but row0 and col0 put it at "
            f"{expected_mm.round(2)} mm"
        )
    return None


def _why_off_slices(file: VolumeFile, geometry: Geometry, series_z_mm: FloatArray) -> str | None:
    """Return why a volume's slices aren't at the z of its stated slices of the series, or None."""
    actual_mm = np.sort(_slice_z_mm(geometry))
    num_slices = len(actual_mm)
    lowest = int(file.slice0)
    is_top_down = geometry.vector(0)[2] < 0
    if is_top_down:
        # `slice0` is then a cut-out's highest slice. A whole series always reaches down to slice 0.
        lowest = lowest - num_slices + 1 if file.is_cut_out else 0
    expected_mm = series_z_mm[lowest : lowest + num_slices]

    exceeds_series = len(expected_mm) < num_slices
    lacks_slices = not file.is_cut_out and num_slices < len(series_z_mm)
    if exceeds_series or lacks_slices:
        return (
            f"slices: the volume has {num_slices} from slice {lowest} on, but the series has "
            f"{len(series_z_mm)}"
        )
    if np.max(np.abs(actual_mm - expected_mm)) > MAX_SLICE_OFFSET * geometry.spacing_mm[0]:
        return (
            f"slices: it spans z {actual_mm[0]:.2f} to {actual_mm[-1]:.2f} mm, but these slices of "
            f"the series span {expected_mm[0]:.2f} to {expected_mm[-1]:.2f} mm"
        )
    return None


def _slice_z_mm(geometry: Geometry) -> FloatArray:
    """Return the z of each slice of a volume, in the volume's order."""
    rise = float(geometry.vector(0)[2])
    return float(geometry.origin_lps_mm[2]) + geometry.axes[0].centers_mm * rise


def _contained_nodules(nodules: pd.DataFrame, file: VolumeFile, geometry: Geometry) -> set[str]:
    """Return the IDs of the nodules whose box of contours lies mostly within a volume.

    The whole box isn't required: a contour may enclose no voxel, and then the box is larger than
    the masks (in nine of the 706 real volumes, all of which contain every voxel of the masks).
    """
    nodule_boxes = _Boxes(
        low=nodules[["min_z_mm", "min_row", "min_column"]].to_numpy(float),
        high=nodules[["max_z_mm", "max_row", "max_column"]].to_numpy(float),
    )
    shares = _shares_inside(nodule_boxes, _reach_of_contours(file, geometry))
    return set(nodules["sample_id"][shares >= _MIN_CONTAINED_SHARE])


class _Boxes(NamedTuple):
    """The corners (z [mm], row, column) of boxes in a series: (3,) for one, or (boxes, 3)."""

    low: FloatArray
    high: FloatArray


def _reach_of_contours(file: VolumeFile, geometry: Geometry) -> _Boxes:
    """Return a volume's box, one voxel wider on all sides: contours run outside their nodule."""
    z_mm = _slice_z_mm(geometry)
    # Half a slice to its edge, one slice of widening, and the tolerance of positions.
    margin_mm = (0.5 + 1 + MAX_SLICE_OFFSET) * geometry.spacing_mm[0]
    # Both corners belong to the box, so one past the last row and column is the widening.
    row_after_last = file.row0 + file.num_rows
    column_after_last = file.column0 + file.num_columns
    return _Boxes(
        low=np.array([min(z_mm) - margin_mm, file.row0 - 1, file.column0 - 1]),
        high=np.array([max(z_mm) + margin_mm, row_after_last, column_after_last]),
    )


def _shares_inside(boxes: _Boxes, container: _Boxes) -> FloatArray:
    """Return the share of each box's volume that is inside one other box: (boxes,)."""
    sides = boxes.high - boxes.low
    overlaps = np.minimum(boxes.high, container.high) - np.maximum(boxes.low, container.low)
    shares_by_axis = overlaps.clip(min=0) / sides.clip(min=1e-6)
    # Along an axis on which a box is flat, it is inside or not.
    shares: FloatArray = np.where(sides > 0, shares_by_axis, overlaps >= 0).prod(axis=1)
    return shares


def _measure(volumes: list[tuple[VolumeFile, Geometry]]) -> Row:
    """Return the columns of the table `issues` that depend on the volumes' headers."""
    first_file, first_geometry = volumes[0]
    z_mm = np.concatenate([_slice_z_mm(geometry) for _, geometry in volumes])
    is_whole = len(volumes) == 1 and not first_file.is_cut_out
    return {
        "num_slices": len(z_mm),
        "min_z_mm": z_mm.min(),
        "max_z_mm": z_mm.max(),
        "slice_spacing_mm": first_geometry.spacing_mm[0],
        "pixel_spacing_mm": first_geometry.spacing_mm[1],
        "column_spacing_mm": first_geometry.spacing_mm[2],
        "num_rows": first_geometry.shape[1] if is_whole else None,
        "num_columns": first_geometry.shape[2] if is_whole else None,
        "orientation": list(first_geometry.orientation),
        "off_axis_deg": off_axis_deg(first_geometry.orientation),
    }
