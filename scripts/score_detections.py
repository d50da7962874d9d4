"""Score detections on whole scans as in the LUNA16 challenge: FROC curve and CPM.

Reads
    --submission   CSV: seriesuid, coordX, coordY, coordZ (LPS, mm), probability; from any detector
    --annotations  CSV: seriesuid, coordX, coordY, coordZ, diameter_mm; the nodules
    --excluded     same columns; findings that count neither way (diameter -1: unknown)
    --series       one SeriesInstanceUID per line, no header: all scans
Method
    Only the 100 most probable detections per scan count. A detection within a nodule's radius is a
    hit; the nodule takes the highest probability of its hits. Detections on excluded findings are
    dropped, all others are false positives. The CPM is the mean sensitivity at 1/8 to 8 false
    positives per scan. Intervals: bootstrap over scans, if there are at least ten.
Source
    Setio 2017, doi 10.1016/j.media.2017.06.015; same counts and digits as its official script.
"""

from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.command import make_parser, run_command
from quorum.core.errors import InputError, reading
from quorum.core.logs import LOG
from quorum.core.tables import read_foreign_csv
from quorum.tasks.detection.froc import COORDINATES, froc, match_marks


def read_findings(path, value: str) -> pd.DataFrame:
    """Return a table of locations with one more numeric column; every value must be finite."""
    names = [*COORDINATES, value]
    found = read_foreign_csv(path, ["seriesuid", *names])
    found[names] = found[names].apply(pd.to_numeric, errors="coerce")
    bad = np.flatnonzero(~np.isfinite(found[names]).all(axis=1) | found["seriesuid"].isna())
    if len(bad):
        raise InputError(
            f"line {bad[0] + 2} of {path} lacks a value ({len(bad)} such lines)",
            "a series and finite numbers on every line",
            "correct or remove these lines",
        )
    return found


def read_series(path) -> list:
    """Return the series in a list, which must be unique."""
    with reading(path, "one SeriesInstanceUID per line", "correct --series"):
        lines = Path(path).read_text("utf-8-sig").splitlines()
    uids = [line.strip() for line in lines if line.strip()]
    if not uids or len(set(uids)) < len(uids):
        raise InputError(
            f"{path} lists {len(uids)} series, {len(uids) - len(set(uids))} of them twice",
            "every scan once",
            "correct the list",
        )
    return uids


def main(argv=None):
    """Read the tables, match detections with nodules, write the curve."""
    flags = "submission annotations excluded series resamples=1000 seed=0"
    args = make_parser(__doc__, flags, writes="froc").parse_args(argv)
    matches = match_marks(
        read_findings(args.submission, "probability"),
        read_findings(args.annotations, "diameter_mm"),
        read_findings(args.excluded, "diameter_mm"),
        read_series(args.series),
    )
    for name, count in matches.counts.items():
        LOG.info("%s: %d", name.replace("_", " "), count)
    table = froc(matches, resamples=args.resamples, seed=args.seed)
    args.write(__file__, froc=table)
    LOG.info("CPM %.6f", table["sensitivity"].mean())


if __name__ == "__main__":
    run_command(main)
