"""Many simulated studies at once, of a model that rarely misses a lesion altogether."""

from dataclasses import dataclass

import numpy as np

from quorum.agreement.fifth_reader.endpoints import Criteria, resampled_advantages
from quorum.metrics.bootstrap import INTERVAL, MIN_PATIENTS, Bootstrap

BOOTSTRAP = Bootstrap(resamples=400)
CRITERIA = Criteria(0.03, 0.04, 0.05, BOOTSTRAP)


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
    failure_rate: float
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

    def rival_sums(self, counts):
        """Return the sums of a model with the same true mean, which never fails."""
        generator = np.random.default_rng(1)
        return counts * generator.beta(100 * self.truth, 100 * (1 - self.truth), counts.shape)

    @staticmethod
    def intervals(sums, counts, bounds):
        """Return the lower and the upper limits: (2, studies)."""
        return np.percentile(BOOTSTRAP.plausible_means(sums, counts, bounds), INTERVAL, axis=0)


def false_passes(endpoint, num_patients, num_studies):
    """Return how often a model passes that is a reader's equal, but for failures worth the margin.

    The readers have a Dice of 0.9 and a size error of 0.1, and miss none of ten lesions a patient.
    """
    margin = CRITERIA.margins[endpoint]
    loss, spread, count = {
        "readers": (0.9, 0.02, 1),
        "volume": (1.9, 0.05, 1),
        "missed": (1, 0, 10),
    }[endpoint]
    generator = np.random.default_rng(0)
    shape = (num_patients, num_studies)
    has_failed = generator.random(shape) < margin / loss
    advantages = np.where(has_failed, -loss, generator.normal(0, spread, shape))
    counts = np.full(shape, float(count))
    plausible = resampled_advantages(endpoint, advantages * counts, counts, CRITERIA)
    return np.mean(np.percentile(plausible, INTERVAL[0], axis=0) > -margin)


def treat_as_many_patients(monkeypatch):
    """Give small cohorts the intervals of large ones, for tests of what else decides a result.

    Otherwise, each of these tests would need 150 patients to get a pass or a significant gain.
    """
    monkeypatch.setattr("quorum.metrics.unseen_patient._MANY_PATIENTS", MIN_PATIENTS)
