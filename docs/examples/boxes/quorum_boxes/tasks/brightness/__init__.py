"""The task `brightness`."""

from typing import TYPE_CHECKING

from quorum.config.task import TASKS, TaskConfig

if TYPE_CHECKING:
    from quorum.training.run_spec import RunSpec
    from quorum.training.task import AnyTask


@TASKS.register
class BrightnessConfig(TaskConfig):
    """Tell bright boxes from dark ones."""

    source = "none: an example"

    def create(self, run: "RunSpec") -> "AnyTask":
        """Return the task that trains and scores a run's network."""
        from quorum_boxes.tasks.brightness.task import BrightnessTask

        return BrightnessTask(run)
