"""Tables of a detector's candidates by LUNA16's rules: outcomes, FROC curves, and subgroups.

The *scores* that these functions take have the columns of the table `detections`: one row per
nodule (subject `nodule`) and per candidate (subject `network` or `blobs`).
"""

from collections.abc import Mapping
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.chest.rating_scales import texture_name
from quorum.core.arrays import BoolArray
from quorum.data.datasets import MIN_READERS
from quorum.data.datasets.luna16.tables import COORDINATES
from quorum.learning.tasks.detection.froc import Luna16Tables, Matches, hit_matrix, match_candidates
from quorum.metrics.froc import froc

COORDINATES_MM = ["center_x_mm", "center_y_mm", "center_z_mm"]
TO_LUNA16 = {"scan": "seriesuid", **dict(zip(COORDINATES_MM, COORDINATES, strict=True))}
"""LUNA16's name of each of our columns."""
OPERATING_RATE = 1.0
"""False positives per scan at which outcomes and subgroups are reported."""

# ASSUME: sizes with different follow-up for solid nodules (Fleischner Society 2017,
# doi 10.1148/radiol.2017161659), and masses.
_MIN_DIAMETERS_MM = {"below 6 mm": 0, "6 to 8 mm": 6, "8 to 15 mm": 8, "from 15 mm": 15}
_NUM_READERS = 4  # of each scan in LIDC-IDRI


class Outcomes(NamedTuple):
    """Which candidates and nodules were matched."""

    is_hit: BoolArray
    """Whether each candidate lies on a nodule, whatever its probability."""
    is_found: BoolArray
    """Whether a candidate that reaches the threshold lies on each nodule."""


def summarize(scores: pd.DataFrame, *, resamples: int, seed: int) -> dict[str, pd.DataFrame]:
    """Score each detector's candidates by LUNA16's rules, and return the tables by their names.

    They are `detections`, `submission`, `detection_froc`, `detection_groups` and, if the readers of
    the nodules are known, `detection_readers`.
    """
    run_columns = scores[["experiment", "data_kind"]].iloc[0].to_dict()
    # Rows are nodules or candidates. The loop below overwrites this outcome for each candidate
    # and, by what the network found, for each nodule.
    scores = scores.assign(outcome="nodule")
    patient_of_scan = dict(zip(_scan_ids(scores), scores["patient_id"], strict=True))
    curves = []
    groups = []
    reader_rows = []
    for subject in scores.loc[scores["subject"] != "nodule", "subject"].unique():
        tables = as_luna16(scores, subject)
        matches = match_candidates(tables)
        patients = [patient_of_scan[uid] for uid in tables.series_uids]
        curve = froc(matches, patients=patients, resamples=resamples, seed=seed)
        curve["num_scans"] = scores.loc[~scores["is_cube"], "sample_id"].nunique()
        curve["num_nodules"] = number_nodules(tables.nodules).nunique()
        curves.append(curve.assign(subject=subject))

        threshold = threshold_at(matches, OPERATING_RATE)
        is_found = find_outcomes(tables.candidates, tables.nodules, threshold).is_found
        groups.append(_sensitivity_by_group(tables.nodules, is_found).assign(subject=subject))
        scores.loc[tables.candidates.index, "outcome"] = candidate_outcomes(tables)
        if subject == "network":
            scores.loc[tables.nodules.index, "outcome"] = np.where(is_found, "found", "missed")
            scores.loc[tables.excluded.index, "outcome"] = "not_counted"

        if scores["num_readers"].gt(0).any() and not tables.cubes:
            against_others = _froc_against_other_readers(tables, patient_of_scan, resamples, seed)
            reader_rows.append(against_others.assign(subject=subject))

    summary = {
        "detections": scores,
        "submission": _as_submission(scores),
        "detection_froc": pd.concat(curves).assign(**run_columns),
        "detection_groups": pd.concat(groups).assign(**run_columns),
    }
    if reader_rows:
        reader_rows.append(_average_reader(as_luna16(scores, "network")))
        summary["detection_readers"] = pd.concat(reader_rows).assign(**run_columns)
    return summary


def as_luna16(scores: pd.DataFrame, subject: str) -> Luna16Tables:
    """Return one subject's candidates and all nodules as LUNA16's tables, keeping the row labels.

    The subject is a detector, such as `network`. A sample counts as a separate scan in each run.

    Nodules that fewer than `MIN_READERS` readers saw are excluded. If there are cubes, so are the
    nodules of whole scans, which would count twice.
    """
    scores = scores.assign(scan=_scan_ids(scores)).rename(columns=TO_LUNA16)
    nodules = scores[scores["subject"] == "nodule"]
    # A pasted nodule's `num_readers` is nan, so it isn't doubtful and has to be found.
    is_doubtful = nodules["num_readers"].astype(float) < MIN_READERS
    cubes = frozenset(scores.loc[scores["is_cube"], "seriesuid"])
    if cubes:
        is_doubtful |= ~nodules["is_cube"]
    return Luna16Tables(
        candidates=scores[scores["subject"] == subject],
        nodules=nodules[~is_doubtful],
        excluded=nodules[is_doubtful],
        series_uids=list(scores["seriesuid"].unique()),
        cubes=cubes,
    )


def of_first_run(scores: pd.DataFrame) -> pd.DataFrame:
    """Return each scan's nodules and candidates from a single run."""
    keys = ["sample_id", "fold", "seed"]
    first_runs = scores[keys].sort_values(keys).drop_duplicates("sample_id")
    return scores.merge(first_runs)


def threshold_at(matches: Matches, rate: float) -> float:
    """Return the lowest probability that gives at most `rate` false positives per scan."""
    detections = matches.detections
    false_positives = np.sort(detections.loc[~detections["is_hit"], "probability"])[::-1]
    num_allowed = int(round(rate * matches.is_whole.sum(), 6))
    if len(false_positives) <= num_allowed:
        return 0.0
    # The most probable come first, so the threshold lies just above the first that is too many.
    return float(np.nextafter(false_positives[num_allowed], np.inf))


def find_outcomes(
    candidates: pd.DataFrame, nodules: pd.DataFrame, threshold: float = 0.0
) -> Outcomes:
    """Match candidates with the nodules of their scans. Both tables have LUNA16's columns."""
    positions_mm = candidates[COORDINATES].to_numpy(float)
    is_reported = candidates["probability"].to_numpy() >= threshold
    nodule_rows_by_scan = nodules.groupby("seriesuid").indices
    is_hit = np.zeros(len(candidates), bool)
    is_found = np.zeros(len(nodules), bool)
    for scan, candidate_rows in candidates.groupby("seriesuid").indices.items():
        nodule_rows = nodule_rows_by_scan.get(scan, np.zeros(0, int))
        hits = hit_matrix(positions_mm[candidate_rows], nodules.iloc[nodule_rows])
        is_hit[candidate_rows] = hits.any(1)
        is_found[nodule_rows] = hits[is_reported[candidate_rows]].any(0)
    return Outcomes(is_hit, is_found)


def candidate_outcomes(tables: Luna16Tables) -> pd.Series:
    """Return what each candidate is: a `hit`, `not_counted`, or a `false_positive`."""
    is_hit = find_outcomes(tables.candidates, tables.nodules).is_hit
    is_excluded = find_outcomes(tables.candidates, tables.excluded).is_hit
    is_excluded |= tables.candidates["seriesuid"].isin(tables.cubes).to_numpy()
    outcomes = np.select([is_hit, is_excluded], ["hit", "not_counted"], "false_positive")
    return pd.Series(outcomes, index=tables.candidates.index)


def number_nodules(nodules: pd.DataFrame) -> pd.Series:
    """Return a number for each nodule that is the same in all runs."""
    return nodules.groupby(["sample_id", *COORDINATES]).ngroup()


def nodule_groups(nodules: pd.DataFrame) -> tuple[pd.Series, pd.Series]:
    """Return the name of each nodule's range of sizes, and that of its texture."""
    limits_mm = [*_MIN_DIAMETERS_MM.values(), np.inf]
    sizes = pd.cut(nodules["diameter_mm"], limits_mm, right=False, labels=list(_MIN_DIAMETERS_MM))
    textures = nodules["texture"].map(texture_name, na_action="ignore")
    return sizes, textures


def _scan_ids(scores: pd.DataFrame) -> pd.Series:
    """Return each row's scan id: its sample id, followed by its fold and seed if it has any.

    So a sample that several runs scored counts as a separate scan in each of them.
    """
    run_columns = [scores[name].astype(str) for name in ("fold", "seed") if name in scores]
    if not run_columns:
        return scores["sample_id"]
    return scores["sample_id"].str.cat(run_columns, sep=" ")


def _as_submission(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the network's candidates in the first run, with the LUNA16 challenge's columns."""
    candidates = of_first_run(scores).query("subject == 'network'")
    candidates = candidates.rename(columns={"sample_id": "seriesuid"} | TO_LUNA16)
    return candidates[["seriesuid", *COORDINATES, "probability", "data_kind"]]


def _sensitivity_by_group(nodules: pd.DataFrame, is_found: BoolArray) -> pd.DataFrame:
    """Return the number and sensitivity of the nodules of each size, and of each known texture."""
    outcomes = pd.DataFrame({"number": number_nodules(nodules), "is_found": is_found.astype(float)})
    parts = [
        outcomes.groupby(grouping, observed=True).agg(
            num_nodules=("number", "nunique"), sensitivity=("is_found", "mean")
        )
        for grouping in nodule_groups(nodules)
    ]
    return pd.concat(parts).reset_index(names="group")


def _froc_against_other_readers(
    tables: Luna16Tables, patient_of_scan: Mapping[str, str], resamples: int, seed: int
) -> pd.DataFrame:
    """Return the detector's FROC curve against the reference that a single reader is held to.

    Each reader is left out in turn. Nodules that at least two of the other three saw are to be
    found; those that one of them saw are excluded.
    """
    nodules = pd.concat([tables.nodules, tables.excluded])
    scans = _scans_with_readers(tables)
    candidates = []
    required = []
    excluded = []
    series_uids = []
    # Each left-out reader gets a renamed copy of all scans, and the copies are scored together.
    for reader in range(_NUM_READERS):
        suffix = f" without {reader}"
        num_others = nodules["num_readers"] - _is_seen_by(nodules, reader)
        candidates.append(_rename_scans(tables.candidates, suffix))
        required.append(_rename_scans(nodules[num_others >= 2], suffix))
        excluded.append(_rename_scans(nodules[num_others == 1], suffix))
        series_uids += [scan + suffix for scan in scans]
    matches = match_candidates(
        Luna16Tables(pd.concat(candidates), pd.concat(required), pd.concat(excluded), series_uids)
    )
    patients = [patient_of_scan[scan] for scan in scans] * _NUM_READERS
    return froc(matches, patients=patients, resamples=resamples, seed=seed)


def _average_reader(tables: Luna16Tables) -> pd.DataFrame:
    """Return the average reader's sensitivity and false positives per scan, as one row.

    As in `_froc_against_other_readers`, a reader has to find the nodules that at least two of the
    others saw. A nodule that no other reader saw is a false positive.
    """
    nodules = pd.concat([tables.nodules, tables.excluded])
    num_found = 0
    num_required = 0
    num_false = 0
    for reader in range(_NUM_READERS):
        is_seen = _is_seen_by(nodules, reader)
        num_others = nodules["num_readers"] - is_seen
        num_found += (is_seen & (num_others >= 2)).sum()
        num_required += (num_others >= 2).sum()
        num_false += (is_seen & (num_others == 0)).sum()
    num_readings = _NUM_READERS * len(_scans_with_readers(tables))
    row = {
        "subject": "reader",
        "false_positives_per_scan": num_false / num_readings,
        "sensitivity": num_found / num_required if num_required else np.nan,
    }
    return pd.DataFrame([row])


def _is_seen_by(nodules: pd.DataFrame, reader: int) -> pd.Series:
    """Return which nodules count as seen by a reader (from 0).

    Only the number of a nodule's readers is known here, so a nodule of n readers counts as seen by
    the first n. This doesn't change any average over all readers.
    """
    return nodules["num_readers"] > reader


def _scans_with_readers(tables: Luna16Tables) -> list[str]:
    """Return the scans in which the detector can be compared with readers.

    These are the scans without pasted nodules. No reader saw such a nodule: `num_readers` is nan.
    """
    nodules = pd.concat([tables.nodules, tables.excluded])
    pasted_scans = set(nodules.loc[nodules["num_readers"].isna(), "seriesuid"])
    return [scan for scan in tables.series_uids if scan not in pasted_scans]


def _rename_scans(table: pd.DataFrame, suffix: str) -> pd.DataFrame:
    return table.assign(seriesuid=table["seriesuid"] + suffix)
