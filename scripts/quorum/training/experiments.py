"""Make an experiment ready for training. This module imports no torch."""

from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.training.auto_settings import SampleStatistics, resolve_auto
from quorum.training.strategy import strategy_of


def complete_experiment(
    experiment: Experiment, samples: SampleStatistics | None = None
) -> Experiment:
    """Return an experiment without `auto`, whose network fits its crops.

    Args:
        experiment: As a study defines it.
        samples: What is known of the samples; only needed if a setting is `auto`.

    Raises:
        InputError: If the settings contradict each other.
    """
    # A strategy must see which settings are `auto`.
    if strategy := strategy_of(experiment.settings):
        strategy.check(experiment.settings)
    settings = resolve_auto(experiment.settings, samples)
    network = settings.network.for_crop(settings.crop_vox)
    settings = settings.replace(network=network)

    network.check_inputs(settings.inputs)
    network.check_crop(settings.task.input_vox(settings.crop_vox))
    network.check_crop(settings.task.input_vox(settings.train_crop_vox))
    sides = zip(settings.train_crop_vox, settings.crop_vox, strict=True)
    if any(training_side > side for training_side, side in sides):
        raise InputError(
            f"the experiment {experiment.name} has the training crop "
            f"{list(settings.train_crop_vox)}, larger than {list(settings.crop_vox)}",
            "a training crop inside crop_vox",
            "change training_crop_vox",
        )
    return experiment.replace(settings=settings)
