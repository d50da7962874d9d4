"""Train sigmoid units on MNIST, as in chapter 1 of Nielsen's Neural Networks and Deep Learning."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pydantic import Field, NonNegativeInt, PositiveFloat, PositiveInt
from typing_extensions import override

from quorum.papers.protocols import PROTOCOLS, PaperProtocol

if TYPE_CHECKING:
    from quorum.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class SigmoidNetwork(PaperProtocol):
    """Dense layers of sigmoid units with standard normal weights, the quadratic cost and SGD.

    Measures the test accuracy: `best_run.best_epoch`, `mean_run.best_epoch`, `mean_run.last_epoch`
    and `worst_run.last_epoch`.
    """

    hidden_units: tuple[PositiveInt, ...]
    """Units of each hidden layer."""
    num_training_digits: PositiveInt
    """Only the first so many of MNIST's training digits are used."""
    batch_size: PositiveInt
    """Digits per step."""
    learning_rate: PositiveFloat
    """The constant learning rate."""
    num_epochs: PositiveInt
    """Passes through the shuffled digits."""
    seeds: tuple[NonNegativeInt, ...] = Field(min_length=1)
    """The seeds; one run each."""

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum_textbook.papers.protocols.sigmoid_network.training import train_and_score

        return train_and_score(inputs.require_files(), self)
