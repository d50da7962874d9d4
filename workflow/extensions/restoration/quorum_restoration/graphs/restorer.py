"""The graph that restores."""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.graphs import GRAPHS, RunGraph
from quorum_restoration.description import RestorerDescription
from quorum_restoration.tasks.image_to_image.restorer import scales_of, unstandardize
from quorum_restoration.tasks.image_to_image.task import TargetCalibration


@GRAPHS.register
class RestorerGraph(RunGraph[RestorerDescription]):
    """A run that turns crops into their targets."""

    @staticmethod
    def describe(models: Sequence[TrainedModel]) -> RestorerDescription:
        """Return the description of some runs, with the mean of their targets' scales."""
        calibrations = [model.calibration_as(TargetCalibration) for model in models]
        common = describe_runs([model.run for model in models]).replace(whole_image_sizes=None)
        means = np.mean([each.scales for each in calibrations], axis=0).tolist()
        scales = tuple((offset, gain) for offset, gain in means)
        return RestorerDescription(
            **dict(common),
            target_units=calibrations[0].units,
            target_scales=None if calibrations[0].is_same_contrast else scales,
            target_exposures=calibrations[0].exposures,
        )

    def forward(self, crops: Tensor) -> Tensor:
        """Return the targets (batch, channel, z, y, x), on the scale of the samples."""
        restored: Tensor = self.network(self.network_inputs(crops))
        return restored

    def example_images(self) -> list[Tensor]:
        """Return noise with an image's usual values, which fill only a small part of the window."""
        shape = (2, 1, self.run.num_channels, *self.run.settings.crop_vox)
        noise = torch.rand(shape, generator=torch.Generator().manual_seed(0))
        return list(unstandardize(noise, scales_of([each.unit for each in self.run.channels])))
