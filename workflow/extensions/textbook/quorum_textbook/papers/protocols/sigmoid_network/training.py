"""The training of `sigmoid_network`.

Quorum's own loop draws batches at random and never scores the test set. The book passes through
the digits in epochs, and scores the test set after each, so this loop is separate. It is in NumPy,
as in the book: on batches this small, PyTorch's overhead would make it several times as slow.
"""

from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import numpy as np
from scipy.special import expit
from scipy.stats import binomtest

from quorum.core.arrays import FloatArray, IntArray
from quorum.core.logs import LOG
from quorum.results.papers.measuring import Measurement, Measurements
from quorum_textbook.datasets.digits.files import read_mnist
from quorum_textbook.papers.protocols.sigmoid_network.settings import SigmoidNetworkSettings

_NUM_CLASSES = 10
# The book's file of MNIST holds the bytes divided by this.
_GREY_LEVELS = 256


class _Part(NamedTuple):
    pixels: FloatArray
    """(digits, pixels), from 0 to below 1."""
    labels: IntArray


class SigmoidLayers:
    """Dense layers of sigmoid units, whose weights and biases start standard normal.

    Attributes:
        weights: Each layer's, (inputs, outputs).
        biases: Each layer's, (outputs,).
    """

    def __init__(self, sizes: Sequence[int], generator: np.random.Generator) -> None:
        self.weights = [generator.standard_normal(shape) for shape in pairwise(sizes)]
        self.biases = [generator.standard_normal(size) for size in sizes[1:]]

    def activations(self, inputs: FloatArray) -> list[FloatArray]:
        """Return the inputs (batch, units), and then each layer's outputs."""
        activations = [inputs]
        for weights, biases in zip(self.weights, self.biases, strict=True):
            activations.append(expit(activations[-1] @ weights + biases))
        return activations

    def descend(self, inputs: FloatArray, targets: FloatArray, learning_rate: float) -> None:
        """Take one step against the gradient of half the squared error, averaged over a batch.

        The inputs are (batch, pixels), and the targets one-hot (batch, classes).
        """
        activations = self.activations(inputs)
        # The gradient with respect to the current layer's outputs, times the learning rate.
        output_gradient = (activations[-1] - targets) * (learning_rate / len(inputs))
        for layer in reversed(range(len(self.weights))):
            outputs = activations[layer + 1]
            # The same gradient before the sigmoid, whose derivative is outputs * (1 - outputs).
            delta = output_gradient * outputs * (1 - outputs)
            if layer > 0:
                output_gradient = delta @ self.weights[layer].T
            self.weights[layer] -= activations[layer].T @ delta
            self.biases[layer] -= delta.sum(axis=0)


def train_and_score(folder: Path, protocol: SigmoidNetworkSettings) -> Measurements:
    """Return the protocol's measurements, given the folder of MNIST's four files."""
    train = _read_part(folder, "train", protocol.num_training_digits)
    test = _read_part(folder, "test")
    num_correct = [_run(train, test, protocol, seed) for seed in protocol.seeds]
    return summarize_runs(np.array(num_correct), len(test.labels))


def summarize_runs(num_correct: IntArray, num_digits: int) -> Measurements:
    """Return the measurements, given how many test digits were right: (runs, epochs)."""
    accuracies = num_correct / num_digits
    return {
        "best_run.best_epoch": _accuracy(int(num_correct.max()), num_digits),
        "mean_run.best_epoch": _mean_of_runs(accuracies.max(axis=1)),
        "mean_run.last_epoch": _mean_of_runs(accuracies[:, -1]),
        "worst_run.last_epoch": _accuracy(int(num_correct[:, -1].min()), num_digits),
    }


def _read_part(folder: Path, part: str, num_digits: int | None = None) -> _Part:
    digits = read_mnist(folder, part)
    images = digits.images[:num_digits]
    return _Part(images.reshape(len(images), -1) / _GREY_LEVELS, digits.labels[:num_digits])


def _run(train: _Part, test: _Part, protocol: SigmoidNetworkSettings, seed: int) -> list[int]:
    """Train one network, and return how many test digits it gets right after each epoch."""
    generator = np.random.default_rng(seed)
    num_digits, num_pixels = train.pixels.shape
    network = SigmoidLayers([num_pixels, *protocol.hidden_units, _NUM_CLASSES], generator)
    targets = np.eye(_NUM_CLASSES)[train.labels]

    num_correct = []
    for epoch in range(1, protocol.num_epochs + 1):
        order = generator.permutation(num_digits)
        for start in range(0, num_digits, protocol.batch_size):
            batch = order[start : start + protocol.batch_size]
            network.descend(train.pixels[batch], targets[batch], protocol.learning_rate)
        answers = network.activations(test.pixels)[-1].argmax(axis=1)
        num_correct.append(int((answers == test.labels).sum()))
        LOG.info("seed %d, epoch %d: %d of %d", seed, epoch, num_correct[-1], len(test.labels))
    return num_correct


def _accuracy(num_correct: int, num_digits: int) -> Measurement:
    low, high = binomtest(num_correct, num_digits).proportion_ci(method="wilson")
    return Measurement(num_correct / num_digits, low, high, "95 % Wilson interval over digits")


def _mean_of_runs(accuracies: FloatArray) -> Measurement:
    """Return the mean of the runs' accuracies (runs,), with their range as its interval."""
    interval = f"range of {len(accuracies)} runs"
    lowest, highest = float(accuracies.min()), float(accuracies.max())
    return Measurement(float(accuracies.mean()), lowest, highest, interval)
