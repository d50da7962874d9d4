"""How much memory there is, and how a process gets it."""

import ctypes
import os
import platform
from pathlib import Path

# From glibc's malloc.h.
_M_TRIM_THRESHOLD = -1
_M_MMAP_MAX = -4
_NEVER = -1

_CGROUP_LIMIT = Path("/sys/fs/cgroup/memory.max")


def machine_mb() -> int:
    """Return the memory [MB] of this machine, or of the current container or SLURM job."""
    limits_mb = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 10**6]
    if _CGROUP_LIMIT.is_file() and (limit := _CGROUP_LIMIT.read_text().strip()).isdecimal():
        limits_mb.append(int(limit) // 10**6)
    per_node, per_cpu, num_cpus = (
        int(os.environ.get(f"SLURM_{name}", 0))
        for name in ("MEM_PER_NODE", "MEM_PER_CPU", "CPUS_ON_NODE")
    )
    return min(limit for limit in (*limits_mb, per_node, per_cpu * num_cpus) if limit)


def reuse_freed_memory() -> None:
    """Make this process keep the memory of freed arrays for the next ones, if it uses glibc.

    By default, each large array gets freshly zeroed pages from the system. Call it only
    in Quorum's own processes, never in a user's.
    """
    if platform.libc_ver()[0] != "glibc":
        return
    libc = ctypes.CDLL(None)
    libc.mallopt(_M_MMAP_MAX, 0)
    libc.mallopt(_M_TRIM_THRESHOLD, _NEVER)
