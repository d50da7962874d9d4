"""Trained models as the networks of `quorum.inference`. Their export traces the same modules."""

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np
import torch
from torch import Tensor

from quorum.core.array_backend import ArrayBackend
from quorum.core.arrays import FloatArray
from quorum.inference.description import ModelDescription
from quorum.inference.networks import Networks
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.precision import choose_speed
from quorum.results.prediction.graphs import RunGraph


def load_networks[ModelT: ModelDescription](
    graph: type[RunGraph[ModelT]], models: Sequence[TrainedModel]
) -> tuple[ModelT, Networks]:
    """Return the description of some runs of an experiment, and their graphs on the device."""
    description = graph.describe(models)
    return description, TorchNetworks(
        [graph(model, description, choose_device()) for model in models]
    )


class TorchBackend(ArrayBackend):
    """torch's operations, on the tensors' own device."""

    def zeros_like(self, values: Tensor, shape_vox: Sequence[int]) -> Tensor:
        """Return zeros (channel, *shape_vox) whose channels are laid out as those of the values."""
        # Adding arrays of different layouts takes several times as long.
        if values.stride(0) == 1:
            return values.new_zeros((*shape_vox, len(values))).movedim(-1, 0)
        return values.new_zeros((len(values), *shape_vox))

    def add_weighted(self, total: Tensor, values: Tensor, weights: FloatArray) -> None:
        """Add values, times the weights (z, y, x) of their voxels, to a total in place."""
        total.addcmul_(values, self.to_device_of(values, weights))

    def highest(self, values: Tensor) -> FloatArray:
        """Return each channel's highest value: (channel,)."""
        return self.to_numpy(values.amax(1).amax(1).amax(1))

    def highest_by_voxel(self, values: Tensor) -> Tensor:
        """Return each voxel's highest value: (z, y, x)."""
        return values.amax(0)

    def to_device_of(self, values: Tensor, array: FloatArray) -> Tensor:
        """Return an array as a tensor on the device of some values."""
        return torch.from_numpy(array).to(values.device)

    def to_numpy(self, values: Tensor) -> FloatArray:
        """Return a tensor as an array."""
        return values.numpy(force=True)


class TorchNetworks(Networks):
    """Graphs on this machine's device. They run in fp32, or results would depend on the machine."""

    backend = TorchBackend()
    has_heat_maps = True

    def __init__(self, graphs: Sequence[RunGraph[Any]]) -> None:
        self.batch_size = min(graph.batch_size for graph in graphs)
        self._graphs = graphs
        self._device = choose_device()
        config = graphs[0].run.settings.speed.replace(precision="fp32")
        self._speed = choose_speed(config, self._device.type)

    def predict(self, crops: FloatArray) -> Iterator[Tensor]:
        """Yield each run's probabilities. The crops are copied to the device once."""
        inputs = torch.from_numpy(crops).to(self._device)
        for graph in self._graphs:
            yield torch.no_grad()(self._speed.predictor(graph))(inputs)

    @torch.no_grad()
    def predict_with_maps(self, crop: FloatArray) -> tuple[FloatArray, FloatArray]:
        """Return one crop's probabilities (run, class), and the mean maps (class, z, y, x)."""
        inputs = torch.from_numpy(crop[None]).to(self._device)
        by_run, maps = zip(*(graph.with_maps(inputs) for graph in self._graphs), strict=True)
        return torch.cat(by_run).numpy(force=True), torch.cat(maps).mean(0).numpy(force=True)

    def heat_map(self, crop: FloatArray, output: int) -> FloatArray | None:
        """Return the runs' mean heat map."""
        inputs = torch.from_numpy(crop[None]).to(self._device)
        maps = []
        for graph in self._graphs:
            run_map = graph.heat_map(inputs, output)
            if run_map is None:
                return None
            maps.append(run_map)
        mean: FloatArray = np.mean(maps, axis=0)
        return mean
