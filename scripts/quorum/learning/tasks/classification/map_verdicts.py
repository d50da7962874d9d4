"""Test without masks whether a lesion detector has found something: does it tell classes apart?"""

import numpy as np
import scipy  # loads its parts on first use

from quorum.core.arrays import Array, FloatArray, IntArray
from quorum.inference.description import MIN_MAP_AUROC
from quorum.learning.tasks.classification.calibration import MapVerdict
from quorum.learning.tasks.classification.lesion_models import LesionFit
from quorum.learning.tasks.classification.linear_models import UNKNOWN
from quorum.metrics.classification import weighted_auc

# ASSUME: the folds share their training images, so the true level is higher (choice).
_SIGNIFICANCE_LEVEL = 0.005
# ASSUME: the folds' detectors only vouch for the final one if they find the same places. Otherwise,
# their correlation is near 0 (chosen on draws from BUSI's training images).
_MIN_AGREEMENT = 0.5
_CHANCE = 0.5


def judge_detectors(
    fit: LesionFit, labels: IntArray, folds: Array, patients: Array
) -> tuple[MapVerdict, ...]:
    """Return the verdict on each output's lesion map. Classes of one finding share theirs.

    Args:
        fit: The lesion head's.
        labels: (n, findings), some of which may be `UNKNOWN`.
        folds: Each sample's fold, (n,).
        patients: Each sample's patient, (n,).
    """
    verdicts = []
    for own_logits, finding in zip(np.hsplit(fit.logits, labels.shape[1]), labels.T, strict=True):
        known = finding != UNKNOWN
        verdict = _judge(own_logits[known], finding[known], folds[known], patients[known])
        verdicts += [verdict] * own_logits.shape[1]
    return tuple(
        verdict if agreement >= _MIN_AGREEMENT else verdict.replace(is_shown=False)
        for verdict, agreement in zip(verdicts, fit.agreements, strict=True)
    )


def _judge(logits: FloatArray, labels: IntArray, folds: Array, patients: Array) -> MapVerdict:
    """Pass a detector if it separates any class from the rest, clearly and beyond chance."""
    scores_by_class = {1: logits[:, 0]}
    if logits.shape[1] > 1:
        scores_by_class = dict(enumerate(scipy.special.log_softmax(logits, axis=1).T))
    verdicts = [MapVerdict(is_shown=False, auroc=_CHANCE)]
    for label, scores in scores_by_class.items():
        is_class = labels == label
        (auroc,) = weighted_auc(scores, is_class, np.ones((1, len(labels))), folds=folds)
        if np.isnan(auroc):
            continue
        p_value = _p_value(auroc, len(set(patients[is_class])), len(set(patients[~is_class])))
        is_shown = auroc >= MIN_MAP_AUROC and p_value * len(scores_by_class) < _SIGNIFICANCE_LEVEL
        verdicts.append(MapVerdict(is_shown=bool(is_shown), auroc=round(float(auroc), 3)))
    return max(verdicts, key=lambda verdict: (verdict.is_shown, verdict.auroc))


def _p_value(auroc: float, num_positives: int, num_negatives: int) -> float:
    """Return that of the one-sided Mann-Whitney test, in which each patient counts once."""
    variance = (num_positives + num_negatives + 1) / (12 * num_positives * num_negatives)
    return float(scipy.special.ndtr((_CHANCE - auroc) / np.sqrt(variance)))
