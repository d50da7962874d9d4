"""The step of the command `quorum score-detections`."""

import dataclasses
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import InputError, reading
from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import read_foreign_csv, write_table
from quorum.tasks.detection.froc import COORDINATES, Luna16Tables, froc, match_candidates

# Lines count from 1, and the first is the header.
_FIRST_DATA_LINE = 2


@step
def score_detections(
    *,
    submission: Path,
    annotations: Path,
    excluded: Path,
    series: Path,
    out_froc: Path,
    resamples: int = 1000,
    seed: int = 0,
) -> None:
    """Score any detector's candidates in whole scans as in the LUNA16 challenge: FROC and CPM.

    Only the 100 most probable candidates of a scan count. One within a nodule's radius is a hit,
    and the nodule takes the highest probability of its hits. Candidates on excluded findings are
    dropped; all others are false positives. The CPM is the mean sensitivity at 1/8 to 8 false
    positives per scan. With at least ten scans, there are intervals by bootstrap over scans.

    Source: Setio 2017, doi 10.1016/j.media.2017.06.015; the same counts and digits as its script.

    Args:
        submission: CSV of the candidates: seriesuid, coordX, coordY, coordZ (LPS, mm), probability.
        annotations: CSV of the nodules: seriesuid, coordX, coordY, coordZ, diameter_mm.
        excluded: The same for findings that count neither way; a diameter of -1 is unknown.
        series: All scans: one SeriesInstanceUID per line, without a header.
        out_froc: Table `froc` to write, one row per rate of false positives.
        resamples: Number of bootstrap resamples.
        seed: Seed of the bootstrap.

    Raises:
        InputError: If a line lacks a value, or a scan is listed twice.
    """
    tables = Luna16Tables(
        candidates=_read_findings(submission, "probability"),
        nodules=_read_findings(annotations, "diameter_mm"),
        excluded=_read_findings(excluded, "diameter_mm"),
        series_uids=_read_series_uids(series),
    )
    matches = match_candidates(tables)
    for name, count in dataclasses.asdict(matches.counts).items():
        LOG.info("%s: %d", name.replace("_", " "), count)
    curve = froc(matches, resamples=resamples, seed=seed)
    write_table(curve, out_froc, "froc")
    LOG.info("CPM %.6f", curve["sensitivity"].mean())


def _read_findings(path: Path, value_column: str) -> pd.DataFrame:
    """Return a table of positions with one more numeric column. Every value must be finite."""
    numeric_columns = [*COORDINATES, value_column]
    findings = read_foreign_csv(path, ["seriesuid", *numeric_columns])
    findings[numeric_columns] = findings[numeric_columns].apply(pd.to_numeric, errors="coerce")
    is_complete = np.isfinite(findings[numeric_columns]).all(axis=1) & findings["seriesuid"].notna()
    bad_rows = np.flatnonzero(~is_complete)
    if len(bad_rows):
        raise InputError(
            f"line {bad_rows[0] + _FIRST_DATA_LINE} of {path} lacks a value "
            f"({len(bad_rows)} such lines)",
            "a series and finite numbers on every line",
            "correct or remove these lines",
        )
    return findings


def _read_series_uids(path: Path) -> list[str]:
    with reading(path, "one SeriesInstanceUID per line", "correct --series"):
        lines = path.read_text(encoding="utf-8-sig").splitlines()
    uids = [line.strip() for line in lines if line.strip()]
    num_repeated = len(uids) - len(set(uids))
    if not uids or num_repeated:
        raise InputError(
            f"{path} lists {len(uids)} series, {num_repeated} of them twice",
            "every scan once",
            "correct the list",
        )
    return uids
