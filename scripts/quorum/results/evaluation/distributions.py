"""Scores that use all readers at once: calibration, and the generalised energy distance."""

import dataclasses
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike
from scipy.ndimage import distance_transform_edt

from quorum.agreement.consensus import share_of_readers
from quorum.core.arrays import BoolArray, FloatArray, ReaderBits
from quorum.core.calibration_bins import CalibrationBins
from quorum.core.tables import Row
from quorum.images.geometry import tight_box

# ASSUME: calibration is measured inside any reader's mask and within 5 mm of it; farther away,
# many easy background voxels would hide the errors at the border (choice).
BAND_MM = 5.0
VOXEL_BINS = CalibrationBins(10)

_ROUNDING_MM = 1e-6


class Band(NamedTuple):
    """The voxels in which calibration is measured: a window, and a mask within it."""

    window: tuple[slice, ...]
    mask: BoolArray


@dataclass(frozen=True)
class BandCalibration:
    """How a model's probability differs from the fraction of readers; nan without voxels."""

    num_band_voxels: int
    brier_band: float
    """The mean squared difference."""
    bias_band: float
    """The mean signed difference."""


@dataclass(frozen=True)
class EnergyDistance:
    """The squared generalised energy distance between a model's masks and its readers'."""

    ged_squared: float
    """Over all ordered pairs, including a mask with itself (V-statistic)."""
    ged_squared_distinct: float
    """Over distinct pairs (U-statistic); nan with one sample or one reader."""
    samples_diversity: float
    """The mean distance between two of the model's masks."""
    readers_diversity: float
    """The mean distance between two readers."""
    num_samples: int
    num_readers: int


class DistributionScores(NamedTuple):
    """Columns of the table `distributions`, and the `count_bins` of the band."""

    row: Row
    bins: FloatArray


def score_distribution(
    probability: FloatArray | None,
    masks: BoolArray,
    *,
    readers: ReaderBits,
    reader_indices: Sequence[int],
    coverage: BoolArray,
    spacing_mm: Sequence[float],
) -> DistributionScores:
    """Return the calibration and the energy distance of one structure.

    Calibration compares the model's probability with the share of readers, in the band of voxels
    in and around the readers' masks. Without a probability, the band is empty and the scores nan.

    Args:
        probability: The model's, (z, y, x); None if only its mask was kept.
        masks: The masks that the model sampled, or its only one: (masks, z, y, x).
        readers: The readers' masks, (z, y, x).
        reader_indices: The readers who segmented it, from 0.
        coverage: The voxels to score, (z, y, x).
        spacing_mm: The voxels' spacing along z, y, x.
    """
    band_probability: FloatArray = np.empty(0)
    band_share: FloatArray = np.empty(0)
    if probability is not None:
        band = band_around(readers, coverage, spacing_mm)
        band_probability = probability[band.window][band.mask]
        band_share = share_of_readers(readers[band.window], len(reader_indices))[band.mask]

    # For the energy distance, each mask becomes a flat row of the covered voxels around all masks.
    window = tight_box(*masks, readers > 0)
    is_covered = coverage[window]
    model_voxels = np.stack([mask[window][is_covered] for mask in masks])
    covered_bits = readers[window][is_covered]
    reader_voxels = np.stack([(covered_bits >> index & 1) > 0 for index in reader_indices])
    row: Row = {
        **dataclasses.asdict(measure_calibration(band_probability, band_share)),
        **dataclasses.asdict(energy_distance(model_voxels, reader_voxels)),
        "band_mm": BAND_MM,
    }
    return DistributionScores(row, count_bins(band_probability, band_share))


def band_around(readers: ReaderBits, coverage: BoolArray, spacing_mm: Sequence[float]) -> Band:
    """Return the covered voxels inside any reader's mask, or within `BAND_MM` of one.

    `readers`, `coverage` and `spacing_mm` are in the order (z, y, x).
    """
    union = readers > 0
    window = tight_box(union, margin=int(np.ceil(BAND_MM / min(spacing_mm))))
    if not union.any():
        return Band(window, np.zeros(union[window].shape, bool))
    distances_mm = distance_transform_edt(~union[window], sampling=spacing_mm)
    return Band(window, (distances_mm <= BAND_MM + _ROUNDING_MM) & coverage[window])


def measure_calibration(probability: ArrayLike, share: ArrayLike) -> BandCalibration:
    """Compare voxels' probabilities with the fractions of readers who included them."""
    errors = np.asarray(probability, float) - np.asarray(share, float)
    if not errors.size:
        return BandCalibration(0, np.nan, np.nan)
    return BandCalibration(errors.size, float((errors**2).mean()), float(errors.mean()))


def count_bins(probability: FloatArray, share: FloatArray) -> FloatArray:
    """Sort voxels into bins of probability.

    Args:
        probability: The model's, (voxels,).
        share: The fraction of readers who included each voxel.

    Returns:
        (bins, 3): the number of voxels, their summed probability, and their summed fraction
        of readers. Those of several samples can be added.
    """
    bins = VOXEL_BINS.index_of(probability)
    num_voxels = np.bincount(bins, minlength=VOXEL_BINS.num_bins)
    summed_probability = np.bincount(bins, weights=probability, minlength=VOXEL_BINS.num_bins)
    summed_share = np.bincount(bins, weights=share, minlength=VOXEL_BINS.num_bins)
    return np.stack([num_voxels, summed_probability, summed_share], axis=1, dtype=float)


def bin_rows(bins: FloatArray) -> list[Row]:
    """Return the rows of the table `calibration` for summed `count_bins`, without the run."""
    return [
        {
            "bin": number,
            **VOXEL_BINS.limits(number),
            "num_voxels": int(count),
            "mean_probability": summed_probability / count if count else np.nan,
            "mean_share": summed_share / count if count else np.nan,
        }
        for number, (count, summed_probability, summed_share) in enumerate(bins)
    ]


def energy_distance(samples: BoolArray, readers: BoolArray) -> EnergyDistance:
    """Return 2 E[d(S, Y)] - E[d(S, S')] - E[d(Y, Y')], with d = 1 - IoU.

    In `ged_squared`, the last two means include each mask's pair with itself. In
    `ged_squared_distinct` and the diversities they don't, so these need two masks, or are nan.

    Source: Kohl 2018, arXiv 1806.05034, equation 2 and its code (V-statistic); Szekely 2013.

    Args:
        samples: The model's masks S, at least one: (masks, voxels).
        readers: The readers' masks Y, likewise.
    """
    across = iou_distances(samples, readers).mean()
    within_samples = iou_distances(samples, samples)
    within_readers = iou_distances(readers, readers)
    samples_diversity = _mean_of_distinct_pairs(within_samples)
    readers_diversity = _mean_of_distinct_pairs(within_readers)
    return EnergyDistance(
        ged_squared=float(2 * across - (within_samples.mean() + within_readers.mean())),
        ged_squared_distinct=float(2 * across - (samples_diversity + readers_diversity)),
        samples_diversity=samples_diversity,
        readers_diversity=readers_diversity,
        num_samples=len(samples),
        num_readers=len(readers),
    )


def iou_distances(masks: BoolArray, others: BoolArray) -> FloatArray:
    """Return 1 - IoU of masks (m, voxels) with others (n, voxels): (m, n); 0 if both are empty."""
    distances = np.zeros((len(masks), len(others)))
    for row, column in np.ndindex(distances.shape):
        if union := np.count_nonzero(masks[row] | others[column]):
            distances[row, column] = 1.0 - np.count_nonzero(masks[row] & others[column]) / union
    return distances


def _mean_of_distinct_pairs(distances: FloatArray) -> float:
    """Return the mean of a square matrix without its diagonal, which is 0."""
    num_masks = len(distances)
    if num_masks < 2:
        return np.nan
    return float(distances.sum() / (num_masks * (num_masks - 1)))
