"""Read files in the formats of the LUNA16 challenge."""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError, reading
from quorum.core.files import read_text
from quorum.spreadsheets.reading import read_user_table

COORDINATES = ["coordX", "coordY", "coordZ"]
"""The columns of a position: x, y and z in LPS [mm]."""
UNKNOWN_DIAMETER_MM = 10.0
"""What a diameter of -1 counts as."""

_MAX_LIST_MB = 16


class Luna16Reference(NamedTuple):
    """What candidates are scored against.

    Attributes:
        nodules: annotations.csv, as `read_findings` returns it.
        excluded: annotations_excluded.csv, likewise. A diameter of -1 is unknown.
        series_uids: All scans, also those without a nodule.
    """

    nodules: pd.DataFrame
    excluded: pd.DataFrame
    series_uids: list[str]


def read_reference(folder: Path) -> Luna16Reference:
    """Return the challenge's three tables, wherever they are below a folder.

    Raises:
        InputError: If one is missing or damaged.
    """
    return Luna16Reference(
        nodules=read_findings(_find_table(folder, "annotations.csv"), "diameter_mm"),
        excluded=read_findings(_find_table(folder, "annotations_excluded.csv"), "diameter_mm"),
        series_uids=read_series_uids(_find_table(folder, "seriesuids.csv")),
    )


def read_findings(path: Path, value_column: str) -> pd.DataFrame:
    """Read a CSV of findings: `seriesuid`, the `COORDINATES`, and the numeric `value_column`.

    Raises:
        InputError: If a line lacks its series, or a value isn't finite.
    """
    numeric_columns = [*COORDINATES, value_column]
    findings = read_user_table(path, ["seriesuid", *numeric_columns])
    findings[numeric_columns] = findings[numeric_columns].apply(pd.to_numeric, errors="coerce")
    is_complete = np.isfinite(findings[numeric_columns]).all(axis=1) & findings["seriesuid"].notna()
    bad_rows = findings.index[~is_complete]
    if len(bad_rows):
        raise InputError(
            f"line {bad_rows[0]} of {path} lacks a value, or has one that isn't "
            f"a number (such lines in all: {len(bad_rows)})",
            "a seriesuid, and a finite number in each of the columns "
            f"{', '.join(numeric_columns)}, on every line",
            "correct or remove these lines",
        )
    return findings.reset_index(drop=True)


def read_series_uids(path: Path) -> list[str]:
    """Return the scans that a file lists, one per line.

    Raises:
        InputError: If it lists none, or one twice.
    """
    with reading(
        path,
        "a text file that lists the scans, with one SeriesInstanceUID per line",
        "check the file's path (for `quorum score detections`, it is the flag --series)",
    ):
        lines = read_text(path, _MAX_LIST_MB).splitlines()
    uids = [line.strip() for line in lines if line.strip()]
    num_repeated = len(uids) - len(set(uids))
    if not uids or num_repeated:
        raise InputError(
            f"{path} lists {len(uids)} series, {num_repeated} of them twice",
            "at least one SeriesInstanceUID, and each of them only once",
            "edit that file so that it has one line for each scan",
        )
    return uids


def balls_of(series_uid: str, findings: pd.DataFrame) -> FloatArray:
    """Return one scan's findings, (n, 4): x, y, z and diameter [mm]."""
    of_scan = findings[findings["seriesuid"] == series_uid]
    balls: FloatArray = of_scan[[*COORDINATES, "diameter_mm"]].to_numpy(float)
    return balls


def _find_table(folder: Path, name: str) -> Path:
    paths = sorted(folder.rglob(name))
    if not paths:
        fix = (
            "download evaluationScript.zip from the LUNA16 challenge, and unpack it into that "
            "folder"
        )
        raise InputError(
            f"{folder} has no {name}",
            "the CSV tables with LUNA16's annotations, in that folder or below it",
            fix,
        )
    return paths[0]
