"""The task `brightness`."""

from quorum.config.augmentation import AugmentationKind
from quorum.config.task import TASKS, TaskConfig


@TASKS.register
class BrightnessConfig(TaskConfig):
    """Tell bright boxes from dark ones."""

    source = "none: an example"

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return none, since the task takes whole boxes as they are."""
        return frozenset()
