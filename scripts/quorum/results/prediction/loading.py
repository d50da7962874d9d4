"""Make a trained model ready to run on this machine."""

from typing import NamedTuple

import torch

from quorum.config.task import ImageLevelTaskConfig
from quorum.data.samples.shards import SampleSet
from quorum.learning.training.added_inputs import add_clinical
from quorum.learning.training.crops import check_size
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.precision import Predict, choose_speed


class LoadedNetwork(NamedTuple):
    """A trained network in evaluation mode."""

    predict: Predict
    """From inputs on `device` to float32 logits."""
    device: torch.device


def load_predictor(model: TrainedModel, precision: str = "fp32") -> LoadedNetwork:
    """Load a model's network onto this machine's device.

    Args:
        model: A network's model.
        precision: As in `SpeedConfig`. In bf16, a scan's findings would depend on the machine.
    """
    device = choose_device()
    network = model.load_network(device)
    speed = choose_speed(model.settings.speed.replace(precision=precision), device.type, network)
    return LoadedNetwork(speed.predictor(network), device)


def load_predictor_for(model: TrainedModel, samples: SampleSet) -> LoadedNetwork:
    """Load a model's network, to apply it to a study's samples.

    It runs in the precision of its experiment. A task with one label per image runs in fp32, as in
    `quorum predict`, because rounding changes the class of borderline images.

    The clinical data that it uses are added to `samples`, and so to every store made of them later.

    Raises:
        InputError: If its crop is larger than the samples.
    """
    check_size(model.settings, samples)
    add_clinical(samples, model.run.clinical)
    if isinstance(model.settings.task, ImageLevelTaskConfig):
        return load_predictor(model, "fp32")
    return load_predictor(model, model.settings.speed.precision)
