"""Rasterise readers' contours exactly like pylidc's `boolean_mask`.

Rows and columns are pixel indices of the full series (0 is the first pixel's centre). pylidc's
`coords` and the XML store "x,y" = "column,row"; the table `contours` stores two lists, `rows` and
`columns`, to avoid confusion.

The points lie on the first voxel outside the nodule (pylidc issue 15): a voxel is inside if the
even-odd rule says so and no point of that contour lies on it. Exclusions, including their points,
are subtracted after all inclusions. Slices whose contour encloses no voxel still count for the
annotation's extent (`contour_box`).
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.arrays import BoolArray, IntArray
from quorum.core.errors import InputError
from quorum.images.geometry import Box, Range, nearest_index

# Slices' z are read from text with a few decimals; 0.1 mm is far below the smallest slice spacing
# of LIDC-IDRI (0.45 mm) and far above rounding errors.
MAX_Z_DEVIATION_MM = 0.1

# Of one annotation: 512 contours of 512 x 512.
_MAX_PIXELS = 1 << 27


class SliceContour(NamedTuple):
    """One closed line that a reader drew in one slice.

    Attributes:
        z_mm: The slice's z (LPS).
        is_inclusion: Whether the enclosed area belongs to the nodule, or is subtracted from it.
        rows: (points,), along the line, in the full series. The first point may be repeated.
        columns: (points,), likewise.
    """

    z_mm: float
    is_inclusion: bool
    rows: IntArray
    columns: IntArray


def split_annotation_id(annotation_id: str) -> list[str]:
    """Return the ids in a merged annotation's id: `a+b` gives `a` and `b`."""
    return annotation_id.split("+")


def contours_by_annotation(
    contours: pd.DataFrame, annotation_ids: Iterable[str] | None = None
) -> dict[str, list[SliceContour]]:
    """Return each annotation's contours, in the table's order, which matters where two touch.

    Args:
        contours: Table `contours`.
        annotation_ids: The annotations wanted; by default all. IDs joined by `+` are one list
            under that name.

    Raises:
        InputError: If a wanted annotation has no contour.
    """
    if annotation_ids is None:
        annotation_ids = contours["annotation_id"]
    wanted_ids = sorted(set(annotation_ids))
    parts = {part for annotation_id in wanted_ids for part in split_annotation_id(annotation_id)}

    by_part = defaultdict(list)
    wanted = contours[contours["annotation_id"].isin(parts)]
    fields = (wanted[name].tolist() for name in ("annotation_id", *SliceContour._fields))
    for part, z_mm, is_inclusion, rows, columns in zip(*fields, strict=True):
        contour = SliceContour(
            float(z_mm), bool(is_inclusion), np.asarray(rows), np.asarray(columns)
        )
        by_part[part].append(contour)
    if missing := sorted(parts - set(by_part)):
        raise InputError(
            "Quorum's intermediate tables are inconsistent: the table of nodules lists the "
            f"annotations {', '.join(missing[:5])}, but the table of contours has no contour of "
            "them",
            "contours for every annotation that a nodule lists",
            "add --forcerun read_annotations group_annotations to your training command, which "
            "writes both tables again",
        )

    by_annotation: dict[str, list[SliceContour]] = {
        annotation_id: [] for annotation_id in wanted_ids
    }
    for annotation_id in wanted_ids:
        for part in split_annotation_id(annotation_id):
            by_annotation[annotation_id] += by_part[part]
    return by_annotation


def contour_box(
    contours: Sequence[SliceContour], slice_z_mm: ArrayLike
) -> tuple[Range, Range, Range]:
    """Return the ranges of the slices, rows and columns that contain all points of the contours.

    The points lie outside the nodule, so the box contains all enclosed voxels. Same as pylidc's
    `bbox` (for one annotation) and `consensus` (for several). `slice_z_mm` has the z of all slices.
    """
    slices = nearest_index([contour.z_mm for contour in contours], slice_z_mm)
    rows = np.concatenate([contour.rows for contour in contours])
    columns = np.concatenate([contour.columns for contour in contours])
    return _range_of(slices), _range_of(rows), _range_of(columns)


def annotation_mask(contours: Sequence[SliceContour], slice_z_mm: ArrayLike, box: Box) -> BoolArray:
    """Return one reader's mask (slices, rows, columns) in a box of the series' raster.

    Args:
        contours: What the reader drew. What lies beyond the box is clipped.
        slice_z_mm: The z of the series' slices, ascending.
        box: Its slices are indices of `slice_z_mm`. It may extend beyond the series.

    Raises:
        InputError: If a contour lies between two slices.
    """
    slice_z_mm = np.asarray(slice_z_mm, float)
    mask = np.zeros([stop - start for start, stop in box], bool)
    (first_slice, stop_slice), row_range, column_range = box
    for z_mm, plane in slice_masks(contours, row_range, column_range).items():
        index = int(nearest_index(z_mm, slice_z_mm))
        if not first_slice <= index < stop_slice:
            continue
        deviation_mm = abs(slice_z_mm[index] - z_mm)
        if not deviation_mm <= MAX_Z_DEVIATION_MM:
            if z_mm < slice_z_mm[0] or z_mm > slice_z_mm[-1]:
                continue  # beyond the series' ends, so it is clipped
            # Drawn on the nearest slice, it would shift unnoticed.
            raise InputError(
                f"a reader's contour at z = {z_mm} mm lies {deviation_mm:.2f} mm from the nearest "
                "slice of its CT series",
                f"a slice within {MAX_Z_DEVIATION_MM} mm of every contour",
                "check that no DICOM file of the series is missing, and that it is the series on "
                "which the contours were drawn",
            )
        mask[index - first_slice] |= plane
    return mask


def slice_masks(
    contours: Sequence[SliceContour], row_range: Range, column_range: Range
) -> dict[float, BoolArray]:
    """Return a reader's mask (rows, columns) within the ranges, by each contour's z [mm].

    It is the inclusions minus the exclusions, without the contours' own points. The z ascend.
    """
    if not contours:
        return {}
    # Within a slice, inclusions come first, so that exclusions can be cut out of them.
    ordered = sorted(contours, key=lambda contour: (contour.z_mm, not contour.is_inclusion))
    areas = fill_contours(ordered, row_range, column_range)
    on_contour = _contour_points(ordered, row_range, column_range)
    enclosed = areas & ~on_contour
    masks: dict[float, BoolArray] = {}
    for index, contour in enumerate(ordered):
        mask = masks.get(contour.z_mm)
        if mask is None and contour.is_inclusion:
            mask = enclosed[index]
        elif mask is None:
            mask = np.zeros_like(areas[index])
        elif contour.is_inclusion:
            mask = (mask | areas[index]) & ~on_contour[index]
        else:
            mask = mask & ~(areas[index] | on_contour[index])
        masks[contour.z_mm] = mask
    return masks


def fill_contours(
    contours: Sequence[SliceContour], row_range: Range, column_range: Range
) -> BoolArray:
    """Return the pixels enclosed by each contour (even-odd rule), including its points.

    Ties are resolved as in matplotlib's `Path.contains_points`, which pylidc uses, but in integers:
    a pixel on an edge is inside if the edge runs towards larger columns.

    Returns:
        (contours, rows, columns), within the ranges. Points may lie outside them.

    Raises:
        InputError: If that is far larger than any nodule.
    """
    num_rows = row_range[1] - row_range[0]
    num_columns = column_range[1] - column_range[0]
    num_pixels = len(contours) * num_rows * num_columns
    if num_pixels > _MAX_PIXELS:
        raise InputError(
            f"a reader's annotation is too large to be a nodule: it has {len(contours)} contours "
            f"across {num_rows} rows of pixels, so its coordinates are probably damaged",
            "contours of the size of a lung nodule",
            "download the annotation files again; if you have edited them, correct or remove that "
            "annotation",
        )
    edges = _edges_of(contours, row_range[0], column_range[0])
    edge, column = _crossed_columns(edges, num_columns)

    # A pixel is inside if an odd number of edges cross its column below it (at larger rows). Each
    # crossing is counted at the last pixel above it; one above row 0 affects no pixel.
    last_row = np.minimum(_last_row_before_crossing(edges, edge, column), num_rows - 1)
    flat_index = (edges.contour[edge] * num_rows + last_row) * num_columns + column
    num_crossings = np.bincount(flat_index[last_row >= 0], minlength=num_pixels)
    is_odd = (num_crossings & 1).astype(bool).reshape(len(contours), num_rows, num_columns)
    # A running XOR from the last row upwards tells whether all those below a pixel add up to odd.
    is_odd_bottom_up = is_odd[:, ::-1]
    is_inside_bottom_up: BoolArray = np.logical_xor.accumulate(is_odd_bottom_up, axis=1)
    return is_inside_bottom_up[:, ::-1]


def _contour_points(
    contours: Sequence[SliceContour], row_range: Range, column_range: Range
) -> BoolArray:
    """Return the pixels that each contour's points are on: (contours, rows, columns)."""
    num_rows = row_range[1] - row_range[0]
    num_columns = column_range[1] - column_range[0]
    index = np.repeat(np.arange(len(contours)), [len(contour.rows) for contour in contours])
    rows = np.concatenate([contour.rows for contour in contours]) - row_range[0]
    columns = np.concatenate([contour.columns for contour in contours]) - column_range[0]
    is_within = (rows >= 0) & (rows < num_rows) & (columns >= 0) & (columns < num_columns)
    is_point = np.zeros((len(contours), num_rows, num_columns), bool)
    is_point[index[is_within], rows[is_within], columns[is_within]] = True
    return is_point


class _Edges(NamedTuple):
    """The straight lines from each point of some contours to the next; every field is (edges,)."""

    contour: IntArray
    start_row: IntArray
    start_column: IntArray
    end_row: IntArray
    end_column: IntArray


def _edges_of(contours: Sequence[SliceContour], first_row: int, first_column: int) -> _Edges:
    """Return all edges of closed contours, in pixels from (first_row, first_column)."""
    num_points = np.array([len(contour.rows) for contour in contours])
    rows = np.concatenate([contour.rows for contour in contours], dtype=np.int64)
    columns = np.concatenate([contour.columns for contour in contours], dtype=np.int64)
    rows -= first_row
    columns -= first_column
    next_point = np.arange(len(rows)) + 1
    # A contour's last point leads back to its first.
    last_points = num_points.cumsum() - 1
    next_point[last_points] -= num_points
    contour_index = np.repeat(np.arange(len(num_points)), num_points)
    return _Edges(contour_index, rows, columns, rows[next_point], columns[next_point])


def _crossed_columns(edges: _Edges, num_columns: int) -> tuple[IntArray, IntArray]:
    """Return where edges cross the columns of pixels from 0 to before `num_columns`.

    There is one crossing for each pair of an edge and a column of pixels that it passes.

    Returns:
        The index of the edge, and the column: (crossings,) each.
    """
    # An edge crosses the columns after that of its left end, up to and with that of its right end.
    first_column = np.maximum(np.minimum(edges.start_column, edges.end_column) + 1, 0)
    stop_column = np.minimum(np.maximum(edges.start_column, edges.end_column) + 1, num_columns)
    counts = np.maximum(stop_column - first_column, 0)
    # With the counts 2, 0, 3, `edge` is 0 0 2 2 2, and `number_within_edge` is 0 1 0 1 2.
    edge = np.repeat(np.arange(len(counts)), counts)
    first_crossing = np.cumsum(counts) - counts
    number_within_edge = np.arange(len(edge)) - first_crossing[edge]
    return edge, first_column[edge] + number_within_edge


def _last_row_before_crossing(edges: _Edges, edge: IntArray, column: IntArray) -> IntArray:
    """Return the row of the last pixel above each of the `_crossed_columns`: (crossings,).

    A pixel exactly on an edge counts as above it if the edge runs towards larger columns.
    """
    end_row = edges.end_row[edge]
    end_column = edges.end_column[edge]
    run = end_column - edges.start_column[edge]
    # The crossing is at the row end_row - numerator / width. Integers keep ties exact.
    width = np.abs(run)
    numerator = (end_column - column) * (end_row - edges.start_row[edge]) * np.sign(run)
    # How many rows to go up from end_row to the nearest pixel at or above the crossing, and to the
    # nearest strictly above it. They differ only if the crossing lies exactly on a pixel.
    to_at_or_above = -(-numerator // width)  # the quotient, rounded up
    to_strictly_above = numerator // width + 1
    last_row: IntArray = end_row - np.where(run > 0, to_at_or_above, to_strictly_above)
    return last_row


def _range_of(indices: IntArray) -> Range:
    """Return the lowest index, and one past the highest."""
    return int(indices.min()), int(indices.max()) + 1
