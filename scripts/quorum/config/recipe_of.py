"""`recipe_of`: the settings that an experiment inherits from another one, before planning."""

from quorum.config.experiment import Experiment, Recipe
from quorum.config.planned import AUTO, AUTO_KEYS
from quorum.config.sweeps import nest_dotted_keys
from quorum.config.training import TrainingConfig, selects_other_plugin
from quorum.core.errors import InputError
from quorum.core.yaml_files import Block, flatten, merge

_STEP_KEYS = (
    "max_steps",
    "schedule.warmup_steps",
    "validate_every_steps",
    "checkpoint_every_steps",
)
# If an experiment has its own value of a setting, the planner chooses these anew.
_DEPENDENT_KEYS = {
    "budget": _STEP_KEYS,
    "max_steps": _STEP_KEYS,
    "crop_vox": ("training_crop_vox", "max_shift_vox"),
    "training_crop_vox": ("max_shift_vox",),
    "optimizer.name": ("optimizer.learning_rate", "optimizer.weight_decay"),
}


def inherit_recipe(base: Experiment, name: str, changes: Block, origin: str) -> Experiment:
    """Return the experiment `name`, which has the settings of `base` and its own `changes`.

    What is `auto` in `base` stays so, until `quorum.learning.planning.inheriting` fills it in.

    Raises:
        InputError: If a setting is wrong, or the two don't train networks for the same task.
    """
    inherited = TrainingConfig.parse(_inherited_values(base.settings, changes), origin)
    settings = inherited.with_changes(changes, origin)
    both = (base.settings, settings)
    are_trained = all(each.method == "network" and not each.is_linear_probe for each in both)
    if not are_trained or settings.task.family != base.settings.task.family:
        raise InputError(
            f"{origin} can't use the recipe of {base.name} (its network and hyperparameters), as "
            "its line `recipe_of` asks",
            "two experiments that both train a network, and for the same task, such as "
            "segmentation",
            "name such an experiment in `recipe_of`, or remove that line",
        )
    own_keys = {*changes, *flatten(changes)}
    dependent_keys = {key for own in own_keys for key in _DEPENDENT_KEYS.get(own, ())}
    keys = [key for key in AUTO_KEYS if key not in own_keys | dependent_keys]
    return base.replace(
        name=name,
        settings=settings,
        changes=base.changes | changes,
        recipe=Recipe(experiment=base.name, keys=tuple(keys)),
    )


def _inherited_values(base: TrainingConfig, changes: Block) -> Block:
    # The defaults are written out, or else a network's own recipe would replace them.
    values = merge(base.model_dump(mode="json", exclude={"auto", "network"}), base.as_written())
    if changes.get("budget"):
        values = merge(values, nest_dotted_keys(dict.fromkeys(_STEP_KEYS, AUTO)))
    has_other_optimizer = selects_other_plugin(changes.get("optimizer"), base.optimizer)
    if has_other_optimizer and "optimizer.name" not in base.auto:
        del values["optimizer"]
    if "start_from.weights" in flatten(changes):
        del values["start_from"]["sha256"]
    return values
