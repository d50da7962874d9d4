"""A progress meter for log files."""

import logging
import threading
from collections.abc import Iterable
from typing import Any

from tqdm import tqdm

_EVERY_S = 10.0
_LINE = "{desc}: {n} of {total} done, about {remaining_s:.0f} s left"


class ProgressLines(tqdm):  # type: ignore[misc]
    """Iterates like tqdm, but logs a line from time to time instead of drawing a bar."""

    # Trainings fork, so neither start tqdm's own thread nor share a lock between processes.
    monitor_interval = 0
    _lock = threading.RLock()

    def __init__(
        self, items: Iterable[Any], log: logging.Logger, label: str, *, num_done: int, total: int
    ) -> None:
        self._log = log
        super().__init__(
            items,
            label,
            total,
            initial=num_done,
            bar_format=_LINE,
            mininterval=_EVERY_S,
            miniters=1,
            smoothing=0,
            gui=True,  # It then leaves the terminal alone.
        )

    def display(self, *_: object, **__: object) -> None:
        """Log the current state."""
        self._log.info(str(self))
