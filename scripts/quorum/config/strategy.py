"""The block `train_model.strategy`. Each strategy is a plugin of an extension."""

from typing import TYPE_CHECKING

from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings

if TYPE_CHECKING:
    from quorum.config.training import TrainingConfig
    from quorum.training.fit import RunFolders, TrainingData, TrainingResult
    from quorum.training.hardware import Hardware
    from quorum.training.task import AnyTask


class StrategyConfig(Settings):
    """Another way to train a network than `quorum.training.fit.train`, with settings of its own."""

    name: str
    """The strategy: a module in the package `strategies` of an extension."""

    def describe(self) -> str:
        """Return a phrase for reports that completes "trained ..."; empty for no remark."""
        return f"by the strategy {self.name}"

    def check(self, settings: "TrainingConfig") -> None:
        """Check the other settings of an experiment before any training starts.

        Raises:
            InputError: If the strategy doesn't support them.
        """

    def train(
        self,
        task: "AnyTask",
        data: "TrainingData",
        hardware: "Hardware",
        folders: "RunFolders",
    ) -> "TrainingResult | None":
        """Train the task's network. Arguments, result and errors are those of `fit.train`."""
        raise NotImplementedError


STRATEGIES: ConfigRegistry[StrategyConfig] = ConfigRegistry("strategy", "strategies")
