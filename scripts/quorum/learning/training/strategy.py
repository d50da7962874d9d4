"""The base class of strategies. Every dry run may load it, so it imports no torch."""

from typing import TYPE_CHECKING

from quorum.config.strategy import StrategyConfig
from quorum.config.training import TrainingConfig

if TYPE_CHECKING:
    from quorum.learning.training.fit import RunFolders, TrainingData, TrainingResult
    from quorum.learning.training.hardware import Hardware
    from quorum.learning.training.task import AnyTask


class Strategy(StrategyConfig):
    """Another way to train a network than `training.fit.train`, with settings of its own."""

    def check(self, settings: TrainingConfig) -> None:
        """Check the other settings of an experiment before any training starts.

        Raises:
            InputError: If the strategy doesn't support them.
        """

    def train(
        self,
        task: AnyTask,
        data: TrainingData,
        hardware: Hardware,
        folders: RunFolders,
    ) -> TrainingResult | None:
        """Train the task's network. Arguments, result and errors are those of `fit.train`."""
        raise NotImplementedError


def strategy_of(settings: TrainingConfig) -> Strategy | None:
    """Return an experiment's strategy; None for ordinary training."""
    if settings.strategy is None or isinstance(settings.strategy, Strategy):
        return settings.strategy
    raise TypeError(f"the strategy {settings.strategy.name} must subclass {__name__}.Strategy")
