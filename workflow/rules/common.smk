# The names that several files of rules share. Input functions are in scripts/quorum/jobs/inputs.
from quorum.agreement.consensus import method_module
from quorum.config.sweeps import EXPERIMENT_NAME
from quorum.core.errors import one_line_errors
from quorum.core.paths import PROJECT, THEME
from quorum.jobs.gpus import count_gpus
from quorum.jobs.hooks import load_site, records_input
from quorum.jobs.inputs.data import DataInputs
from quorum.jobs.inputs.label_checks import LabelCheckInputs
from quorum.jobs.inputs.paths import config_file, one_of, optional_path
from quorum.jobs.inputs.resources import JobResources
from quorum.jobs.inputs.rounds import RoundInputs
from quorum.jobs.inputs.runs import RunInputs
from quorum.jobs.params import (
    as_flags,
    file_flags,
    files_digest,
    per_attempt,
    python,
    scripts_beside,
    share_among,
    step_code,
    untracked,
    untracked_flags,
)
from quorum.learning.planning.costs import expected_voxels
from quorum.results.report.folders import REPORT_TEMPLATES

CONFIG = STUDY.config
SITE = load_site(workflow)
DATA = DataInputs(STUDY)
RUNS = RunInputs(STUDY)
CHECK = LabelCheckInputs(STUDY)
ROUNDS = RoundInputs(STUDY, RUNS)

# Every rule has these params:
#   scripts=SCRIPTS         the folder `scripts`; Snakemake's linter allows no constant in `shell`
#   files=file_flags        a flag for each named input and output: `--shards a.h5 --out-model b.pt`
#   code=step_code(...)     a digest of the script and of all that it uses, so that an edit reruns it
# Like `code`, any param that `shell` doesn't use is there to rerun its rule when it changes.
SCRIPTS = scripts_beside(PROJECT / "Snakefile")

# Snakemake fills in <results> in inputs and outputs by itself. In params, this does.
resolve = CONFIG.pathvars.resolve

# An input of each rule that needs no other rule. It repeats all jobs if .snakemake was deleted.
RECORDS = records_input(workflow, STUDY)

# Any job may be repeated: the expensive ones first ask the store (scripts/quorum/core/store.py).
SAVED_SHARDS = resolve("<results>/saved_shards")
SAVED_MODELS = resolve("<results>/saved_models")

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

SHARD_FILES = DATA.all_shards("<results>/make_samples/{shard}.h5")
CONSENSUS_FILES = DATA.all_shards("<results>/build_consensus/{shard}.h5")
CONSENSUS_MODULE = method_module(CONFIG.consensus)
COHORT_TABLES = {name: f"<results>/{path}" for name, path in SOURCE.cohort_tables.items()}
SAMPLE_VOXELS = expected_voxels(SOURCE, CONFIG.make_samples, CONFIG.train_model.budget)

if COLLECTION:
    SERIES_INDEX = f"<results>/list_dataset/{COLLECTION}.csv"
else:
    SERIES_INDEX = "<results>/list_series/series.csv"

# One shard's images, if a rule writes them.
if SERIES_RULE in ("simulate_images", "download_images"):
    IMAGE_FOLDER = f"<results>/{SERIES_RULE}/{{shard}}"
else:
    IMAGE_FOLDER = []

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
BASELINES = [name for name in EXPERIMENTS if RUNS.settings_of(name).method != "network"]
FINAL_MODELS = STUDY.final_models()
ACCESS_LOG = resolve("<results>/freeze_plan/test_set_accesses")

# The inputs of write_report. An extension's rules add their own.
REPORT_TABLES = []
REPORT_DOCUMENTS = []
# What the target `all` also makes.
EXTENSION_TARGETS = []


wildcard_constraints:
    shard=r"shard\d{2,4}",
    dataset=r"[a-z0-9_]+",
    paper=r"\w+",
    experiment=EXPERIMENT_NAME,
    fold=r"\d+",
    seed=r"\d+",
