"""What a network can learn. Each package here is a task, selected as in `task: {name: rating}`.

A task's `__init__.py` holds its settings, a `quorum.config.task.TaskConfig`. Its `task.py` holds
the `quorum.training.task.Task` that the training loop calls.
"""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from quorum.training.run_spec import RunSpec
    from quorum.training.task import Task


def make_task(spec: "RunSpec") -> "Task":
    """Return the task that trains and scores a run's network.

    Raises:
        InputError: If the task doesn't support the run's other settings.
    """
    return spec.settings.task.make_task(spec)
