"""Train sigmoid units on MNIST, as in chapter 1 of Nielsen's Neural Networks and Deep Learning."""

from typing import TYPE_CHECKING, override

from quorum.results.papers.protocols import PROTOCOLS
from quorum_textbook.papers.protocols.sigmoid_network.settings import SigmoidNetworkSettings

if TYPE_CHECKING:
    from quorum.results.papers.measuring import Measurements, PaperInputs


@PROTOCOLS.register
class SigmoidNetwork(SigmoidNetworkSettings):
    """Dense layers of sigmoid units with standard normal weights, the quadratic cost and SGD.

    Measures the test accuracy: `best_run.best_epoch`, `mean_run.best_epoch`, `mean_run.last_epoch`
    and `worst_run.last_epoch`.
    """

    @override
    def measure(self, inputs: PaperInputs) -> Measurements:
        from quorum_textbook.papers.protocols.sigmoid_network.training import train_and_score

        return train_and_score(inputs.require_files(), self)
