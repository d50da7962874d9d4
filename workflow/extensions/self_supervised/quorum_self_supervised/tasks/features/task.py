"""Probe the features of an encoder for the samples' classes."""

import numpy as np
import pandas as pd

from quorum.core.arrays import Array, FloatArray, IntArray
from quorum.data.samples.shards import SampleSet
from quorum.learning.tasks.classification.labels import read_labels
from quorum.learning.tasks.classification.linear_models import LinearModel, fit_logistic
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.store import Store
from quorum.learning.training.task import AnyTask
from quorum_self_supervised.tasks.features import DEFAULT_LABEL, FeaturesConfig
from quorum_self_supervised.tasks.features.probing import ProbingTask

# ASSUME: a penalty of 10 keeps a hundred labels from being overfitted (choice).
_PENALTY = 10


class FeaturesTask(ProbingTask):
    """The probes are logistic regressions, measured by their accuracy."""

    arrays = ("image", "coverage")
    measure_name = "accuracy"

    def __init__(self, run: RunSpec, config: FeaturesConfig) -> None:
        super().__init__(run, config.num_labels)
        self.label = config.label

    def select_labelled(self, samples: SampleSet, indices: list[int], part_name: str) -> list[int]:
        """Return the indices of the samples that have a label.

        It also adds the column `target` to `samples`, and records the classes in `self.run`. If
        the label is the default one and the data set lacks it, the result is just an empty list.

        Raises:
            InputError: If another label is unknown, or the samples are all of one class.
        """
        if self.label == DEFAULT_LABEL and DEFAULT_LABEL not in samples.columns:
            return []
        labels = read_labels(samples, self.label)
        samples.columns["target"] = labels.target
        self.run = self.run.replace(classes=labels.classes)
        self.columns = ("target",)
        return labels.select(indices, part_name)

    def num_outputs(self) -> int:
        """Return the number of classes, or 1 for two classes."""
        return len(self.run.classes) or 1

    def labels(self, store: Store) -> IntArray:
        """Return the number of each sample's class."""
        return _class_numbers(store.columns["target"].numpy())

    def can_fit(self, labels: Array) -> bool:
        """Return whether there are several classes."""
        return len(np.unique(labels)) > 1

    def fit_probe(self, features: FloatArray, labels: Array) -> LinearModel:
        """Return a logistic regression from features (n, features) to class numbers (n,)."""
        return fit_logistic(features, labels, max(self.num_outputs(), 2), _PENALTY)

    def score_probe(self, outputs: FloatArray, store: Store) -> dict[str, Array]:
        """Return whether each prediction is correct."""
        return {"is_correct": _class_numbers(outputs) == self.labels(store)}

    def measure(self, scores: pd.DataFrame, weights: IntArray) -> FloatArray:
        """Return the accuracy (1 + resamples,) for weights (1 + resamples, samples)."""
        accuracy: FloatArray = weights @ scores["is_correct"] / weights.sum(1)
        return accuracy


def create(run: RunSpec, config: FeaturesConfig) -> AnyTask:
    """Return the task that trains and scores a run's network."""
    return FeaturesTask(run, config)


def _class_numbers(outputs: FloatArray) -> IntArray:
    """Return the class of targets or logits (n, outputs); one output stands for two classes."""
    if outputs.shape[1] > 1:
        return np.asarray(outputs.argmax(1))
    return (outputs[:, 0] > 0).astype(int)
