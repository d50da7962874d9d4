"""Read samples ahead in worker processes, without losing their errors."""

import functools
import os
import signal
import tempfile
import traceback
from collections.abc import Callable, Iterator, Sequence
from multiprocessing.reduction import ForkingPickler

import torch
from torch import Tensor
from torch.multiprocessing.reductions import reduce_tensor
from torch.utils.data import DataLoader, get_worker_info

from quorum.learning.training import processes

# Socket paths have at most 103 bytes (macOS; Linux: 107), minus what multiprocessing appends.
_MAX_SOCKET_FOLDER_BYTES = 103 - len("/pymp-12345678/listener-12345678")
# Smaller tensors are copied, which is quicker than sharing their memory.
_MIN_SHARED_BYTES = 1 << 20


def map_in_workers[ItemT, ResultT](
    function: Callable[[ItemT], ResultT],
    items: Sequence[ItemT],
    num_workers: int,
    *,
    prefetch_factor: int | None = None,
    pin_memory: bool = False,
) -> Iterator[ResultT]:
    """Yield `function(item)` for each item, in order. Its errors are raised as they are.

    Args:
        function: Reads one item. It must pickle, because macOS spawns its workers.
        items: What to read.
        num_workers: Number of processes that work ahead; with 0, this one does the work.
        prefetch_factor: How many items each of them reads ahead.
        pin_memory: Whether to page-lock the results, for a GPU.
    """
    has_workers = num_workers > 0
    # Without batching, DataLoader calls `collate_fn` on each single item, in a worker.
    loader: DataLoader[ItemT] = DataLoader(
        items,  # type: ignore[arg-type]
        batch_size=None,
        collate_fn=functools.partial(_result_or_error, function),
        num_workers=num_workers,
        timeout=processes.WORKER_TIMEOUT_S if has_workers else 0,
        multiprocessing_context=processes.START_METHOD if has_workers else None,
        worker_init_fn=_start_worker,
        prefetch_factor=prefetch_factor,
        pin_memory=pin_memory,
    )
    for result in loader:
        if isinstance(result, Exception):
            raise result
        yield result


def _result_or_error[ItemT, ResultT](
    function: Callable[[ItemT], ResultT], item: ItemT
) -> ResultT | Exception:
    """Return `function(item)`. In a worker process, return its error instead of raising it.

    DataLoader would change a raised error's type and message. `map_in_workers` raises it again.
    """
    try:
        return function(item)
    except Exception as error:
        if get_worker_info() is None:
            raise
        return _sendable(error)


def _sendable(error: Exception) -> Exception:
    """Return an error that can be pickled for the main process, with its traceback as a note.

    An error that doesn't survive pickling is replaced by a `RuntimeError` with its message.
    """
    frames = "".join(traceback.format_exception(error))
    try:
        ForkingPickler.loads(ForkingPickler.dumps(error))
    except Exception:
        # Pickling can fail in any way. The queue would drop the error, and the run would wait.
        error = RuntimeError(f"{type(error).__name__}: {error}")
    error.add_note(f"In a data loading process:\n{frames}")
    return error


def _start_worker(_worker_id: int) -> None:
    """Prepare a new worker process: how it sends tensors, and that it outlasts a SIGTERM."""
    ForkingPickler.register(Tensor, _reduce_tensor)

    # SIGTERM is sent to a job's whole process group, but workers are needed until the checkpoint
    # is written. They always end with the main process.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)

    # Tensors are passed through a socket in the temporary folder. If its path is too long, as a
    # cluster's $TMPDIR can be, they are lost without an error, and the run hangs.
    if len(os.fsencode(tempfile.gettempdir())) > _MAX_SOCKET_FOLDER_BYTES:
        tempfile.tempdir = "/tmp"


def _reduce_tensor(tensor: Tensor) -> tuple[Callable[..., Tensor], tuple[object, ...]]:
    """Return how pickle rebuilds a tensor: from a copy if it is small, else from shared memory."""
    if tensor.nbytes < _MIN_SHARED_BYTES:
        return torch.from_numpy, (tensor.numpy(),)
    rebuild, arguments = reduce_tensor(tensor)
    return rebuild, arguments
