"""Read a Snakemake profile: what a site has set for its cluster."""

import functools
import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeAlias

import yaml

from quorum.core.errors import reading
from quorum.core.paths import PROJECT
from quorum.core.saved_listings import IN_JOB
from quorum.core.yaml_files import Block, load_yaml
from quorum.jobs.allocation_sizes import AllocationSize
from quorum.jobs.slurm import Partition, gpus_per_node, read_accounting_limit_min, read_partitions

ResourceValues: TypeAlias = dict[str, int | str]
"""Values by the resource's name. A text may be an expression that Snakemake evaluates."""
Request: TypeAlias = Callable[[object, int, str], int]
"""Computes a resource from a job's `wildcards`, `attempt` and `rulename`."""

DEFAULT_PROFILE = PROJECT / "profiles" / "default"
SLURM_PROFILE = PROJECT / "workflow" / "profiles" / "slurm"

# ASSUME: a GPU does 4.5 * 10^13 of a plan's operations per second, and a job without one 5 * 10^10.
# With the first, `--study full` takes the 9 hours per fold that nnU-Net needs on an A100 (Isensee
# 2024, arXiv 2404.09556).
_GPU_GFLOP_PER_S = 45_000
_CPU_GFLOP_PER_S = 50
# ASSUME: a training gets 1.5 times its estimated time, and an hour to load and calibrate.
_TIME_MARGIN = 1.5
_OVERHEAD_MIN = 60
_UNPLANNED_TRAINING_MIN = 240
# ASSUME: shorter jobs leave the queue sooner, and resuming costs minutes (choice).
_MAX_TRAINING_MIN = 12 * 60

_FILE_NAMES = ("profile.yaml", "config.yaml")
# The entries of `default-resources` for jobs that use a GPU, and the resources that they set there.
_RESOURCE_BY_GPU_ENTRY = {
    "gpus_per_job": "gpu",
    "gpu_partition": "slurm_partition",
    "gpu_account": "slurm_account",
    "gpu_qos": "qos",
    "gpu_constraint": "constraint",
    "gpu_type": "gpu_model",
    "gpu_gres": "gres",
    "gpu_accelerator": "nvidia_gpu",
}


@dataclass(frozen=True)
class ClusterSite:
    """A cluster, as the block `default-resources` describes it. In rules, this is `SITE`.

    Snakemake can only give different resources to different rules by their names. So the rules
    ask the site instead, and a profile names its GPUs and its time limit once.
    """

    defaults: ResourceValues
    rule_entries: Callable[[str], Iterable[str]]
    """Returns the resources that a rule, or `set-resources` for it, adds to the defaults."""

    @classmethod
    def parse(
        cls, entries: Iterable[str], rule_entries: Callable[[str], Iterable[str]] = lambda rule: ()
    ) -> ClusterSite:
        """Return the site for entries such as `gpu_partition=a100`."""
        return cls(dict(map(_parse_assignment, entries)), rule_entries)

    def gpu_resources(self) -> ResourceValues:
        """Return the resources of a job that runs a network; `gpu` is 0 if the site has none."""
        if not self.defaults.get("gpus_per_job"):
            return {"gpu": 0}
        resources = {
            resource: self.defaults[entry]
            for entry, resource in _RESOURCE_BY_GPU_ENTRY.items()
            if entry in self.defaults
        }
        # Otherwise, SLURM may split a job's GPUs over nodes that are partly busy.
        resources["nodes"] = 1
        # SLURM takes either --gres or --gpus.
        return resources | {"gpu": 0} if "gres" in resources else resources

    def resources_of(self, rule: str) -> ResourceValues:
        """Return those of a rule's resources that no function computes."""
        return self.defaults | dict(map(_parse_assignment, self.rule_entries(rule)))

    def runtime(
        self, minutes: int, data_minutes: Callable[[object], float] = lambda wildcards: 0
    ) -> Request:
        """Return a job's time limit [min]. It grows with each attempt, as far as the site allows.

        Args:
            minutes: What a small study needs.
            data_minutes: What the data's size adds.
        """

        def of_attempt(wildcards: object, attempt: int, rulename: str) -> int:
            wanted_min = (minutes + round(data_minutes(wildcards))) * attempt
            return int(min(wanted_min, self._limit_min(self.resources_of(rulename))))

        return of_attempt

    def training_runtime(self, work_tflop: Callable[[object], float | None]) -> Request:
        """Return a training's `runtime`. A long one continues in further allocations.

        `work_tflop` gives a job's planned operations [10^12], or None if it has no plan. They are
        divided by the site's `training_gflop_per_s`.
        """

        def of_attempt(wildcards: object, attempt: int, rulename: str) -> int:
            resources = self.resources_of(rulename)
            usual = _GPU_GFLOP_PER_S if gpus_per_node(resources) else _CPU_GFLOP_PER_S
            gflop_per_min = 60 * float(resources.get("training_gflop_per_s") or usual)
            minutes = _UNPLANNED_TRAINING_MIN
            if tflop := work_tflop(wildcards):
                minutes = _OVERHEAD_MIN + math.ceil(_TIME_MARGIN * 1000 * tflop / gflop_per_min)
            return self.runtime(min(minutes, _MAX_TRAINING_MIN))(wildcards, attempt, rulename)

        return of_attempt

    def training_threads(self, per_process: Callable[[Any], int]) -> Callable[[object, str], int]:
        """Return the threads of a training's task: for all its processes, within a node's cores."""

        def of_job(wildcards: object, rulename: str) -> int:
            resources = self.resources_of(rulename)
            size = AllocationSize.of(resources)
            num_cores = [each.cores_per_node for each in self._partitions_of(resources)]
            limits = [max(cores // size.processes_per_node, 1) for cores in num_cores]
            return min([per_process(wildcards), *limits]) * size.processes_per_task

        return of_job

    def training_memory(self, per_process: Callable[[Any, int], int]) -> Request:
        """Return a training's memory per node [MB]: for all its processes, within a node's."""

        def of_attempt(wildcards: object, attempt: int, rulename: str) -> int:
            resources = self.resources_of(rulename)
            num_processes = AllocationSize.of(resources).processes_per_node
            limits_mb = [each.memory_mb_per_node for each in self._partitions_of(resources)]
            return min([num_processes * per_process(wildcards, attempt), *limits_mb])

        return of_attempt

    @functools.cached_property
    def _partitions(self) -> dict[str, Partition]:
        return read_partitions()

    @functools.cached_property
    def _accounting_limit_min(self) -> Callable[[str, str, str], float]:
        return functools.cache(read_accounting_limit_min)

    def _partitions_of(self, resources: ResourceValues) -> list[Partition]:
        """Return the partitions that a job names, as far as SLURM knows them."""
        if "slurm_partition" not in resources:
            return []
        names = str(resources["slurm_partition"]).split(",")
        return [self._partitions[name] for name in names if name in self._partitions]

    def _limit_min(self, resources: ResourceValues) -> float:
        """Return the shortest of `max_runtime` and the limits of a job's partitions and QOS."""
        limits_min = [float(resources.get("max_runtime") or math.inf)]
        # A running job has its time, and needn't burden SLURM's database.
        partitions = [] if IN_JOB.is_set() else self._partitions_of(resources)
        qos = str(resources.get("qos", ""))
        account = str(resources.get("slurm_account", ""))
        for partition in partitions:
            limits_min.append(partition.max_runtime_min)
            limits_min.append(self._accounting_limit_min(partition.name, qos, account))
        return min(limits_min)


@dataclass(frozen=True)
class Profile:
    """A profile's file, and its content: Snakemake's flags without their dashes."""

    path: Path
    content: Block

    @classmethod
    def find(cls, location: Path) -> Profile | None:
        """Return the profile in a file or a folder; None if there is none.

        Raises:
            InputError: If it isn't a mapping in YAML.
        """
        possible_files = [location, *(location / name for name in _FILE_NAMES)]
        path = next((file for file in possible_files if file.is_file()), None)
        if path is None:
            return None
        errors = (OSError, TypeError, ValueError, yaml.YAMLError)
        with reading(
            f"the profile {path}",
            "a Snakemake profile: a YAML file with a line such as `cores: 4` for each flag",
            "correct that file in a text editor, or choose another profile",
            errors,
        ):
            return cls(path, dict(load_yaml(path) or {}))

    @property
    def uses_slurm(self) -> bool:
        """Whether it submits jobs to SLURM."""
        return self.content.get("executor") == "slurm"

    @property
    def num_retries(self) -> int:
        """How often a failed job is submitted again."""
        return int(self.content.get("retries", 0))

    def entries(self, key: str) -> list[str]:
        """Return a block as on the command line, such as `train_model:gpu=1`."""
        block = self.content.get(key) or []
        if isinstance(block, list):
            return [str(entry) for entry in block]
        entries = []
        for name, value in block.items():
            if isinstance(value, dict):
                entries += [f"{name}:{_assignment(*item)}" for item in value.items()]
            else:
                entries.append(_assignment(name, value))
        return entries

    def resources(self) -> dict[str, ResourceValues]:
        """Return the resources of `CPU jobs`, of `GPU jobs`, and of each rule in set-resources."""
        site = ClusterSite.parse(self.entries("default-resources"))
        on_gpu = site.defaults | site.gpu_resources()
        overrides_by_rule: dict[str, ResourceValues] = {}
        for entry in self.entries("set-resources"):
            rule, _, assignment = entry.partition(":")
            name, value = _parse_assignment(assignment)
            overrides_by_rule.setdefault(rule, {})[name] = value
        by_rule = {
            rule: (on_gpu if overrides.get("gpu") or overrides.get("gres") else site.defaults)
            | overrides
            for rule, overrides in overrides_by_rule.items()
        }
        return {"CPU jobs": site.defaults, "GPU jobs": on_gpu, **by_rule}


def _assignment(name: str, value: object) -> str:
    # Without quotes, Snakemake would take an account such as "0123" for a number.
    if isinstance(value, str) and value.isdecimal():
        return f"{name}={value!r}"
    return f"{name}={value}"


def _parse_assignment(assignment: str) -> tuple[str, int | str]:
    """Return the name and the value of `name=value`; digits become a number."""
    name, _, value = assignment.partition("=")
    return name, int(value) if value.isdecimal() else value.strip("'\"")
