"""An experiment's settings, as its plan, its models and their records store them."""

from collections.abc import Mapping
from typing import Any

from quorum.core.formats import EXPERIMENT_FORMAT, VERSION_KEY

_FORMER_TARGETS = ("majority", "staple", "reader1")
"""Release 3.0 had these as values of `target`. They are values of `consensus`."""

# Release 3.1 gave these names to other code. The former code is in `networks` and `tasks` here.
_REPLACED_IN_3_1 = {
    "network": ("bixnas", "mctrans", "normalized_inputs", "prob_unet", "transfuse", "xprotonet"),
    "task": ("prototypes",),
}


def migrate_experiment(content: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of today's `Experiment`, given those of any version.

    Raises:
        InputError: If a later release wrote them.
    """
    version = EXPERIMENT_FORMAT.checked_version(content.get(VERSION_KEY), "the experiment")
    experiment = dict(content)
    # Code builds experiments too, without a version, and from settings that are parsed already.
    if version == 1 and isinstance(content.get("settings"), Mapping):
        experiment = _from_version_1(experiment)
    if version <= 2 and "plan" in content and isinstance(content.get("settings"), Mapping):
        experiment = _from_version_2(experiment)
    return experiment | {VERSION_KEY: EXPERIMENT_FORMAT.version}


def _from_version_1(experiment: dict[str, Any]) -> dict[str, Any]:
    """Releases up to 3.1 wrote version 1, each with its own keys."""
    settings = dict(experiment["settings"])
    # 2.1 had this setting, which never changed a model.
    settings.pop("repetition", None)

    # A file has all of its release's keys, and `target_note` came with 3.1.
    if "plan" in experiment and "target_note" not in experiment:
        for key, names in _REPLACED_IN_3_1.items():
            block = settings.get(key)
            if isinstance(block, Mapping) and block.get("name") in names:
                settings[key] = {**block, "name": f"{block['name']}_3_0"}

    network = settings.get("network")
    if (
        "plan" in experiment
        and isinstance(network, Mapping)
        and network.get("name") == "dinov2_probe"
    ):
        settings["network"] = {"has_lesion_map": False, **network}

    if (target := settings.get("target")) in _FORMER_TARGETS:
        settings["target"] = "consensus"
        if target != (consensus := experiment.get("consensus")):
            note = f"learned the target `{target}`, but was scored against the consensus"
            experiment = experiment | {"target_note": f"{note} `{consensus}`"}
    return experiment | {"settings": settings}


def _from_version_2(experiment: dict[str, Any]) -> dict[str, Any]:
    """Up to release 3.3, every generator predicted the velocity."""
    settings = experiment["settings"]
    task = settings.get("task")
    if not isinstance(task, Mapping) or task.get("name") not in ("generation", "adversarial"):
        return experiment
    return experiment | {"settings": {**settings, "task": {"predicts": "velocity", **task}}}
