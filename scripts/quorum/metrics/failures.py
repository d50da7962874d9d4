"""Rare failures, as a result beside a mean score or a difference.

A model that misses one lesion in twenty misses none in 36 % of the samples of 20 patients. No
interval of the mean can know that, so the rate of failures gets its own limit.
"""

from dataclasses import dataclass

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.tables import Row
from quorum.metrics.bootstrap import SIGNIFICANCE_LEVEL, split_repeats, sum_by_patient

# Sums that differ only by their rounding errors are ties.
_DECIMALS = 9


@dataclass(frozen=True)
class Failures:
    """In how many of the scored patients a model fails."""

    num_failed: int
    num_patients: int

    @staticmethod
    def count(masks: pd.DataFrame, by: str = "patient_id") -> Failures:
        """Count the patients with a failed mask, for scores and verdicts alike.

        A user applies one model, so each run is counted on its own, and the worst is returned.
        A seed's folds have different patients, and are one run. So is an ensemble.

        Args:
            masks: A row per mask, with `has_failed`, `sample_id`, `patient_id`, `fold` and `seed`.
            by: The column whose values are counted.
        """
        runs = (run.groupby(by)["has_failed"].any() for run in split_repeats(masks))
        counts = (Failures(int(has_failed.sum()), len(has_failed)) for has_failed in runs)
        return max(counts, key=lambda failures: failures.num_failed, default=Failures(0, 0))

    @property
    def upper_limit(self) -> float:
        """The exact one-sided 95 % limit of the true rate (Clopper and Pearson 1934)."""
        from scipy.special import betaincinv

        num_others = self.num_patients - self.num_failed
        if not num_others:
            return 1.0
        return float(betaincinv(self.num_failed + 1, num_others, 1 - SIGNIFICANCE_LEVEL))

    def as_row(self) -> Row:
        """Return the columns that a table has beside its number of patients."""
        return {"num_failed_patients": self.num_failed, "failure_bound": self.upper_limit}


@dataclass(frozen=True)
class PairedLead:
    """How firmly the one of two models with the better mean is ahead.

    Attributes:
        num_won: The patients in whom it has the better mean.
        num_patients: Those in whom both were scored.
        cancelling_rate: The share of further failures at which its mean would equal the other's.
    """

    num_won: int
    num_patients: int
    cancelling_rate: float

    @staticmethod
    def between(
        first: ArrayLike, second: ArrayLike, patients: ArrayLike, *, failure_score: float = 0
    ) -> PairedLead:
        """Compare two models' scores of the same samples. Each array is (samples,), without nan.

        `failure_score` is the worst possible score, such as a Dice of 0.
        """
        merits = np.abs(np.column_stack([first, second]).astype(float) - failure_score)
        behind, ahead = merits.T[np.argsort(merits.mean(axis=0), kind="stable")]
        gains = sum_by_patient(ahead - behind, patients).round(_DECIMALS)
        rate = gains.sum() / ahead.sum() if ahead.any() else 0
        return PairedLead(int((gains > 0).sum()), len(gains), float(rate))

    def as_row(self) -> Row:
        """Return the columns that a table has beside its number of patients."""
        return {"num_patients_won": self.num_won, "cancelling_failure_rate": self.cancelling_rate}
