"""What low dose, and its restoration, do to a detector's findings: the table `dose_summary`."""

from dataclasses import dataclass

import numpy as np
import pandas as pd

from quorum.core.arrays import BoolArray, IntArray
from quorum.core.tables import Row
from quorum.data.datasets.luna16.tables import COORDINATES
from quorum.learning.tasks.detection.froc import Luna16Tables, hit_matrix, match_candidates
from quorum.learning.tasks.detection.measures import (
    OPERATING_RATE,
    as_luna16,
    candidate_outcomes,
    find_outcomes,
    number_nodules,
    threshold_at,
)
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.intervals import bounded_estimate
from quorum_low_dose.tasks.restoration import FILTERED, FULL, LOW, RESTORED

# Candidates of two versions that are less far apart are the same spot.
_SAME_SPOT_MM = 5.0


@dataclass(frozen=True)
class _Detections:
    """What the detector reports in one version of all scans, at one false positive per scan."""

    tables: Luna16Tables
    reported: pd.DataFrame
    """The candidates that reach the threshold."""
    false_positives: pd.DataFrame
    is_found: BoolArray
    """For each of `tables.nodules`, which are in the same order in all versions."""
    error_hu: float


def summarize_doses(scores: pd.DataFrame, bootstrap: Bootstrap) -> pd.DataFrame:
    """Return what was found, erased and invented in each version, and what restoration gave back.

    Args:
        scores: The rows of `RestorationTask.score` of all runs.
        bootstrap: For the intervals.
    """
    versions = {
        version: _apply_threshold(scores[scores["version"] == version])
        for version in (FULL, LOW, FILTERED, RESTORED)
    }
    full = versions[FULL]
    num_scans = scores["sample_id"].nunique()
    # Seeds, and on the test set folds, read the same scans: counts are means over these runs.
    num_runs = len(full.tables.series_uids) / num_scans
    # (1 + resamples, nodules). All versions list the same nodules in the same order.
    weights = bootstrap.weights(full.tables.nodules["patient_id"])

    rows: list[Row] = []
    for version, detections in versions.items():
        sensitivity = weights @ detections.is_found / weights.sum(1)
        row: Row = {
            "version": version,
            "measure": "nodules found",
            **bounded_estimate(sensitivity, [full.tables.nodules["patient_id"]]).as_row(),
            "num_scans": num_scans,
            "num_nodules": number_nodules(full.tables.nodules).nunique(),
            **_compare_with_full_dose(detections, full, num_runs),
        }
        rows.append(row)
    rows.append(_share_given_back(versions, weights, num_runs))
    for version in (FULL, LOW, FILTERED):
        gains = versions[RESTORED].is_found.astype(float) - versions[version].is_found
        gain = bootstrap.mean(gains, full.tables.nodules["patient_id"])
        interval = {"value": gain.value, "low": gain.low, "high": gain.high}
        rows.append({"version": version, "measure": "gain of restoration", **interval})
    run_columns = scores[["experiment", "data_kind"]].iloc[0].to_dict()
    return pd.DataFrame(rows).assign(**run_columns)


def _apply_threshold(scores: pd.DataFrame) -> _Detections:
    """Return the detections in one version of the scans, at one false positive per scan.

    `scores` has that version's rows. Each version gets its own threshold of probability.
    """
    tables = as_luna16(scores, "network")
    threshold = threshold_at(match_candidates(tables), OPERATING_RATE)
    is_reported = tables.candidates["probability"] >= threshold
    is_false = candidate_outcomes(tables) == "false_positive"
    return _Detections(
        tables=tables,
        reported=tables.candidates[is_reported],
        false_positives=tables.candidates[is_reported & is_false],
        is_found=find_outcomes(tables.candidates, tables.nodules, threshold).is_found,
        error_hu=float(scores.groupby("sample_id")["error_hu"].first().mean()),
    )


def _compare_with_full_dose(detections: _Detections, full: _Detections, num_runs: float) -> Row:
    """Return how one version's detections and measurements differ from those at full dose.

    Erased nodules are found at full dose, but not in this version. Invented ones are false
    positives at spots where nothing was reported at full dose. Both counts are means over the runs.
    The errors of volume and suspicion take the values at full dose as true.
    """
    volume_mm3 = detections.tables.nodules["volume_mm3"].to_numpy(float)
    true_volume_mm3 = full.tables.nodules["volume_mm3"].to_numpy(float)
    has_volume = true_volume_mm3 > 0
    volume_errors = np.abs(volume_mm3[has_volume] / true_volume_mm3[has_volume] - 1)
    suspicion = detections.tables.nodules["suspicion"]
    true_suspicion = full.tables.nodules["suspicion"].to_numpy(float)
    return {
        "num_erased": round((full.is_found & ~detections.is_found).sum() / num_runs),
        "num_invented": round(_count_new(detections.false_positives, full.reported) / num_runs),
        "false_positives_per_scan": len(detections.false_positives)
        / len(detections.tables.series_uids),
        "volume_error": float(np.median(volume_errors)),
        "suspicion": float(suspicion.mean()),
        "suspicion_error": np.abs(suspicion.to_numpy(float) - true_suspicion).mean(),
        "error_hu": detections.error_hu,
    }


def _share_given_back(versions: dict[str, _Detections], weights: IntArray, num_runs: float) -> Row:
    """Return how much of the sensitivity that low dose loses is regained by restoration.

    `weights` is (1 + resamples, nodules), from `Bootstrap.weights`. The share is nan where nothing
    is lost. The row's `num_nodules` is the net number of lost nodules, as a mean over the runs.
    """
    found_at_low_dose = versions[LOW].is_found.astype(float)
    lost = weights @ (versions[FULL].is_found - found_at_low_dose) / weights.sum(1)
    regained = weights @ (versions[RESTORED].is_found - found_at_low_dose) / weights.sum(1)
    share = np.divide(regained, lost, out=np.full(len(lost), np.nan), where=lost > 0)
    num_lost = int(versions[FULL].is_found.sum()) - int(versions[LOW].is_found.sum())
    return {
        "version": RESTORED,
        "measure": "share given back",
        **Estimate.from_resamples(share).as_row(),
        "num_nodules": round(num_lost / num_runs),
    }


def _count_new(candidates: pd.DataFrame, earlier: pd.DataFrame) -> int:
    """Count the candidates beyond `_SAME_SPOT_MM` from all `earlier` ones in the same scan."""
    # Treat the earlier candidates as nodules of that radius, so that `hit_matrix` can match them.
    spots = earlier.assign(diameter_mm=2 * _SAME_SPOT_MM)
    count = 0
    for scan, scan_candidates in candidates.groupby("seriesuid"):
        positions_mm = scan_candidates[COORDINATES].to_numpy(float)
        is_known = hit_matrix(positions_mm, spots[spots["seriesuid"] == scan]).any(1)
        count += int((~is_known).sum())
    return count
