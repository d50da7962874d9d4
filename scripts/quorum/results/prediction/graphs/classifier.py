"""The graph that classifies."""

import numpy as np
import torch
from torch import Tensor

from quorum.core.arrays import FloatArray
from quorum.inference.description import ClassifierDescription, ModelDescription
from quorum.learning.networks import HasClassMap
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.classification.task import ClassificationTask, pool_logits
from quorum.learning.training.devices import CPU
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.describing import (
    describe_classifier,
)
from quorum.results.prediction.explanations.heat_maps import ClassMap, grad_cam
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
        logits = pool_logits(self.network(self.network_inputs(crops))).cpu()
        return self._task.probability_tensor(logits, torch.tensor(self._class_weights)).float()

    def class_maps(self, crops: Tensor) -> Tensor | None:
        """Return the class activation maps (batch, output, z, y, x), if the network has such."""
        if not isinstance(self.network, HasClassMap):
            return None
        return self.network.class_map(self.network_inputs(crops))

    def heat_map(self, crop: Tensor, output: int) -> FloatArray | None:
        """Return one crop's class activation map (z, y, x) or, if there is none, Grad-CAM."""
        with torch.no_grad():
            maps = self.class_maps(crop)
        if maps is not None:
            return maps[0, output].numpy(force=True)
        inputs = self.network_inputs(crop)
        return grad_cam(ClassMap(self.network, output), inputs, np.ones(inputs.shape[2:], bool))
