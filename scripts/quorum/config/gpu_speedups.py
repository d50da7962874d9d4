"""The switch for ways to use an NVIDIA GPU better that haven't been measured on a real one."""

import os

GPU_SPEEDUPS = "QUORUM_GPU_SPEEDUPS"


def has_gpu_speedups() -> bool:
    """Return whether the user has asked for them; docs/guides/manage-runs.md lists them."""
    return os.environ.get(GPU_SPEEDUPS) == "1"
