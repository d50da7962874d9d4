"""The strategy `federated`."""

from typing import TYPE_CHECKING

from quorum.config.strategy import STRATEGIES
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.learning.training.strategy import Strategy
from quorum_federated.settings import FederatedSettings

if TYPE_CHECKING:
    from quorum.learning.training.fit import RunFolders, TrainingData, TrainingResult
    from quorum.learning.training.hardware import Hardware
    from quorum.learning.training.task import AnyTask


@STRATEGIES.register
class FederatedConfig(FederatedSettings, Strategy):
    """Train at each site of `split_patients.site` on its own samples, exchanging only weights."""

    def describe(self) -> str:
        """Return a phrase for reports."""
        return f"at each site separately (federated), with {self.rounds} exchanges of weights"

    def check(self, settings: TrainingConfig) -> None:
        """Raise an `InputError` for settings that would need the samples of all sites together.

        These are a common validation fold, and clinical inputs, which need means such as of the
        age.
        """
        if settings.has_validation_fold or settings.clinical:
            raise InputError(
                "a federated training has no common validation fold, and can't use clinical "
                "data, but your settings ask for one of these",
                "`has_validation_fold: false` and `clinical: []`",
                "write these two lines into the experiment's YAML file",
            )

    def train(
        self, task: AnyTask, data: TrainingData, hardware: Hardware, folders: RunFolders
    ) -> TrainingResult:
        """Train at all sites, on this one machine."""
        from quorum_federated.sites import train_sites

        self.check(task.settings)
        return train_sites(task, data, hardware, folders)
