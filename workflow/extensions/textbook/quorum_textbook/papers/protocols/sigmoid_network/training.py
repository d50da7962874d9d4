"""The training of `sigmoid_network`.

Quorum's own loop draws batches at random and never scores the test set. The book passes through
the digits in epochs, and scores the test set after each, so this loop is separate.
"""

from pathlib import Path
from typing import NamedTuple

import numpy as np
import torch
from scipy.stats import binomtest
from torch import Tensor, nn

from quorum.core.arrays import FloatArray, IntArray
from quorum.core.logs import LOG
from quorum.papers.measuring import Measurement, Measurements
from quorum_textbook.datasets.digits.files import read_mnist
from quorum_textbook.networks.dense import DenseConfig
from quorum_textbook.papers.protocols.sigmoid_network import SigmoidNetwork

_NUM_CLASSES = 10
# The book's file of MNIST holds the bytes divided by this.
_GREY_LEVELS = 256


class _Part(NamedTuple):
    images: Tensor
    """(digits, 1, y, x), from -1 to 1. The network turns them into the book's, from 0 to 1."""
    labels: Tensor


def train_and_score(folder: Path, protocol: SigmoidNetwork) -> Measurements:
    """Return the protocol's measurements, given the folder of MNIST's four files."""
    # Steps this small only get slower with more threads.
    torch.set_num_threads(1)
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
    pixels = torch.tensor(digits.images[:num_digits, None]) / _GREY_LEVELS
    return _Part(2 * pixels - 1, torch.tensor(digits.labels[:num_digits]).long())


def _run(train: _Part, test: _Part, protocol: SigmoidNetwork, seed: int) -> list[int]:
    """Train one network, and return how many test digits it gets right after each epoch."""
    generator = torch.Generator().manual_seed(seed)
    config = DenseConfig(
        name="dense", dimensions=2, grid=train.images.shape[-1], dense=protocol.hidden_units
    )
    network = config.make_module(num_inputs=1, num_outputs=_NUM_CLASSES)
    for weights in network.parameters():
        nn.init.normal_(weights, generator=generator)
    optimizer = torch.optim.SGD(network.parameters(), lr=protocol.learning_rate)
    targets = torch.eye(_NUM_CLASSES)[train.labels]

    num_correct = []
    for epoch in range(1, protocol.num_epochs + 1):
        order = torch.randperm(len(targets), generator=generator)
        for batch in order.split(protocol.batch_size):
            errors = network(train.images[batch]).sigmoid() - targets[batch]
            cost = errors.square().sum() / (2 * len(batch))
            optimizer.zero_grad()
            cost.backward()
            optimizer.step()
        with torch.no_grad():
            num_correct.append(int((network(test.images).argmax(dim=1) == test.labels).sum()))
        LOG.info("seed %d, epoch %d: %d of %d", seed, epoch, num_correct[-1], len(test.labels))
    return num_correct


def _accuracy(num_correct: int, num_digits: int) -> Measurement:
    low, high = binomtest(num_correct, num_digits).proportion_ci(method="wilson")
    return Measurement(num_correct / num_digits, low, high, "95 % Wilson interval over digits")


def _mean_of_runs(accuracies: FloatArray) -> Measurement:
    interval = f"range of {len(accuracies)} runs"
    return Measurement(accuracies.mean(), accuracies.min(), accuracies.max(), interval)
