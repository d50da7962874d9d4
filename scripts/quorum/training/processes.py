"""The processes of a run: how they start and communicate, and limits on their memory and time.

Exceeded limits become one-line errors.
"""

import contextlib
import logging
import multiprocessing
import os
import signal
import sys
import warnings
from datetime import timedelta

import psutil
import torch

from quorum.core.errors import InputError
from quorum.training.devices import choose_device

SIGNS = ("can't allocate memory", "not enough memory", "out of memory", "could not create a memory")
MEGABYTE = 2**20
# ASSUME: a worker process that returns no sample for 15 minutes never will (choice).
SAMPLES_S = 900.0
# ASSUME: same for another process of the same run; each waits for the slowest one at every step.
PEERS = timedelta(minutes=30)
PEER_SIGNS = ("gloo", "NCCL", "c10d")
# Named, because Python's default differs by version. A fork shares the samples and starts at once,
# but macOS' system libraries don't survive it, and Windows has none.
START_METHOD = "fork" if sys.platform == "linux" else "spawn"


def is_out_of_memory(error: BaseException) -> bool:
    """Return whether an error means that memory ran out, on a GPU or a CPU."""
    if isinstance(error, MemoryError | torch.OutOfMemoryError):
        return True
    return isinstance(error, RuntimeError) and any(sign in str(error).lower() for sign in SIGNS)


def memory_mb(device: str) -> tuple:
    """Return the free and total memory of a device [MiB]."""
    if device == "cpu":
        memory = psutil.virtual_memory()
        free, whole = memory.available, memory.total
    else:
        free, whole = torch.cuda.mem_get_info()
    return free // MEGABYTE, whole // MEGABYTE


def used_mb() -> int:
    """Return the memory used by this process [MiB]."""
    return psutil.Process().memory_info().rss // MEGABYTE


@contextlib.contextmanager
def memory_told(device: str, when: str, fix: str):
    """Turn running out of memory in a block into a one-line error; `fix` says what would help."""
    try:
        yield
    except (MemoryError, RuntimeError) as error:
        if not is_out_of_memory(error):
            raise
        if isinstance(error, MemoryError) or "CPUAllocator" in str(error):
            device = "cpu"  # a job on a GPU can run out of the host's memory too
        free_mb, whole_mb = memory_mb(device)
        raise InputError(
            f"memory ran out {when} ({_one_line(error)})",
            f"enough {device} memory ({free_mb} of {whole_mb} MiB free now)",
            fix,
        ) from error


@contextlib.contextmanager
def bounded_memory(limit_mb: int):
    """Limit this process to that much additional memory, before the kernel kills something."""
    if sys.platform != "linux":
        raise InputError(
            "the largest batch for a CPU can't be found on this system",
            "Linux, which can limit the memory of a trial step",
            "run without --find-batch-size",
        )
    import resource

    before = resource.getrlimit(resource.RLIMIT_AS)
    own = psutil.Process().memory_info().vms
    highest = own + limit_mb * MEGABYTE
    if before[1] != resource.RLIM_INFINITY:
        highest = min(highest, before[1])
    resource.setrlimit(resource.RLIMIT_AS, (highest, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_AS, before)


@contextlib.contextmanager
def lost_processes_told():
    """Raise an InputError if worker processes or other GPUs' processes are lost."""
    try:
        yield
    except RuntimeError as error:
        first = (str(error).splitlines() or [""])[0]
        if first.startswith("DataLoader timed out"):
            _kill_workers()
            raise InputError(
                f"the data loading processes returned nothing ({first})",
                f"samples within {SAMPLES_S:g} s",
                "check for full memory or a disk that doesn't respond, then run again: it resumes "
                "from the last checkpoint (fewer --threads start fewer processes)",
            ) from error
        if first.startswith("DataLoader worker (pid"):
            _kill_workers()
            # The signal that ended the worker can be in an earlier error.
            is_chained = isinstance(error.__cause__, RuntimeError)
            cause = _one_line(error.__cause__ if is_chained else error)
            raise InputError(
                f"a data loading process died ({cause})",
                "processes that last until the end",
                "give the job more memory if it was killed, or more shared memory after a bus "
                "error, then run again: it resumes from the last checkpoint",
            ) from error
        if isinstance(error, torch.distributed.DistError) or any(s in first for s in PEER_SIGNS):
            raise InputError(
                f"another process of this run was lost ({_one_line(error)})",
                f"a response from each within {PEERS}",
                "check the others' output, then run again: it resumes from the last checkpoint",
            ) from error
        raise


def _kill_workers() -> None:
    # Workers survive SIGTERM, and Python waits for each at exit; DataLoader's own handler would
    # raise again for each one that is killed.
    if sys.platform != "win32":
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for child in multiprocessing.active_children():
        child.kill()


def _one_line(error: BaseException) -> str:
    """Return an error's whole message, without torch's C++ stack: NCCL names the cause last."""
    message = str(error).partition("Exception raised from")[0]
    return " ".join(message.split()) or type(error).__name__


def launch(devices: int = 1, nodes: int = 1):
    """Launch a run's other processes, one per GPU; return the Fabric that connects them."""
    device = choose_device()
    # Imported here, because it takes seconds and baselines and scores don't need it.
    from lightning_fabric import Fabric
    from lightning_fabric.plugins.environments import LightningEnvironment, SLURMEnvironment
    from lightning_fabric.strategies import DDPStrategy

    logging.getLogger("lightning_fabric").setLevel(logging.WARNING)
    with warnings.catch_warnings():
        # Snakemake's executor starts the job's processes, so srun doesn't matter.
        warnings.filterwarnings("ignore", message=".*`srun` command is available.*")
        # With one SLURM task, Lightning launches the processes; with several, they already exist.
        on_slurm = SLURMEnvironment.detect() and int(os.environ.get("SLURM_NTASKS", "1")) > 1
        fabric = Fabric(
            accelerator=device.type,
            strategy="auto" if devices * nodes == 1 else DDPStrategy(timeout=PEERS),
            devices=devices,
            num_nodes=nodes,
            plugins=[SLURMEnvironment(auto_requeue=False) if on_slurm else LightningEnvironment()],
        )
        fabric.launch()
    return fabric


def share(fabric, tensors: list):
    """Replace tensors by their mean over all processes; DDP's wrapper allows only one loss."""
    if fabric.world_size > 1:
        together = fabric.all_reduce(torch.cat([one.flatten() for one in tensors]))
        parts = together.split([one.numel() for one in tensors])
        for one, part in zip(tensors, parts, strict=True):
            one.copy_(part.view(one.shape))
