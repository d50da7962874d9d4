"""Judge each case's class by the probability that a classifier gives it.

Source: confident learning, Northcutt 2021 (doi 10.1613/jair.1.12125).
"""

from collections.abc import Mapping, Sequence

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray
from quorum.results.label_checks.suspicion import MIN_CASES, Cause, Suspicion

# ASSUME: a label stands out if its probability is below 0.05. With a calibrated model, under 1 % of
# correct labels do (choice).
_MIN_PROBABILITY = 0.05
# ASSUME: a class whose own cases have a lower median probability hasn't been learned (choice).
_MIN_USUAL_PROBABILITY = 0.5


def judge_classes(
    probabilities: FloatArray,
    is_given: BoolArray,
    names: Sequence[str],
    is_held_out: Mapping[int, bool],
) -> list[Suspicion]:
    """Return the evidence against the labels of some cases, each of which has one of some classes.

    The cause is another class if that is as probable as it usually is in its own cases.

    Args:
        probabilities: (case, class).
        is_given: The labels, in the same shape.
        names: The classes.
        is_held_out: For each case, by its sample: whether the model was trained without it.
    """
    usual = np.array(
        [
            np.median(column[is_own]) if is_own.sum() >= MIN_CASES else 0
            for column, is_own in zip(probabilities.T, is_given.T, strict=True)
        ]
    )
    is_learned = usual >= _MIN_USUAL_PROBABILITY
    suspicions = []
    for index, row, given in zip(is_held_out, probabilities, is_given.argmax(axis=1), strict=True):
        score = np.log(max(row[given], np.finfo(float).tiny)) / np.log(_MIN_PROBABILITY)
        # Every case of a class that the model never predicts would stand out.
        score *= is_learned[given]
        best = row.argmax()
        has_cause = score >= 1 and is_learned[best] and row[best] >= usual[best]
        detail = f"labelled {names[given]}, but {names[best]} has a probability of {row[best]:.2f}"
        suspicions.append(
            Suspicion(
                index,
                abs(float(score)),
                is_held_out[index],
                detail="" if best == given else detail,
                cause=Cause.OTHER_CLASS if has_cause else None,
                structure=names[given],
                fit=float(row[given]),
            )
        )
    return suspicions
