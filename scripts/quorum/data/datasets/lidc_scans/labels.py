"""The nodules of a whole scan: from LIDC-IDRI's readers, or from a table beside the scan."""

import functools
from collections.abc import Iterable, Sequence
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.data.datasets._nodule_boxes import NoduleBoxes
from quorum.data.datasets.lidc import pylidc_database
from quorum.data.datasets.lidc.marks import enclosed_pixels, voxel_points
from quorum.data.datasets.lidc.pylidc_grouping import group_series
from quorum.images.contours import SliceContour, contours_by_annotation
from quorum.images.geometry import Geometry, ball_box
from quorum.images.scans import Raster
from quorum.spreadsheets.reading import read_user_table

_BALL_COLUMNS = ["x_mm", "y_mm", "z_mm", "diameter_mm"]


# Each of pylidc's tables is read once per process, and only if needed: the contours take seconds.
@functools.cache
def pylidc_scans() -> pd.DataFrame:
    """Return the result of `read_scans`, indexed by series."""
    return pylidc_database.read_scans().set_index("series_uid")


@functools.cache
def pylidc_textures() -> pd.Series:
    """Return the texture rating of each annotation, indexed by its id."""
    return pylidc_database.read_marks().set_index("annotation_id")["texture"].astype(float)


_pylidc_slices = functools.cache(pylidc_database.read_slices)
_pylidc_contours = functools.cache(pylidc_database.read_contours)


def lidc_nodules(series_uid: str, raster: Raster, grid: Geometry) -> NoduleBoxes:
    """Return all nodules that any reader marked in one of LIDC-IDRI's series.

    As in LUNA16, a nodule is a ball: its centre and diameter are the mean of its readers'. A
    reader's diameter is that of a ball with the volume of the mask.

    Args:
        series_uid: The series.
        raster: Where its pixels are.
        grid: The grid of the boxes.
    """
    all_contours = _pylidc_contours()
    contours = all_contours[all_contours["series_uid"] == series_uid]
    if contours.empty:
        return NoduleBoxes.without_readers([])
    # An annotation is one reader's contours of one nodule.
    annotations = dict(sorted(contours_by_annotation(contours).items()))
    scan = pylidc_scans().loc[series_uid]
    all_slices = _pylidc_slices()
    slices = all_slices[all_slices["series_uid"] == series_uid]
    slice_z_mm = slices["z_mm"].to_numpy(float)

    points = [voxel_points(annotation, slice_z_mm) for annotation in annotations.values()]
    nodule_numbers, _ = group_series(points, scan["slice_thickness_mm"])
    # For each nodule, a boolean mask that selects its annotations.
    groups = [nodule_numbers == number for number in range(nodule_numbers.max() + 1)]

    voxel_mm3 = scan["pixel_spacing_mm"] ** 2 * np.median(np.diff(slice_z_mm))
    reader_balls = np.array(
        [_reader_ball(annotation, raster, grid, voxel_mm3) for annotation in annotations.values()]
    )
    balls = [reader_balls[group].mean(axis=0) for group in groups]
    textures = pylidc_textures()[list(annotations)].to_numpy()
    return NoduleBoxes(
        nodules=np.array([ball_box(ball[:3], ball[3] / 2) for ball in balls]),
        marked_by=np.bincount(nodule_numbers).astype(float),
        texture=np.array([textures[group].mean() for group in groups]),
    )


def listed_nodules(scan_path: Path, grid: Geometry) -> NoduleBoxes:
    """Return a scan's nodules from the table nodules.csv beside it; without one, it has none.

    Raises:
        InputError: If the table names a file that doesn't exist.
    """
    table_path = scan_path.with_name("nodules.csv")
    if not table_path.is_file():
        return NoduleBoxes.without_readers([])
    table = read_user_table(table_path, ["file", *_BALL_COLUMNS])
    if missing := sorted(
        name for name in set(table["file"]) if not scan_path.with_name(name).exists()
    ):
        raise InputError(
            f"the table of nodules {table_path} lists the scan {missing[0]}, which isn't beside it "
            "in the same folder",
            "the column `file` to name only files in that folder",
            "correct that file name in the table; otherwise the scan's nodules would be learned as "
            "background",
        )
    balls = table.loc[table["file"] == scan_path.name, _BALL_COLUMNS]
    return balls_on_grid(balls.to_numpy(float), grid)


def balls_on_grid(balls: Iterable[Sequence[float]], grid: Geometry) -> NoduleBoxes:
    """Return the boxes on a grid of nodules given as x, y, z (LPS) and diameter, all in mm."""
    boxes = []
    for *center_lps_mm, diameter_mm in balls:
        # The first voxel's centre has the index 0, but lies at 0.5 in the coordinates of boxes.
        center_vox = grid.lps_to_index(center_lps_mm) + 0.5
        boxes.append(ball_box(center_vox, diameter_mm / grid.spacing_mm[0] / 2))
    return NoduleBoxes.without_readers(boxes)


def _reader_ball(
    contours: Sequence[SliceContour], raster: Raster, grid: Geometry, voxel_mm3: float
) -> FloatArray:
    """Return one reader's mask as a ball on the grid: z, y, x and diameter [voxels]."""
    z_mm, rows, columns = enclosed_pixels(contours)
    center_mm = raster.center_lps_mm(float(rows.mean()), float(columns.mean()), float(z_mm.mean()))
    diameter_mm = (6 * len(rows) * voxel_mm3 / np.pi) ** (1 / 3)
    # Indices count from the first voxel's centre, boxes from its edge.
    center_vox = grid.lps_to_index(center_mm) + 0.5
    return np.append(center_vox, diameter_mm / grid.spacing_mm[0])
