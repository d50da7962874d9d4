"""What a paper's file can set in this protocol."""

from pydantic import Field, NonNegativeInt, PositiveFloat, PositiveInt

from quorum.results.papers.protocols import PaperProtocol


class SigmoidNetworkSettings(PaperProtocol):
    """The settings of `SigmoidNetwork`."""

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
