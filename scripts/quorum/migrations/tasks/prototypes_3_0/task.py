"""Apply a model of version 3.0 that classifies by similarity to training samples.

The first half of its prototypes belongs to the negative class, the second to the positive one.
"""

from typing import cast

import torch
from torch import Tensor, nn

from quorum.core.tables import Row
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import ClassificationTask
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.task import AnyTask
from quorum.migrations.networks.xprotonet_3_0.model import FormerXProtoNet
from quorum.migrations.tasks.prototypes_3_0 import FormerPrototypesConfig


class FormerPrototypesCalibration(ClassificationCalibration):
    """A classifier's calibration, with the origin of its prototypes."""

    prototypes: tuple[str, ...] = ()
    """The training sample that each prototype is; none after fine-tuning, which moves them."""


class FormerPrototypesTask(ClassificationTask):
    """Classification by the network `xprotonet_3_0`."""

    evidence_table = "prototype_evidence"

    def calibration_type(self) -> type[FormerPrototypesCalibration]:
        """Return the class of a model's calibration."""
        return FormerPrototypesCalibration

    def list_evidence(self, model: TrainedModel, network: nn.Module, inputs: Tensor) -> list[Row]:
        """Return one row per prototype with its share of one crop's logit: similarity times weight.

        This implements `ListsEvidence`.
        """
        network = cast(FormerXProtoNet, network)
        sample_ids = model.calibration_as(FormerPrototypesCalibration).prototypes
        positive_class = model.run.classes[0]
        with torch.no_grad():
            similarities = network.evidence(inputs).similarities[0].tolist()
        weights = network.last.weight[0].tolist()
        rows: list[Row] = []
        for prototype, sample_id in enumerate(sample_ids):
            is_positive = prototype >= len(sample_ids) // 2
            rows.append(
                {
                    "prototype": prototype,
                    "stands_for": positive_class if is_positive else f"not {positive_class}",
                    "training_sample_id": sample_id,
                    "similarity": similarities[prototype],
                    "weight": weights[prototype],
                    "contribution": similarities[prototype] * weights[prototype],
                }
            )
        return rows


def create(run: RunSpec, config: FormerPrototypesConfig) -> AnyTask:
    """Return the task that scores a run's network."""
    return FormerPrototypesTask(run, config.label, config.cost, config.positive_class)
