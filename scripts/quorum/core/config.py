"""The configuration: its schema, data source and experiments, and which source owns `results/`.

Snakemake loads this with the Snakefile, so it only imports the standard library, yaml and
jsonschema.
"""

import json
import secrets
from pathlib import Path

from quorum.core.annotation_settings import expanded_path
from quorum.core.errors import InputError, reading
from quorum.core.files import sha256_text, write_text
from quorum.core.plugs import DATA_SETS, NETWORKS, TASKS, loaded_by_name
from quorum.core.schema import SCHEMAS, check_against, check_name, load_yaml, merge, read_typed
from quorum.core.sweeps import OWN_KEYS, sweep_points

ROOT = Path(__file__).resolve().parents[3]
EXPERIMENTS = ROOT / "config" / "experiments"
PLAN = ROOT / "config" / "analysis_plan.yaml"
# Defaults for folders of images; they override config.yaml, and the command line overrides them.
FOLDER_DEFAULTS = "config/folder.yaml"
AUTO = "auto"
SERIES_RULES = {"phantom": "simulate_images", "local": "find_images"}
SERIES_RULES |= dict.fromkeys(("idc", "tcia"), "download_images")


def type_config(config: dict):
    """Convert values from the command line to the types in the schema, in place."""
    config.update(read_typed(config, load_yaml(SCHEMAS / "config.schema.yaml")))


def validate_config(config: dict):
    """Check the configuration and all its experiments against their schemas."""
    schema = load_yaml(SCHEMAS / "config.schema.yaml")
    check_against(config, schema, "the configuration")
    DATA_SETS.complete(config["source"], schema["properties"]["source"]["properties"])
    for name in experiment_names(config):
        settings = experiment_settings(config, name)
        schema_of_block = schema["properties"]["train_model"]
        check_against(settings, schema_of_block, f"config/experiments/{name}.yaml")
        seeds_of(config, name)
        loaded_by_name(settings)
        TASKS.complete(settings["task"])
        if settings["method"] == "network":
            NETWORKS.complete(settings["network"], ("name", "dimensions"))
    check_together(config)


def check_together(config: dict):
    """Check what a schema can't: values that depend on each other."""
    num_folds = config["split_patients"]["num_folds"]
    if folds := [fold for fold in config["run_folds"] if fold >= num_folds]:
        raise InputError(
            f"run_folds is {folds}",
            f"folds from 0 to {num_folds - 1}",
            "correct run_folds, or raise split_patients.num_folds",
        )
    check_native(config)
    check_test_set(config)
    cohort = config["select_nodules"]
    for noun in ("annotations", "diameter_mm"):
        low, high = f"min_{noun}", f"max_{noun}"
        if None not in (cohort[low], cohort[high]) and cohort[low] > cohort[high]:
            raise InputError(
                f"select_nodules.{low} is {cohort[low]} and select_nodules.{high} {cohort[high]}",
                "a lower bound that doesn't exceed the upper one",
                "correct one of them",
            )
    cube = config["make_samples"]["shape_vox"]
    for name in experiment_names(config) if cube else ():
        crop = experiment_settings(config, name)["crop_vox"]
        if AUTO not in crop and any(inner > outer for inner, outer in zip(crop, cube, strict=True)):
            raise InputError(
                f"the experiment {name!r} has crop_vox {crop}, but a cube is only {cube} (z, y, x)",
                "a crop that fits into the cube",
                "reduce train_model.crop_vox, or increase make_samples.shape_vox",
            )


def check_native(config: dict):
    """Raise an InputError if nnU-Net needs images that are deleted once their cubes are made."""
    wants = config["train_nnunet"]["schedules"] and "native" in config["train_nnunet"]["inputs"]
    source = config["source"]
    if wants and source["kind"] != "local" and not source["keep_dicom"]:
        raise InputError(
            "train_nnunet.inputs includes native, but images are deleted once their cubes are made",
            "images that are kept",
            "set source.keep_dicom: true, or use inputs: [cubes]",
        )


def check_test_set(config: dict):
    """Raise an InputError if nodules' test set would be used without the network it is for."""
    is_opened = config["compare_with_readers"]["opens_test_set"]
    if not is_opened or config["source"]["kind"] not in DATA_SETS.aliases:
        return
    settings = {name: experiment_settings(config, name) for name in experiment_names(config)}
    names = [name for name, one in settings.items() if one["task"]["name"] == "segmentation"]
    planned = load_yaml(PLAN)["network"]
    if names and planned not in names:
        raise InputError(
            f"the analysis plan gives the verdict on the test set to {planned}, which isn't run",
            f"one of the experiments {', '.join(names)}",
            "name it as `network` in config/analysis_plan.yaml, before the test set is used",
        )


def read_experiment(name: str) -> dict:
    """Return the content of `config/experiments/<name>.yaml`; for a sweep's point, the sweep's."""
    stem = name.partition("~")[0]
    known = sorted(path.stem for path in EXPERIMENTS.glob("*.yaml"))
    fix = f"correct the name, or create config/experiments/{stem}.yaml"
    check_name(stem, known, "experiment", fix)
    return load_yaml(EXPERIMENTS / f"{stem}.yaml") or {}


def experiment_names(config: dict) -> list:
    """Return the experiments in the configuration, with sweeps expanded to their points."""
    names = []
    for name in config["experiments"]:
        content = read_experiment(name)
        names += [name] if "~" in name else sweep_points(name, content)
    return list(dict.fromkeys(names))


def seeds_of(config: dict, name: str) -> list:
    """Return an experiment's own seeds, or else the configuration's."""
    content = read_experiment(name)
    if "seeds" not in content:
        return config["seeds"]
    schema = load_yaml(SCHEMAS / "config.schema.yaml")["properties"]["seeds"]
    origin = f"config/experiments/{name.partition('~')[0]}.yaml, seeds,"
    check_against(content["seeds"], schema, origin)
    return content["seeds"]


def experiment_diff(name: str) -> dict:
    """Return an experiment's changes to the block `train_model`: from its file and sweep point."""
    content, stem = read_experiment(name), name.partition("~")[0]
    points = sweep_points(stem, content)
    # Without a point, a sweep's name stands for the settings that all its points share.
    if name != stem:
        fix = f"name a point of the sweep in config/experiments/{stem}.yaml, or {stem} for all"
        check_name(name, sorted(points), "experiment", fix)
    return merge({k: v for k, v in content.items() if k not in OWN_KEYS}, points.get(name, {}))


def experiment_settings(config: dict, name: str) -> dict:
    """Return the block `train_model` with the experiment's changes applied."""
    base, diff = config["train_model"], experiment_diff(name)
    other = diff.get("network", {}).get("name", base["network"].get("name"))
    if other != base["network"].get("name"):  # no keys of the default one are kept
        base = {**base, "network": {}}
    return merge(base, diff)


def final_models(config: dict) -> list:
    """Return the paths of the runs after the last fold, which learn from all patients."""
    run = f"fold{config['split_patients']['num_folds']}_seed{config['seeds'][0]}"
    folder = fill_in_path(config, "<results>/train_model")
    return [f"{folder}/{name}/{run}/model.pt" for name in config["final_models"]]


def source_settings(config: dict) -> dict:
    """Return the source with its expanded root, and the rule that supplies its series, if any."""
    source = config["source"]
    if source["kind"] == "local" and not source["root"]:
        raise InputError(
            "source.kind is local but source.root is empty",
            "the folder of your image files",
            "set it: --config 'source={root: /path/to/folder}'",
        )
    # Phantoms and downloads have no root: their tables use paths inside the results folder.
    root = expanded_path(source["root"], "source.root")
    return {**source, "root": root or "", "rule": series_rule(source)}


def collection_of(source: dict) -> str | None:
    """Return the entry in config/datasets.yaml of a source that is downloaded, or None."""
    if source["root"] or source["kind"] in SERIES_RULES:
        return None
    return source.get("collection") or DATA_SETS.keys(source["kind"], "COLLECTION") or None


def series_rule(source: dict) -> str | None:
    """Return the rule that supplies a source's DICOM series; None for files read directly."""
    rule = "download_images" if collection_of(source) else None
    return SERIES_RULES.get(source["kind"], rule)


def has_auto(value) -> bool:
    """Return whether a setting, or one inside it, is `auto`: chosen from the images."""
    if isinstance(value, dict):
        # Compilation and precision are chosen by the machine that trains.
        return any(has_auto(inner) for key, inner in value.items() if key != "speed")
    return value == AUTO


def is_streamed(source: dict) -> bool:
    """Return whether a shard's images are deleted once its cubes are made, to save disk space."""
    return series_rule(source) == "download_images" and not source["keep_dicom"]


def shards_at_once(config: dict) -> int:
    """Return how many shards' images may be on the disk at a time: all, unless streamed."""
    source, num_shards = config["source"], config["plan_shards"]["num_shards"]
    return source["concurrent_shards"] if is_streamed(source) else num_shards


def fill_in_path(config: dict, path: str) -> str:
    """Return a path with `<results>` and other path variables filled in from `pathvars`."""
    pathvars = config["pathvars"]
    for _ in range(len(pathvars) + 1):
        for name, value in pathvars.items():
            path = path.replace(f"<{name}>", value)
    if any(f"<{name}>" in path for name in pathvars):
        raise InputError(
            f"the path variables refer to each other in a circle ({pathvars})",
            "paths",
            "correct the block pathvars",
        )
    return path


def quoted(value):
    """Return settings for pages that quote them: of a path on this machine, only the last part."""
    if isinstance(value, dict):
        return {key: quoted(one) for key, one in value.items() if key != "pathvars"}
    if isinstance(value, list):
        return [quoted(one) for one in value]
    is_here = isinstance(value, str) and value.startswith(("/", "~"))
    return Path(value).name if is_here else value


def results_owner(config: dict) -> dict:
    """Return what identifies a results folder's source: its kind, root and list of volumes."""
    return {key: config["source"][key] for key in ("kind", "root", "volumes")}


def refuse_other_results(config: dict):
    """Raise an InputError if the results folder was made from another source."""
    marker = Path(fill_in_path(config, "<results>/source.json"))
    if not marker.is_file():
        return
    expected = "the source that the folder's results were made from"
    fix = f"remove {marker} if the source is the same, otherwise move the folder away"
    with reading(marker, expected, fix, ValueError):
        owner, ours = json.loads(marker.read_text()), results_owner(config)
    patient, number = owner.pop("patient", None), owner.pop("number", None)
    if number and not history_of(number, marker).is_file():
        raise InputError(
            f"the folder {marker.parent} was moved or copied here without the folder .snakemake, "
            "which knows the settings that each file was made with",
            "both, or neither",
            "copy .snakemake too, or choose another folder: --config 'pathvars={results: other}'",
        )
    if patient and not config["source"].get("patient"):
        raise InputError(
            f"earlier runs found patients by {patient} in the names of {marker.parent}'s images, "
            "but this run counts each image as a patient",
            "the same in every run, so that no patient is in both training and test data",
            f"add --config 'source={{patient: {patient}}}', or remove {marker}",
        )
    if owner != ours:
        raise InputError(
            f"the folder {marker.parent} contains results of the source {owner}, "
            f"but this run uses {ours}",
            "one results folder per source",
            "move that folder away, or choose another: --config 'pathvars={results: other}'",
        )


def claim_results(config: dict):
    """Record which source the results folder belongs to, and how patients are found in names.

    Its number tells a moved or copied folder, whose history Snakemake doesn't know.
    """
    owner = results_owner(config)
    if patient := config["source"].get("patient"):
        owner["patient"] = patient
    marker = Path(fill_in_path(config, "<results>/source.json"))
    earlier = json.loads(marker.read_text()) if marker.is_file() else {}
    owner["number"] = earlier.get("number") or secrets.token_hex(8)
    write_text(marker, json.dumps(owner, indent=1) + "\n")
    history_of(owner["number"], marker).touch()


def history_of(number: str, marker: Path) -> Path:
    """Return the file that shows that .snakemake has the history of a results folder."""
    return Path(".snakemake", f"results_{sha256_text(f'{number} {marker}')[:16]}")
