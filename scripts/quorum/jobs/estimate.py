"""Estimate what a run will take: jobs, hours and peak disk space.

The jobs come from a dry run. A job takes its rule's measured seconds per item times its items: a
sample counts by its size, a training step by its multiplications, a download by its bytes. With N
nodes and one job per node, the jobs of a rule run N at a time, and rules one after the other. The
rules of a needed study, or of a paper's, are estimated from that study's settings.

Those times were measured on another machine's CPU. Only training is timed on this one, for a few
steps of each experiment that allows it. What a rule that was never measured takes is left unknown.
"""

import contextlib
import math
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.core.errors import Dropped, InputError
from quorum.core.paths import CONFIG
from quorum.core.tables import read_table
from quorum.download.catalog import IdcCollection, read_catalog
from quorum.download.disk_space import CUBE_VOXELS
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import DryRunError, plan_run
from quorum.jobs.repeats import repeat_lines
from quorum.jobs.study import Study
from quorum.samples.expected_size import expected_voxels, stored_mb
from quorum.samples.grid import choose_spacing, shape_on_grid
from quorum.samples.listing import read_listing
from quorum.samples.measuring import measure_listed
from quorum.samples.sample import ListedSample
from quorum.study_config import StudyConfig
from quorum.training.auto_settings import STEP_VOXELS

PREDICTION_MB = 0.3
"""Size of predict_samples' file per cube and click."""
SIMULATED_SERIES_MB = 30.0
"""Size of a simulated series. Measured: 28.0 MB for 53 slices."""

# The nodules that at least so many readers marked, and their series. Counted with pylidc 0.2.3.
_LIDC_COUNTS = {1: (2637, 878), 2: (1866, 797), 3: (1378, 696), 4: (897, 559)}

# Per voxel, a whole image takes this share of a cube's time (tests/bench/bench_first_run.py).
_WHOLE_IMAGE_SHARE = 0.2
# Assumed: a small image takes a tenth of a cube's time, for opening its file.
_MIN_SIZE_IN_CUBES = 0.1
# Assumed for an image that isn't there yet.
_CHEST_CT_VOXELS = 150 * 512 * 512
# Assumed for a network that has no setting `channels`.
_DEFAULT_WIDTH = 16
_NUM_MEASURED_IMAGES = 20

_DOWNLOAD_RULE = "download_images"
_UNSIZED_DOWNLOADS = ("download_cubes", "download_dataset", "download_scans", "fetch_paper_files")
_UNTIMED_TRAININGS = ("train_nnunet", "train_paper_network")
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
        step_s: By experiment, with the prefix of its study's rules.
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
        num_jobs: By rule, named as in the dry run: `train_model`, `needed_train_model` and so on.
        mean_job_s: By rule; 0 if it is unknown.
        longest_chain_s: For each rule that trains, the longest chain of trainings that start from
            each other. No number of nodes shortens it.
        peak_disk_gb: See `Workload`; of all studies together.
        download_gb: All downloads of series together.
        line_mbit: The speed assumed for them [Mbit/s].
        step_times: What was timed on this machine; it is part of the times above.
        repeats: Lines that say which finished jobs run again, and why.
    """

    num_jobs: Counter[str]
    mean_job_s: dict[str, float]
    longest_chain_s: dict[str, float]
    peak_disk_gb: float
    download_gb: float = 0.0
    line_mbit: float = 0.0
    step_times: StepTimes = field(default_factory=StepTimes)
    repeats: list[str] = field(default_factory=list)

    def total_hours(self, num_nodes: int) -> float:
        """Return the duration of the known jobs [h], with one job per node and no queueing.

        Downloads run one after the other, because all nodes share one network connection.
        """
        total_s = 0.0
        for rule, count in self.num_jobs.items():
            num_turns = count if rule.endswith(_DOWNLOAD_RULE) else math.ceil(count / num_nodes)
            total_s += max(num_turns * self.mean_job_s[rule], self.longest_chain_s.get(rule, 0.0))
        return total_s / 3600

    def lines(self) -> list[str]:
        """Return the estimate as text. A total that lacks a part says so."""
        unknown = sorted(rule for rule in self.num_jobs if not self.mean_job_s[rule])
        # A dry run can't show a cohort's other jobs before its scans are listed.
        is_unlisted = "list_scans" in self.num_jobs
        if is_unlisted:
            unknown.append("downloading and reading the scans")
        time_suffix = " + unknown" if unknown else ""
        disk_suffix = " + unknown" if is_unlisted or self._rules_like(*_UNSIZED_DOWNLOADS) else ""

        lines = self._rule_lines() + self.step_times.lines() + self._hours_lines(time_suffix)
        lines.append(f"peak disk        {self.peak_disk_gb:.1f} GB{disk_suffix}")
        for num_nodes in (1, 10, 100):
            duration = f"{self.total_hours(num_nodes):.1f} h{time_suffix}"
            lines.append(f"with {num_nodes:>3} nodes   {duration} (one job per node, no queueing)")
        if self.download_gb:
            speed = f"{self.line_mbit:g} Mbit/s (--line-mbit)"
            lines.append(f"download         {self.download_gb:.1f} GB{disk_suffix}, at {speed}")
        if unknown:
            lines.append(f"unknown          {', '.join(unknown)}: their time comes on top")
        return lines + self.repeats

    def _rule_lines(self) -> list[str]:
        """Return a line for each rule, with its jobs and their time."""
        width = max(map(len, self.num_jobs), default=0)
        lines = []
        for rule, count in self.num_jobs.items():
            job_s = f"{self.mean_job_s[rule]:.0f}" if self.mean_job_s[rule] else "?"
            lines.append(f"{rule:<{width}}{count:>6} jobs{job_s:>10} s per job")
        return lines

    def _hours_lines(self, time_suffix: str) -> list[str]:
        """Return the lines on CPU hours and GPU hours.

        `time_suffix` is appended to the CPU hours. It is empty unless some rule's time is unknown.
        """
        training = self._rules_like("train_model")
        prediction = self._rules_like("predict_samples")
        others = set(self.num_jobs) - training - prediction - self._rules_like(_DOWNLOAD_RULE)
        training_hours = self._hours_of(training)
        prediction_hours = self._hours_of(prediction)
        cpu_hours = f"CPU hours        {self._hours_of(others):.2f}{time_suffix}"

        is_on_gpu = self.step_times.device != "cpu"
        has_untimed = self.step_times.why_untimed or self._rules_like(*_UNTIMED_TRAININGS)
        if is_on_gpu and not has_untimed:
            return [
                f"{cpu_hours}, and {prediction_hours:.1f} of prediction",
                f"GPU hours        {training_hours:.1f} of training steps, on this machine's GPU",
            ]
        reason = "not every training was timed" if is_on_gpu else "all times here are those of CPUs"
        return [
            f"{cpu_hours}, and {training_hours + prediction_hours:.1f} of training and prediction",
            f"GPU hours        not known: {reason}",
        ]

    def _rules_like(self, *names: str) -> set[str]:
        """Return the run's rules that have one of these names, with any study's prefix."""
        return {rule for rule in self.num_jobs if rule.endswith(names)}

    def _hours_of(self, rules: set[str]) -> float:
        return sum(self.num_jobs[rule] * self.mean_job_s[rule] for rule in rules) / 3600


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
    studies = study.by_rule_prefix()
    try:
        plan = plan_run(call)
    except DryRunError as error:
        raise SystemExit(str(error)) from error
    num_jobs = plan.count_jobs()
    jobs_by_prefix = _split_by_study(num_jobs, studies)
    costs = read_table(costs_table, "costs")
    with contextlib.chdir(call.folder):
        workloads = {
            prefix: measure_workload(studies[prefix], jobs)
            for prefix, jobs in jobs_by_prefix.items()
        }
        training_studies = {
            prefix: studies[prefix]
            for prefix, jobs in jobs_by_prefix.items()
            if jobs["train_model"]
        }
        step_times = time_steps(training_studies) if training_studies else StepTimes()

    mean_job_s = {}
    download_mb = 0.0
    for prefix, jobs in jobs_by_prefix.items():
        for rule, count in jobs.items():
            num_items = workloads[prefix].items_per_job.get(rule, 1)
            item_s = seconds_per_item(rule, costs)
            if rule == _DOWNLOAD_RULE:
                item_s = 8 / max(line_mbit, 1)  # an item is a megabyte
                download_mb += count * num_items
            mean_job_s[prefix + rule] = num_items * item_s

    longest_chain_s = {}
    default_step_s = seconds_per_item("train_model", costs)
    for prefix, study in training_studies.items():
        rule = f"{prefix}train_model"
        num_runs = plan.count_runs(rule)
        training_s = {
            name: _training_time_s(study.experiment(name), prefix, step_times, default_step_s)
            for name in num_runs
        }
        total_s = sum(count * training_s[name] for name, count in num_runs.items())
        mean_job_s[rule] = total_s / max(1, num_runs.total())
        longest_chain_s[rule] = _longest_chain_s(study, training_s)

    return Estimate(
        num_jobs=num_jobs,
        mean_job_s=mean_job_s,
        longest_chain_s=longest_chain_s,
        peak_disk_gb=sum(workload.peak_disk_gb for workload in workloads.values()),
        download_gb=download_mb / 1e3,
        line_mbit=line_mbit,
        step_times=step_times,
        repeats=repeat_lines(plan.jobs, call.folder),
    )


def time_steps(studies: Mapping[str, Study]) -> StepTimes:
    """Time a few steps of each experiment that trains a network, on this machine's device.

    `studies` are given by the prefix of their rules.
    """
    # Imported here, because torch takes seconds.
    from quorum.training.devices import choose_device
    from quorum.training.timing import time_experiment, why_untimed

    device = choose_device()
    step_s = {}
    reasons = {}
    for prefix, study in studies.items():
        for experiment in _network_experiments(study):
            if reason := why_untimed(experiment.settings, study.config.make_samples):
                reasons[prefix + experiment.name] = reason
            else:
                max_threads = study.num_threads(experiment.name)
                step_s[prefix + experiment.name] = time_experiment(experiment, device, max_threads)
    return StepTimes(device.type, step_s, reasons)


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
        rows = rows[(rows["item"] == "step") & (rows["data_kind"] == StudyConfig().source.kind)]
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
    `CUBE_VOXELS`: a sample of another size counts as more or less than one cube.
    """
    config = study.config
    num_shards = config.plan_shards.num_shards
    num_folds = config.split_patients.num_folds
    collection = _downloaded_collection(config)
    samples = _list_samples(study, collection)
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
    shard_mb = 0.0
    if config.source.series_rule == "simulate_images":
        shard_mb = series_per_shard * SIMULATED_SERIES_MB
    elif collection and collection.size_gb:
        # Only of LIDC-IDRI's nodules is a part of the collection downloaded.
        is_partial = config.source.is_lidc_nodules
        share = series_per_shard / collection.num_series if is_partial else 1 / num_shards
        shard_mb = 1e3 * collection.size_gb * share
    items_per_job[_DOWNLOAD_RULE] = shard_mb

    images_mb = min(study.shards_on_disk, num_shards) * shard_mb
    samples_mb = stored_mb(config.source, cubes_stored * CUBE_VOXELS)
    num_predictions = sum(num_jobs[rule] for rule in _PREDICTING_RULES) * cubes_per_fold
    predictions_mb = num_predictions * len(config.predict_samples.click_offsets_mm) * PREDICTION_MB
    peak_disk_gb = (images_mb + samples_mb + predictions_mb) / 1e3
    return Workload(items_per_job, peak_disk_gb)


class _SizeInCubes(NamedTuple):
    """A sample's mean number of voxels, relative to the cubes whose times were measured."""

    as_read: float
    as_stored: float


def _split_by_study(num_jobs: Counter[str], prefixes: Collection[str]) -> dict[str, Counter[str]]:
    """Return the jobs of each study that has any, by its prefix, and by rule without it."""
    jobs_by_prefix: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for rule, count in num_jobs.items():
        prefix = max((prefix for prefix in prefixes if rule.startswith(prefix)), key=len)
        jobs_by_prefix[prefix][rule.removeprefix(prefix)] = count
    return dict(jobs_by_prefix)


def _network_experiments(study: Study) -> list[Experiment]:
    """Return the experiments that train a network, with those that are only started from."""
    chains = (_chain_of(study, experiment.name) for experiment in study.experiments())
    experiments = map(study.experiment, dict.fromkeys(name for chain in chains for name in chain))
    return [experiment for experiment in experiments if experiment.settings.method == "network"]


def _chain_of(study: Study, name: str) -> list[str]:
    """Return an experiment's name, that of the one that it starts from, and so on."""
    chain = [name]
    while (
        start := study.experiment(chain[-1]).settings.start_from.experiment
    ) and start not in chain:
        chain.append(start)
    return chain


def _training_time_s(
    experiment: Experiment, prefix: str, step_times: StepTimes, default_step_s: float
) -> float:
    """Return how long one run of an experiment trains [s].

    A step that wasn't timed takes `default_step_s`, the default study's, scaled by its work.
    """
    default_work = work_per_step(StudyConfig().experiment("unet").settings)
    scaled_step_s = default_step_s * work_per_step(experiment.settings) / default_work
    step_s = step_times.step_s.get(prefix + experiment.name, scaled_step_s)
    return experiment.settings.max_steps * step_s


def _longest_chain_s(study: Study, training_s: Mapping[str, float]) -> float:
    """Return the longest that trainings take which start from each other, or a single one [s]."""
    chains = (_chain_of(study, name) for name in training_s)
    return max((sum(training_s.get(name, 0) for name in chain) for chain in chains), default=0)


def _downloaded_collection(config: StudyConfig) -> IdcCollection | None:
    """Return the catalogue's entry of the collection that a study downloads; None if none is."""
    if config.source.series_rule != _DOWNLOAD_RULE:
        return None
    catalog = read_catalog(CONFIG / "datasets.yaml")
    collection = catalog.get(config.source.downloaded_collection or "lidc_idri")
    return collection if isinstance(collection, IdcCollection) else None


def _list_samples(study: Study, collection: IdcCollection | None) -> list[ListedSample]:
    """Return the run's own list if it has one, and otherwise a list of about the right length.

    It is empty if only a file that the run has yet to download can tell.
    """
    source = study.config.source
    listing = study.config.results / "list_samples" / "samples.parquet"
    if listing.is_file():
        return read_listing(listing)
    if source.is_lidc_nodules:
        return _lidc_placeholders(study)
    if collection:
        num_scans = collection.num_samples or collection.num_series
        return _placeholders(num_scans * source.samples_per_scan, num_scans)
    if source.listing_tables:
        return []
    return [sample for sample in source.list_samples({}) if not sample.dropped]


def _lidc_placeholders(study: Study) -> list[ListedSample]:
    """Return about as many dummy samples as a study selects of LIDC-IDRI's nodules.

    Limits on diameters and slice thickness aren't counted, so they may be fewer.
    """
    cohort = study.config.select_nodules
    num_nodules, num_series = _LIDC_COUNTS[min(cohort.min_annotations, max(_LIDC_COUNTS))]
    share = 1.0
    if cohort.held_out_in and study.needed:
        share = 1 / study.needed.config.split_patients.num_folds
    if num_patients := cohort.num_patients or len(cohort.patients):
        # Nearly every patient has one series.
        share = min(share, num_patients / num_series)
    return _placeholders(round(share * num_nodules), round(share * num_series))


def _placeholders(num_samples: int, num_series: int) -> list[ListedSample]:
    """Return dummy samples, spread over `num_series` series, that only serve to be counted."""
    return [
        ListedSample(str(index), patient_id="", series_uids=(str(index % num_series),))
        for index in range(num_samples)
    ]


def _mean_size(config: StudyConfig, samples: list[ListedSample]) -> _SizeInCubes:
    """Return the samples' mean size as read and as stored, in cubes of `CUBE_VOXELS`.

    If the study sets the samples' shape, both sizes are that shape's. Otherwise, samples are whole
    images, of which a few are measured. Images that aren't on this machine are read as a chest CT,
    and stored in the size that their data set expects.
    """
    grid = config.make_samples
    if grid.shape_vox:
        size = expected_voxels(config.source, grid) / CUBE_VOXELS
        return _SizeInCubes(size, size)

    sizes = []
    is_downloaded = config.source.series_rule == _DOWNLOAD_RULE
    measurable = [] if is_downloaded else samples
    stride = max(1, math.ceil(len(samples) / _NUM_MEASURED_IMAGES))
    for sample in measurable[::stride]:
        with contextlib.suppress(InputError, Dropped):
            sizes.append(measure_listed(config.source, sample))
    if not sizes:
        stored_voxels = expected_voxels(config.source, grid) or _CHEST_CT_VOXELS
        return _SizeInCubes(_CHEST_CT_VOXELS / CUBE_VOXELS, stored_voxels / CUBE_VOXELS)

    spacing_mm: tuple[float, ...] | None = grid.spacing_mm
    if spacing_mm is None:
        # The limit is for all samples together, so the measured ones get their share of it.
        max_megavoxels = (grid.max_megavoxels or 0) * len(sizes) / len(samples)
        spacing_mm = choose_spacing(sizes, max_megavoxels)[0]
    voxels_read = np.mean([math.prod(size.shape_vox) for size in sizes])
    voxels_stored = np.mean([math.prod(shape_on_grid(*size, spacing_mm)) for size in sizes])
    return _SizeInCubes(voxels_read / CUBE_VOXELS, voxels_stored / CUBE_VOXELS)
