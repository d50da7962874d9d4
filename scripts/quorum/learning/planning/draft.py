"""A plan while it is being made."""

import math
from collections.abc import Mapping
from typing import cast

import numpy as np
from pydantic import JsonValue

from quorum.agreement.consensus import MAJORITY
from quorum.config.experiment import Choice
from quorum.config.network import NetworkConfig
from quorum.config.planned import AUTO_KEYS, FULL_BUDGET, GPU_BUDGET
from quorum.config.sweeps import nest_dotted_keys
from quorum.config.training import TrainingConfig
from quorum.config.types import Consensus, Shape
from quorum.learning.networks import count_inputs
from quorum.learning.planning.costs import (
    MAX_CACHED_VALUES,
    WORK_PER_BUDGET,
    NetworkCost,
    count_cost,
    loss_bytes,
)
from quorum.learning.planning.fingerprint import Fingerprint


class Draft:
    """An experiment's settings, in which the planner fills in those that are `auto`, one by one.

    A setting that the user gave is never changed, and later choices build on it.

    Attributes:
        settings: The settings so far. Those that are still `auto` hold their defaults.
        data: The training cases.
        max_crop_voxels: A limit on the network's input, if a larger one didn't fit into memory.
        consensus: The study's.
        choices: What was chosen so far, and why.
        is_short_of_steps: Whether the user's choice of network starts from random weights, and is
            too costly for the budget. It is known once the network's crops are chosen.
    """

    def __init__(
        self,
        settings: TrainingConfig,
        data: Fingerprint,
        max_crop_voxels: float = math.inf,
        consensus: Consensus = MAJORITY,
    ) -> None:
        self.settings = settings
        self.data = data
        self.max_crop_voxels = max_crop_voxels
        self.consensus = consensus
        self.choices: list[Choice] = []
        self.is_short_of_steps = False

    @property
    def budget(self) -> float:
        """The experiment's budget; 1 if it has none, but single settings are `auto`."""
        return self.settings.budget or 1.0

    @property
    def total_work(self) -> float:
        """The operations that the training may take."""
        return self.budget * WORK_PER_BUDGET

    @property
    def is_full_length(self) -> bool:
        """Whether a segmenter from scratch gets all of nnU-Net's steps, whatever they cost."""
        is_from_scratch = not self.settings.start_from.weights
        return self.budget >= FULL_BUDGET and self.settings.task.predicts_masks and is_from_scratch

    @property
    def given_crop_vox(self) -> Shape | None:
        """The size of the crops in training, if the user has set it, directly or as `crop_vox`."""
        if self.settings.training_crop_vox and not self.is_open("training_crop_vox"):
            return self.settings.training_crop_vox
        return None if self.is_open("crop_vox") else self.settings.crop_vox

    def is_open(self, key: str) -> bool:
        """Return whether a setting is still to be chosen: neither given, nor chosen earlier.

        Raises:
            KeyError: If it isn't one of `AUTO_KEYS`.
        """
        if key not in AUTO_KEYS:
            raise KeyError(f"the planner can't choose {key}, since it isn't in AUTO_KEYS")
        unsuited = self.settings.unsuited_keys(self.settings.task.augmentation_kinds())
        return key in self.settings.auto and key.partition(".")[0] not in unsuited

    def choose(self, values: Mapping[str, object], reason: str) -> None:
        """Give a value to each of these settings that `is_open`, and record the reason."""
        chosen = {key: _plain(value) for key, value in values.items() if self.is_open(key)}
        if not chosen:
            return
        self.settings = self.settings.with_changes(nest_dotted_keys(chosen), "the plan")
        self.choices.append(Choice(values=chosen, reason=reason))

    def cost_of(self, network: NetworkConfig, crop_vox: Shape) -> NetworkCost:
        """Return what a network takes for one crop (z, y, x) of this data."""
        num_inputs = count_inputs(self.settings.inputs, self.data.num_channels)
        num_outputs = self.data.num_labels if self.settings.task.predicts_masks else 1
        cost = count_cost(network, self.settings.task.input_vox(crop_vox), num_inputs, num_outputs)
        cost = cost._replace(bytes_per_output_value=loss_bytes(self.settings))
        if self.settings.activation == "softmax":
            max_cached_values = MAX_CACHED_VALUES if self.budget < GPU_BUDGET else math.inf
            return cost._replace(outputs_per_label=num_outputs, max_cached_values=max_cached_values)
        if math.prod(network.voxels_per_logit) > 1:
            num_targets = num_outputs * math.prod(crop_vox)
            return cost._replace(num_skipped_targets=num_targets - cost.num_output_values)
        return cost


def _plain(value: object) -> JsonValue:
    """Return a value as YAML holds it: with lists for tuples, and without NumPy's types."""
    if isinstance(value, Mapping):
        return {key: _plain(item) for key, item in value.items()}
    if isinstance(value, list | tuple | np.ndarray):
        return [_plain(item) for item in value]
    return cast(JsonValue, value.item() if isinstance(value, np.generic) else value)
