"""The nodes and processes of a training, and how it requests them from SLURM."""

import math
from collections.abc import Mapping
from typing import NamedTuple, TypeAlias

from quorum.core.errors import InputError
from quorum.jobs.slurm import gpus_per_node

_Resources: TypeAlias = Mapping[str, int | float | str | None]


class AllocationSize(NamedTuple):
    """A training has one process per GPU. Without GPUs, the resource `tasks` sets how many."""

    num_nodes: int = 1
    processes_per_node: int = 1

    @classmethod
    def of(cls, resources: _Resources) -> AllocationSize:
        """Return the size that a job's resources ask for. Expressions count as absent."""
        numbers = {name: value for name, value in resources.items() if isinstance(value, int)}
        num_nodes = numbers.get("nodes") or 1
        num_tasks = numbers.get("tasks", 1) if resources.get("mpi") else 1
        tasks_per_node = numbers.get("tasks_per_node") or math.ceil(num_tasks / num_nodes)
        return cls(num_nodes, max(tasks_per_node, gpus_per_node(resources), 1))

    @property
    def processes_per_task(self) -> int:
        """On one node, a single task starts all processes. On several, srun starts each."""
        return self.processes_per_node if self.num_nodes == 1 else 1


def per_node_request(resources: _Resources) -> dict[str, int | str | None]:
    """Return the changes to a training's resources that give each node the same GPUs and tasks.

    The executor passes `gpu` as `--gpus`, a total, which SLURM divides among the nodes as they
    happen to be free. `--gres` counts per node. None removes a resource.

    Raises:
        InputError: If the GPUs can't be divided equally.
    """
    num_nodes, per_node = AllocationSize.of(resources)
    num_gpus = resources.get("gpu")
    if isinstance(num_gpus, int) and num_gpus > num_nodes and num_gpus % num_nodes:
        raise InputError(
            f"a training asks for {num_gpus} GPUs on {num_nodes} nodes",
            "the same number of GPUs on each node",
            "set `gpu` to a multiple of `nodes` in the section `set-resources` of your profile",
        )
    changes: dict[str, int | str | None] = {}
    # SLURM takes either --gres or --gpus.
    if gpus_per_node(resources) and (num_nodes > 1 or _gpu_gres(resources)):
        changes |= {"gpu": 0, "gpu_model": None, "gres": f"{_gpu_name(resources)}:{per_node}"}
    if num_nodes > 1:
        changes |= {"mpi": str(resources.get("mpi") or "srun"), "tasks_per_gpu": 0}
        # The executor refuses one task per node, and both resources together.
        changes["tasks_per_node"] = per_node if per_node > 1 else None
        changes["tasks"] = None if per_node > 1 else num_nodes
    return changes


def _gpu_gres(resources: _Resources) -> str:
    gres = str(resources.get("gres") or "")
    return gres if gres.partition(":")[0] == "gpu" else ""


def _gpu_name(resources: _Resources) -> str:
    """Return SLURM's name of the GPUs without their number, such as `gpu` or `gpu:a100`."""
    if gres := _gpu_gres(resources):
        name, _, count = gres.rpartition(":")
        return name if count.isdecimal() else gres
    return f"gpu:{model}" if (model := resources.get("gpu_model")) else "gpu"
