"""The graph that segments whole images."""

import torch
from torch import Tensor

from quorum.inference.description import ModelDescription, SegmenterDescription
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.tasks.segmentation.whole_images import crops_per_batch, structure_probabilities
from quorum.learning.training.devices import CPU
from quorum.learning.training.model_files import TrainedModel
from quorum.results.prediction.describing import (
    describe_segmenter,
)
from quorum.results.prediction.graphs import GRAPHS, RunGraph

# A batch's largest layer, its copies and the skip connections, in float32.
_BYTES_PER_BATCH_VALUE = 32
# ASSUME: four crops of 128^3 voxels keep any GPU busy (choice).
_MAX_GPU_BATCH_VALUES = 1 << 28


@GRAPHS.register
class SegmenterGraph(RunGraph[SegmenterDescription]):
    """A run that segments whole images, on a device."""

    describe = staticmethod(describe_segmenter)
    gpu_precision = "fp32"

    def __init__(
        self, model: TrainedModel, ensemble: ModelDescription, device: torch.device = CPU
    ) -> None:
        super().__init__(model, ensemble, device)
        calibration = model.calibration_as(WholeImageCalibration)
        is_flipped = calibration.is_flipped or model.run.legend.object_kind
        axes = model.settings.flip_axes if is_flipped else ()
        self._flip_dims = ["zyx".index(axis) - 3 for axis in axes]
        self.batch_size = crops_per_batch(model.settings.crop_vox, model.run.num_labels)

    def batch_size_in(self, gpu_bytes: int) -> int:
        """Return as many crops as fit into this memory of a GPU; 0 is the CPU."""
        if not gpu_bytes:
            return self.batch_size
        max_values = min(gpu_bytes // _BYTES_PER_BATCH_VALUE, _MAX_GPU_BATCH_VALUES)
        return crops_per_batch(self.run.settings.crop_vox, self.run.num_labels, max_values)

    def forward(self, crops: Tensor) -> Tensor:
        """Return the `structure_probabilities` (batch, label, z, y, x).

        They are the mean with those of the crop flipped along all axes that training flips, unless
        the calibration turns that off. See "A flip in prediction" in docs/explanations/trials.md.
        """
        inputs = self.network_inputs(crops)
        probabilities = structure_probabilities(self.network(inputs), self.run)
        if not self._flip_dims:
            return probabilities
        flipped = structure_probabilities(self.network(inputs.flip(self._flip_dims)), self.run)
        return (probabilities + flipped.flip(self._flip_dims)) / 2
