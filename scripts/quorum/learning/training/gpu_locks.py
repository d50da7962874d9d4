"""Spread the jobs of one machine over its GPUs, with a lock file for each job's slot on a GPU.

The kernel releases a lock when its process ends, however it ends, so none is ever stale.
nnU-Net's environment imports this module too: it must need no package.
"""

import itertools
import os
import sys
import tempfile
from pathlib import Path


def claim_gpu(num_gpus: int) -> int:
    """Return the index of a GPU with few jobs, and count this process as one until it ends.

    No job waits: once every GPU has one job, each gets a second, and so on. Only this user's jobs
    are counted. On Windows, where Quorum trains nothing, it is always the first GPU.

    Args:
        num_gpus: How many GPUs this process sees.
    """
    if sys.platform == "win32":
        return 0
    import fcntl

    folder = Path(tempfile.gettempdir(), f"quorum-gpus-{os.getuid()}")
    folder.mkdir(mode=0o700, exist_ok=True)
    gpu_ids = visible_gpu_ids(num_gpus)
    # Slot 0 of every GPU, then slot 1, and so on. The first slot that can be locked is taken.
    slots = ((slot, index) for slot in itertools.count() for index in range(num_gpus))
    while True:
        slot, index = next(slots)
        # The ID of a part of a GPU (MIG) can contain slashes.
        name = gpu_ids[index].replace("/", "_")
        descriptor = os.open(folder / f"{name}.{slot}.lock", os.O_CREAT | os.O_RDWR, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(descriptor)
        else:
            # The descriptor stays open: it holds the lock.
            return index


def visible_gpu_ids(num_gpus: int) -> list[str]:
    """Return the machine's IDs of the GPUs that this process sees as 0, 1 and so on."""
    if visible := os.environ.get("CUDA_VISIBLE_DEVICES"):
        return [gpu_id.strip() for gpu_id in visible.split(",")]
    return [str(index) for index in range(num_gpus)]
