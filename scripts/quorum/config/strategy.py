"""The block `train_model.strategy`. Each strategy is a plugin of an extension."""

from typing import ClassVar

from quorum.config.samples import SamplesConfig
from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings


class StrategyConfig(Settings):
    """Another way to train. Plugins subclass `quorum.learning.training.strategy.Strategy`."""

    extension_packages: ClassVar[tuple[str, ...]] = ()
    """The packages of envs/requirements-extensions.txt that it needs."""
    is_private: ClassVar[bool] = False
    """Whether only the weights may depend on the training patients, and each crop only on one.

    All else that a model holds is then measured on the validation fold, even in a final model.
    """

    name: str
    """The strategy: a module in the package `strategies` of an extension."""

    def describe(self) -> str:
        """Return a phrase for reports that completes "trained ..."; empty for no remark."""
        return f"by the strategy {self.name}"

    def check_samples(self, samples: SamplesConfig) -> None:
        """Raise an `InputError` if the strategy can't use samples that are made like this."""


STRATEGIES: ConfigRegistry[StrategyConfig] = ConfigRegistry(
    "strategy", "quorum.learning", "strategies"
)
