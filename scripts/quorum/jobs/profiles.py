"""Read a Snakemake profile: what a site has set for its cluster."""

import functools
import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

import yaml

from quorum.core.errors import reading
from quorum.core.paths import PROJECT
from quorum.core.yaml_files import Block, load_yaml
from quorum.jobs.slurm import Partition, read_partitions

ResourceValues: TypeAlias = dict[str, int | str]
"""Values by the resource's name. A text may be an expression that Snakemake evaluates."""

DEFAULT_PROFILE = PROJECT / "profiles" / "default"
SLURM_PROFILE = PROJECT / "workflow" / "profiles" / "slurm"

# ASSUME: a GPU does 10^13 of a plan's operations per second, and a job without one 5 * 10^10. The
# first is a guess, with which `--study full` takes about nnU-Net's day per fold.
_GPU_GFLOP_PER_S = 10_000
_CPU_GFLOP_PER_S = 50
# ASSUME: a training gets 1.5 times its estimated time, and an hour to load and calibrate.
_TIME_MARGIN = 1.5
_OVERHEAD_MIN = 60
_UNPLANNED_TRAINING_MIN = 240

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

    @classmethod
    def parse(cls, entries: Iterable[str]) -> "ClusterSite":
        """Return the site for entries such as `gpu_partition=a100`."""
        return cls(dict(map(_parse_assignment, entries)))

    def gpu_resources(self) -> ResourceValues:
        """Return the resources of a job that runs a network; `gpu` is 0 if the site has none."""
        if not self.defaults.get("gpus_per_job"):
            return {"gpu": 0}
        resources = {
            resource: self.defaults[entry]
            for entry, resource in _RESOURCE_BY_GPU_ENTRY.items()
            if entry in self.defaults
        }
        # SLURM takes either --gres or --gpus.
        return resources | {"gpu": 0} if "gres" in resources else resources

    def runtime(
        self,
        minutes: int,
        data_minutes: Callable[[object], float] = lambda wildcards: 0,
        *,
        on_gpu: bool = False,
    ) -> Callable[[object, int], int]:
        """Return a job's time limit [min], which grows with each attempt up to `max_runtime`.

        Args:
            minutes: What a small study needs.
            data_minutes: What the data's size adds, as far as the job's partition allows it.
            on_gpu: Whether the job has `gpu_resources`.
        """

        def of_attempt(wildcards: object, attempt: int) -> int:
            limit_min = float(self.defaults.get("max_runtime") or math.inf)
            if added_min := round(data_minutes(wildcards)):
                limit_min = min(limit_min, self._partition_limit_min(on_gpu=on_gpu))
            return int(min((minutes + added_min) * attempt, limit_min))

        return of_attempt

    def training_runtime(
        self, work_tflop: Callable[[object], float | None]
    ) -> Callable[[object, int], int]:
        """Return a training's time limit [min], within `max_runtime` and its partition's limit.

        `work_tflop` gives a job's planned operations [10^12], or None if it has no plan. They are
        divided by the site's `training_gflop_per_s`.
        """
        usual = _GPU_GFLOP_PER_S if self.defaults.get("gpus_per_job") else _CPU_GFLOP_PER_S
        gflop_per_min = 60 * float(self.defaults.get("training_gflop_per_s") or usual)

        def of_attempt(wildcards: object, attempt: int) -> int:
            minutes = _UNPLANNED_TRAINING_MIN
            if tflop := work_tflop(wildcards):
                minutes = _OVERHEAD_MIN + math.ceil(_TIME_MARGIN * 1000 * tflop / gflop_per_min)
            return self.runtime(0, lambda _: minutes, on_gpu=True)(wildcards, attempt)

        return of_attempt

    @functools.cached_property
    def _partitions(self) -> dict[str, Partition]:
        return read_partitions()

    def _partition_limit_min(self, *, on_gpu: bool) -> float:
        """Return the shortest time limit of a job's partitions, as far as SLURM tells it."""
        names = (self.defaults | (self.gpu_resources() if on_gpu else {})).get("slurm_partition")
        partitions = self._partitions if names else {}
        named = [partitions[name] for name in str(names).split(",") if name in partitions]
        return min((partition.max_runtime_min for partition in named), default=math.inf)


@dataclass(frozen=True)
class Profile:
    """A profile's file, and its content: Snakemake's flags without their dashes."""

    path: Path
    content: Block

    @classmethod
    def find(cls, location: Path) -> "Profile | None":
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
