"""The memory and the threads of jobs on whole images, which follow from their sizes and the plan.

Snakemake asks for a job's resources again just before it starts. Until the rules list_samples and
plan_experiment have run, as in a dry run, only the base amounts are known.

tests/bench/bench_large_scans.py compares these estimates with what the jobs take.
"""

import contextlib
import math
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from snakemake.iocontainers import Wildcards

from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.data.samples.expected_size import DataSetSize
from quorum.jobs.machine import machine_mb
from quorum.jobs.study import Study
from quorum.learning.planning.costs import FLOAT32_MEMORY_FACTOR

Memory: TypeAlias = Callable[[Wildcards, int], int]
"""Returns a job's `mem_mb`, given the number of its attempt."""

# ASSUME: on a cluster, a job on whole images gets 8 cores to feed its GPU, and at most 32 GB for
# keeping its samples in memory. Larger sets are streamed (choice).
_CLUSTER_THREADS = 8
_CLUSTER_SAMPLES_MB = 32_000
# ASSUME: more threads don't make one network faster (choice).
_MAX_THREADS = 16
# Samples stay in memory if they take at most half of it; see `training.store.fits_memory`.
_SAMPLE_BYTES_PER_VOX = 14
# A worker holds up to four batches, with the margins that rotating them needs.
_WORKER_BYTES_PER_CROP_VOX = 50
_PREDICTION_BYTES_PER_VOX = 12
# A window's logits, their copies in the network's head, and its tiles, in float32.
_WINDOW_BYTES_PER_VALUE = 16
_WINDOW_MIN_CHANNELS = 32
# `sliding_windows.MAX_WAITING_BYTES` for the layers of windows, and half as much for their rows.
_MAX_OVERLAP_MB = 3200


@dataclass(frozen=True)
class JobResources:
    """What a study's jobs request. In rules, this is `RESOURCES`.

    Attributes:
        study: The study.
        num_cores: Those that all jobs share on this machine; None on a cluster.
        num_gpus: Those of this machine or, on a cluster, of one job.
    """

    study: Study
    num_cores: int | None
    num_gpus: int

    def threads(self, wildcards: Wildcards) -> int:
        """Return the threads of a network's job; on whole images, its share of the cores."""
        min_threads = self.study.num_threads(wildcards.experiment)
        if min_threads == 1 or self.study.config.make_samples.shape_vox:
            return min_threads
        if self.num_cores is None:
            return _CLUSTER_THREADS
        return min(max(self.num_cores // self._num_runs_at_once, min_threads), _MAX_THREADS)

    def for_files(self, base_mb: int, bytes_per_vox: int) -> Memory:
        """Return the memory of a job that holds one image at a time on the grid of its files."""

        def of_attempt(wildcards: Wildcards, attempt: int) -> int:
            size = self._size()
            num_voxels = max(size.largest_file_vox, size.largest_sample_vox) * size.num_channels
            return attempt * round(base_mb + bytes_per_vox * num_voxels / 1e6)

        return of_attempt

    def for_samples(self, base_mb: int, bytes_per_vox: int) -> Memory:
        """Return the memory of a job that holds one sample at a time."""

        def of_attempt(wildcards: Wildcards, attempt: int) -> int:
            size = self._size()
            num_voxels = size.largest_sample_vox * size.num_channels
            return attempt * round(base_mb + bytes_per_vox * num_voxels / 1e6)

        return of_attempt

    def for_training(self, base_mb: int) -> Memory:
        """Return the memory of a training: for its steps, its workers and its samples."""

        def of_attempt(wildcards: Wildcards, attempt: int) -> int:
            experiment = self._planned(wildcards)
            if experiment is None:
                return attempt * base_mb
            settings = experiment.settings
            batch_vox = settings.batch_size * math.prod(settings.train_crop_vox)
            workers_mb = self.threads(wildcards) * _WORKER_BYTES_PER_CROP_VOX * batch_vox / 1e6
            step_gb = experiment.plan.memory_gb if experiment.plan and not self.num_gpus else None
            network_mb = max(
                FLOAT32_MEMORY_FACTOR * 1000 * (step_gb or 0), self._window_mb(experiment)
            )
            size = self._size()
            samples_mb = _SAMPLE_BYTES_PER_VOX * size.total_sample_vox * size.num_channels / 1e6
            samples_mb = min(samples_mb, self._max_samples_mb)
            return attempt * round(base_mb + workers_mb + network_mb + samples_mb)

        return of_attempt

    def for_prediction(self, base_mb: int) -> Memory:
        """Return the memory of a job that applies a network to one sample at a time."""

        def of_attempt(wildcards: Wildcards, attempt: int) -> int:
            total_mb: float = self.for_files(base_mb, _PREDICTION_BYTES_PER_VOX)(wildcards, 1)
            if experiment := self._planned(wildcards):
                size = self._size()
                all_probabilities_mb = 4 * size.largest_sample_vox * size.num_structures / 1e6
                overlap_mb = 0 if self.num_gpus else min(all_probabilities_mb, _MAX_OVERLAP_MB)
                total_mb += self._window_mb(experiment) + overlap_mb
            return attempt * round(total_mb)

        return of_attempt

    def work_tflop(self, wildcards: Wildcards) -> float | None:
        """Return the operations of a training [10^12], if the planner has counted them."""
        experiment = self._read_experiment(wildcards)
        return experiment.plan.work_tflop if experiment and experiment.plan else None

    @property
    def _num_runs_at_once(self) -> int:
        config = self.study.config
        experiments = self.study.experiments()
        networks = [
            experiment.name for experiment in experiments if experiment.settings.method == "network"
        ]
        num_runs = len(config.trained_folds) * sum(len(config.seeds_of(name)) for name in networks)
        return max(min(num_runs, self.num_gpus or num_runs), 1)

    @property
    def _max_samples_mb(self) -> float:
        """The most that one training may take for its samples."""
        if self.num_cores is None:
            return _CLUSTER_SAMPLES_MB
        return machine_mb() / min(self._num_runs_at_once, self.num_cores)

    def _window_mb(self, experiment: Experiment) -> float:
        """Return the host's memory for predicting one crop."""
        if self.num_gpus:
            return 0
        num_channels = max(self._size().num_structures, _WINDOW_MIN_CHANNELS)
        num_values = math.prod(experiment.settings.crop_vox) * num_channels
        return _WINDOW_BYTES_PER_VALUE * num_values / 1e6

    def _size(self) -> DataSetSize:
        return DataSetSize.read_if_known(self._results / "list_samples" / "size.json")

    def _planned(self, wildcards: Wildcards) -> Experiment | None:
        """Return a job's experiment, if it is on whole images and has been planned."""
        is_on_cubes = self.study.config.make_samples.shape_vox is not None
        return None if is_on_cubes else self._read_experiment(wildcards)

    def _read_experiment(self, wildcards: Wildcards) -> Experiment | None:
        path = self._results / "plan_experiment" / f"{wildcards.experiment}.yaml"
        # The file may be missing, or be of an earlier version and about to be replaced.
        with contextlib.suppress(InputError):
            return Experiment.read(path)
        return None

    @property
    def _results(self) -> Path:
        return self.study.config.results
