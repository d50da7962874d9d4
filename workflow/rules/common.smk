# Functions and constants that the rules share. No other rule file defines functions.
import json
import os
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(workflow.basedir, "scripts")))

from quorum.core.code_digest import code_digest
from quorum.core.config import (
    EXPERIMENTS,
    collection_of,
    PLAN,
    experiment_diff,
    experiment_settings,
    fill_in_path,
    final_models,
    has_auto,
    is_streamed,
    quoted,
    seeds_of,
    shards_at_once,
)
from quorum.core.files import listing_digest
from quorum.evaluation.published_rows import nearest_experiments, published_files
from quorum.core.plugs import DATA_SETS, NETWORKS, TASKS, loaded_by_name
from quorum.core.schema import load_yaml
from quorum.jobs.flags import read_config
from quorum.jobs.steps import (
    complete_rules,
    folder_defaults,
    grows,
    joined,
    not_recorded,
    num_devices,
    num_nodes,
    open_config,
    start_run,
)

if config["source"]["kind"] == "folder":

    configfile: folder_defaults(config)


SOURCE, MARKS = open_config(config)


def making(what):
    """Return the experiments whose task makes something: `outlines`, `nodules` or `answers`."""
    tasks = {name: experiment_settings(config, name)["task"] for name in config["experiments"]}
    return [name for name, task in tasks.items() if what in TASKS.keys(task["name"], "MAKES")]


# The configuration for pages that quote it.
SETTINGS = json.dumps(quoted(config), sort_keys=True)
SHARDS = [f"shard{number:02d}" for number in range(config["plan_shards"]["num_shards"])]
SHARD_FILES = expand("<results>/make_samples/{shard}.h5", shard=SHARDS)
IS_LOCAL, IS_XML = SOURCE["kind"] == "local", MARKS["source"] == "xml"
# Samples are cut out around places, such as nodules; otherwise they are whole images.
IS_CUT_OUT = bool(config["make_samples"]["shape_vox"])
# What else the data set knows about its cohort and readers: its tables by name.
COHORT = {
    name: f"<results>/{path}" for name, path in DATA_SETS.keys(SOURCE["kind"], "COHORT").items()
}
PUBLISHED = published_files(SOURCE["kind"])
# nnU-Net's inputs and schedule, by the name of its runs in every table.
NNUNETS = {
    "nnunet_small": ("cubes", "small"),
    "nnunet": ("cubes", "own"),
    "nnunet_native_small": ("native", "small"),
    "nnunet_native": ("native", "own"),
}
# The index of one shard's image files, and their folder if one of our rules made it.
IMAGE_FOLDER = [] if IS_LOCAL or not SOURCE["rule"] else f"<results>/{SOURCE['rule']}/{{shard}}"
# The index of the series; public collections other than LIDC-IDRI have their own.
COLLECTION = collection_of(config["source"])
INDEX = f"<results>/list_{f'dataset/{COLLECTION}' if COLLECTION else 'series/series'}.csv"
IMAGE_FILES = "<results>/find_images/files.csv" if IS_LOCAL else f"{IMAGE_FOLDER}.csv"
OUTLINES = making("outlines")
# The study of the detector that joins this one's final models in a reader for new scans.
NEEDED = config["needs"].get(SOURCE["kind"])
FINAL_MODELS = final_models(config)

# Disk slots for one shard's images, held by the job that downloads them and by the jobs that use
# them. A slot is briefly free between two jobs of a shard, so later jobs get a higher `priority`:
# they become ready at that moment.
IMAGES = int(is_streamed(SOURCE))
workflow.register_resource("images", shards_at_once(config))
# Concurrent downloads, over all rules, to spare the public bucket.
workflow.register_resource("downloads", config["source"]["concurrent_shards"])

# Rules run with the interpreter that runs Snakemake, even if its environment isn't activated. A
# conda environment of `--sdm conda` still takes precedence.
os.environ.update(PATH=f"{Path(sys.executable).parent}{os.pathsep}{os.environ.get('PATH', '')}")
# Some shared file systems refuse HDF5's locks or wait for them forever. We don't need them: a
# shard is written under a temporary name and renamed once complete.
os.environ.setdefault("HDF5_USE_FILE_LOCKING", "FALSE")
# By default, a thread that waits for the others keeps its core busy. If another program needs that
# core, training takes three times as long.
os.environ.setdefault("OMP_WAIT_POLICY", "PASSIVE")
# By default, glibc hands every large array back to the system, which has to clear it for the next.
os.environ.setdefault("MALLOC_MMAP_THRESHOLD_", str(32 << 20))
os.environ.setdefault("MALLOC_TRIM_THRESHOLD_", str(256 << 20))

# Run the script named like the rule, with a flag for each name in the rule (see `command_of`).
RUN = "{params.command} > {log} 2>&1"


def whole_path(path):
    """Return a path for `params`, where Snakemake fills in wildcards but not path variables."""
    return fill_in_path(config, path)


def caption(name):
    """Return the path of a caption for Snakemake's own report."""
    return os.path.join(workflow.basedir, "workflow", "report", "captions", f"{name}.rst")


def data_digests():
    """Return digests of what samples depend on besides settings: the code and the listed files."""
    folders = [] if SOURCE["rule"] else [SOURCE["root"], SOURCE.get("generated")]
    return [
        code_digest(DATA_SETS.module_name(SOURCE["kind"])),
        *(listing_digest(folder) for folder in folders if folder),
    ]


def shard_plan(wildcards):
    """Return one shard's samples; the checkpoint prevents reruns if they haven't changed."""
    checkpoints.plan_shards.get()
    return f"<results>/plan_shards/{wildcards.shard}.parquet"


def cubes_width(wildcards):
    """Return the width of the cubes [mm], or nothing if the images are kept: these are whole."""
    if config["source"]["keep_dicom"]:
        return ""
    shape_vox, spacing_mm = (config["make_samples"][key] for key in ("shape_vox", "spacing_mm"))
    return max(side * mm for side, mm in zip(shape_vox, spacing_mm))


def unless_kept(path):
    """Mark a large folder as temporary, unless the config keeps it."""
    return path if config["source"]["keep_dicom"] else temp(path)


def all_shards(pattern):
    """Return one path per shard."""
    return expand(pattern, shard=SHARDS, allow_missing=True)


def all_runs(pattern, names=None):
    """Return one path per run (experiment, fold, seed); by default of those that make outlines."""
    runs = [
        f"{name}/fold{fold}_seed{seed}"
        for name in (OUTLINES if names is None else names)
        for fold in config["run_folds"]
        for seed in seeds_of(config, name)
    ]
    return expand(pattern, run=runs)


def nnunet_runs(pattern):
    """Return one path per fold of nnU-Net, if it is enabled."""
    block = config["train_nnunet"]
    names = [n for n, (i, s) in NNUNETS.items() if i in block["inputs"] and s in block["schedules"]]
    return expand(pattern, run=expand("{name}/fold{k}_seed0", name=names, k=config["run_folds"]))


def is_native(wildcards):
    """Return whether nnU-Net trains on native images instead of cubes."""
    return NNUNETS[wildcards.nnunet][0] == "native"


def scored_runs(pattern):
    """Return one path per run, including nnU-Net's."""
    return all_runs(pattern) + nnunet_runs(pattern)


def predictions_of(wildcards):
    """Return the path of a run's probabilities; nnU-Net writes its own."""
    folder = "train_nnunet" if wildcards.experiment in NNUNETS else "predict_samples"
    return f"<results>/{folder}/{wildcards.experiment}/{wildcards.run}.h5"


def models_of(wildcards):
    """Return a run's model, or all models of an experiment for its ensemble and tables."""
    if wildcards.get("run", "ensemble") != "ensemble":
        return "<results>/train_model/{experiment}/{run}/model.pt"
    return all_runs("<results>/train_model/{run}/model.pt", [wildcards.experiment])


def num_threads(wildcards):
    """Return the threads of an experiment's jobs.

    Baselines and tiny images have little to share out. Short runs, on cubes or of a sweep, run
    side by side.
    """
    settings = experiment_settings(config, wildcards.experiment)
    is_light = settings["method"] != "network" or DATA_SETS.keys(SOURCE["kind"], "IS_TINY")
    is_short = (IS_CUT_OUT and settings["max_steps"] <= 400) or "~" in wildcards.experiment
    return 1 if is_light or is_short else 2


def settings_json(wildcards):
    """Return the experiment's settings as JSON: the train_model block with its changes."""
    return json.dumps(experiment_settings(config, wildcards.experiment), sort_keys=True)


def images_grid(wildcards):
    """Return the table of the images' size and intensities, if the experiment has `auto` settings."""
    is_open = has_auto(experiment_settings(config, wildcards.experiment))
    return "<results>/check_samples/grid.csv" if is_open else []


def diff_json(wildcards):
    """Return the experiment's changes to the train_model block as JSON."""
    return json.dumps(experiment_diff(wildcards.experiment), sort_keys=True)


def position_slices(wildcards):
    """Return the table of slices if the experiment uses the crop's position as an input."""
    settings = experiment_settings(config, wildcards.experiment)
    return "<results>/list_series/slices.parquet" if settings["inputs"] == "position" else []


def starting_model(wildcards):
    """Return the model of the same fold and seed that a run starts from, if any."""
    settings = experiment_settings(config, wildcards.experiment)
    kind, _, name = (settings["start_from"]["weights"] or "").partition(":")
    if kind != "experiment":
        return []
    return f"<results>/train_model/{name}/fold{wildcards.fold}_seed{wildcards.seed}/model.pt"


def plugs_code(wildcards):
    """Return the code digest of the experiment's network and task; others don't trigger a rerun."""
    return code_digest(*loaded_by_name(experiment_settings(config, wildcards.experiment)))


def frozen_plan(wildcards):
    """Return the frozen analysis plan, which predictions on the test set need."""
    return "<results>/freeze_plan/plan.json" if wildcards.run == "ensemble" else []


def planned_look(wildcards):
    """Return the scores of the network in the analysis plan, which sees the test set first."""
    planned, run = load_yaml(PLAN)["network"], getattr(wildcards, "run", None)
    is_test = run == "ensemble" if run else opened_plan(wildcards)
    if not is_test or planned not in OUTLINES or wildcards.experiment == planned:
        return []
    return f"<results>/score_predictions/{planned}/ensemble.csv"


def opened_plan(wildcards):
    """Return the frozen analysis plan if an experiment is to be scored on the test set.

    Not if its task needs predicted outlines: these cover the held-out folds.
    """
    is_opened = config["compare_with_readers"]["opens_test_set"]
    return "<results>/freeze_plan/plan.json" if is_opened and not outlines_seen(wildcards) else []


def task_tables():
    """Return one folder of tables per experiment that makes no outlines."""
    names = [name for name in config["experiments"] if name not in OUTLINES]
    return expand("<results>/score_experiment/{experiment}", experiment=names)


def encoders():
    """Return the experiments whose convolutions learn without labels, if there are several."""
    names = []
    for name in config["experiments"]:
        network = NETWORKS.constants(experiment_settings(config, name)["network"]["name"])
        if "IS_ENCODER" in network and "channels" in network["KEYS"]:
            names.append(name)
    return names if len(names) > 1 else []


def attacked():
    """Return one table per network of what it gives away, if one of them was trained privately."""
    settings = {name: experiment_settings(config, name) for name in OUTLINES}
    is_wanted = any(one["privacy"]["epsilon"] for one in settings.values())
    names = [n for n, one in settings.items() if is_wanted and one["method"] == "network"]
    return expand("<results>/infer_membership/{experiment}.csv", experiment=names)


def painted_volumes():
    """Return one folder of generated nodules per run that learned to make them."""
    return all_runs("<results>/paint_nodules/{run}", making("nodules"))


def explanations(suffix):
    """Return one path per run of a network that can be explained, if any method is chosen."""
    if not config["explain_predictions"]["methods"]:
        return []
    # The maps are of crops, not of whole images.
    names = [*(OUTLINES if IS_CUT_OUT else []), *making("answers")]
    names = [n for n in names if experiment_settings(config, n)["method"] == "network"]
    return all_runs(f"<results>/explain_predictions/{{run}}.{suffix}", names)


def outlines(wildcards):
    """Return a run's segmentations, if that is its task."""
    is_drawn = wildcards.experiment in OUTLINES
    return "<results>/predict_samples/{experiment}/fold{fold}_seed{seed}.h5" if is_drawn else []


def outlines_seen(wildcards):
    """Return the segmentations of another experiment that the task uses as input, if any."""
    name = experiment_settings(config, wildcards.experiment)["task"].get("outlines")
    return all_runs("<results>/predict_samples/{run}.h5", [name] if name else [])


def judges(wildcards):
    """Return the models of the experiment that judges what the network makes, if any."""
    name = experiment_settings(config, wildcards.experiment)["task"].get("judge")
    return all_runs("<results>/train_model/{run}/model.pt", [name] if name else [])


def rater(wildcards):
    """Return another study's model that rates nodules, if the task names one."""
    return experiment_settings(config, wildcards.experiment)["task"].get("rater") or []


def paper_runs(pattern):
    """Return the runs to compare with papers: the config's, or for `reproduced` all named ones."""

    def paths(wildcards):
        is_all = wildcards.papers == "reproduced"
        return all_runs(pattern, nearest_experiments(PUBLISHED) if is_all else OUTLINES)

    return paths


def papers_table(wildcards):
    """Return the comparison with papers: the one with all papers if requested or already made."""
    reproduced = "<results>/compare_papers/reproduced.csv"
    is_wanted = "reproduce_papers" in workflow.dag_settings.targets
    if is_wanted or Path(whole_path(reproduced)).is_file():
        return reproduced
    return "<results>/compare_papers/papers.csv"


def reader_models(wildcards):
    """Return the final models of the study that `make run` runs first, and of this one."""
    return [*final_models(read_config(["--configfile", NEEDED])), *FINAL_MODELS]


def remove_leftovers():
    """Remove images left by a run that was killed after making samples but before cleaning up."""
    if not IMAGE_FOLDER or config["source"]["keep_dicom"]:
        return
    for shard in SHARDS:
        images = Path(whole_path(f"<results>/{SOURCE['rule']}/{shard}"))
        if images.is_dir() and Path(whole_path(f"<results>/make_samples/{shard}.h5")).is_file():
            shutil.rmtree(images)
