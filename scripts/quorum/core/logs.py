"""What a step says while it works: its log, its progress, and what it dropped."""

import contextlib
import logging
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from contextvars import ContextVar
from itertools import islice
from typing import TextIO

from quorum.core.terminal import PrintableFormatter

LOG = logging.getLogger("quorum")
LIBRARY_LOG = LOG.getChild("libraries")
"""Libraries' remarks, at the level DEBUG. They go to log files, and never to the console."""

_collected_warnings: ContextVar[list[str] | None] = ContextVar("warnings", default=None)


@contextlib.contextmanager
def recording_libraries(text: TextIO) -> Iterator[None]:
    """Write the remarks of `LIBRARY_LOG` in a block to a stream, for a command that isn't a job."""
    handler = logging.StreamHandler(text)
    handler.setFormatter(PrintableFormatter())
    level, propagates = LIBRARY_LOG.level, LIBRARY_LOG.propagate
    LIBRARY_LOG.setLevel(logging.DEBUG)
    LIBRARY_LOG.propagate = False
    LIBRARY_LOG.addHandler(handler)
    try:
        yield
    finally:
        LIBRARY_LOG.removeHandler(handler)
        LIBRARY_LOG.setLevel(level)
        LIBRARY_LOG.propagate = propagates


@contextlib.contextmanager
def collecting_warnings() -> Iterator[list[str]]:
    """Yield a list that gets the warnings of `LOG` in a block and thread, in place of the log."""
    warnings: list[str] = []
    token = _collected_warnings.set(warnings)
    try:
        yield warnings
    finally:
        _collected_warnings.reset(token)


def progress[ItemT](
    items: Iterable[ItemT], label: str, total: int | None = None
) -> Iterator[ItemT]:
    """Yield the items, and log the progress and the time left at most every 10 s.

    A job's output goes to a log file, so these are lines instead of a bar. The time left follows
    from the items so far, without the first, which may include a minute of compiling or loading.

    Args:
        items: What to work through.
        label: What they are called in the log.
        total: How many there are. Without it, all items are listed first.
    """
    if total is None:
        items = list(items)
        total = len(items)
    # The Snakefile imports this module, and its environment may lack tqdm.
    from quorum.core.progress_lines import ProgressLines

    remaining = iter(items)
    yield from islice(remaining, 1)
    yield from ProgressLines(remaining, LOG, label, num_done=1, total=total)


def log_counts(
    label: str,
    *,
    came_in: int,
    dropped: Mapping[str, int] | Iterable[str] = (),
    went_out: int,
) -> None:
    """Log how many items came in, how many were dropped for which reason, and how many went out.

    Args:
        label: What the items are called in the log.
        came_in: The number of items before the step.
        dropped: The count of each reason, or the reason of each dropped item.
        went_out: The number of items after it.

    Raises:
        RuntimeError: If the numbers don't add up: an item was lost without a reason.
    """
    counts = dict(Counter(dropped))
    LOG.info("%s: %d in", label, came_in)
    for reason, count in counts.items():
        if count:
            LOG.info("%s: %d dropped: %s", label, count, reason)
    LOG.info("%s: %d out", label, went_out)
    if came_in != sum(counts.values()) + went_out:
        raise RuntimeError(
            f"a bug in the step {label}: its counts don't add up ({came_in} items came in, "
            f"{counts} were dropped, and {went_out} went out); the code must report a reason for "
            "each item that it drops"
        )


def _is_left_for_the_log(record: logging.LogRecord) -> bool:
    """Return whether to log a record. If `collecting_warnings` takes it, it isn't logged."""
    warnings = _collected_warnings.get()
    if warnings is None or record.levelno != logging.WARNING:
        return True
    warnings.append(record.getMessage().removeprefix("warning: "))
    return False


LOG.addFilter(_is_left_for_the_log)
