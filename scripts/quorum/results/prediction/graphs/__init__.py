"""Graphs: a trained run from raw crops to its output. Each is a plugin, named like its inferer.

Prediction with torch calls them, and the export to ONNX traces them.
"""

from collections.abc import Sequence
from itertools import cycle
from typing import Any, ClassVar, Literal

import torch
from torch import Tensor, nn

from quorum.config.types import list_windows
from quorum.core.arrays import FloatArray
from quorum.core.registry import Registry
from quorum.inference.description import ModelDescription
from quorum.learning.networks import count_inputs
from quorum.learning.training.augmentation import normalize
from quorum.learning.training.devices import CPU
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.run_spec import CategoricalColumn


class RunGraph[ModelT: ModelDescription](nn.Module):
    """One run, from crops of `NetworkImage.crop` (batch, channel, z, y, x) to its output.

    Args:
        model: The run.
        ensemble: It numbers the categories of the clinical data.
        device: Where its `network` is.
    """

    batch_size = 1
    """The most crops that it takes at once."""
    gpu_precision: ClassVar[Literal["fp32", "bf16", "fp16"]] = "fp32"
    """That of its layers on NVIDIA's GPUs. In 16 bits, rounding can change an image's class."""

    def __init__(
        self, model: TrainedModel, ensemble: ModelDescription, device: torch.device = CPU
    ) -> None:
        super().__init__()
        self.run = model.run
        self.network = model.load_network(device)
        self._categories = ensemble.clinical

    @staticmethod
    def describe(models: Sequence[TrainedModel]) -> ModelT:
        """Return all that the inferer needs to know of some runs of one experiment."""
        raise NotImplementedError

    def batch_size_in(self, gpu_bytes: int) -> int:
        """Return the most crops that it takes at once in this memory of a GPU; 0 is the CPU."""
        return self.batch_size

    def class_maps(self, crops: Tensor) -> Tensor | None:
        """Return the heat maps (batch, output, z, y, x), unless they need gradients."""
        return None

    def with_maps(self, crops: Tensor) -> tuple[Tensor, Tensor]:
        """Return the output and the `class_maps` from one pass, if it has lesion maps."""
        raise NotImplementedError

    def heat_map(self, crop: Tensor, output: int) -> FloatArray | None:
        """Return one crop's evidence (z, y, x) for a class, if there is any."""
        return None

    def example_images(self) -> list[Tensor]:
        """Return two images of noise (1, channel, z, y, x): to trace the graph, and to check it.

        If their sizes differ, the exported file takes any size.
        """
        settings = self.run.settings
        generator = torch.Generator().manual_seed(0)
        noise = torch.empty(2, 1, self.run.num_channels, *settings.crop_vox)
        for channel, window in zip(noise.unbind(2), cycle(list_windows(settings.intensity_window))):
            channel.uniform_(*window, generator=generator)
        return list(noise)

    def network_inputs(self, crops: Tensor) -> Tensor:
        """Return crops as in training: the image from -1 to 1, and the encoded clinical data."""
        settings = self.run.settings
        num_channels, window = self.run.num_channels, settings.intensity_window
        if settings.inputs == "coverage":
            num_channels, window = 1, settings.first_window
        image = normalize(crops[:, :num_channels].clone(), window)
        if not self.run.clinical and settings.inputs != "position":
            return image
        return torch.cat([image, self.with_encoded_clinical(crops)[:, num_channels:]], 1)

    def with_encoded_clinical(self, crops: Tensor) -> Tensor:
        """Return crops after `encode_clinical`, in operations that ONNX has."""
        if not self.run.clinical:
            return crops
        start = count_inputs(self.run.settings.inputs, self.run.num_channels)
        channels = [torch.ones_like(crops[:, 0])]
        for index, (name, encoding) in enumerate(self.run.clinical.items(), start):
            values = crops[:, index]
            if isinstance(encoding, CategoricalColumn):
                channels += [
                    values == self._categories[name].index(value) for value in encoding.values
                ]
            else:
                z_scores = (values - encoding.mean) / encoding.spread
                channels += [~values.isnan(), z_scores.nan_to_num()]
        encoded = torch.stack([channel.float() for channel in channels], 1)
        return torch.cat([crops[:, :start], encoded, crops[:, start + len(self.run.clinical) :]], 1)


GRAPHS: Registry[RunGraph[Any]] = Registry("graph", "quorum.results.prediction", "graphs")
