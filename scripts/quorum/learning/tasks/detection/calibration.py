"""A detector's probabilities and its threshold for listing, fitted on held-out patients."""

import numpy as np
from pydantic import Field, PositiveFloat
from scipy.special import expit, logit

from quorum.chest.peaks import MAX_LOGIT
from quorum.learning.tasks.detection.froc import Matches
from quorum.learning.tasks.detection.measures import threshold_at
from quorum.learning.training.records import CalibrationSummary
from quorum.learning.training.task import Calibration

# ASSUME: a threshold from few scans is rough. To stay below one false positive per new scan, it
# allows three in four scans (choice).
LISTING_RATE = 0.75
# ASSUME: patients have 1.34 nodules per scan, as in LUNA16 (1186 in 888 scans, Setio 2017).
_NODULES_PER_SCAN = 1186 / 888


class DetectionCalibration(Calibration):
    """Platt scaling of a detector's logits. By default, they stay as they are."""

    slope: PositiveFloat = 1.0
    """The factor of the logits."""
    intercept: float = 0.0
    """What is then added to them."""
    min_probability: float = Field(default=0.2, ge=0, le=1)
    """Candidates with a lower probability, after scaling, aren't listed."""

    def summary(self) -> CalibrationSummary:
        """Return the three numbers."""
        return CalibrationSummary(details=self.to_dict())


def fit_calibration(matches: Matches) -> DetectionCalibration:
    """Fit the scaling and the threshold to the candidates of held-out patients.

    Hits are weighted as if each whole scan had as many nodules as LUNA16's do. The threshold allows
    `LISTING_RATE` false positives per scan. If hits don't score higher than false positives, or
    either are lacking, the result is the default.

    Source: Platt 1999, Probabilistic outputs for support vector machines.
    """
    from sklearn.linear_model import LogisticRegression

    is_hit = matches.detections["is_hit"].to_numpy()
    if is_hit.all() or not is_hit.any():
        return DetectionCalibration()
    logits = logit(matches.detections[["probability"]].to_numpy()).clip(-MAX_LOGIT, MAX_LOGIT)
    hit_weight = _NODULES_PER_SCAN * matches.is_whole.sum() / matches.num_lesions.sum()
    regression = LogisticRegression().fit(logits, is_hit, np.where(is_hit, hit_weight, 1))
    slope = regression.coef_.item()
    intercept = regression.intercept_.item()
    if slope <= 0:
        return DetectionCalibration()
    threshold = expit(slope * logit(threshold_at(matches, LISTING_RATE)) + intercept)
    return DetectionCalibration(slope=slope, intercept=intercept, min_probability=float(threshold))
