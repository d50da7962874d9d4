"""What a rating model keeps besides its weights, to explain its ratings."""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from quorum.chest.ordinal import SUSPICION_ROW, moments
from quorum.chest.rating_scales import RATINGS, RatedNodule
from quorum.core.arrays import FloatArray
from quorum.learning.tasks.rating.ordinal import shares_over
from quorum.learning.training.task import Calibration

_CHARACTERISTIC_ROWS = [row for row in range(len(RATINGS)) if row != SUSPICION_ROW]


class KnownNodules(Calibration):
    """The nodules that a model learned from."""

    sample_id: tuple[str, ...]
    """Their names."""
    ratings: Tensor
    """The readers' ratings: float32 (n, 9, readers), with nan for what is missing."""
    volume_mm3: Tensor
    """The volume of each one's consensus: float32 (n,)."""

    def fully_rated(self) -> list[RatedNodule]:
        """Return those that have all nine ratings, as an exported model lists them."""
        mean_ratings = moments(shares_over(self.ratings)).mean
        return [
            RatedNodule(
                sample_id=sample_id,
                mean_ratings=tuple(mean_ratings[index].round(3).tolist()),
                volume_mm3=round(float(self.volume_mm3[index]), 1),
                suspicion=_join_ratings(self.ratings[index, SUSPICION_ROW]),
            )
            for index, sample_id in enumerate(self.sample_id)
            if np.isfinite(mean_ratings[index]).all()
        ]


class RatingCalibration(Calibration):
    """The calibration of a rating model."""

    concept_weights: tuple[float, ...]
    """The linear model of `fit_concepts`."""
    known: KnownNodules
    """The training nodules."""


def fit_concepts(ratings: FloatArray, volume_mm3: FloatArray) -> tuple[float, ...]:
    """Fit a linear model of the readers' mean suspicion, given their other ratings and the size.

    Args:
        ratings: (n, 9, readers).
        volume_mm3: (n,).

    Returns:
        The weights of the eight other ratings, of the log volume, and the intercept.
    """
    means = moments(shares_over(torch.as_tensor(ratings))).mean
    terms = _concept_terms(means, volume_mm3)
    return tuple(np.linalg.lstsq(terms, means[:, SUSPICION_ROW], rcond=None)[0].tolist())


def suspicion_from_concepts(
    mean_ratings: FloatArray, volume_mm3: FloatArray, weights: Sequence[float]
) -> FloatArray:
    """Apply the linear model of `fit_concepts` to mean ratings (n, 9) and volumes (n,)."""
    suspicion: FloatArray = _concept_terms(mean_ratings, volume_mm3) @ np.array(weights)
    return suspicion


def _concept_terms(mean_ratings: FloatArray, volume_mm3: FloatArray) -> FloatArray:
    """Return the linear model's terms (n, 10): the eight other ratings, the log volume, and 1.

    The mean ratings are (n, 9), and the volumes (n,).
    """
    characteristics = mean_ratings[:, _CHARACTERISTIC_ROWS]
    size = np.log(np.maximum(volume_mm3, 1.0))
    return np.column_stack([characteristics, size, np.ones(len(size))])


def _join_ratings(ratings: Tensor) -> str:
    """Return the readers' ratings (readers,) as text such as `4,5,4`, without missing ones."""
    return ",".join(f"{rating:.0f}" for rating in ratings[ratings.isfinite()].tolist())
