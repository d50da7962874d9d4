"""Stop a regular expression from a user's file that would backtrack for hours."""

import contextlib
import signal
import sys
import threading
from collections.abc import Iterator
from types import FrameType

from quorum.core.errors import InputError

_MAX_CPU_S = 2.0
# A hundred times what an ordinary expression needs.
_MAX_CPU_S_PER_NAME = 0.001


@contextlib.contextmanager
def matching_in_time(expression: str, num_names: int = 1) -> Iterator[None]:
    """Limit the CPU time of a block that matches an untrusted expression against some names.

    Only a signal interrupts `re`, so there is no limit on Windows, or outside the main thread.

    Raises:
        InputError: If the time is up.
    """
    if sys.platform == "win32" or threading.current_thread() is not threading.main_thread():
        yield
        return

    def give_up(signal_number: int, frame: FrameType | None) -> None:
        raise InputError(
            f"the regular expression {expression} from your settings takes too long to match",
            "a regular expression without nested or overlapping repeats, such as (a+)+, which are "
            "very slow",
            "simplify the expression where you set it, for example in the file quorum.yaml of your "
            "data folder",
        )

    previous_handler = signal.signal(signal.SIGVTALRM, give_up)
    signal.setitimer(signal.ITIMER_VIRTUAL, _MAX_CPU_S + _MAX_CPU_S_PER_NAME * num_names)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0)
        signal.signal(signal.SIGVTALRM, previous_handler)
