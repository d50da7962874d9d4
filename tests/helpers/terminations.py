"""SIGTERM in tests: send it during a validation, and restore its handler after a run."""

import contextlib
import signal

import pytest


@contextlib.contextmanager
def sigterm_kept():
    """Restore the previous handler of SIGTERM afterwards."""
    handler = signal.getsignal(signal.SIGTERM)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, handler)


@contextlib.contextmanager
def sigterm_in_validation(number: int, task: type | None = None):
    """Send SIGTERM as a task's n-th validation starts, counted from 1; by default, on nodules."""
    # This imports torch, which most tests don't need.
    from quorum.learning.tasks.segmentation.task import NoduleTask

    task = task or NoduleTask
    validate = task.validate
    num_calls = 0

    def validate_with_sigterm(*args):
        nonlocal num_calls
        num_calls += 1
        if num_calls == number:
            signal.raise_signal(signal.SIGTERM)
        return validate(*args)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(task, "validate", validate_with_sigterm)
        yield
