"""How much memory there is, and one-line errors when it runs out."""

import contextlib
import sys
from collections.abc import Iterator
from typing import NamedTuple

import psutil
import torch

from quorum.core.errors import InputError
from quorum.core.memory import is_out_of_memory
from quorum.learning.training.processes import one_line

MEGABYTE = 2**20


class DeviceMemory(NamedTuple):
    """The memory of a device [MiB]."""

    free_mb: int
    total_mb: int


def device_memory(device: str) -> DeviceMemory:
    """Return the memory of the host (`cpu`) or of the GPU (`cuda`, `mps`)."""
    if device == "cpu":
        host = psutil.virtual_memory()
        return DeviceMemory(host.available // MEGABYTE, host.total // MEGABYTE)
    if device == "mps":
        total_bytes = torch.mps.recommended_max_memory()
        free_bytes = total_bytes - torch.mps.driver_allocated_memory()
        return DeviceMemory(free_bytes // MEGABYTE, total_bytes // MEGABYTE)
    free_bytes, total_bytes = torch.cuda.mem_get_info()
    return DeviceMemory(free_bytes // MEGABYTE, total_bytes // MEGABYTE)


def used_mb() -> int:
    """Return the memory used by this process [MiB]."""
    return int(psutil.Process().memory_info().rss) // MEGABYTE


@contextlib.contextmanager
def explaining_out_of_memory(
    device: str, when: str, fix: str, gpu_fix: str | None = None
) -> Iterator[None]:
    """Turn running out of memory in a block into an `InputError`.

    Args:
        device: The type of device that the block computes on.
        when: What the block does, to complete "memory ran out ...".
        fix: What would help.
        gpu_fix: What would help instead if it is the GPU's memory.
    """
    try:
        yield
    except (MemoryError, RuntimeError) as error:
        if not is_out_of_memory(error):
            raise
        # A job on a GPU can run out of the host's memory too.
        if isinstance(error, MemoryError) or "CPUAllocator" in str(error):
            device = "cpu"
        free_mb, total_mb = device_memory(device)
        raise InputError(
            f"memory ran out {when} ({one_line(error)})",
            f"enough {device} memory ({free_mb} of {total_mb} MiB free now)",
            gpu_fix if gpu_fix and device != "cpu" else fix,
        ) from error


@contextlib.contextmanager
def bounded_memory(limit_mb: int) -> Iterator[None]:
    """Limit this process to `limit_mb` more memory than it has now, while a block runs.

    An allocation beyond that limit on the address space raises an error, which can be caught.
    Without the limit, the kernel might kill a process instead.

    Raises:
        InputError: On other systems than Linux.
    """
    if sys.platform != "linux":
        raise InputError(
            "--find-batch-size can't search for the largest batch that fits into the CPU's "
            "memory on this operating system",
            "Linux, the only system on which Quorum can try batch sizes under a memory limit",
            "run without --find-batch-size, and set batch_size yourself",
        )
    import resource

    soft_limit, hard_limit = resource.getrlimit(resource.RLIMIT_AS)
    limit = psutil.Process().memory_info().vms + limit_mb * MEGABYTE
    if hard_limit != resource.RLIM_INFINITY:
        limit = min(limit, hard_limit)
    resource.setrlimit(resource.RLIMIT_AS, (limit, hard_limit))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_AS, (soft_limit, hard_limit))
