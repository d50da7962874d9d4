"""Trained models as the networks of `quorum.inference`. Their export traces the same modules."""

from collections.abc import Iterator, Sequence
from typing import Any

import numpy as np
import torch
from torch import Tensor

from quorum.core.array_backend import DeviceArray
from quorum.core.arrays import FloatArray
from quorum.inference.description import ModelDescription
from quorum.inference.networks import Networks
from quorum.learning.training.devices import choose_device
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.precision import choose_speed, has_fast_bf16
from quorum.results.prediction.graphs import RunGraph
from quorum.results.prediction.torch_backend import TorchBackend


def load_networks[ModelT: ModelDescription](
    graph: type[RunGraph[ModelT]], models: Sequence[TrainedModel]
) -> tuple[ModelT, Networks]:
    """Return the description of some runs of an experiment, and their graphs on the device."""
    description = graph.describe(models)
    return description, TorchNetworks(
        [graph(model, description, choose_device()) for model in models]
    )


class TorchNetworks(Networks):
    """Graphs on this machine's device, in their `gpu_precision` or, on the CPU, in fp32."""

    has_heat_maps = True

    def __init__(self, graphs: Sequence[RunGraph[Any]]) -> None:
        self._graphs = graphs
        self._device = choose_device()
        self.backend = TorchBackend(self._device)
        self.batch_size = min(graph.batch_size_in(self.backend.gpu_bytes) for graph in graphs)
        precision = graphs[0].gpu_precision if self._device.type == "cuda" else "fp32"
        if precision == "bf16" and not has_fast_bf16(self._device.type):
            precision = "fp32"
        config = graphs[0].run.settings.speed.replace(precision=precision)
        self._speed = choose_speed(config, self._device.type)

    def predict(self, crops: DeviceArray) -> Iterator[Tensor]:
        """Yield each run's probabilities. An array is copied to the device once."""
        inputs = crops if isinstance(crops, Tensor) else self.backend.from_numpy(crops)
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
