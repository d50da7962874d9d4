"""Tables of a detector's marks by LUNA16's rules: outcomes, FROC curves, sensitivity by group."""

import numpy as np
import pandas as pd

from quorum.datasets import MIN_READERS
from quorum.datasets.lidc.ratings import texture_name
from quorum.tasks.detection.froc import COORDINATES, froc, hits, match_marks

COORDINATES_MM = ["center_x_mm", "center_y_mm", "center_z_mm"]
TO_LUNA16 = {"scan": "seriesuid", **dict(zip(COORDINATES_MM, COORDINATES, strict=True))}
# ASSUME: sizes with different follow-up for solid nodules (Fleischner Society 2017,
# doi 10.1148/radiol.2017161659), and masses.
SIZES_MM = {"below 6 mm": 0, "6 to 8 mm": 6, "8 to 15 mm": 8, "from 15 mm": 15}
NUM_READERS = 4  # of LIDC-IDRI
RATE = 1.0  # false positives per scan at which outcomes and groups are reported
RUN = ["experiment", "data_kind"]


def as_luna16(rows: pd.DataFrame, subject: str) -> tuple:
    """Return the arguments of `match_marks` for a subject's marks: a scan per sample and run."""
    rows = rows.assign(scan=scans_of(rows)).rename(columns=TO_LUNA16)
    nodules = rows[rows["subject"] == "nodule"]
    is_doubtful = nodules["num_readers"].astype(float) < MIN_READERS  # pasted ones have none
    tables = rows[rows["subject"] == subject], nodules[~is_doubtful], nodules[is_doubtful]
    return *tables, list(rows["seriesuid"].unique())


def scans_of(rows: pd.DataFrame) -> pd.Series:
    """Return each row's scan: another one for each run, as several runs can mark the same."""
    run = [rows[name].astype(str) for name in ("fold", "seed") if name in rows]
    return rows["sample_id"].str.cat(run, sep=" ") if run else rows["sample_id"]


def of_first_run(scores: pd.DataFrame) -> pd.DataFrame:
    """Return each scan's nodules and marks of a single run."""
    run = ["sample_id", "fold", "seed"]
    return scores.merge(scores[run].sort_values(run).drop_duplicates("sample_id"))


def beside_readers(marks, nodules, scans: list, *, owners: dict, **options) -> tuple:
    """Return the detector's FROC curve against the other readers, and the average reader's point.

    Each reader is left out in turn. Nodules that at least two of the other three marked are to be
    found; those that one of them marked don't count. One with n readers counts as marked by the
    first n, which doesn't change the average.
    """
    tables, found, wanted, wrong = [], 0, 0, 0
    for reader in range(NUM_READERS):
        is_marked = nodules["num_readers"] > reader
        others = nodules["num_readers"] - is_marked
        parts = marks, nodules[others >= 2], nodules[others == 1]
        tables.append([t.assign(seriesuid=t["seriesuid"] + f" without {reader}") for t in parts])
        found, wanted = found + (is_marked & (others >= 2)).sum(), wanted + (others >= 2).sum()
        wrong += (is_marked & (others == 0)).sum()
    uids = [f"{scan} without {reader}" for reader in range(NUM_READERS) for scan in scans]
    matches = match_marks(*map(pd.concat, zip(*tables, strict=True)), uids)
    curve = froc(matches, patients=[owners[scan] for scan in scans] * NUM_READERS, **options)
    return curve, (wrong / len(uids), found / wanted if wanted else np.nan)


def threshold_at(matches, rate: float) -> float:
    """Return the lowest probability with at most `rate` false positives per scan."""
    wrong = np.sort(matches.marks.loc[~matches.marks["is_hit"], "probability"])[::-1]
    allowed = int(rate * len(matches.num_nodules))
    return float(np.nextafter(wrong[allowed], np.inf)) if len(wrong) > allowed else 0.0


def outcomes(marks, nodules, threshold: float) -> tuple:
    """Return which marks above a threshold hit a nodule, and which nodules they hit: bool."""
    is_hit, is_found = np.zeros(len(marks), bool), np.zeros(len(nodules), bool)
    owners = nodules.groupby("seriesuid").indices
    for scan, own in marks.groupby("seriesuid").indices.items():
        there = owners.get(scan, np.zeros(0, int))
        found = hits(marks[COORDINATES].to_numpy(float)[own], nodules.iloc[there])
        is_hit[own] = found.any(1)
        is_called = marks["probability"].to_numpy()[own] >= threshold
        is_found[there] = found[is_called].any(0)
    return is_hit, is_found


def numbers_of(nodules: pd.DataFrame) -> pd.Series:
    """Return a number for each nodule, the same in all runs."""
    return nodules.groupby(["sample_id", *COORDINATES]).ngroup()


def by_group(nodules: pd.DataFrame, is_found) -> pd.DataFrame:
    """Return number and sensitivity of the nodules of each size, and of each known texture."""
    limits_mm = [*SIZES_MM.values(), np.inf]
    found = pd.DataFrame({"number": numbers_of(nodules), "is_found": is_found.astype(float)})
    sizes = pd.cut(nodules["diameter_mm"], limits_mm, right=False, labels=list(SIZES_MM))
    textures = nodules["texture"].map(texture_name, na_action="ignore")
    measures = {"num_nodules": ("number", "nunique"), "sensitivity": ("is_found", "mean")}
    parts = [found.groupby(kind, observed=True).agg(**measures) for kind in (sizes, textures)]
    return pd.concat(parts).reset_index(names="group")


def summarize(scores: pd.DataFrame, *, resamples: int, seed: int) -> dict:
    """Return the tables detections, submission, detection_froc, _groups and, if known, _readers."""
    shared, curves, groups, beside = scores[RUN].iloc[0].to_dict(), [], [], []
    scores, options = scores.assign(outcome="nodule"), {"resamples": resamples, "seed": seed}
    owners = dict(zip(scans_of(scores), scores["patient_id"], strict=True))
    for subject in scores.loc[scores["subject"] != "nodule", "subject"].unique():
        marks, nodules, doubtful, scans = as_luna16(scores, subject)
        matches = match_marks(marks, nodules, doubtful, scans)
        curve = froc(matches, patients=[owners[scan] for scan in scans], **options)
        counts = {"num_scans": scores["sample_id"].nunique()}
        counts["num_nodules"] = numbers_of(nodules).nunique()
        curves.append(curve.assign(subject=subject, **counts))
        is_hit, is_found = outcomes(marks, nodules, threshold_at(matches, RATE))
        on_doubtful, _ = outcomes(marks, doubtful, 0.0)
        outcome = np.select([is_hit, on_doubtful], ["hit", "not_counted"], "false_positive")
        scores.loc[marks.index, "outcome"] = outcome
        if subject == "network":
            scores.loc[nodules.index, "outcome"] = np.where(is_found, "found", "missed")
            scores.loc[doubtful.index, "outcome"] = "not_counted"
        marked = pd.concat([nodules, doubtful])
        pasted = set(marked.loc[marked["num_readers"].isna(), "seriesuid"])
        if marked["num_readers"].gt(0).any():
            read = [scan for scan in scans if scan not in pasted]
            curve, point = beside_readers(marks, marked, read, owners=owners, **options)
            reader = dict(zip(["false_positives_per_scan", "sensitivity"], point, strict=True))
            beside += [curve.assign(subject=subject)]
        groups.append(by_group(nodules, is_found).assign(subject=subject))
    if beside:
        beside.append(pd.DataFrame([{"subject": "reader", **reader}]))
    extra = {"detection_readers": pd.concat(beside).assign(**shared)} if beside else {}
    submission = of_first_run(scores).query("subject == 'network'")
    submission = submission.rename(columns={"sample_id": "seriesuid"} | TO_LUNA16)
    return {
        **extra,
        "detections": scores,
        "submission": submission[["seriesuid", *COORDINATES, "probability", "data_kind"]],
        "detection_froc": pd.concat(curves).assign(**shared),
        "detection_groups": pd.concat(groups).assign(**shared),
    }
