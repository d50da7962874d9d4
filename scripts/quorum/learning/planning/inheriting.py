"""`recipe_of`: take over what the planner has chosen for another experiment."""

from quorum.config.experiment import Recipe
from quorum.config.task import ImageLevelTaskConfig
from quorum.config.training import PretrainedConfig, TrainingConfig, selects_other_plugin
from quorum.core.yaml_files import flatten, merge
from quorum.learning.planning.draft import Draft


def inherit_plan(draft: Draft, recipe: Recipe, base: TrainingConfig) -> None:
    """Give a recipe's open settings their values in `base`, the planned settings that it names."""
    values = base.to_dict() | flatten(base.to_dict())
    inherited = {key: values[key] for key in recipe.keys if key in values}
    network = draft.settings.network
    is_same_network = "network" in inherited
    is_same_class = is_same_network or not selects_other_plugin(network.to_dict(), base.network)
    if is_same_class and not is_same_network and not draft.is_open("network"):
        adjusted = merge(values["network"], draft.settings.as_written()["network"])
        draft.settings = draft.settings.with_changes({"network": adjusted}, "the plan")

    if "crop_vox" in inherited and draft.is_open("crop_vox"):
        if isinstance(base.task, ImageLevelTaskConfig):
            task = draft.settings.task.replace(downsampling=base.task.downsampling)
            draft.settings = draft.settings.replace(task=task)
        elif not (is_same_class or draft.data.are_cubes):
            draft.choose(
                {"crop_vox": draft.given_crop_vox or base.train_crop_vox},
                "it predicts on the crop that it trains on, as its layers may depend on the size",
            )

    weights = inherited.pop("start_from.weights", None)
    draft.choose(inherited, f"the recipe of {recipe.experiment}")
    if not weights or base.start_from.study:
        return
    if is_same_class and _has_same_size(draft, base):
        draft.choose({"start_from.weights": weights}, f"those of {recipe.experiment} fit")
        start = draft.settings.start_from.replace(sha256=base.start_from.sha256)
    else:
        draft.choose({"start_from.weights": None}, f"those of {recipe.experiment} don't fit")
        start = PretrainedConfig(weights=None)
    draft.settings = draft.settings.replace(start_from=start)


def _has_same_size(draft: Draft, base: TrainingConfig) -> bool:
    crop_vox = draft.given_crop_vox or base.train_crop_vox
    own = draft.cost_of(draft.settings.network.for_crop(crop_vox), crop_vox)
    return own.num_weights == draft.cost_of(base.network, base.train_crop_vox).num_weights
