"""Rasterise readers' outlines exactly like pylidc's `boolean_mask`.

Rows and columns are pixel indices of the full series (0 is the first pixel's centre). pylidc's
`coords` and the XML store "x,y" = "column,row"; the contours table stores two lists, `rows` and
`columns`, to avoid confusion.

The points lie on the first voxel outside the nodule (pylidc issue 15): a voxel is inside if the
even-odd rule says so and no point of that outline lies on it. Exclusions, including their points,
are subtracted after all inclusions. Slices whose outline encloses no voxel still count for the
outline's extent (`outline_box`).
"""

from typing import NamedTuple

import numpy as np

from quorum.core.errors import InputError
from quorum.images.geometry import nearest_index

# Slices' z are read from text with a few decimals; 0.1 mm is far below the smallest slice spacing
# of LIDC-IDRI (0.45 mm) and far above rounding errors.
MAX_Z_DEVIATION_MM = 0.1
MAX_PIXELS = 1 << 27  # of one annotation: 512 outlines of 512 x 512


class Outline(NamedTuple):
    """One closed outline in one slice."""

    z_mm: float  # the slice's (LPS)
    is_inclusion: bool  # whether the enclosed area belongs to the nodule, or is subtracted
    rows: np.ndarray  # int (points,), in the full series, along the outline; closed or not
    columns: np.ndarray


def pieces_of(annotation_id: str) -> list:
    """Return the annotations that form one reader's: `a+b` merges two pieces of one nodule."""
    return annotation_id.split("+")


def outlines_by_annotation(contours, annotation_ids=None) -> dict:
    """Return each annotation's list of Outline, in the order of the contours table.

    With `annotation_ids`, only these; pieces joined by `+` are one list under that name. The order
    matters where two outlines in one slice touch.
    """
    names = sorted(set(contours["annotation_id"] if annotation_ids is None else annotation_ids))
    pieces = {piece for name in names for piece in pieces_of(name)}
    outlines = {}
    for row in contours[contours["annotation_id"].isin(pieces)].itertuples():
        points = np.asarray(row.rows), np.asarray(row.columns)
        outline = Outline(float(row.z_mm), bool(row.is_inclusion), *points)
        outlines.setdefault(row.annotation_id, []).append(outline)
    lacking = sorted(pieces - set(outlines))
    if lacking:
        raise InputError(
            f"the contours table has no outline of the annotations {', '.join(lacking[:5])}",
            "outlines for every annotation that a nodule lists",
            "recreate both tables with the rules read_annotations and group_annotations",
        )
    return {name: [one for piece in pieces_of(name) for one in outlines[piece]] for name in names}


def fill_outlines(outlines: list, row_range: tuple, column_range: tuple) -> np.ndarray:
    """Return the pixels enclosed by each outline (even-odd rule), including its points.

    Ties are resolved as in matplotlib's `Path.contains_points`, which pylidc uses, but in integers:
    a pixel on an edge is inside if the edge runs towards larger columns. The masks are bool
    (outlines, rows, columns), for half-open ranges of pixels; points may lie outside them.
    """
    num_rows, num_columns = row_range[1] - row_range[0], column_range[1] - column_range[0]
    if len(outlines) * num_rows * num_columns > MAX_PIXELS:
        raise InputError(f"an annotation has {len(outlines)} outlines across {num_rows} rows",
                         "the size of a nodule", "correct or remove it")  # fmt: skip
    sizes = np.array([len(one.rows) for one in outlines])
    rows = np.concatenate([one.rows for one in outlines], dtype=np.int64) - row_range[0]
    columns = np.concatenate([one.columns for one in outlines], dtype=np.int64) - column_range[0]
    owner, after = np.repeat(np.arange(len(sizes)), sizes), np.arange(len(rows)) + 1
    after[sizes.cumsum() - 1] -= sizes
    next_rows, next_columns = rows[after], columns[after]
    # Each edge crosses the pixel columns above its smaller end, up to its larger end.
    first = np.maximum(np.minimum(columns, next_columns) + 1, 0)
    stop = np.minimum(np.maximum(columns, next_columns) + 1, num_columns)
    counts = np.maximum(stop - first, 0)
    edge = np.repeat(np.arange(len(rows)), counts)
    offset = np.arange(len(edge)) - np.repeat(np.cumsum(counts) - counts, counts)
    column = first[edge] + offset
    rise = next_columns[edge] - columns[edge]
    # The crossing is at next_row - part / width; it flips all pixels up to it.
    width = np.abs(rise)
    part = (next_columns[edge] - column) * (next_rows[edge] - rows[edge]) * np.sign(rise)
    up_to = next_rows[edge] - np.where(rise > 0, -((-part) // width), part // width + 1)
    last = np.minimum(up_to, num_rows - 1)
    places = ((owner[edge] * num_rows + last) * num_columns + column)[last >= 0]
    flips = np.bincount(places, minlength=len(sizes) * num_rows * num_columns) & 1 > 0
    flips = flips.reshape(len(sizes), num_rows, num_columns)
    return np.logical_xor.accumulate(flips[:, ::-1], axis=1)[:, ::-1]


def slice_masks(outlines: list, row_range: tuple, column_range: tuple) -> dict:
    """Return a reader's mask by ascending z_mm: inclusions minus exclusions, without the points."""
    masks, outlines = {}, sorted(outlines, key=lambda one: (one.z_mm, not one.is_inclusion))
    areas = fill_outlines(outlines, row_range, column_range) if outlines else ()
    for outline, filled in zip(outlines, areas, strict=True):
        mask = masks.get(outline.z_mm, False)
        mask = masks[outline.z_mm] = mask | filled if outline.is_inclusion else mask & ~filled
        rows, columns = outline.rows - row_range[0], outline.columns - column_range[0]
        within = (rows >= 0) & (rows < mask.shape[0])
        within &= (columns >= 0) & (columns < mask.shape[1])
        mask[rows[within], columns[within]] = False
    return masks


def outline_box(outlines: list, slice_z_mm: np.ndarray) -> tuple:
    """Return the (start, stop) of slices, rows and columns that contain all points of outlines.

    The points lie outside the nodule, so the box contains all enclosed voxels. Same as pylidc's
    `bbox` (for one annotation) and `consensus` (for several).
    """
    rows = np.concatenate([outline.rows for outline in outlines])
    columns = np.concatenate([outline.columns for outline in outlines])
    index = nearest_index([outline.z_mm for outline in outlines], slice_z_mm)
    return tuple((int(values.min()), int(values.max()) + 1) for values in (index, rows, columns))


def annotation_mask(outlines: list, slice_z_mm: np.ndarray, box) -> np.ndarray:
    """Return one reader's mask in a box of the series' raster: bool (slices, rows, columns).

    The box, (start, stop) of each axis, counts the slices in `slice_z_mm`, which is ascending. It
    may extend beyond the series; outlines beyond the box are clipped.
    """
    slice_z_mm = np.asarray(slice_z_mm, float)
    mask = np.zeros([stop - start for start, stop in box], bool)
    (slice0, slice1), row_range, column_range = box
    for z_mm, drawn in slice_masks(outlines, row_range, column_range).items():
        index = int(nearest_index(z_mm, slice_z_mm))
        if not slice0 <= index < slice1:
            continue
        if not abs(slice_z_mm[index] - z_mm) <= MAX_Z_DEVIATION_MM:
            if z_mm < slice_z_mm[0] or z_mm > slice_z_mm[-1]:
                continue
            # Drawn on the nearest slice, it would shift unnoticed.
            raise InputError(
                f"an outline at z = {z_mm} mm lies {abs(slice_z_mm[index] - z_mm):.2f} mm "
                "from the nearest slice",
                f"a slice within {MAX_Z_DEVIATION_MM} mm of every outline",
                "check that the series is complete and is the one that was outlined",
            )
        mask[index - slice0] |= drawn
    return mask
