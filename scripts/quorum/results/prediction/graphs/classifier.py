"""The graph that classifies."""

import torch
from torch import Tensor

from quorum.core.arrays import FloatArray
from quorum.inference.description import ClassifierDescription, ModelDescription
from quorum.learning.networks.dinov2_probe.model import LesionProbe
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import ClassificationTask, pool_logits
from quorum.learning.training.devices import CPU
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.describing import (
    describe_classifier,
)
from quorum.results.prediction.explanations.heat_maps import classifier_map, own_maps
from quorum.results.prediction.graphs import GRAPHS, RunGraph


@GRAPHS.register
class ClassifierGraph(RunGraph[ClassifierDescription]):
    """A run that classifies, on a device."""

    describe = staticmethod(describe_classifier)

    def __init__(
        self, model: TrainedModel, ensemble: ModelDescription, device: torch.device = CPU
    ) -> None:
        super().__init__(model, ensemble, device)
        task = model.create_task()
        assert isinstance(task, ClassificationTask)
        self._task = task
        self._class_weights = model.calibration_as(ClassificationCalibration).class_weights

    def network_inputs(self, crops: Tensor) -> Tensor:
        """Return crops as in training, which downsamples large ones."""
        return self._task.downsample(super().network_inputs(crops))

    def forward(self, crops: Tensor) -> Tensor:
        """Return the probabilities (batch, output) by which the run was scored, on the CPU."""
        return self._probabilities(self.network(self.network_inputs(crops)))

    def class_maps(self, crops: Tensor) -> Tensor | None:
        """Return `own_maps` of the crops, if the network gives heat maps."""
        if not self.run.settings.network.has_heat_maps:
            return None
        return own_maps(self.network, self.network_inputs(crops))

    def with_maps(self, crops: Tensor) -> tuple[Tensor, Tensor]:
        """Return a linear probe's probabilities and lesion maps, from one pass."""
        assert isinstance(self.network, LesionProbe)
        inputs = self.network_inputs(crops)
        pooled, maps = self.network.pooled_with_maps(inputs)
        return self._probabilities(self.network(inputs, pooled)), maps

    def heat_map(self, crop: Tensor, output: int) -> FloatArray | None:
        """Return one crop's `classifier_map`."""
        return classifier_map(self.network, self.network_inputs(crop), output)

    def _probabilities(self, output: Tensor) -> Tensor:
        logits = pool_logits(output).cpu()
        return self._task.probability_tensor(logits, torch.tensor(self._class_weights)).float()
