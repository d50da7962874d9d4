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
def told_to_end(number: int):
    """Send SIGTERM during the n-th validation in the block, counted from 1."""
    from quorum.tasks.segmentation import calibrate  # imports torch, which most tests don't need

    calls, score = [], calibrate.mean_dice

    def told(*args):
        calls.append(args)
        if len(calls) == number:
            signal.raise_signal(signal.SIGTERM)
        return score(*args)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(calibrate, "mean_dice", told)
        yield
