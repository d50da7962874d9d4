"""The points at which a model that doesn't detect is to segment: from a table, or from flags."""

import math
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import NO_POINTS, FolderCase
from quorum.core.errors import DropReason, InputError
from quorum.core.facts import joined
from quorum.core.logs import LOG
from quorum.folders.file_table import FolderQuery
from quorum.folders.tables.given_tables import case_rows, cases_named
from quorum.images.points import Point
from quorum.pages.formatting import format_count
from quorum.spreadsheets.columns import IMAGE_COLUMNS, find_column
from quorum.spreadsheets.reading import sniff_csv

_LPS_COLUMNS = ("x_lps_mm", "y_lps_mm", "z_lps_mm")
_RAS_COLUMNS = ("x_ras_mm", "y_ras_mm", "z_ras_mm")
_RAS_TO_LPS = (-1, -1, 1)
_EXPECTED = f"a CSV with the columns image, {', '.join(_LPS_COLUMNS)}, and a row per point"


def with_points(
    cases: Sequence[FolderCase],
    query: FolderQuery,
    table: Path | None,
    clicks_lps_mm: Sequence[Point],
) -> list[FolderCase]:
    """Return the cases with their points, if any are given. A case that gets none is excluded.

    Rows that can't be used are logged, each with its line and the reason.

    Args:
        cases: The new images.
        query: Their folder.
        table: A CSV with a row per point. Its column `image` has a scan's name, path or UID.
        clicks_lps_mm: Instead of a table, the points of a single scan.

    Raises:
        InputError: If it is unclear what the coordinates are or which scan a point is in, or no
            row can be used.
    """
    usable = [case for case in cases if not case.dropped]
    if clicks_lps_mm and (table or len(usable) > 1):
        raise InputError(
            f"--point-lps-mm was given {'with --points' if table else 'for several scans'}, but "
            "it can only mark a lesion in a single scan",
            "either --point-lps-mm with one scan, or --points with a table",
            "name a single scan, or list all points in a CSV with the columns image, x_lps_mm, "
            "y_lps_mm and z_lps_mm, and pass only that as --points",
        )
    if table is None:
        return [replace(case, points_lps_mm=tuple(clicks_lps_mm)) for case in cases]
    points_of = _read_points(table, cases, query)
    no_points = DropReason(
        NO_POINTS, f"the table of lesion positions, {table.name}, has no usable row for this image"
    )
    return [
        replace(case, points_lps_mm=tuple(points_of[case.name]))
        if case.name in points_of
        else replace(case, dropped=case.dropped or no_points)
        for case in cases
    ]


def _read_points(
    path: Path, cases: Sequence[FolderCase], query: FolderQuery
) -> dict[str, list[Point]]:
    file = sniff_csv(path, query.encoding)
    if file is None:
        raise InputError(
            f"{path} can't be read as a CSV",
            _EXPECTED,
            "check the path after --points, and that the file is a CSV with a header row",
        )
    image_column = find_column(file.columns, (*IMAGE_COLUMNS, "case"))
    if image_column is None:
        what = f"{path} has the columns {joined(file.columns)}, and none names the scan"
        raise InputError(what, _EXPECTED, "rename the column with the scans' names to `image`")
    axes, signs = _coordinate_columns(path, file.columns)
    table = file.read()[[image_column, *axes]]
    scans = case_rows(cases, query.root, has_patients=False)
    names_of = cases_named(scans, table[image_column], query.root)

    points_of: dict[str, list[Point]] = defaultdict(list)
    left_out: dict[str, list[str]] = defaultdict(list)
    for line, image, *cells in table.itertuples():
        names = names_of.get(line, [])
        if len(names) > 1:
            what = (
                f"line {line} of {path} has the image {image}, which may be any of {joined(names)}"
            )
            raise InputError(
                what,
                "a name that fits a single scan",
                "write the full name of the scan that you mean",
            )
        point = _parse_point(cells, signs)
        if not names:
            left_out["no such scan"].append(f"line {line} ({image or 'blank'})")
        elif point is None:
            left_out["not three numbers"].append(f"line {line} ({image})")
        else:
            points_of[names[0]].append(point)

    if not points_of:
        faults = "".join(f"; {reason}: {joined(rows)}" for reason, rows in left_out.items())
        raise InputError(
            f"the table of lesion positions {path} has no usable point{faults}",
            f"rows with three coordinates in mm, and the name of an image such as {joined(scans)}",
            "correct these rows in the CSV that you passed as --points",
        )
    for reason, rows in left_out.items():
        count = format_count(len(rows), "row")
        LOG.warning(
            "warning: %s of %s left out (%s): %s. No lesion is segmented at these points",
            count,
            path,
            reason,
            ", ".join(rows),
        )
    return points_of


def _coordinate_columns(path: Path, columns: Collection[str]) -> tuple[Sequence[str], Point]:
    """Return the columns of x, y and z, and the signs that turn their values into LPS."""
    if set(_LPS_COLUMNS) <= set(columns):
        return _LPS_COLUMNS, (1, 1, 1)
    if set(_RAS_COLUMNS) <= set(columns):
        return _RAS_COLUMNS, _RAS_TO_LPS
    # A mirrored point usually lies inside the scan too, so nothing would reveal a wrong guess.
    raise InputError(
        f"the columns of {path} don't say whether its points are in LPS, in RAS or in voxels",
        "patient coordinates in mm",
        f"rename the three columns to {', '.join(_LPS_COLUMNS)} if the coordinates are those of "
        f"DICOM and ITK, or to {', '.join(_RAS_COLUMNS)} if they are those of NIfTI and 3D "
        "Slicer's display",
    )


def _parse_point(cells: Sequence[str], signs: Point) -> Point | None:
    try:
        x, y, z = (sign * float(cell) for sign, cell in zip(signs, cells, strict=True))
    except ValueError:
        return None
    return (x, y, z) if math.isfinite(x + y + z) else None
