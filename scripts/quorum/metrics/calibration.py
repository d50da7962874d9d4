"""Calibration, and the bins of reliability diagrams (Guo 2017, arXiv 1706.04599)."""

from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import IntArray


@dataclass(frozen=True)
class CalibrationBins:
    """Bins of equal width from 0 to 1. Each includes its lower limit, and the last includes 1."""

    num_bins: int

    def index_of(self, probability: ArrayLike) -> IntArray:
        """Return each probability's bin, from 0."""
        indices = (np.asarray(probability, float) * self.num_bins).astype(int)
        clipped: IntArray = np.minimum(indices, self.num_bins - 1)
        return clipped

    def limits(self, index: Any) -> dict[str, Any]:
        """Return the columns `bin_low` and `bin_high` of a bin, or of a table's column of bins."""
        return {"bin_low": index / self.num_bins, "bin_high": (index + 1) / self.num_bins}


@dataclass(frozen=True)
class BandCalibration:
    """How a model's probability differs from the fraction of readers; nan without voxels."""

    num_band_voxels: int
    brier_band: float
    """The mean squared difference."""
    bias_band: float
    """The mean signed difference."""


def measure_calibration(probability: ArrayLike, share: ArrayLike) -> BandCalibration:
    """Compare voxels' probabilities with the fractions of readers who included them."""
    errors = np.asarray(probability, float) - np.asarray(share, float)
    if not errors.size:
        return BandCalibration(0, np.nan, np.nan)
    return BandCalibration(errors.size, float((errors**2).mean()), float(errors.mean()))
