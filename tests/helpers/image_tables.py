"""The tables that find_images and check_images read, for a series made by dicom_factory."""

import functools
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd
from dicom_factory import SERIES_UID

from quorum.core.table_schemas import Column, column_names, load_schema
from quorum.core.tables import Row, read_table, write_table
from quorum.data.samples.listing import write_listing
from quorum.data.samples.sample import ListedSample, Position
from quorum.images.settings import ImageChecksConfig

PIXEL_SPACING_MM = 0.7

_PLACEHOLDERS = {"string": "x", "integer": 1, "number": 1.0, "boolean": False}


class SeriesTables(NamedTuple):
    """The paths of the tables `series` and `slices`."""

    series: Path
    slices: Path


def fill_rows(table: str, rows: Iterable[Mapping[str, object]]) -> pd.DataFrame:
    """Return rows with all columns of a table's schema, so that a test states only what matters.

    A value that a row lacks is missing if the schema allows that, and otherwise a placeholder.
    """
    defaults = _placeholders(load_schema(table).columns)
    return pd.DataFrame([defaults | dict(row) for row in rows], columns=column_names(table))


def write_filled(path: Path, table: str, rows: Sequence[Mapping[str, object]]) -> Path:
    """Write rows as a table, completed as by `fill_rows`; return the path."""
    given_names = {name for row in rows for name in row}
    defaults = _placeholders(load_schema(table).columns_for(given_names))
    frame = pd.DataFrame([defaults | dict(row) for row in rows], columns=list(defaults))
    write_table(frame, path, table)
    return path


def write_tables(folder: Path, z_by_series: Mapping[str, Sequence[float]]) -> SeriesTables:
    """Write the tables of annotated series, given the z of each one's slices [mm] by its UID."""
    pairs = tuple((uid, tuple(sorted(set(z_values)))) for uid, z_values in z_by_series.items())
    folder.mkdir(parents=True, exist_ok=True)
    for name, content in _table_files(pairs).items():
        (folder / name).write_bytes(content)
    return SeriesTables(folder / "series.csv", folder / "slices.parquet")


@functools.cache
def _table_files(z_by_series: tuple[tuple[str, tuple[float, ...]], ...]) -> dict[str, bytes]:
    """Return the files of `write_tables` by their names. Most tests ask for the same ones."""
    series = []
    slices = []
    for series_uid, z_values in z_by_series:
        series.append(
            {
                "series_uid": series_uid,
                "patient_id": "P1",
                "pixel_spacing_mm": PIXEL_SPACING_MM,
                "num_slices": len(z_values),
                "num_instances": len(z_values),
                "slice_spacing_mm": float(np.median(np.diff(z_values))),
            }
        )
        slices += [
            {"series_uid": series_uid, "slice_index": index, "z_mm": z_mm}
            for index, z_mm in enumerate(z_values)
        ]
    with tempfile.TemporaryDirectory() as folder:
        write_table(fill_rows("series", series), Path(folder, "series.csv"), "series")
        write_table(fill_rows("slices", slices), Path(folder, "slices.parquet"), "slices")
        return {path.name: path.read_bytes() for path in Path(folder).iterdir()}


def listed_nodule(
    sample_id: str, low_z_mm: float, high_z_mm: float, series_uid: str = SERIES_UID
) -> ListedSample:
    """Return a nodule in rows and columns 3 to 6 of a series, between two z."""
    position = Position(
        center_z_mm=(low_z_mm + high_z_mm) / 2,
        min_z_mm=low_z_mm,
        max_z_mm=high_z_mm,
        min_row=3,
        max_row=6,
        min_column=3,
        max_column=6,
    )
    return ListedSample(sample_id, "P1", series_uids=(series_uid,), position=position)


def run_check(
    folder: Path,
    root: Path | None,
    z_by_series: Mapping[str, Sequence[float]],
    nodules: Iterable[ListedSample],
    files: list[Row] | None = None,
) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Run find_images and check_images on a folder.

    Args:
        folder: For the tables.
        root: The images.
        z_by_series: As for `write_tables`.
        nodules: From `listed_nodule`.
        files: Rows of the table `files`; by default, find_images makes them.

    Returns:
        The tables `issues`, indexed by series, and `series_slices`.
    """
    # Importing them takes seconds, and most users of this module only fill rows.
    from scripts.download.check_images import check_images
    from scripts.download.find_images import find_images

    tables = write_tables(folder, z_by_series)
    write_listing(nodules, folder / "assignment.parquet")
    if files is None:
        find_images(
            root=root,
            series=tables.series,
            out_files=folder / "files.csv",
            out_unused=folder / "unused.csv",
            threads=1,
        )
    else:
        write_table(fill_rows("files", files), folder / "files.csv", "files")
    check_images(
        assignment=folder / "assignment.parquet",
        files=folder / "files.csv",
        series=tables.series,
        slices=tables.slices,
        root=root,
        out_issues=folder / "issues.csv",
        out_slices=folder / "series_slices.parquet",
        config=ImageChecksConfig(),
    )
    issues = read_table(folder / "issues.csv", "issues").set_index("series_uid")
    return issues, read_table(folder / "series_slices.parquet", "series_slices")


def arguments(*flags: Mapping[str, object]) -> list[str]:
    """Return a command line: `{"--seed": 1}, {"--fold": 2}` is `["--seed", "1", "--fold", "2"]`."""
    argv = []
    for group in flags:
        for flag, value in group.items():
            argv += [flag, str(value)]
    return argv


def _placeholders(columns: Iterable[Column]) -> Row:
    """Return a valid value for each column: None if it may be missing, and [] for a list."""
    return {
        column.name: None if column.nullable else _PLACEHOLDERS.get(column.dtype, [])
        for column in columns
    }
