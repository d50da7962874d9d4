"""Bins of probabilities, for reliability diagrams (Guo 2017, arXiv 1706.04599)."""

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
