"""How much memory a run may use."""

import os
from pathlib import Path

_CGROUP_LIMIT = Path("/sys/fs/cgroup/memory.max")


def machine_mb() -> int:
    """Return the memory [MB] of this machine, or of the current container or SLURM job."""
    limits_mb = [os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 10**6]
    if _CGROUP_LIMIT.is_file() and (limit := _CGROUP_LIMIT.read_text("ascii").strip()).isdecimal():
        limits_mb.append(int(limit) // 10**6)
    per_node, per_cpu, num_cpus = (
        int(os.environ.get(f"SLURM_{name}", 0))
        for name in ("MEM_PER_NODE", "MEM_PER_CPU", "CPUS_ON_NODE")
    )
    return min(limit for limit in (*limits_mb, per_node, per_cpu * num_cpus) if limit)
