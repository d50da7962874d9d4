"""The perceptron criterion as a classifier's loss."""

import torch
from torch import Tensor

from quorum.tasks.classification.task import ClassificationTask
from quorum.training.store import Store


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
