"""Estimate what a run will take: jobs, hours and peak disk space.

The jobs come from a dry run. A job takes its rule's measured seconds per item times its items: a
sample counts by its size, a training step by its multiplications, a download by its bytes. With N
nodes and one job per node, the jobs of a rule run N at a time, and rules one after the other.

Those times were measured on another machine's CPU. Only training is timed on this one, for a few
steps of each experiment that allows it.
"""

import contextlib
import math
import re
import subprocess
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.config.experiment import Experiment
from quorum.config.study import StudyConfig
from quorum.config.training import TrainingConfig
from quorum.core.errors import Dropped, InputError
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from quorum.jobs.launch import SNAKEMAKE, SnakemakeCall
from quorum.jobs.study import Study
from quorum.samples.grid import choose_spacing, shape_on_grid
from quorum.samples.listing import read_listing
from quorum.samples.measuring import measure_listed
from quorum.samples.sample import ImageSize, ListedSample
from quorum.sources.catalog import IdcCollection, read_catalog
from quorum.sources.disk_space import CUBE_MB
from quorum.training.auto_settings import STEP_VOXELS

PREDICTION_MB = 0.3
"""Size of predict_samples' file per cube and click."""
PHANTOM_SERIES_MB = 30.0
"""Size of a simulated series. Measured: 28.0 MB for 53 slices."""

# Counted with pylidc 0.2.3, for the nodules that four readers marked.
_LIDC_NODULES = 897
_LIDC_SERIES = 559
_LIDC_NODULES_PER_PATIENT = 1.6

_MEASURED_CUBE_VOXELS = 40 * 80 * 80
# Per voxel, a whole image takes this share of a cube's time (tests/bench/bench_first_run.py).
_WHOLE_IMAGE_SHARE = 0.2
# Assumed: a small image takes a tenth of a cube's time, for opening its file.
_MIN_SIZE_IN_CUBES = 0.1
# Assumed for an image that isn't there yet.
_CHEST_CT = ImageSize(shape_vox=(150, 512, 512), spacing_mm=(2.0, 0.7, 0.7))
# Assumed for a network that has no setting `channels`.
_DEFAULT_WIDTH = 16
_NUM_MEASURED_IMAGES = 20

_DOWNLOAD_RULE = "download_images"
_PREDICTING_RULES = ("predict_baseline", "predict_samples", "train_nnunet")


@dataclass(frozen=True)
class Workload:
    """How much there is to do.

    Attributes:
        items_per_job: The mean number of items in a job, for each rule that has items.
        peak_disk_gb: The images that can be on the disk at once, all samples and all predictions.
    """

    items_per_job: dict[str, float]
    peak_disk_gb: float


@dataclass(frozen=True)
class StepTimes:
    """How long the training steps take on this machine.

    Attributes:
        device: The type of device that they were timed on.
        step_s: By experiment.
        why_untimed: For each other experiment that trains a network, the reason.
    """

    device: str = "cpu"
    step_s: dict[str, float] = field(default_factory=dict)
    why_untimed: dict[str, str] = field(default_factory=dict)

    def lines(self) -> list[str]:
        """Return a line of text for each experiment."""
        timed = [
            f"timed here       {name}: {step_s:.3g} s per step on {self.device}"
            for name, step_s in self.step_s.items()
        ]
        untimed = [
            f"not timed        {name}: {reason}; its time is scaled from another CPU's"
            for name, reason in self.why_untimed.items()
        ]
        return timed + untimed


@dataclass(frozen=True)
class Estimate:
    """What a run will take.

    Attributes:
        num_jobs: By rule.
        mean_job_s: By rule; 0 if the rule has never been measured.
        longest_training_s: The longest job of train_model, which no number of nodes shortens.
        peak_disk_gb: See `Workload`.
        download_gb: All downloads together.
        line_mbit: The speed assumed for them [Mbit/s].
        step_times: What was timed on this machine; it is part of the times above.
    """

    num_jobs: Counter[str]
    mean_job_s: dict[str, float]
    longest_training_s: float
    peak_disk_gb: float
    download_gb: float = 0.0
    line_mbit: float = 0.0
    step_times: StepTimes = field(default_factory=StepTimes)

    def total_hours(self, num_nodes: int) -> float:
        """Return the run's duration [h], with one job per node and no queueing.

        Downloads run one after the other, because all nodes share one network connection.
        """
        total_s = 0.0
        for rule, count in self.num_jobs.items():
            num_turns = count if rule == _DOWNLOAD_RULE else math.ceil(count / num_nodes)
            rule_s = num_turns * self.mean_job_s[rule]
            if rule == "train_model":
                rule_s = max(rule_s, self.longest_training_s)
            total_s += rule_s
        return total_s / 3600

    def lines(self) -> list[str]:
        """Return the estimate as text."""
        lines = [
            f"{rule:<22}{count:>5} jobs{self.mean_job_s[rule]:>10.0f} s per job"
            for rule, count in self.num_jobs.items()
        ]
        lines += self.step_times.lines()
        lines += self._hours_lines()
        lines.append(f"peak disk        {self.peak_disk_gb:.1f} GB")
        for num_nodes in (1, 10, 100):
            duration = f"{self.total_hours(num_nodes):.1f} h"
            lines.append(f"with {num_nodes:>3} nodes   {duration} (one job per node, no queueing)")
        if self.download_gb:
            speed = f"{self.line_mbit:g} Mbit/s (--line-mbit)"
            lines.append(f"download         {self.download_gb:.1f} GB, at {speed}")
        if unmeasured := sorted(rule for rule in self.num_jobs if not self.mean_job_s[rule]):
            lines.append(f"not measured     {', '.join(unmeasured)}: counted as 0 s")
        return lines

    def _hours_lines(self) -> list[str]:
        """Return the lines on CPU hours and GPU hours."""
        hours = {
            rule: count * self.mean_job_s[rule] / 3600 for rule, count in self.num_jobs.items()
        }
        hours.pop(_DOWNLOAD_RULE, None)
        training_hours = hours.pop("train_model", 0.0)
        prediction_hours = hours.pop("predict_samples", 0.0)
        other_hours = sum(hours.values())

        is_on_gpu = self.step_times.device != "cpu"
        if is_on_gpu and not self.step_times.why_untimed:
            return [
                f"CPU hours        {other_hours:.2f}, and {prediction_hours:.1f} of prediction",
                f"GPU hours        {training_hours:.1f} of training steps, on this machine's GPU",
            ]
        reason = "not every training was timed" if is_on_gpu else "all times here are those of CPUs"
        return [
            f"CPU hours        {other_hours:.2f}, "
            f"and {training_hours + prediction_hours:.1f} of training and prediction",
            f"GPU hours        not known: {reason}",
        ]


def estimate_run(call: SnakemakeCall, costs_table: Path, line_mbit: float) -> Estimate:
    """Estimate the run that Snakemake would start with these flags.

    Args:
        call: Snakemake's flags.
        costs_table: Table `costs`.
        line_mbit: Speed of downloads [Mbit/s].

    Raises:
        InputError: If a setting is wrong.
    """
    study = call.load_study()
    num_jobs = count_jobs(call)
    costs = read_table(costs_table, "costs")
    with contextlib.chdir(call.folder):
        workload = measure_workload(study, num_jobs)
        step_times = time_steps(study) if num_jobs["train_model"] else StepTimes()
        training_s = _training_times(study, step_times, seconds_per_item("train_model", costs))
    mean_job_s = {
        rule: seconds_per_item(rule, costs) * workload.items_per_job.get(rule, 1)
        for rule in num_jobs
    }
    mean_job_s["train_model"] = sum(training_s) / max(1, len(training_s))
    shard_mb = workload.items_per_job.get(_DOWNLOAD_RULE, 0.0)
    mean_job_s[_DOWNLOAD_RULE] = 8 * shard_mb / max(line_mbit, 1)  # 8 bits per byte
    return Estimate(
        num_jobs=num_jobs,
        mean_job_s=mean_job_s,
        longest_training_s=max(training_s, default=0.0),
        peak_disk_gb=workload.peak_disk_gb,
        download_gb=num_jobs[_DOWNLOAD_RULE] * shard_mb / 1e3,
        line_mbit=line_mbit,
        step_times=step_times,
    )


def time_steps(study: Study) -> StepTimes:
    """Time a few steps of each experiment that trains a network, on this machine's device."""
    # Imported here, because torch takes seconds.
    from quorum.training.devices import choose_device
    from quorum.training.timing import time_experiment, why_untimed

    device = choose_device()
    step_s = {}
    reasons = {}
    for experiment in _network_experiments(study):
        if reason := why_untimed(experiment.settings, study.config.make_samples):
            reasons[experiment.name] = reason
        else:
            step_s[experiment.name] = time_experiment(experiment, device)
    return StepTimes(device.type, step_s, reasons)


def count_jobs(call: SnakemakeCall) -> Counter[str]:
    """Return the number of jobs of each rule in a dry run; exit with its error if it fails."""
    argv = [*SNAKEMAKE, "--quiet", "rules", "--dry-run", *call.flags]
    dry_run = subprocess.run(argv, capture_output=True, text=True, check=False)
    output = dry_run.stdout + dry_run.stderr
    if dry_run.returncode:
        last_line = output.strip().splitlines()[-1]
        raise SystemExit(f"error: {last_line.removeprefix('error: ')}")
    table = output.rpartition("Job stats:")[2]
    num_jobs: Counter[str] = Counter()
    for rule, count in re.findall(r"^(\w+) +(\d+)$", table, re.MULTILINE):
        if rule not in ("total", "all"):
            num_jobs[rule] = int(count)
    return num_jobs


def seconds_per_item(rule: str, costs: pd.DataFrame) -> float:
    """Return the highest time per item that was measured for a rule [s]; 0 without any.

    An item is what a rule's time grows with, such as a sample or a training step. `costs` is the
    table of that name.
    """
    # Scoring a task other than segmentation is mostly predicting.
    measured_rule = "predict_samples" if rule == "score_experiment" else rule
    rows = costs[costs["rule"] == measured_rule]
    if rule == "train_model":
        # The steps of the default study, from which others are scaled.
        rows = rows[(rows["item"] == "step") & (rows["data_kind"] == "phantom")]
    # Snakemake samples a job's CPU time every 30 s and misses the rest, so wall time counts too.
    return float(rows[["cpu_s_per_item", "wall_s_per_item"]].to_numpy(float).max(initial=0))


def work_per_step(settings: TrainingConfig) -> float:
    """Return a number that is proportional to the multiplications in one training step.

    A convolution multiplies each input channel for each output channel, so the work grows with the
    square of the network's first width. An automatic crop or batch size isn't known yet; a batch
    then counts as `STEP_VOXELS`.
    """
    width = settings.network.to_dict().get("channels", [_DEFAULT_WIDTH])[0]
    is_crop_automatic = "crop_vox" in settings.auto and settings.training_crop_vox is None
    if is_crop_automatic or "batch_size" in settings.auto:
        num_voxels = STEP_VOXELS
    else:
        num_voxels = math.prod(settings.train_crop_vox) * settings.batch_size
    return float(num_voxels * width**2 * settings.accumulate_batches)


def measure_workload(study: Study, num_jobs: Counter[str]) -> Workload:
    """Estimate how many items a job of each rule handles, and the run's peak disk space.

    Depending on the rule, an item is a series, a megabyte to download, or a cube of
    `_MEASURED_CUBE_VOXELS`: a sample of another size counts as more or less than one cube.
    """
    config = study.config
    num_shards = config.plan_shards.num_shards
    num_folds = config.split_patients.num_folds
    collection = _downloaded_collection(config)
    samples = _list_samples(config, collection)
    size = _mean_size(config, samples)

    # Without `shape_vox`, samples are whole images, which take less time per voxel than cubes.
    time_share = 1.0 if config.make_samples.shape_vox else _WHOLE_IMAGE_SHARE
    cubes_read = len(samples) * max(size.as_read * time_share, _MIN_SIZE_IN_CUBES)
    cubes_stored = len(samples) * max(size.as_stored, _MIN_SIZE_IN_CUBES)
    cubes_per_fold = cubes_stored / num_folds
    series_per_shard = len({uid for sample in samples for uid in sample.series_uids}) / num_shards
    num_seeds = max((len(config.seeds_of(name)) for name in config.experiment_names()), default=0)
    num_runs = len(config.run_folds) * num_seeds

    items_per_job = {
        "simulate_images": series_per_shard,
        "check_images": series_per_shard,
        "make_samples": cubes_read / num_shards,
        "predict_baseline": cubes_per_fold * time_share,
        "predict_samples": cubes_per_fold * time_share,
        "score_predictions": cubes_per_fold,
        "score_experiment": num_runs * len(samples) * size.as_stored / num_folds,
    }

    # Only simulated and downloaded images take new space on the disk.
    series_mb = PHANTOM_SERIES_MB if config.source.series_rule == "simulate_images" else 0.0
    if collection and collection.size_gb:
        series_mb = 1e3 * collection.size_gb / collection.num_series
        items_per_job[_DOWNLOAD_RULE] = series_per_shard * series_mb

    images_mb = study.shards_on_disk * series_per_shard * series_mb
    num_predictions = sum(num_jobs[rule] for rule in _PREDICTING_RULES) * cubes_per_fold
    predictions_mb = num_predictions * len(config.predict_samples.click_offsets_mm) * PREDICTION_MB
    peak_disk_gb = (images_mb + cubes_stored * CUBE_MB + predictions_mb) / 1e3
    return Workload(items_per_job, peak_disk_gb)


class _SizeInCubes(NamedTuple):
    """A sample's mean number of voxels, relative to the cubes whose times were measured."""

    as_read: float
    as_stored: float


def _network_experiments(study: Study) -> list[Experiment]:
    return [
        experiment for experiment in study.experiments() if experiment.settings.method == "network"
    ]


def _training_times(study: Study, step_times: StepTimes, default_step_s: float) -> list[float]:
    """Return how long a run of each experiment with a network trains [s].

    A step that wasn't timed takes `default_step_s`, the default study's, scaled by its work.
    """
    default_work = work_per_step(StudyConfig().train_model)
    times_s = []
    for experiment in _network_experiments(study):
        scaled_step_s = default_step_s * work_per_step(experiment.settings) / default_work
        step_s = step_times.step_s.get(experiment.name, scaled_step_s)
        times_s.append(experiment.settings.max_steps * step_s)
    return times_s


def _downloaded_collection(config: StudyConfig) -> IdcCollection | None:
    """Return the catalogue's entry of the collection that a study downloads; None if none is."""
    if config.source.series_rule != _DOWNLOAD_RULE:
        return None
    catalog = read_catalog(CONFIG / "datasets.yaml")
    collection = catalog.get(config.source.downloaded_collection or "lidc_idri")
    return collection if isinstance(collection, IdcCollection) else None


def _list_samples(config: StudyConfig, collection: IdcCollection | None) -> list[ListedSample]:
    """Return the run's own list if it has one, and otherwise a list of about the right length."""
    listing = config.results / "list_samples" / "samples.parquet"
    if listing.is_file():
        return read_listing(listing)
    if config.source.is_lidc_nodules:
        num_patients = config.select_nodules.num_patients
        if num_patients is None:
            return _placeholders(_LIDC_NODULES, _LIDC_SERIES)
        return _placeholders(round(_LIDC_NODULES_PER_PATIENT * num_patients), num_patients)
    if collection:
        # In a collection of several modalities, half of the series are masks.
        has_masks = not isinstance(collection.modality, str)
        num_series = collection.num_series // 2 if has_masks else collection.num_series
        return _placeholders(num_series, num_series)
    return config.source.list_samples({})


def _placeholders(num_samples: int, num_series: int) -> list[ListedSample]:
    """Return dummy samples, spread over `num_series` series, that only serve to be counted."""
    return [
        ListedSample(str(index), patient_id="", series_uids=(str(index % num_series),))
        for index in range(num_samples)
    ]


def _mean_size(config: StudyConfig, samples: list[ListedSample]) -> _SizeInCubes:
    """Return the samples' mean size as read and as stored, in cubes of `_MEASURED_CUBE_VOXELS`.

    If the study sets the samples' shape, both sizes are that shape's. Otherwise, samples are whole
    images, of which a few are measured. Images that aren't on this machine count as a chest CT.
    """
    grid = config.make_samples
    if grid.shape_vox:
        size = math.prod(grid.shape_vox) / _MEASURED_CUBE_VOXELS
        return _SizeInCubes(size, size)

    sizes = []
    is_downloaded = config.source.series_rule == _DOWNLOAD_RULE
    measurable = [] if is_downloaded else samples
    stride = math.ceil(len(samples) / _NUM_MEASURED_IMAGES)
    for sample in measurable[::stride]:
        with contextlib.suppress(InputError, Dropped):
            sizes.append(measure_listed(config.source, sample))
    sizes = sizes or [_CHEST_CT]

    spacing_mm: tuple[float, ...] | None = grid.spacing_mm
    if spacing_mm is None:
        # The limit is for all samples together, so the measured ones get their share of it.
        max_megavoxels = (grid.max_megavoxels or 0) * len(sizes) / len(samples)
        spacing_mm = choose_spacing(sizes, max_megavoxels)[0]
    voxels_read = np.mean([math.prod(size.shape_vox) for size in sizes])
    voxels_stored = np.mean([math.prod(shape_on_grid(*size, spacing_mm)) for size in sizes])
    return _SizeInCubes(voxels_read / _MEASURED_CUBE_VOXELS, voxels_stored / _MEASURED_CUBE_VOXELS)
