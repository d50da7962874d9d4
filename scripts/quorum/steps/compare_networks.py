"""The step of the rule compare_networks."""

from pathlib import Path
from typing import Annotated, NamedTuple

import torch
from torch import nn
from torch.utils.flop_counter import FlopCounterMode

from quorum.config.experiment import Experiment, ExperimentFile
from quorum.config.training import TrainingConfig
from quorum.config.types import Shape
from quorum.core.command_line import json_flag
from quorum.core.logs import log_counts, progress
from quorum.core.provenance import step
from quorum.core.tables import Row, write_table
from quorum.networks import count_inputs
from quorum.tasks.segmentation.targets import num_heads
from quorum.training.experiments import complete_experiment

_OPERATIONS_PER_MULTIPLY_ADD = 2


class NetworkSize(NamedTuple):
    """A network's learned parameters, and its multiply-adds for one crop [10^9]."""

    num_parameters: int
    multiply_adds_g: float


def _parse_settings(content: object) -> TrainingConfig:
    return TrainingConfig.parse(content, origin="train_model")


@step
def compare_networks(
    *,
    settings: Annotated[TrainingConfig, json_flag(_parse_settings)],
    experiments: list[Path],
    out_networks: Path,
) -> None:
    """List every experiment's network with its source, parameters and multiply-adds.

    Each network runs on one crop of the experiment's `crop_vox`, on torch's meta device, which
    computes only shapes. Convolutions and matrix products count; as usual, normalisation,
    activation and interpolation don't. A probabilistic network's posterior counts as parameters,
    but isn't used for inference. A detector's second stage counts for one candidate. Settings that
    are `auto` have their defaults here.

    Source: torch.utils.flop_counter.FlopCounterMode.

    Args:
        settings: The block `train_model`, which all experiments start from.
        experiments: Files of config/experiments, or of an extension's.
        out_networks: Table `networks` to write, one row per experiment or point of a sweep.

    Raises:
        InputError: If an experiment's settings are wrong.
    """
    catalogue = [
        experiment
        for path in sorted(experiments, key=lambda path: path.name)
        for experiment in _experiments_of(path, settings)
    ]
    with_network = [
        experiment for experiment in catalogue if experiment.settings.method == "network"
    ]
    rows = [_describe(experiment) for experiment in progress(with_network, "networks")]
    write_table(rows, out_networks, "networks")
    dropped = {"no network": len(catalogue) - len(with_network)}
    log_counts("experiments", came_in=len(catalogue), dropped=dropped, went_out=len(rows))


def measure_network(network: nn.Module, num_inputs: int, crop_vox: Shape) -> NetworkSize:
    """Return a network's size. This moves it to the meta device, which discards its weights."""
    crop = torch.empty(1, num_inputs, *crop_vox, device="meta")
    with FlopCounterMode(display=False) as counter:
        network.to("meta").eval()(crop)
    learned = [parameter for parameter in network.parameters() if parameter.requires_grad]
    return NetworkSize(
        num_parameters=sum(parameter.numel() for parameter in learned),
        multiply_adds_g=counter.get_total_flops() / _OPERATIONS_PER_MULTIPLY_ADD / 1e9,
    )


def _experiments_of(path: Path, base: TrainingConfig) -> list[Experiment]:
    """Return the experiment of a file, or all points of its sweep.

    `auto` is switched off, because there are no samples to choose settings from. The consensus is a
    substitute: it doesn't affect the network.
    """
    file = ExperimentFile.find(path.stem)
    experiments = []
    for name in file.experiment_names():
        settings = base.with_changes(file.changes_of(name), str(path)).replace(auto=())
        experiments.append(Experiment(name=name, consensus="majority", settings=settings))
    return experiments


def _describe(experiment: Experiment) -> Row:
    """Build an experiment's network, and return its size, cost and inputs as a row."""
    settings = complete_experiment(experiment).settings
    num_inputs = count_inputs(settings.inputs)
    network = settings.network.build(num_inputs, num_heads(settings.target))
    size = measure_network(network, num_inputs, settings.crop_vox)
    return {
        "experiment": experiment.name,
        "network": settings.network.name,
        "source": settings.network.source,
        "num_parameters": size.num_parameters,
        "multiply_adds_g": size.multiply_adds_g,
        "crop_vox": " ".join(map(str, settings.crop_vox)),
        "training_crop_vox": " ".join(map(str, settings.train_crop_vox)),
        "inputs": settings.inputs,
        "target": settings.target,
    }
