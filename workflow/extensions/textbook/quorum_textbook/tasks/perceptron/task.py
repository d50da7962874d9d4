"""The perceptron criterion as a classifier's loss."""

import torch
from torch import Tensor

from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store
from quorum.learning.training.task import AnyTask
from quorum_textbook.tasks.perceptron import PerceptronConfig


class PerceptronTask(ClassificationTask):
    """A classifier for which a right prediction costs nothing, however narrowly it is right."""

    def class_weights(self, store: Store) -> Tensor:
        """Return ones (outputs,): the perceptron doesn't balance the classes."""
        return torch.ones(store.columns["target"].shape[1])

    def weighted_cost(self, logits: Tensor, target: Tensor, class_weights: Tensor) -> Tensor:
        """Return by how much logits (n, outputs) are wrong on average, for targets of 0 or 1.

        Among exclusive classes, that is how far the true class's logit lies below the highest.
        Otherwise, it is how far each logit lies on the wrong side of 0. `class_weights` is ignored.
        """
        if self.is_exclusive:
            true_logits = (logits * target).sum(1)
            return (logits.amax(1) - true_logits).mean()
        margins = logits * (2 * target - 1)
        return torch.relu(-margins).mean()


def create(run: RunSpec, config: PerceptronConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return PerceptronTask(run, config.label)
