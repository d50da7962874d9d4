"""The block `train_model.task`. Each task is a plugin."""

from quorum.core.registry import ConfigRegistry
from quorum.core.settings import Settings


class TaskConfig(Settings):
    """What a network learns. Each task subclasses this, with settings of its own."""

    name: str
    """The task: a module of `quorum.tasks`, or of an extension."""


TASKS: ConfigRegistry[TaskConfig] = ConfigRegistry("task", "tasks")
