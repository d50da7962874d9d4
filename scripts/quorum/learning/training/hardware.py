"""What a training job may use of its machine."""

from typing import Literal

from pydantic import PositiveInt

from quorum.core.settings import Settings


class Hardware(Settings):
    """What a training job may use. `devices.choose_device` decides between CPU and GPU."""

    threads: PositiveInt = 1
    """Number of threads, and of processes that load samples."""
    devices: PositiveInt = 1
    """Number of processes on each node, one per GPU."""
    nodes: PositiveInt = 1
    """Number of nodes."""
    memory_mb: PositiveInt | None = None
    """The job's limit on the host's memory [MB], if it has one."""
    loading: Literal["auto", "memory", "workers"] = "auto"
    """Whether all samples are kept in `memory`, or `workers` read the crops of each batch.

    The batches are the same either way. `auto` keeps the samples in memory if they fit.
    """

    @property
    def num_processes(self) -> int:
        """The number of processes that train together."""
        return self.devices * self.nodes
