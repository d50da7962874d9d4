"""How well several runs of a detector agree on a scan, and how wrong they are together."""

from collections.abc import Mapping

import numpy as np
import pandas as pd
from scipy.special import expit, logit

from quorum.data.datasets.luna16.tables import COORDINATES
from quorum.learning.tasks.detection.calibration import DetectionCalibration
from quorum.learning.tasks.detection.froc import Luna16Tables, hit_matrix
from quorum.learning.tasks.detection.measures import as_luna16, of_first_run
from quorum.metrics.overlap import dice_of_counts
from quorum.results.prediction.quality import SAME_LESION_MM, f1_between_runs


def judge_scan(
    detections: pd.DataFrame, calibrations: Mapping[tuple[int, int], DetectionCalibration]
) -> tuple[float, float]:
    """Return the F1 between the runs' marks, and 1 minus the F1 of their joint marks.

    Args:
        detections: One scan's rows of that table.
        calibrations: Of each run, by its fold and seed.
    """
    candidates = as_luna16(detections, "network").candidates
    calibrated = []
    marks_by_run = []
    for (fold, seed), calibration in calibrations.items():
        of_run = candidates[(candidates["fold"] == fold) & (candidates["seed"] == seed)]
        logits = logit(of_run["probability"].to_numpy(float))
        probability = expit(calibration.slope * logits + calibration.intercept)
        calibrated.append(of_run.assign(probability=probability))
        listed = of_run[probability >= calibration.min_probability]
        marks_by_run.append(listed[COORDINATES].to_numpy(float).tolist())

    thresholds = [calibration.min_probability for calibration in calibrations.values()]
    joint = _joint_marks(pd.concat(calibrated), len(calibrations), float(np.mean(thresholds)))
    reference = as_luna16(of_first_run(detections), "network")
    return f1_between_runs(marks_by_run), 1 - _f1(joint, reference)


def _joint_marks(candidates: pd.DataFrame, num_runs: int, threshold: float) -> pd.DataFrame:
    """Return the best candidate of each lesion whose mean probability reaches the threshold."""
    # ASSUME: the mean of the runs' peaks, with 0 for a run without one, stands for the peak of
    # their mean heat map, which isn't stored (choice).
    remaining = candidates.sort_values("probability", ascending=False, kind="stable")
    listed = []
    while len(remaining) and remaining["probability"].iloc[0] >= threshold:
        centers_mm = remaining[COORDINATES].to_numpy(float)
        is_near = np.linalg.norm(centers_mm - centers_mm[0], axis=1) <= SAME_LESION_MM
        peaks = remaining[is_near].drop_duplicates(["fold", "seed"])
        if peaks["probability"].sum() / num_runs >= threshold:
            listed.append(remaining.index[0])
        remaining = remaining[~is_near]
    return candidates.loc[listed]


def _f1(marks: pd.DataFrame, reference: Luna16Tables) -> float:
    """Return the F1 by LUNA16's rules; 1 if nothing is missed and no mark is false."""
    centers_mm = marks[COORDINATES].to_numpy(float)
    hits = hit_matrix(centers_mm, reference.nodules)
    is_ignored = hit_matrix(centers_mm, reference.excluded).any(axis=1)
    num_detected = int(hits.any(axis=0).sum())
    num_false = int((~hits.any(axis=1) & ~is_ignored).sum())
    num_errors = num_false + len(reference.nodules) - num_detected
    return float(dice_of_counts(num_detected, 2 * num_detected + num_errors, if_empty=1))
