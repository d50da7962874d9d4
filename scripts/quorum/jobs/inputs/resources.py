"""The memory, time and threads of jobs on whole images, which follow from the data and the plan.

Snakemake asks for a job's resources again just before it starts. Until the rules list_samples and
plan_experiment have run, as in a dry run, only the base amounts are known.

tests/bench/bench_real_size.py compares these estimates with what the jobs take. The rules allow at
least 1.5 times the measured memory, and three times the time.
"""

import contextlib
import math
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, TypeAlias

from snakemake.iocontainers import Wildcards

from quorum.config.experiment import Experiment
from quorum.config.gpu_speedups import has_gpu_speedups
from quorum.core.errors import InputError
from quorum.data.samples.expected_size import DataSetSize
from quorum.jobs.gpus import shareable_memory_gb
from quorum.jobs.machine import machine_mb
from quorum.jobs.params import per_attempt, share_among
from quorum.jobs.study import Study
from quorum.learning.networks.dinov2_probe import FEATURE_BYTES_PER_VIEW, count_views
from quorum.learning.planning.costs import FLOAT32_MEMORY_FACTOR

Memory: TypeAlias = Callable[[Wildcards, int], int]
"""Returns a job's `mem_mb`, given the number of its attempt."""

# ASSUME: on a cluster, a job on whole images gets 8 cores to feed each GPU, and at most 32 GB for
# keeping the samples of each in memory. Larger sets are streamed (choice).
_CLUSTER_THREADS = 8
_CLUSTER_SAMPLES_MB = 32_000
# ASSUME: more threads don't make one network faster (choice).
_MAX_THREADS = 16
# Samples stay in memory if they take at most half of it; see `training.store.fits_memory`.
_SAMPLE_BYTES_PER_VOX = 14
# A worker holds up to four batches, with the margins that rotating them needs.
_WORKER_BYTES_PER_CROP_VOX = 50
_PREDICTION_BYTES_PER_VOX = 12
# Predicting three CTs takes 0.2 GB more than one, and a fold of 60 is unmeasured. A cluster kills
# a job that exceeds its request, so there it gets a reserve in case that growth continues.
_PREDICTION_RESERVE_BYTES_PER_VOX = 160
# A window's logits, their copies in the network's head, and its tiles, in float32.
_WINDOW_BYTES_PER_VALUE = 16
_WINDOW_MIN_CHANNELS = 32
# `sliding_windows.MAX_WAITING_BYTES` for the layers of windows, and half as much for their rows.
_MAX_OVERLAP_MB = 3200
# The costs per image were measured with this many labels. More labels raise them in proportion.
_MEASURED_LABELS = 15
# Patients are dealt out by a hash, so a shard can be this many times as large as the mean.
_SHARD_IMBALANCE = 2
# A folder's images are listed before their voxels are known, so its files' sizes stand for them.
_LISTING_THREADS = 2
_LISTING_BYTES_PER_FILE_BYTE = 20
_LISTING_KB_PER_FILE = 100
_LISTING_MIN_PER_GB = 4

# ASSUME: a training up to these sizes leaves much of a GPU idle, so that several can share one.
_MAX_SMALL_BATCH_VOX = 8 * 32 * 64 * 64
_MAX_SMALL_SAMPLES_GB = 2
_MAX_RUNS_PER_GPU = 4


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
        num_at_once = self._num_runs_at_once(self._runs_per_gpu(wildcards))
        return min(max(self.num_cores // num_at_once, min_threads), _MAX_THREADS)

    def gpu_share(self, wildcards: Wildcards) -> int:
        """Return a training's share of a workstation's GPUs. Small ones share a GPU."""
        return share_among(self.num_gpus * self._runs_per_gpu(wildcards))

    def listing_threads(self) -> int:
        """Return the threads of list_samples. On a workstation, its memory limits them."""
        if not self._listing_thread_mb:
            return _LISTING_THREADS
        if self.num_cores is None:
            return _CLUSTER_THREADS
        num_fitting = int(machine_mb() / self._listing_thread_mb)
        return max(min(self.num_cores, num_fitting, _MAX_THREADS), 1)

    def for_listing(self, base_mb: int) -> Memory:
        """Return the memory of list_samples, given that of two threads on a few images."""
        threads_mb = max(self.listing_threads() - _LISTING_THREADS, 0) * self._listing_thread_mb
        files_mb = _LISTING_KB_PER_FILE * self.study.config.source.folder_size().num_files / 1e3
        return per_attempt(round(base_mb + threads_mb + files_mb))

    def listing_minutes(self, wildcards: Wildcards) -> float:
        """Return the time to read all of a folder's files, even if threads gain nothing."""
        return _LISTING_MIN_PER_GB * self.study.config.source.folder_size().reading_gb

    def minutes(
        self,
        part: Literal["all", "fold", "shard"] = "all",
        *,
        ms_per_image: float,
        ns_per_file_vox: float = 0,
        ns_per_sample_vox: float = 0,
    ) -> Callable[[Wildcards], float]:
        """Return the time that a job needs for its images, for `ClusterSite.runtime`."""
        config = self.study.config
        share = {
            "all": 1,
            "fold": 1 / config.split_patients.num_folds,
            "shard": min(_SHARD_IMBALANCE / config.plan_shards.num_shards, 1),
        }[part]

        def of_job(wildcards: Wildcards) -> float:
            size = self._size()
            voxels_ns = ns_per_file_vox * size.total_file_vox
            voxels_ns += ns_per_sample_vox * size.total_sample_vox
            total_s = ms_per_image * self._num_images() / 1e3 + size.num_channels * voxels_ns / 1e9
            # The test set is predicted by the models of all folds.
            is_ensemble = getattr(wildcards, "run", "") == "ensemble"
            return (1 if is_ensemble else share) * total_s / 60

        return of_job

    def for_files(self, base_mb: int, bytes_per_vox: int, kb_per_image: int = 0) -> Memory:
        """Return `for_samples` for a job that also holds an image on the grid of its files."""

        def of_attempt(wildcards: Wildcards, attempt: int) -> int:
            size = self._size()
            num_voxels = max(size.largest_file_vox, size.largest_sample_vox) * size.num_channels
            tables_mb = kb_per_image * self._num_images() / 1e3
            return attempt * round(base_mb + bytes_per_vox * num_voxels / 1e6 + tables_mb)

        return of_attempt

    def for_samples(
        self, base_mb: int, bytes_per_vox: int = 0, kb_per_image: int = 0, feature_copies: int = 0
    ) -> Memory:
        """Return the memory of a job that holds one sample at a time.

        Args:
            base_mb: What it needs for a few small samples.
            bytes_per_vox: For each voxel of the largest sample.
            kb_per_image: For its tables, which have rows for all of the study's images.
            feature_copies: How often it holds all features, if its experiment is a linear probe.
        """

        def of_attempt(wildcards: Wildcards, attempt: int) -> int:
            size = self._size()
            total_mb = base_mb + bytes_per_vox * size.largest_sample_vox * size.num_channels / 1e6
            total_mb += kb_per_image * self._num_images() / 1e3
            if feature_copies:
                total_mb += feature_copies * self._features_mb(wildcards)
            return attempt * round(total_mb)

        return of_attempt

    def for_training(self, base_mb: int) -> Memory:
        """Return the memory of a training's process: for its steps, its workers and its samples."""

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
            if self.num_cores is None:
                reserve_mb = _PREDICTION_RESERVE_BYTES_PER_VOX * self._size().largest_file_vox / 1e6
                total_mb += min(reserve_mb, _CLUSTER_SAMPLES_MB)
            return attempt * round(total_mb)

        return of_attempt

    def work_tflop(self, wildcards: Wildcards) -> float | None:
        """Return the operations of a training [10^12], if the planner has counted them."""
        experiment = self._read_experiment(wildcards)
        return experiment.plan.work_tflop if experiment and experiment.plan else None

    def _runs_per_gpu(self, wildcards: Wildcards) -> int:
        """Return how many such trainings may be on one GPU, each with its `gpu_memory_gb`."""
        if not (self.num_gpus and has_gpu_speedups()):
            return 1
        settings = self.study.experiment(wildcards.experiment).settings
        size = self._size()
        samples_gb = _SAMPLE_BYTES_PER_VOX * size.total_sample_vox * size.num_channels / 1e9
        batch_vox = settings.batch_size * math.prod(settings.train_crop_vox)
        has_small_batch = settings.budget is None and batch_vox <= _MAX_SMALL_BATCH_VOX
        # A user's own network may need any memory.
        is_known = "network" in settings.auto or settings.network.is_capturable
        is_small = is_known and (settings.has_laptop_budget or has_small_batch)
        if not (is_small and settings.task.predicts_masks) or samples_gb > _MAX_SMALL_SAMPLES_GB:
            return 1
        num_fitting = int(shareable_memory_gb() / settings.gpu_memory_gb)
        return max(min(num_fitting, _MAX_RUNS_PER_GPU), 1)

    def _num_runs_at_once(self, runs_per_gpu: int = 1) -> int:
        config = self.study.config
        experiments = self.study.experiments()
        networks = [
            experiment.name for experiment in experiments if experiment.settings.method == "network"
        ]
        num_runs = len(config.trained_folds) * sum(len(config.seeds_of(name)) for name in networks)
        return max(min(num_runs, self.num_gpus * runs_per_gpu or num_runs), 1)

    @property
    def _max_samples_mb(self) -> float:
        """The most that one training may take for its samples."""
        if self.num_cores is None:
            return _CLUSTER_SAMPLES_MB
        return machine_mb() / min(self._num_runs_at_once(), self.num_cores)

    @property
    def _listing_thread_mb(self) -> float:
        largest_bytes = self.study.config.source.folder_size().largest_bytes
        return _LISTING_BYTES_PER_FILE_BYTE * largest_bytes / 1e6

    def _num_images(self) -> float:
        """Return the number of whole images. Those with many labels count several times."""
        size = self._size()
        return (
            size.num_samples
            * max(size.num_structures, size.num_classes, _MEASURED_LABELS)
            / _MEASURED_LABELS
        )

    def _features_mb(self, wildcards: Wildcards) -> float:
        if not self.study.experiment(wildcards.experiment).settings.is_linear_probe:
            return 0
        size = self._size()
        planned = self._planned(wildcards)
        is_2d = planned is not None and planned.settings.network.dimensions == 2
        num_views = size.num_samples * count_views(size.num_channels, is_2d=is_2d)
        return num_views * FEATURE_BYTES_PER_VIEW / 1e6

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
        # The file may be missing, or be outdated and about to be replaced.
        with contextlib.suppress(InputError):
            return Experiment.read(path)
        return None

    @property
    def _results(self) -> Path:
        return self.study.config.results
