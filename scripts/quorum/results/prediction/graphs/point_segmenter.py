"""The graph that segments the crop around a point."""

import torch
from torch import Tensor

from quorum.inference.description import ModelDescription, PointSegmenterDescription
from quorum.learning.networks import count_inputs
from quorum.learning.tasks.segmentation.calibration import NoduleCalibration
from quorum.learning.tasks.segmentation.nodules import flip_sets, to_probability
from quorum.learning.training.crops import EVALUATION_BATCH_SIZE
from quorum.learning.training.devices import CPU
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.describing import (
    describe_point_segmenter,
)
from quorum.results.prediction.graphs import GRAPHS, RunGraph


@GRAPHS.register
class PointGraph(RunGraph[PointSegmenterDescription]):
    """A run that segments cubes, on a device.

    Attributes:
        flips: The axes, counted from the end, of each flip that its validation fold chose.
    """

    describe = staticmethod(describe_point_segmenter)

    def __init__(
        self, model: TrainedModel, ensemble: ModelDescription, device: torch.device = CPU
    ) -> None:
        super().__init__(model, ensemble, device)
        calibration = model.calibration_as(NoduleCalibration)
        axes = model.settings.flip_axes if calibration.operating_point().is_flipped else ()
        self.flips = [[axis for axis in (-3, -2, -1) if flip[axis]] for flip in flip_sets(axes)]
        self._temperature = calibration.temperature
        self.batch_size = EVALUATION_BATCH_SIZE // len(self.flips)

    def forward(self, crops: Tensor) -> Tensor:
        """Return the mean probability over the flips: (batch, 1, z, y, x)."""
        inputs = self.network_inputs(crops)
        logits = self.network(torch.cat([self._flipped(inputs, axes) for axes in self.flips]))
        by_flip = to_probability(logits, self._temperature).chunk(len(self.flips))
        pairs = zip(by_flip, self.flips, strict=True)
        flipped_back = [values.flip(axes) if axes else values for values, axes in pairs]
        return torch.stack(flipped_back, 1).mean(1, keepdim=True)

    def _flipped(self, inputs: Tensor, axes: list[int]) -> Tensor:
        """Return mirrored inputs, whose position is mirrored too."""
        if not axes:
            return inputs
        channels = list(inputs.flip(axes).unbind(1))
        if self.run.settings.inputs == "position":
            after_position = count_inputs("position", self.run.num_channels)
            for axis in axes:
                channels[after_position + axis] = -channels[after_position + axis]
        return torch.stack(channels, 1)
