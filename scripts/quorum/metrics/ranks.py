"""How well a ranking of cases works: the risk-coverage curve (Geifman 2019)."""

import numpy as np

from quorum.core.arrays import FloatArray, IntArray


def risk_coverage_curve(confidence: FloatArray, risk: FloatArray) -> FloatArray:
    """Return the mean risk of the 1, 2, .. n most confident cases. All arrays are (n,)."""
    _, levels, counts = np.unique(-confidence, return_inverse=True, return_counts=True)
    ordered_risk = np.repeat(np.bincount(levels, risk) / counts, counts)
    return np.cumsum(ordered_risk) / np.arange(1, len(risk) + 1)


def weighted_aurc(confidence: FloatArray, risk: FloatArray, weights: IntArray) -> FloatArray:
    """Return the area under the risk-coverage curve for each row of weights, (rows, cases)."""
    order = np.argsort(-confidence)
    _, starts = np.unique(-confidence[order], return_index=True)
    # These are (rows, levels of confidence).
    counts = np.add.reduceat(weights[:, order], starts, axis=1)
    sums = np.add.reduceat((weights * risk)[:, order], starts, axis=1)
    means = sums / np.maximum(counts, 1)
    num_before = counts.cumsum(axis=1) - counts
    sum_before = sums.cumsum(axis=1) - sums

    # At a level's k-th case, the curve is (sum_before + k * mean) / (num_before + k). The sum over
    # k follows from the harmonic numbers.
    num_cases = counts.sum(axis=1)
    harmonic = np.append(0, np.cumsum(1 / np.arange(1, num_cases.max() + 1)))
    reciprocals = harmonic[num_before + counts] - harmonic[num_before]
    areas = sums + (sum_before - num_before * means) * reciprocals
    # Rounded, so that equal rankings differ by exactly 0.
    aurc: FloatArray = np.round(areas.sum(axis=1) / num_cases, 10)
    return aurc
