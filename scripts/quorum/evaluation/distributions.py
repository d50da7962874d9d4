"""Calibration near the outlines, and the generalised energy distance between model and readers."""

import numpy as np
from scipy.ndimage import distance_transform_edt

from quorum.images.geometry import tight_box
from quorum.samples.consensus import (
    MAJORITY_LEVEL,
    STAPLE_THRESHOLD,
    dice,
    level_mask,
    share_of_readers,
)

# ASSUME: calibration is measured inside any reader's outline and within 5 mm of it; farther away,
# many easy background voxels would hide the errors at the border (choice).
BAND_MM = 5.0
NUM_BINS = 10


def band_around(readers, coverage, spacing_mm) -> tuple:
    """Return the voxels for measuring calibration: the band's window, and the band within it.

    These are the covered voxels inside any reader's outline or within BAND_MM of one. `readers` is
    uint8 (z, y, x), bit k for reader k + 1; `coverage` is bool (z, y, x).
    """
    union = readers > 0
    window = tight_box(union, margin=int(np.ceil(BAND_MM / min(spacing_mm))))
    if not union.any():
        return window, np.zeros(union[window].shape, bool)
    near = distance_transform_edt(~union[window], sampling=spacing_mm) <= BAND_MM + 1e-6
    return window, near & coverage[window]


def calibration_measures(probability, share) -> dict:
    """Return num_band_voxels, brier_band and bias_band for voxels: float (n,) each.

    The mean squared and mean signed difference between probability and fraction of readers; nan
    without voxels.
    """
    apart, brier, bias = np.asarray(probability, float) - np.asarray(share, float), np.nan, np.nan
    if apart.size:
        brier, bias = float((apart**2).mean()), float(apart.mean())
    return {"num_band_voxels": apart.size, "brier_band": brier, "bias_band": bias}


def count_bins(probability, share) -> np.ndarray:
    """Return number of voxels, summed probability and summed fraction by bin: (NUM_BINS, 3).

    Bins of probability include their lower limit; the last one also includes 1.
    """
    bins = np.minimum((np.asarray(probability, float) * NUM_BINS).astype(int), NUM_BINS - 1)
    weights = (None, probability, share)
    return np.stack([np.bincount(bins, w, minlength=NUM_BINS) for w in weights], axis=1)


def mean_distances(masks, others) -> np.ndarray:
    """Return 1 - IoU of masks (m, voxels) with others (n, voxels): (m, n); 0 if both are empty."""
    both, union = (
        np.array([[np.count_nonzero(join(a, b)) for b in others] for a in masks], float)
        for join in (np.logical_and, np.logical_or)
    )
    return 1.0 - np.divide(both, union, out=np.ones_like(both), where=union > 0)


def energy_distance(samples, readers) -> dict:
    """Return the squared generalised energy distance between a model's masks and its readers'.

    2 E[d(S, Y)] - E[d(S, S')] - E[d(Y, Y')] with d = 1 - IoU, where IoU is 1 if both are empty.
    Both arguments are bool (masks, voxels), with at least one mask.

    ged_squared is over all ordered pairs, including a mask with itself (V-statistic), and
    ged_squared_distinct over distinct pairs (U-statistic; nan with one sample or reader);
    samples_diversity and readers_diversity are E[d] over distinct pairs.

    Source: Kohl 2018, arXiv 1806.05034, equation 2 and its code (V-statistic); Szekely 2013.
    """
    across = mean_distances(samples, readers).mean()
    within = [mean_distances(masks, masks) for masks in (samples, readers)]
    every = sum(distances.mean() for distances in within)
    distinct = [float(d.sum() / (len(d) * (len(d) - 1))) if len(d) > 1 else np.nan for d in within]
    return {
        "ged_squared": float(2 * across - every),
        "ged_squared_distinct": float(2 * across - sum(distinct)),
        "samples_diversity": distinct[0],
        "readers_diversity": distinct[1],
        "num_samples": len(samples),
        "num_readers": len(readers),
    }


def compare_staple(model, readers, *, num_readers: int, staple, coverage) -> dict:
    """Return how much STAPLE and the majority vote differ, and the model's Dice with either.

    All arrays are (z, y, x): model and coverage bool, readers uint8, staple STAPLE's probability,
    or None for samples without.
    """
    if staple is None:
        return {"staple_voxels_different": 0}
    window = tight_box(model, readers > 0, np.asarray(staple) >= STAPLE_THRESHOLD)
    known = coverage[window]
    vote = level_mask(readers[window], num_readers, MAJORITY_LEVEL) & known
    label = (np.asarray(staple[window], np.float32) >= STAPLE_THRESHOLD) & known
    answer = model[window] & known
    return {
        "staple_dice_vote": dice(label, vote),
        "staple_voxels_different": int(np.count_nonzero(label != vote)),
        "model_dice_staple": dice(answer, label),
        "model_dice_vote": dice(answer, vote),
    }


def score_distribution(probability, masks, *, readers, numbers, coverage, spacing_mm):
    """Return an outline's calibration and energy distance, and `count_bins` of its band.

    All arrays are (z, y, x): probability float32, or None if only masks were kept, readers uint8,
    coverage bool. `numbers` are the readers', from 0. `masks` are the model's samples, or its
    single thresholded mask: bool (s, z, y, x).
    """
    likely = share = np.empty(0)
    if probability is not None:
        window, band = band_around(readers, coverage, spacing_mm)
        share = share_of_readers(readers[window], len(numbers))[band]
        likely = probability[window][band]
    box = tight_box(*masks, readers > 0)
    inside = coverage[box]
    drawn = np.stack([mask[box][inside] for mask in masks])
    marked = np.stack([(readers[box][inside] >> k & 1) > 0 for k in numbers])
    measures = calibration_measures(likely, share) | energy_distance(drawn, marked)
    return measures | {"band_mm": BAND_MM}, count_bins(likely, share)


def bin_rows(bins) -> list:
    """Return the rows of the table `calibration` from summed `count_bins`; 0 for no nodules."""
    bins = np.zeros((NUM_BINS, 3)) + bins
    return [
        {"bin": k, "bin_low": k / NUM_BINS, "bin_high": (k + 1) / NUM_BINS,
         "num_voxels": int(count), "mean_probability": probability / count if count else np.nan,
         "mean_share": share / count if count else np.nan}
        for k, (count, probability, share) in enumerate(bins)
    ]  # fmt: skip
