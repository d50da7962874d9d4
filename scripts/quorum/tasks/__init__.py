"""Tasks, and the plans that select them.

Each file here, and each folder with a file `task.py`, is a task; its name is the task's name, as in
`task: {name: segmentation}`. It defines

    Task    a subclass of `quorum.training.task.Task`, used by the training loop
    SOURCE  publication of its method
    KEYS    optional: its own keys in the plan's `task:` block, with defaults
    MAKES   optional: `outlines`, which are predicted and scored by rules of their own; `answers`,
            which can be explained; `nodules`, which can be pasted into lungs

What the report says first of its results is a file in `headlines`.
"""

import yaml

from quorum.core.errors import InputError, reading
from quorum.core.paths import SCHEMAS
from quorum.core.plugs import NETWORKS, TASKS, loaded_by_name
from quorum.core.schema import check_against
from quorum.core.yaml_files import load_yaml
from quorum.networks import check_crop, complete_network


def make_task(plan: dict):
    """Return the task of a plan, or of a model trained with one."""
    return TASKS.load(plan["settings"]["task"]["name"]).Task(plan)


def make_plan(name: str, settings: dict, consensus) -> dict:
    """Return a complete plan, with all defaults; an InputError names a wrong setting."""
    schema = load_yaml(SCHEMAS / "config.schema.yaml")["properties"]["train_model"]
    origin = f"the experiment {name}"
    check_against(settings, schema, origin)
    loaded_by_name(settings)
    if not any(weight > 0 for weight in settings["losses"].values()):
        raise InputError(f"{origin} has no loss", "a weight above 0", "set train_model.losses")
    network = {"dimensions": 2 if settings["crop_vox"][0] == 1 else 3, **settings["network"]}
    blocks = {"network": complete_network(network), "task": TASKS.complete(settings["task"])}
    settings = {**settings, **blocks}
    needed = NETWORKS.constants(network["name"]).get("INPUTS", settings["inputs"])
    if settings["inputs"] != needed:
        raise InputError(
            f"the network {network['name']} doesn't support inputs: {settings['inputs']}",
            f"inputs: {needed}",
            "change train_model.inputs in the experiment",
        )
    crop_vox = settings["crop_vox"]
    training_vox = settings["training_crop_vox"] or crop_vox
    check_crop(settings["network"], crop_vox)
    check_crop(settings["network"], training_vox)
    if any(small > large for small, large in zip(training_vox, crop_vox, strict=True)):
        raise InputError(
            f"{origin} has the training crop {list(training_vox)}, larger than {list(crop_vox)}",
            "a training crop inside crop_vox",
            "change training_crop_vox",
        )
    return {"name": name, "consensus": consensus, "settings": settings}


def read_plan(path) -> dict:
    """Return the plan in a YAML file of plan_experiment; InputError if it isn't one."""
    expected = "a YAML file with name, settings and consensus"
    errors = (LookupError, OSError, TypeError, UnicodeDecodeError, yaml.YAMLError)
    with reading(f"the plan {path}", expected, "make it with the rule plan_experiment", errors):
        plan = load_yaml(path)
        content = [plan[key] for key in ("name", "settings", "consensus")]
    return {**make_plan(*content), "diff": plan.get("diff", {})}
