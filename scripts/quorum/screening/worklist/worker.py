"""Run a function in another process, so that a crash in a decoder ends only that call."""

import logging
import multiprocessing
import os
import threading
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from types import TracebackType
from typing import ParamSpec, Self, TypeVar

from quorum.core.logs import LOG
from quorum.core.memory import reuse_freed_memory

_Parameters = ParamSpec("_Parameters")
_Result = TypeVar("_Result")


class WorkerCrashedError(Exception):
    """The worker's process died during a call."""


class Worker:
    """One process for many calls, which keeps what they cache. After a crash, a new one starts."""

    def __init__(self) -> None:
        self._pool = _new_pool()

    def __enter__(self) -> Self:
        """Return the worker."""
        return self

    def __exit__(
        self,
        error_type: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        """End its process."""
        self._pool.shutdown()

    def call(
        self,
        function: Callable[_Parameters, _Result],
        *args: _Parameters.args,
        **kwargs: _Parameters.kwargs,
    ) -> _Result:
        """Call a picklable function in the worker's process; return its result or raise its error.

        Raises:
            WorkerCrashedError: If the process died, for example for lack of memory.
        """
        try:
            return self._pool.submit(function, *args, **kwargs).result()
        except BrokenProcessPool as error:
            self._pool.shutdown()
            self._pool = _new_pool()
            raise WorkerCrashedError from error


def _new_pool() -> ProcessPoolExecutor:
    # Not forked: neither CUDA nor macOS's libraries survive that.
    context = multiprocessing.get_context("spawn")
    return ProcessPoolExecutor(1, context, _prepare_process, (LOG.getEffectiveLevel(),))


def _prepare_process(log_level: int) -> None:
    reuse_freed_memory()
    logging.basicConfig(level=log_level, format="%(message)s")
    threading.Thread(target=_exit_with_parent, daemon=True).start()


def _exit_with_parent() -> None:
    """End this process if its parent is killed. It would wait for the next call forever."""
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(1)
