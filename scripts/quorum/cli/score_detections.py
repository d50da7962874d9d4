"""The step of the command `quorum score detections`."""

import dataclasses
from pathlib import Path

from quorum.core.logs import LOG
from quorum.core.provenance import step
from quorum.core.tables import write_table
from quorum.data.datasets.luna16.tables import read_findings, read_series_uids
from quorum.learning.tasks.detection.froc import Luna16Tables, match_candidates
from quorum.metrics.froc import froc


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
        candidates=read_findings(submission, "probability"),
        nodules=read_findings(annotations, "diameter_mm"),
        excluded=read_findings(excluded, "diameter_mm"),
        series_uids=read_series_uids(series),
    )
    matches = match_candidates(tables)
    for name, count in dataclasses.asdict(matches.counts).items():
        LOG.info("%s: %d", name.replace("_", " "), count)
    curve = froc(matches, resamples=resamples, seed=seed)
    write_table(curve, out_froc, "froc")
    LOG.info("CPM %.6f", curve["sensitivity"].mean())
