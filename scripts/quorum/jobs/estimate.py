"""What a run will need: jobs, requests, downloads, disk space and training time.

The jobs and their requests come from a dry run. Sizes come from the rule list_samples, the
catalogue of data sets, or a few of the images. Training steps are timed on this machine.
"""

import contextlib
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from quorum.core.errors import Dropped, InputError
from quorum.core.paths import CONFIG
from quorum.data.download.catalog import IdcCollection, read_catalog
from quorum.data.download.disk_space import CUBE_VOXELS
from quorum.data.samples.expected_size import DataSetSize, stored_mb
from quorum.data.samples.listing import read_listing
from quorum.data.samples.measuring import measure_listed
from quorum.data.samples.sample import ListedSample
from quorum.images.sample_grid import shape_on_grid
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.dry_run import DryRunError, plan_run
from quorum.jobs.events import JobStarted
from quorum.jobs.request_table import amounts, request_lines
from quorum.jobs.status import format_duration
from quorum.jobs.study import Study
from quorum.learning.networks.blocks.settings import DINOV2_PATCH_PX
from quorum.learning.networks.dinov2_probe import FEATURE_BYTES_PER_VIEW, PATCH_BYTES
from quorum.learning.planning.costs import expected_voxels
from quorum.learning.planning.resolution import choose_resolution
from quorum.study_config import StudyConfig

PREDICTION_MB = 0.3
"""Size of predict_samples' file per cube and click."""
SIMULATED_SERIES_MB = 30.0
"""Size of a simulated series. Measured: 28.0 MB for 53 whole slices; less for cubes alone."""

# The nodules that at least so many readers marked, and their series. Counted with pylidc 0.2.3.
_LIDC_COUNTS = {1: (2637, 878), 2: (1866, 797), 3: (1378, 696), 4: (897, 559)}

# Assumed for an image that isn't there yet.
_CHEST_CT_VOXELS = 150 * 512 * 512
_NUM_MEASURED_IMAGES = 20
# Reading a larger folder would take minutes, and is left to the rule list_samples.
_MAX_READ_GB = 1

# Generous sizes of a folder's results; tests/bench/bench_real_size.py prints the real ones.
_FOLDER_BYTES_PER_VOX = 2
_PREDICTION_BYTES_PER_VOX = 0.2
_TABLE_BYTES_PER_IMAGE = 10_000
# A model's weights, and for a network as large as nnU-Net's, two checkpoints.
_RUN_MB = {"fit_linear_probe": 100, "train_model": 1200}

_DOWNLOAD_RULE = "download_images"
# The catalogue doesn't know how much these download.
_UNSIZED_RULES = ("download_cubes", "download_files", "download_weights")
_UNTIMED_TRAININGS = ("train_nnunet", "train_paper_network")
_PREDICTING_RULES = ("predict_baseline", "predict_samples", "train_nnunet")


class Sizes(NamedTuple):
    """The data of a study.

    Attributes:
        download_gb: The series that are still to be downloaded.
        peak_disk_gb: The images that can be on the disk at once, all samples and all predictions.
    """

    download_gb: float
    peak_disk_gb: float


@dataclass(frozen=True)
class ResourceEstimate:
    """What the remaining jobs of one study will need.

    Attributes:
        study: The study.
        jobs: Its jobs, without the targets `all`, `samples` and `folds`.
        sizes: Its downloads and disk space.
        notes: Lines on each training's time and on what isn't known yet, and the run's warnings.
    """

    study: Study
    jobs: list[JobStarted]
    sizes: Sizes
    notes: list[str]

    def lines(self, *, is_submitted: bool = False) -> list[str]:
        """Return the estimate as text; see `request_lines`. A size that lacks a part says so."""
        rules = {job.rule for job in self.jobs}
        memory_gb = max(amounts(self.jobs, "mem_mb"), default=0) / 1e3
        unsized = ", ".join(rule for rule in _UNSIZED_RULES if rule in rules)
        unknown = f", plus an unknown amount for {unsized}" if unsized else ""
        # A job that finds its shard in the store downloads nothing.
        at_most = "at most " if self.sizes.download_gb else ""
        return [
            f"study      {self.study.config.results}",
            *request_lines(self.jobs, is_submitted=is_submitted),
            f"jobs       {len(self.jobs)}",
            f"shards     {self.study.config.plan_shards.num_shards}",
            f"memory     {memory_gb:.1f} GB for the largest job",
            f"download   {at_most}{self.sizes.download_gb:.1f} GB{unknown}",
            f"peak disk  {self.sizes.peak_disk_gb:.1f} GB{unknown}",
            *self.notes,
        ]


def estimate_run(call: SnakemakeCall) -> list[ResourceEstimate]:
    """Estimate the run that `quorum train` would start with these flags, study by study.

    Raises:
        InputError: If a setting is wrong.
    """
    study = call.load_study()
    try:
        plan = plan_run(call)
    except DryRunError as error:
        raise SystemExit(str(error)) from error
    jobs = [job for job in plan.jobs if job.rule not in ("all", "samples", "folds")]
    estimates = []
    with contextlib.chdir(call.folder):
        for paper, paper_study in study.paper_studies.ready.items():
            if paper_jobs := _jobs_with_prefix(jobs, f"{paper}_"):
                estimates.append(_estimate_study(paper_study, paper_jobs))
            jobs = [job for job in jobs if not job.rule.startswith(f"{paper}_")]
        estimates.append(_estimate_study(study, jobs, plan.warnings))
    return estimates


def training_lines(study: Study, jobs: list[JobStarted]) -> list[str]:
    """Time a few steps of each experiment that the jobs train, and return a line for each."""
    rules = {job.rule for job in jobs}
    lines = [f"training   {rule}: not timed" for rule in _UNTIMED_TRAININGS if rule in rules]
    num_runs = Counter(job.wildcards["experiment"] for job in jobs if job.rule == "train_model")
    if not num_runs:
        return lines

    # Imported here, because torch takes seconds.
    from quorum.learning.training.devices import choose_device
    from quorum.learning.training.timing import time_experiment, why_untimed

    device = choose_device()
    for name, count in num_runs.items():
        experiment = study.experiment(name)
        if reason := why_untimed(experiment.settings, study.config.make_samples):
            lines.append(f"training   {name}: not timed, because {reason}")
            continue
        step_s = time_experiment(experiment, device, study.num_threads(name))
        run_s = experiment.settings.max_steps * step_s
        lines.append(
            f"training   {name}: {count} x {format_duration(run_s)}, "
            f"at {step_s:.3g} s per step on this machine ({device.type})"
        )
    return lines


def measure_sizes(study: Study, num_jobs: Counter[str]) -> Sizes:
    """Estimate the downloads and the peak disk space of a study with so many jobs by rule."""
    config = study.config
    folder = config.source.folder_size()
    size = DataSetSize.read_if_known(config.results / "list_samples" / "size.json")
    if folder.num_files and size.num_samples:
        return Sizes(download_gb=0, peak_disk_gb=_folder_results_mb(config, size, num_jobs) / 1e3)
    if folder.reading_gb > _MAX_READ_GB:
        # Samples take about as much as their compressed files, unless they are made coarser.
        return Sizes(download_gb=0, peak_disk_gb=folder.total_bytes / 1e9)

    num_shards = config.plan_shards.num_shards
    collection = _downloaded_collection(config)
    listing = config.results / "list_samples" / "samples.parquet"
    is_listed = listing.is_file() and not num_jobs["list_samples"]
    samples = read_listing(listing) if is_listed else _expected_samples(study, collection)
    num_series = len({uid for sample in samples for uid in sample.series_uids})

    # Only simulated and downloaded images take new space on the disk.
    images_mb = 0.0
    if config.source.series_rule == "simulate_images":
        images_mb = num_series * SIMULATED_SERIES_MB
    elif collection and collection.size_gb:
        # Only of LIDC-IDRI's nodules is a part of the collection downloaded.
        share = num_series / collection.num_series if config.source.is_lidc_nodules else 1
        images_mb = 1e3 * collection.size_gb * share
    shard_mb = images_mb / num_shards

    num_voxels = len(samples) * _mean_stored_voxels(config, samples)
    cubes_per_fold = num_voxels / CUBE_VOXELS / config.split_patients.num_folds
    num_predictions = sum(num_jobs[rule] for rule in _PREDICTING_RULES) * cubes_per_fold
    peak_mb = (
        min(study.shards_on_disk, num_shards) * shard_mb
        + stored_mb(config.source, num_voxels)
        + num_predictions * len(config.predict_samples.click_offsets_mm) * PREDICTION_MB
    )
    return Sizes(download_gb=num_jobs[_DOWNLOAD_RULE] * shard_mb / 1e3, peak_disk_gb=peak_mb / 1e3)


def _estimate_study(
    study: Study, jobs: list[JobStarted], warnings: Sequence[str] = ()
) -> ResourceEstimate:
    sizes = measure_sizes(study, Counter(job.rule for job in jobs))
    notes = training_lines(study, jobs)
    if study.config.source.folder_size().num_files and any(
        job.rule == "list_samples" for job in jobs
    ):
        notes.append(
            "note       The requests and the disk space are provisional until the images are "
            "listed. To only list them, train with: --until list_samples"
        )
    return ResourceEstimate(study, jobs, sizes, [*notes, *warnings])


def _jobs_with_prefix(jobs: list[JobStarted], prefix: str) -> list[JobStarted]:
    """Return the jobs whose rules have a prefix, renamed without it."""
    return [
        job.model_copy(update={"rule": job.rule.removeprefix(prefix)})
        for job in jobs
        if job.rule.startswith(prefix)
    ]


def _folder_results_mb(config: StudyConfig, size: DataSetSize, num_jobs: Counter[str]) -> float:
    """Return the disk space of a folder's study, once its images are listed."""
    samples_bytes = _FOLDER_BYTES_PER_VOX * size.total_sample_vox * size.num_channels
    features_bytes = num_jobs["extract_features"] * FEATURE_BYTES_PER_VIEW * size.num_channels
    rows_bytes = size.num_samples * (_TABLE_BYTES_PER_IMAGE + features_bytes)
    # Roughly: a small budget affords fewer patches, and a volume has them for each channel.
    num_patches = size.total_sample_vox / DINOV2_PATCH_PX**2
    rows_bytes += round(num_jobs["extract_features"] * num_patches * PATCH_BYTES)
    fold_vox = size.total_file_vox / config.split_patients.num_folds
    predictions_bytes = num_jobs["predict_samples"] * fold_vox * _PREDICTION_BYTES_PER_VOX
    models_mb = sum(num_jobs[rule] * run_mb for rule, run_mb in _RUN_MB.items())
    return (samples_bytes + rows_bytes + predictions_bytes) / 1e6 + models_mb


def _downloaded_collection(config: StudyConfig) -> IdcCollection | None:
    """Return the catalogue's entry of the collection that a study downloads; None if none is."""
    if config.source.series_rule != _DOWNLOAD_RULE:
        return None
    catalog = read_catalog(CONFIG / "datasets.yaml")
    collection = catalog.get(config.source.downloaded_collection or "lidc_idri")
    return collection if isinstance(collection, IdcCollection) else None


def _expected_samples(study: Study, collection: IdcCollection | None) -> list[ListedSample]:
    """Return a list of about the length that the rule list_samples will find.

    It is empty if only a file that the run has yet to download can tell.
    """
    source = study.config.source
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

    `held_out_in` and limits on diameters or slice thickness aren't counted, so they may be fewer.
    """
    cohort = study.config.select_nodules
    num_nodules, num_series = _LIDC_COUNTS[min(cohort.min_annotations, max(_LIDC_COUNTS))]
    share = 1.0
    if num_patients := cohort.num_patients or len(cohort.patients):
        # Nearly every patient has one series.
        share = min(1.0, num_patients / num_series)
    return _placeholders(round(share * num_nodules), round(share * num_series))


def _placeholders(num_samples: int, num_series: int) -> list[ListedSample]:
    """Return dummy samples, spread over `num_series` series, that only serve to be counted."""
    return [
        ListedSample(str(index), patient_id="", series_uids=(str(index % num_series),))
        for index in range(num_samples)
    ]


def _mean_stored_voxels(config: StudyConfig, samples: list[ListedSample]) -> float:
    """Return the mean number of voxels that a sample is stored with.

    Unless the study sets the samples' shape, they are whole images, of which a few are measured.
    Images that aren't on this machine have the size that their data set expects.
    """
    grid = config.make_samples
    budget = config.train_model.budget
    is_measurable = not grid.shape_vox and config.source.series_rule != _DOWNLOAD_RULE
    stride = max(1, math.ceil(len(samples) / _NUM_MEASURED_IMAGES))
    sizes = []
    for sample in samples[::stride] if is_measurable else []:
        with contextlib.suppress(InputError, Dropped):
            sizes.append(measure_listed(config.source, sample))
    if not sizes:
        return expected_voxels(config.source, grid, budget) or _CHEST_CT_VOXELS

    spacing_mm: tuple[float, ...] | None = grid.spacing_mm
    if spacing_mm is None:
        # Reading the masks would take long, so their structures are not measured.
        structures = () if config.source.structure_names() else None
        spacing_mm = choose_resolution(sizes, structures, budget).spacing_mm
    return float(np.mean([math.prod(shape_on_grid(*size, spacing_mm)) for size in sizes]))
