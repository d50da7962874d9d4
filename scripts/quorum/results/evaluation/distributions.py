"""Scores that use all readers at once: calibration, and the generalised energy distance."""

import dataclasses
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
import scipy

from quorum.agreement.voting import share_of_readers
from quorum.core.arrays import BoolArray, FloatArray, ReaderBits
from quorum.core.tables import Row
from quorum.images.geometry import tight_box
from quorum.metrics.calibration import CalibrationBins, measure_calibration
from quorum.metrics.energy_distance import energy_distance

# ASSUME: calibration is measured inside any reader's mask and within 5 mm of it; farther away,
# many easy background voxels would hide the errors at the border (choice).
BAND_MM = 5.0
VOXEL_BINS = CalibrationBins(10)

_ROUNDING_MM = 1e-6


class Band(NamedTuple):
    """The voxels in which calibration is measured: a window, and a mask within it."""

    window: tuple[slice, ...]
    mask: BoolArray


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
    distances_mm = scipy.ndimage.distance_transform_edt(~union[window], sampling=spacing_mm)
    return Band(window, (distances_mm <= BAND_MM + _ROUNDING_MM) & coverage[window])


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
