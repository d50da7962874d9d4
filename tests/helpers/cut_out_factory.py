"""One nodule in a cut-out volume with all its tables, for tests that read images.

make_samples(**make_inputs(tmp_path))      # accepts hu, direction, ...
annotations = {"1": (UID, block())}        # a block around the nodule's centre
"""

from collections.abc import Iterable
from pathlib import Path

import dicom_factory
import numpy as np
import pandas as pd
from annotation_factory import (
    LOWEST_Z_MM,
    PIXEL_MM,
    SPACING_MM,
    Annotations,
    SliceContour,
    make_annotations,
    make_contours,
)
from image_tables import fill_rows, write_filled
from sample_steps import shard_outputs, write_assignment, write_source_description

from quorum.config.samples import SamplesConfig
from quorum.core.tables import Row, write_table

# The series of annotation_factory, and the centre of its first nodule.
UID = "1.2.0"
ROW = 100
COLUMN = 150
Z_MM = -60.0
# x and y of the series' first pixel.
ORIGIN = (-120.0, -80.0)
# The cut-out's size, and its first voxel in the series.
ROWS = 90
COLUMNS = 100
SLICES = 24
ROW0 = 60
COLUMN0 = 100
SLICE0 = 8

Direction = tuple[int, int]
"""The signs of x along a row, and of y down a column."""
PositionLps = tuple[float, float, float]
"""x, y and z [mm]."""


def field_hu(x_mm, y_mm, z_mm):
    """Return the HU at LPS positions. They are linear, so interpolation reproduces them exactly."""
    return -700 + 1.5 * x_mm - 2.5 * y_mm + 3.5 * z_mm


def volume_hu(direction: Direction = (1, 1)) -> tuple[np.ndarray, PositionLps]:
    """Return `field_hu` at the cut-out's voxels (z, y, x), and the first voxel's position."""
    sign_x, sign_y = direction
    x_mm = ORIGIN[0] + sign_x * PIXEL_MM * (COLUMN0 + np.arange(COLUMNS))
    y_mm = ORIGIN[1] + sign_y * PIXEL_MM * (ROW0 + np.arange(ROWS))
    z_mm = LOWEST_Z_MM + SPACING_MM * (SLICE0 + np.arange(SLICES))
    hu = field_hu(x_mm[None, None, :], y_mm[None, :, None], z_mm[:, None, None])
    return hu, (x_mm[0], y_mm[0], z_mm[0])


def block(
    slices: Iterable[int] = range(17, 24), half_rows: int = 8, half_columns: int = 6
) -> list[SliceContour]:
    """Return the same rectangular contour around (ROW, COLUMN) on each of some slices.

    Its sides are `half_rows` and `half_columns` pixels away, just outside the mask.
    """
    left = [(row, -half_columns) for row in range(-half_rows, half_rows)]
    bottom = [(half_rows, column) for column in range(-half_columns, half_columns)]
    left_and_bottom = np.array(left + bottom)
    right_and_top = -left_and_bottom
    rows, columns = np.concatenate([left_and_bottom, right_and_top]).T
    return [(LOWEST_Z_MM + SPACING_MM * index, ROW + rows, COLUMN + columns) for index in slices]


def make_inputs(
    folder: Path,
    *,
    direction: Direction = (1, 1),
    hu: np.ndarray | None = None,
    annotations: Annotations | None = None,
    issues: Row | None = None,
    **changes: object,
) -> dict[str, object]:
    """Write a cut-out with one nodule, and all tables; return the arguments of make_samples.

    Args:
        folder: Where to write them.
        direction: The signs of x along a row, and of y down a column.
        hu: The cut-out's voxels (z, y, x); by default those of `volume_hu`.
        annotations: The nodule's, as for annotation_factory; by default four small blocks.
        issues: Changes to the series' row of the table `issues`.
        **changes: Changes to its row of the table `series_slices`.
    """
    linear_hu, position = volume_hu(direction)
    hu = np.round(linear_hu if hu is None else hu).astype(np.int16)
    volume = dicom_factory.write_volume(
        folder / "v.nii.gz",
        hu,
        spacing_xyz=(PIXEL_MM, PIXEL_MM, SPACING_MM),
        origin=position,
        direction=np.diag([*direction, 1]),
    )
    slice_row = _slice_row(volume.name, hu, position, direction) | changes
    write_filled(folder / "slices.parquet", "series_slices", [slice_row])
    result = {
        "images_uid": UID,
        "series_uid": UID,
        "data_kind": "cut_out",
        "decision": "accepted",
        "uncovered_nodules": [],
        **(issues or {}),
    }
    write_filled(folder / "issues.csv", "issues", [result])

    annotations = annotations or make_annotations(sizes=((4,),))  # one nodule, four readers
    contours = make_contours(annotations)
    contours_path = folder / "annotations" / "contours.parquet"
    write_table(contours, contours_path, "contours")
    nodules = _as_one_nodule(annotations, contours)
    write_table(nodules, folder / "nodules.csv", "nodules")
    return {
        "assignment": write_assignment(folder / "assignment.parquet", nodules, contours_path),
        "description": write_source_description(folder / "description.json", {"kind": "local"}),
        "slices": folder / "slices.parquet",
        "issues": folder / "issues.csv",
        "root": folder,
        **shard_outputs(folder / "out"),
        "config": SamplesConfig(),
    }


def _slice_row(path: str, hu: np.ndarray, position: PositionLps, direction: Direction) -> Row:
    """Return the row of `series_slices` for a cut-out (z, y, x) with its first voxel's position."""
    sign_x, sign_y = direction
    num_slices, num_rows, num_columns = hu.shape
    return {
        "images_uid": UID,
        "series_uid": UID,
        "kind": "volume",
        "path": path,
        "slice_index": SLICE0,
        "row0": ROW0,
        "column0": COLUMN0,
        "position_lps_mm": list(position),
        "orientation": [sign_x, 0.0, 0.0, 0.0, sign_y, 0.0],
        "slice_direction": [0.0, 0.0, 1.0],
        "row_spacing_mm": PIXEL_MM,
        "column_spacing_mm": PIXEL_MM,
        "slice_spacing_mm": SPACING_MM,
        "slice_lower_mm": SPACING_MM / 2,
        "slice_upper_mm": SPACING_MM / 2,
        "num_rows": num_rows,
        "num_columns": num_columns,
        "num_slices": num_slices,
        "slope": 1.0,
        "intercept": 0.0,
        "is_cut_out": True,
        "data_kind": "cut_out",
    }


def _as_one_nodule(annotations: Annotations, contours: pd.DataFrame) -> pd.DataFrame:
    """Return a table `nodules` in which all annotations, with these contours, are one nodule."""
    rows = np.concatenate(contours["rows"].to_list())
    columns = np.concatenate(contours["columns"].to_list())
    z_mm = contours["z_mm"]
    nodule = {
        "sample_id": "n1",
        "series_uid": UID,
        "patient_id": "P1",
        "annotation_ids": list(annotations),
        "num_annotations": len(annotations),
        "center_row_px": (rows.min() + rows.max()) / 2,
        "center_column_px": (columns.min() + columns.max()) / 2,
        "center_z_mm": (z_mm.min() + z_mm.max()) / 2,
        "min_row": rows.min(),
        "max_row": rows.max(),
        "min_column": columns.min(),
        "max_column": columns.max(),
        "min_z_mm": z_mm.min(),
        "max_z_mm": z_mm.max(),
        "diameter_mm": 6.0,
        "malignancy_values": [3.0] * len(annotations),
    }
    return fill_rows("nodules", [nodule])
