"""Read and write model.pt, and check which data and plan a model belongs to."""

import json
import pickle

import torch

from quorum.core.errors import InputError, reading
from quorum.core.files import write_whole
from quorum.core.paths import SCHEMAS
from quorum.core.plugs import NETWORKS, TASKS
from quorum.core.schema import check_against
from quorum.core.yaml_files import load_yaml

# The trained reader in the box: outline.pt, rating.pt, detection.pt, and its card.
READER = SCHEMAS.resolve().parent / "reader"
# The part of reading a scan that a model of each task does.
PARTS = {"segmentation": "outline", "rating": "rating", "detection": "detection"}
SCHEMA, SCHEMA_VERSION = "quorum-model", 6
# What torch.load raises.
DAMAGED = (OSError, RuntimeError, ValueError, EOFError, pickle.UnpicklingError)


def write_model(path, model: dict):
    """Write a trained model, whose keys are in workflow/schemas/model.schema.yaml."""
    # Given a path, torch writes its name into the file.
    with write_whole(path) as temporary, open(temporary, "wb") as stream:
        torch.save({"schema": SCHEMA, "schema_version": SCHEMA_VERSION, **model}, stream)


def read_model(path, task: str | None = "segmentation") -> dict:
    """Return a trained model that has learned this task, or any."""
    expected = f"a model.pt of train_model ({SCHEMA} version {SCHEMA_VERSION})"
    expected += f" for {task}" if task else ""
    fix = "train it again with train_model"
    with reading(f"the model {path}", expected, fix, DAMAGED):
        model = torch.load(path, weights_only=True, map_location="cpu")
    model = model if isinstance(model, dict) else {}
    found = model.get("schema"), model.get("schema_version")
    if found != (SCHEMA, SCHEMA_VERSION):
        told = "no model" if found[0] is None else f"a {found[0]} of version {found[1]}"
        raise InputError(f"{path} contains {told}", expected, fix)
    try:
        check_content(model)
    except InputError as error:
        raise InputError(f"in {path}, {error.what}", error.expected, fix) from error
    if task and model["settings"]["task"]["name"] != task:
        learned = model["settings"]["task"]["name"]
        raise InputError(f"{path} is a model for {learned}", expected, "choose another model")
    return model


def check_content(model: dict):
    """Raise an InputError for what no model of train_model has."""
    schema = load_yaml(SCHEMAS / "model.schema.yaml")
    config = load_yaml(SCHEMAS / "config.schema.yaml")["properties"]
    schema["properties"]["settings"] = config["train_model"]
    check_against(model, schema, "the model")
    try:
        for key in {*model} & {*schema["properties"]} - {"weights"}:
            json.dumps(model[key], allow_nan=False)
    except (TypeError, ValueError) as error:
        raise InputError(f"{key} holds no plain numbers", "finite ones", "train again") from error
    TASKS.complete(model["settings"]["task"])
    if "weights" not in model:
        return
    NETWORKS.complete(model["settings"]["network"], ("name", "dimensions"))
    for name, weight in model["weights"].items():
        if not torch.is_tensor(weight) or not torch.isfinite(weight).all():
            raise InputError(f"the weight {name} isn't finite", "numbers", "train it again")


def read_models(paths, plan: dict, data_kind: str, task: str = "segmentation") -> list:
    """Return the models, which must be different runs of the plan on this kind of images."""
    models = [read_model(path, task) for path in paths]
    for model in models:
        refuse_other_plan(model, plan)
        refuse_other_kind(model, data_kind)
    if len({(model["fold"], model["seed"]) for model in models}) < len(models):
        raise InputError("a run was given twice", "each run once", "correct --models")
    return models


def refuse_other_kind(model: dict, data_kind: str):
    """Raise an InputError if a model and its data mix phantoms with real images."""
    if (model["data_kind"] == "phantom") != (data_kind == "phantom"):
        raise InputError(
            f"the model was trained on {model['data_kind']} data, but these are {data_kind} data",
            "either phantoms or real images for both",
            "train on the same source: phantom weights contain shapes of held-out patients",
        )


def refuse_other_plan(model: dict, plan: dict):
    """Raise an InputError if a model was trained with another plan."""
    if model["experiment"] != plan["name"] or model["settings"] != plan["settings"]:
        theirs, ours = model["settings"], plan["settings"]
        keys = [key for key in sorted({*theirs, *ours}) if theirs.get(key) != ours.get(key)]
        raise InputError(
            f"the model was trained for the experiment {model['experiment']}, but the plan is "
            f"{plan['name']} (differences: {', '.join(keys) or 'the name'})",
            "weights of the plan's own network",
            "train this experiment, or pass the plan that belongs to the model",
        )
