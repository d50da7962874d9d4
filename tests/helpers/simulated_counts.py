"""Simulated studies of readers and a model who count objects."""

from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np

from quorum.agreement.fifth_reader.endpoints import (
    ENDPOINTS,
    PLANNED_BOOTSTRAP,
    Criteria,
    advantage_of,
    case_terms,
    resampled_advantages,
)
from quorum.agreement.votes import Votes
from quorum.metrics.bootstrap import INTERVAL

CRITERIA = Criteria(0.03, 0.04, 0.05, replace(PLANNED_BOOTSTRAP, resamples=1000), objects_iou=0.1)


@dataclass(frozen=True)
class SimulatedReaders:
    """Readers who each find most objects of an image, and add a few of their own.

    Attributes:
        mean_objects: The mean of an image's negative binomial number of objects.
        sensitivity_loss: By what share the model finds fewer than a reader.
        failure_rate: The share of the patients in whom it finds nothing.
        num_readers: Besides the model.
        num_cases: The population from which studies are drawn. Each case is a patient.
    """

    mean_objects: float
    sensitivity_loss: float = 0.0
    failure_rate: float = 0.0
    num_readers: int = 3
    num_cases: int = 5000

    @cached_property
    def advantages(self):
        """The model's advantage in each case: (cases, endpoints)."""
        generator = np.random.default_rng(0)
        mask = np.ones((1, 2, 2), bool)
        readers = {str(number): mask for number in range(self.num_readers)}
        blank = Votes.count(readers, {"model": mask}, np.ones(3))
        panels = []
        for _ in range(self.num_cases):
            num_matched = self._draw_matches(generator)
            counts = num_matched.diagonal()
            panels.append(replace(blank, num_lesions=counts, num_missed=counts - num_matched))
        return advantage_of(case_terms(panels))

    def check_intervals(self, endpoint, num_patients, num_studies):
        """Return the coverage, and the false passes if the margin were the true disadvantage."""
        population = self.advantages[:, ENDPOINTS.index(endpoint)]
        sums = np.random.default_rng(1).choice(population, (num_patients, num_studies))
        plausible = resampled_advantages(endpoint, sums, np.ones_like(sums), CRITERIA)
        low, high = np.percentile(plausible, INTERVAL, axis=0)
        truth = population.mean()
        return np.mean((low <= truth) & (truth <= high)), np.mean(low > truth)

    def _draw_matches(self, generator):
        num_objects = 1 + generator.negative_binomial(2, 2 / (1 + self.mean_objects))
        sensitivities = generator.beta(17, 3, self.num_readers + 1)
        num_false = generator.poisson(0.05 * num_objects, self.num_readers + 1)
        sensitivities[-1] *= 1 - self.sensitivity_loss
        if generator.random() < self.failure_rate:
            sensitivities[-1] = num_false[-1] = 0
        is_found = generator.random((num_objects, self.num_readers + 1)) < sensitivities
        return is_found.T.astype(int) @ is_found + np.diag(num_false)
