"""Detection: where in a whole scan are the nodules?"""

from typing import Literal, Self

from pydantic import NonNegativeInt, model_validator

from quorum.config.augmentation import AugmentationKind
from quorum.config.network import NetworkConfig
from quorum.config.task import CHEST_READER, TASKS, TaskConfig
from quorum.core.errors import InputError
from quorum.learning.networks.two_stage_detector import TwoStageDetectorConfig


@TASKS.register
class DetectionConfig(TaskConfig):
    """Find the nodules in whole scans, and score them by LUNA16's rules."""

    name: str = "detection"
    stage: Literal[1, 2] = 1
    """Which stage of a `two_stage_detector` learns. The second has its own augmentation."""
    varies_crops: bool = False
    """Whether crops are rotated and stretched, and vary in density, sharpness and noise."""
    screened_crops: NonNegativeInt = 0
    """Number of further crops of the lungs in which each step looks for false positives."""
    mined_crops: NonNegativeInt = 0
    """How many of these join the batch: those with the most confident false positives.

    Source: online hard example mining, Shrivastava 2016, arXiv 1604.03540.
    """

    source = (
        "Zhou 2019, Objects as Points (arXiv 1904.07850); Li 2020 (arXiv 2006.04388) for the loss"
    )
    network_kind = "detector"
    inferer = CHEST_READER

    def check_training(self, network: NetworkConfig, weights: str | None, batch_size: int) -> None:
        """Refuse a second stage if the network has none, or its first one isn't trained."""
        has_two_stages = isinstance(network, TwoStageDetectorConfig)
        if self.stage == 2 and not (has_two_stages and weights):
            raise InputError(
                "you asked to train the detector's second stage (task.stage is 2), but gave it "
                "no trained first stage to start from, or chose a network that has only one stage",
                "`network.name: two_stage_detector`, and a trained first stage (local_detector) "
                "in start_from.weights",
                "copy the bundled file two_stage_detector.yaml from config/experiments, which "
                "has these settings, and edit your copy",
            )

    def required_fields(self) -> tuple[str, ...]:
        """Return the boxes around the nodules."""
        return ("nodules",)

    def augmentation_kinds(self) -> frozenset[AugmentationKind]:
        """Return no shift, as it places its crops itself, and no warp, which boxes don't follow."""
        if self.stage == 2:
            return frozenset({"flip", "intensity"})
        return frozenset({"flip", "hiding", "intensity", "degradation"})

    def code_module(self) -> str:
        """Return the dotted name of the module that trains the stage."""
        return f"{__name__}.second_stage" if self.stage == 2 else super().code_module()

    @model_validator(mode="after")
    def _require_crops_to_mine(self) -> Self:
        if self.mined_crops > self.screened_crops:
            raise ValueError(
                "mined_crops is larger than screened_crops, but the crops with the worst false "
                "positives (mined_crops) are picked from the screened ones"
            )
        return self
