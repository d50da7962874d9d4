"""Measures of rankings: Kendall's tau, and the risk-coverage curve (Geifman 2019)."""

import numpy as np

from quorum.core.arrays import FloatArray, IntArray


def mean_kendall_tau(ranks: FloatArray, resampled_ranks: FloatArray) -> float:
    """Return the mean Kendall tau-b of a ranking with that of each resample.

    Args:
        ranks: (experiments,). For a single experiment, the result is nan.
        resampled_ranks: (resamples, experiments).
    """
    # All pairs of experiments, and which of the two is ahead: -1, 1, or 0 for a tie.
    first, second = np.triu_indices(len(ranks), 1)
    order = np.sign(ranks[first] - ranks[second])
    resampled_order = np.sign(resampled_ranks[:, first] - resampled_ranks[:, second])
    # Tau-b is the pairs in the same order minus those in the opposite one, divided by the geometric
    # mean of both rankings' numbers of untied pairs. It is undefined if a ranking is all ties.
    concordance = resampled_order @ order
    num_untied = (order**2).sum()
    num_resampled_untied = (resampled_order**2).sum(1)
    scale = np.sqrt(num_untied * num_resampled_untied)
    taus = np.divide(concordance, scale, out=np.full(len(scale), np.nan), where=scale > 0)
    return float(np.nanmean(taus)) if np.isfinite(taus).any() else np.nan


def risk_coverage_curve(confidence: FloatArray, risk: FloatArray) -> FloatArray:
    """Return the mean risk of the 1, 2, .. n most confident cases. All arrays are (n,)."""
    _, levels, counts = np.unique(-confidence, return_inverse=True, return_counts=True)
    ordered_risk = np.repeat(np.bincount(levels, risk) / counts, counts)
    return np.cumsum(ordered_risk) / np.arange(1, len(risk) + 1)


def weighted_aurc(confidence: FloatArray, risk: FloatArray, weights: IntArray) -> FloatArray:
    """Return the area under the risk-coverage curve for each row of weights, (rows, cases)."""
    curves = (
        risk_coverage_curve(confidence.repeat(counts), risk.repeat(counts)) for counts in weights
    )
    # Rounded, so that equal rankings differ by exactly 0.
    return np.round([curve.mean() for curve in curves], 10)
