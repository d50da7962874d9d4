# The names that all rules share. Their input functions are in scripts/quorum/jobs/inputs.
from pathlib import Path

from quorum.config.nnunet import NNUNET_VARIANTS
from quorum.config.published import PUBLISHED
from quorum.config.sweeps import EXPERIMENT_NAME
from quorum.core.errors import one_line_errors
from quorum.core.paths import THEME
from quorum.learning.planning.costs import expected_voxels
from quorum.data.samples.expected_size import stored_mb
from quorum.jobs.gpus import count_gpus
from quorum.jobs.inputs.data import DataInputs
from quorum.jobs.inputs.papers import PaperInputs
from quorum.jobs.inputs.paths import config_file, one_of, optional_path
from quorum.jobs.inputs.resources import JobResources
from quorum.jobs.inputs.runs import RunInputs
from quorum.jobs.params import (
    as_flags,
    files_digest,
    hardware_flags,
    module_code,
    optional_inputs,
    per_attempt,
    plugin_modules,
    project_file,
    python,
    script,
    share_among,
    step_code,
    untracked_flags,
)
from quorum.jobs.profiles import Site
from quorum.jobs.snakemake_internals import default_resources, untracked
from quorum.results.report import (
    CARD_FILES,
    CARD_TEMPLATES,
    NIIVUE,
    SECTIONS,
    SUMMARIES,
)
from quorum.results.report.folders import REPORT_TEMPLATES, report_template_folders

CONFIG = STUDY.config
SITE = Site.parse(default_resources(workflow))
DATA = DataInputs(STUDY, checkpoints)
RUNS = RunInputs(STUDY)
PAPERS = PaperInputs(STUDY)

# Snakemake fills in <results> in inputs and outputs by itself. In params, this does.
resolve = CONFIG.pathvars.resolve

# ---- The data set ----

SOURCE = CONFIG.source
SOURCE_MODULE = type(SOURCE).__module__
# The rule that supplies the DICOM series, if the data set has any.
SERIES_RULE = SOURCE.series_rule
# The data set's entry in config/datasets.yaml, unless it is LIDC-IDRI's nodules or a local folder.
COLLECTION = SOURCE.downloaded_collection
IS_LOCAL = SERIES_RULE == "find_images"
IS_PHANTOM = SERIES_RULE == "simulate_images"
IS_XML = bool(CONFIG.read_annotations.xml)
LIDC_PAGE = "https://doi.org/10.7937/k9/tcia.2015.lo9ql9sx"

ROOT = DATA.root
XML_FILES = optional_path(CONFIG.read_annotations.xml, "read_annotations.xml", LIDC_PAGE)
DIAGNOSES = optional_path(
    CONFIG.label_malignancy.diagnosis, "label_malignancy.diagnosis", LIDC_PAGE
)

SHARDS = DATA.shards
SHARD_FILES = expand("<results>/make_samples/{shard}.h5", shard=SHARDS)
SHARD_LISTS = DATA.all_shards("<results>/plan_shards/{shard}.parquet")
# plan_shards keeps the lists that haven't changed. Snakemake can only update files on a local disk.
if not workflow.storage_settings.default_storage_provider:
    SHARD_LISTS = [update(path) for path in SHARD_LISTS]
LISTING_TABLES = [f"<results>/{path}" for path in SOURCE.listing_tables.values()]
COHORT_TABLES = {name: f"<results>/{path}" for name, path in SOURCE.cohort_tables.items()}

if COLLECTION:
    SERIES_INDEX = f"<results>/list_dataset/{COLLECTION}.csv"
else:
    SERIES_INDEX = "<results>/list_series/series.csv"

# One shard's images, if a rule writes them, and the table that lists them.
if SERIES_RULE in ("simulate_images", "download_images"):
    IMAGE_FOLDER = f"<results>/{SERIES_RULE}/{{shard}}"
    IMAGE_FILES = f"{IMAGE_FOLDER}.csv"
else:
    IMAGE_FOLDER = []
    IMAGE_FILES = "<results>/find_images/files.csv"

# The samples stay when their images are deleted, so a download's budget has to hold them too.
SAMPLE_VOXELS = expected_voxels(SOURCE, CONFIG.make_samples, CONFIG.train_model.budget)
SAMPLE_MB = stored_mb(SOURCE, SAMPLE_VOXELS) if SERIES_RULE else 0

SHARD_SHARE = share_among(SOURCE.concurrent_shards)
# A streamed shard holds its `image_share` from its download until its samples are
# made. The share is briefly free between two of its jobs, so later jobs have a higher priority.
IMAGE_SHARE = SHARD_SHARE if SOURCE.is_streamed else 0

# ---- Experiments and their runs ----

# On a workstation, only as many jobs with this share run at once as it has GPUs.
NUM_GPUS = count_gpus()
GPU_SHARE = share_among(NUM_GPUS)
# The resources of a rule that trains or applies a network.
ON_GPU = {"gpu_share": GPU_SHARE, **SITE.gpu_resources()}
# Only on a cluster is there a limit on the jobs, `nodes`, besides one on the cores.
if workflow.resource_settings.nodes or workflow.remote_exec or "slurm_partition" in SITE.defaults:
    RESOURCES = JobResources(STUDY, None, int(SITE.defaults.get("gpus_per_job", 0)))
else:
    RESOURCES = JobResources(STUDY, workflow.resource_settings.cores or 1, NUM_GPUS)
EXPERIMENTS = RUNS.experiments
SEGMENTATIONS = RUNS.segmentations
SCORES_MASKS = bool(RUNS.scored_runs("{run}"))
OTHER_TASKS = [name for name in RUNS.scored if name not in SEGMENTATIONS]
BASELINES = [name for name in EXPERIMENTS if RUNS.settings_of(name).method != "network"]
FINAL_MODELS = STUDY.final_models()
ACCESS_LOG = resolve("<results>/freeze_plan/test_set_accesses")

# The inputs of write_report. An extension's rules add their own.
REPORT_TABLES = []
REPORT_DOCUMENTS = []
# What the target `all` also makes.
EXTENSION_TARGETS = []
