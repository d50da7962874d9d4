"""The strategy `private_federated`."""

from typing import TYPE_CHECKING

from quorum.config.strategy import STRATEGIES
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum_federated.settings import FederatedSettings
from quorum_federated.strategies.private import PrivacyConfig

if TYPE_CHECKING:
    from quorum.learning.training.fit import RunFolders, TrainingData, TrainingResult
    from quorum.learning.training.hardware import Hardware
    from quorum.learning.training.task import AnyTask


@STRATEGIES.register
class PrivateFederatedConfig(FederatedSettings, PrivacyConfig):
    """Federated training on one machine, in which each site trains by DP-SGD.

    A patient belongs to one site, so each site may spend the whole budget (parallel composition;
    McSherry 2009, doi 10.1145/1559845.1559850).
    """

    def describe(self) -> str:
        """Return a phrase for reports."""
        return f"at each site separately (federated) {super().describe()}".strip()

    def check(self, settings: TrainingConfig) -> None:
        """Refuse what the strategy `private` refuses, and FedProx."""
        super().check(settings)
        if self.proximal:
            raise InputError(
                "a federated training with differential privacy doesn't support FedProx",
                "no pull towards the global weights",
                "remove strategy.proximal from the experiment's YAML file",
            )

    def train(
        self, task: AnyTask, data: TrainingData, hardware: Hardware, folders: RunFolders
    ) -> TrainingResult:
        """Train at all sites, each of which clips its own gradients and adds its own noise."""
        from quorum_federated.privacy import PrivateSiteTrainer, sample_by_patient
        from quorum_federated.sites import train_sites

        if self.epsilon is None:
            return train_sites(task, data, hardware, folders)
        sample_by_patient(task, data.samples)
        return train_sites(task, data, hardware, folders, trainer_type=PrivateSiteTrainer)
