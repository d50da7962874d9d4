"""The settings of the strategies, which both they and their trainers import."""

from typing import Self

from pydantic import Field, NonNegativeFloat, PositiveFloat, PositiveInt

from quorum.config.strategy import StrategyConfig
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError


class FederatedSettings(StrategyConfig):
    """How the sites exchange their weights."""

    rounds: PositiveInt
    """Number of times that the sites exchange weights.

    Source: McMahan 2017, arXiv 1602.05629.
    """
    proximal: NonNegativeFloat = 0.0
    """Weight of the pull towards the global model, for unlike sites; 0 for none.

    Source: FedProx (Li 2020, arXiv 1812.06127).
    """
    in_turn: bool = False
    """Whether each site continues from the weights of the one before, instead of averaging.

    Source: Chang 2018, doi 10.1093/jamia/ocy017.
    """

    @classmethod
    def of(cls, settings: TrainingConfig) -> Self:
        """Return the strategy of an experiment.

        Raises:
            InputError: If it isn't this one.
        """
        if not isinstance(settings.strategy, cls):
            raise InputError(
                "the experiment's strategy isn't `federated`, the only one that works between "
                "machines",
                "a line such as `strategy: {name: federated, rounds: 10}` in its settings",
                "write that line into the experiment's YAML file",
            )
        return settings.strategy


class PrivacySettings(StrategyConfig):
    """The privacy budget, and how gradients are clipped."""

    epsilon: PositiveFloat | None
    """The privacy budget; lower is more private. Empty for an ordinary run to compare with."""
    delta: float = Field(default=0.0001, gt=0, le=0.01)
    """Probability that the budget doesn't hold; less than one over the number of patients."""
    max_norm: PositiveFloat = 1.0
    """Norm to which each sample's gradient is clipped."""
