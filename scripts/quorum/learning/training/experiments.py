"""Make an experiment ready for training."""

from quorum.agreement.consensus import MAJORITY
from quorum.config.experiment import Experiment
from quorum.config.training import TrainingConfig
from quorum.config.types import Consensus
from quorum.core.errors import InputError
from quorum.learning.networks.custom import CustomNetworkConfig
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.planning.inheriting import inherit_plan, inherit_windows
from quorum.learning.planning.planner import make_plan
from quorum.learning.training.strategy import strategy_of

_TARGET_MEANINGS = {
    "soft": "the share of the readers who labelled each voxel",
    "random_reader": "the mask of a random reader",
    "per_reader": "each reader's mask",
}


def complete_experiment(
    experiment: Experiment, fingerprint: Fingerprint | None = None, base: Experiment | None = None
) -> Experiment:
    """Return an experiment without `auto`, whose network fits its crops.

    Args:
        experiment: As a study defines it.
        fingerprint: What is known of the samples; only needed if a setting is `auto`.
        base: The complete experiment that its `recipe_of` names, if any.

    Raises:
        InputError: If the settings contradict each other, or need a fingerprint and have none.
    """
    # A strategy must see which settings are `auto`.
    if strategy := strategy_of(experiment.settings):
        strategy.check(experiment.settings)
    if fingerprint:
        if experiment.inherited_channels:
            experiment = inherit_windows(experiment, fingerprint)
        experiment.settings.check_channels(fingerprint.num_channels)
    settings = experiment.settings
    if settings.auto or base:
        if fingerprint is None:
            raise InputError(
                f"the experiment has auto for {', '.join(settings.auto)}, so Quorum must choose "
                "these settings from a summary of your data, but no fingerprint (the file with "
                "that summary) was given",
                "the file check_samples/fingerprint.yaml from the results folder",
                "pass that file as --fingerprint, or give these settings values in the "
                "experiment's file",
            )
        draft = Draft(settings, fingerprint)
        if recipe := experiment.recipe:
            if base is None:
                what = (
                    "the experiment copies its network and hyperparameters from "
                    f"{recipe.experiment} (with `recipe_of`), but the file with the settings "
                    f"chosen for {recipe.experiment} wasn't given"
                )
                raise InputError(
                    what,
                    f"the file plan_experiment/{recipe.experiment}.yaml from the results folder",
                    "pass that file as --recipe",
                )
            inherit_plan(draft, recipe, base.settings)
        settings, plan = make_plan(draft.settings, fingerprint, experiment.consensus)
        plan = plan.replace(choices=(*draft.choices, *plan.choices), auto=experiment.settings.auto)
        experiment = experiment.replace(plan=plan)
    network = settings.network_for(settings.crop_vox)
    settings = settings.replace(network=network)
    has_activation = isinstance(network, CustomNetworkConfig) and network.returns_probabilities
    if has_activation and settings.speed.precision == "auto":
        # In bf16, a sigmoid is exactly 1 from a logit of about 6 on, and then has no gradient.
        settings = settings.replace(speed=settings.speed.replace(precision="fp32"))
    if settings.has_label_map_loss and settings.target == "soft":
        # The loss would round a soft target to the majority, and give ties to the first label.
        settings = settings.replace(target="consensus")
    settings.check()
    note = experiment.target_note or _describe_target(settings, experiment.consensus)
    return experiment.replace(settings=settings, target_note=note)


def _describe_target(settings: TrainingConfig, consensus: Consensus) -> str:
    """Return the `target_note`. A network that learns from all readers suits their majority."""
    is_segmenter = settings.method == "network" and settings.task.predicts_masks
    if not is_segmenter or settings.target == "consensus" or consensus == MAJORITY:
        return ""
    learned = f"{_TARGET_MEANINGS[settings.target]} (`target: {settings.target}`)"
    return f"learned {learned}, but was scored against the consensus `{consensus}`"
