"""The strategy `private`."""

from typing import TYPE_CHECKING

from quorum.config.samples import SamplesConfig
from quorum.config.strategy import STRATEGIES
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.learning.tasks.segmentation import SegmentationConfig
from quorum.learning.training.strategy import Strategy
from quorum_federated.settings import PrivacySettings

if TYPE_CHECKING:
    from quorum.learning.training.fit import RunFolders, TrainingData, TrainingResult
    from quorum.learning.training.hardware import Hardware
    from quorum.learning.training.task import AnyTask


@STRATEGIES.register
class PrivacyConfig(PrivacySettings, Strategy):
    """Differential privacy by DP-SGD (Abadi 2016, arXiv 1607.00133)."""

    extension_packages = ("opacus",)
    # Also without an epsilon, so that a run to compare with has the same patients and crops.
    is_private = True

    def describe(self) -> str:
        """Return a phrase for reports."""
        if self.epsilon is None:
            return ""
        budget = f"epsilon {self.epsilon:g} per patient, delta {self.delta:g}"
        return f"with differential privacy ({budget})"

    def check_samples(self, samples: SamplesConfig) -> None:
        """Refuse a voxel size that is chosen from the images: the model would hold it."""
        if self.epsilon is not None and samples.spacing_mm is None:
            raise InputError(
                "you are training with differential privacy, but the voxel size is taken from "
                "the data, outside the privacy budget, so it could reveal something about the "
                "patients",
                "a voxel size that was chosen without looking at these patients",
                "set make_samples.spacing_mm in your config file, for example to [1, 1, 1]",
            )

    def check(self, settings: TrainingConfig) -> None:
        """Refuse settings with which the model would give away more than the budget allows."""
        if self.epsilon is None:
            return
        if settings.auto:
            raise InputError(
                "you are training with differential privacy, but `auto` takes "
                f"{', '.join(settings.auto)} from the data, outside the privacy budget, so these "
                "settings could reveal something about the patients",
                "values that were chosen without looking at these patients",
                "give these settings fixed values in the experiment's file",
            )
        weights = settings.start_from.weights
        if weights and not settings.start_from.is_published:
            raise InputError(
                f"you are training with differential privacy, but the starting weights {weights} "
                "may have seen the same patients without that protection",
                "published starting weights, or none",
                "remove start_from.weights from the experiment's YAML file, or set it to the URL "
                "of published weights",
            )
        # Other tasks store some training samples in the model. Without a validation fold, the
        # model's threshold would be chosen on training samples.
        if not isinstance(settings.task, SegmentationConfig) or not settings.has_validation_fold:
            raise InputError(
                "with this task or without a validation fold, the model file would hold more "
                "than the weights (training samples, or a threshold chosen on them), which "
                "differential privacy doesn't protect",
                "`task: {name: segmentation}` and `has_validation_fold: true` for training "
                "with differential privacy",
                "write these two lines into the experiment's YAML file",
            )
        if settings.task.oversampling:
            raise InputError(
                f"the setting {settings.task.oversampling[0]} chooses one nodule of each batch on "
                "purpose, to oversample difficult nodules",
                "batches that are drawn entirely at random, as differential privacy requires",
                f"set task.{settings.task.oversampling[0]} to false in the experiment's YAML file",
            )
        if settings.lesion_crop_share:
            raise InputError(
                "the setting lesion_crop_share moves crops to where other patients have lesions",
                "crops that each depend on one patient, as differential privacy requires",
                "set lesion_crop_share to 0 in the experiment's YAML file",
            )
        if settings.clinical:
            raise InputError(
                "training with clinical data would put their mean values into the model file, "
                "which differential privacy doesn't protect",
                "no clinical inputs when you train with differential privacy",
                "set clinical: [] in the experiment's file",
            )

    def train(
        self, task: AnyTask, data: TrainingData, hardware: Hardware, folders: RunFolders
    ) -> TrainingResult | None:
        """Train with clipped gradients and noise."""
        from quorum.learning.training.fit import train

        if self.epsilon is None:
            return train(task, data, hardware, folders)

        from quorum_federated.privacy import PrivateTrainer, sample_by_patient

        sample_by_patient(task, data.samples)
        return train(task, data, hardware, folders, trainer_type=PrivateTrainer)


def epsilon_of(settings: TrainingConfig) -> float | None:
    """Return an experiment's privacy budget; None if it isn't trained privately."""
    return settings.strategy.epsilon if isinstance(settings.strategy, PrivacyConfig) else None
