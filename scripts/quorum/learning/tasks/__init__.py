"""What a network can learn. Each package here is a task, selected as in `task: {name: rating}`.

A task's `__init__.py` holds its settings, a `quorum.config.task.TaskConfig`. Its `task.py` holds
the `quorum.learning.training.task.Task` that the training loop calls.
"""
