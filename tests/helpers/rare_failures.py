"""Many simulated studies at once, of a model that may rarely miss a lesion altogether."""

from dataclasses import dataclass

import numpy as np
from scipy import stats

from quorum.metrics.bootstrap import INTERVAL, Bootstrap

BOOTSTRAP = Bootstrap(resamples=1000)


@dataclass(frozen=True)
class Cohort:
    """Patients whose cases share their Dice, and fail together.

    Attributes:
        num_patients: In each study.
        failure_rate: The share of patients with a Dice of 0.
        beta: The parameters of the other patients' Dice.
        mean_cases: The mean of a patient's geometric number of cases.
    """

    num_patients: int
    failure_rate: float = 0
    beta: tuple[float, float] = (90, 10)
    mean_cases: int = 1

    @property
    def truth(self):
        return self.beta[0] / sum(self.beta) * (1 - self.failure_rate)

    def draw(self, num_studies):
        """Return each patient's summed Dice and number of cases: (patients, studies)."""
        generator = np.random.default_rng(0)
        shape = (self.num_patients, num_studies)
        dice = generator.beta(*self.beta, shape) * (generator.random(shape) >= self.failure_rate)
        counts = generator.geometric(1 / self.mean_cases, shape).astype(float)
        return dice * counts, counts


def intervals(sums, counts=None, bootstrap=BOOTSTRAP):
    """Return Quorum's lower and upper limits, (2, studies), from (patients, studies)."""
    counts = np.ones_like(sums) if counts is None else counts
    return np.percentile(bootstrap.plausible_means(sums, counts), INTERVAL, axis=0)


def t_intervals(values):
    """Return Student's limits likewise."""
    return np.array(stats.ttest_1samp(values, 0).confidence_interval())


def coverage(limits, truth):
    return np.mean((limits[0] <= truth) & (truth <= limits[1]))
