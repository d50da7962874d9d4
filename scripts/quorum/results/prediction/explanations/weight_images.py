"""What a network has learned, as images: its first layer's weights, and images it generates."""

import math
from typing import Protocol, runtime_checkable

import numpy as np
import pandas as pd
import torch

from quorum.core.arrays import FloatArray
from quorum.core.tables import Row
from quorum.learning.networks import GeneratesImages
from quorum.learning.training.model_files import TrainedModel

_MAX_UNITS = 64
# ASSUME: kernels of 3 x 3 pixels are too small to be looked at (choice).
_MIN_SIDE_PX = 5
_NUM_GENERATED_IMAGES = 32


@runtime_checkable
class _HasGrid(Protocol):
    """The settings of a network whose dense layers see `grid` pixels along each axis."""

    grid: int


def weight_image_tables(model: TrainedModel) -> dict[str, pd.DataFrame]:
    """Return the tables `first_layer` and `drawn_images` by name, as far as the network has any."""
    rows_by_table = {
        "first_layer": _first_layer_rows(model),
        "drawn_images": _generated_image_rows(model),
    }
    run_columns = {"experiment": model.run.experiment.name, "data_kind": model.run.data_kind}
    return {
        name: pd.DataFrame(rows).assign(**run_columns)
        for name, rows in rows_by_table.items()
        if rows
    }


def first_layer_kernels(model: TrainedModel) -> FloatArray:
    """Return the first layer's weights as images, (unit, y, x).

    The array is empty if the kernels are too small, or can't be arranged as images. A dense layer's
    kernel covers the whole image. Channels are averaged, and of kernels in 3D, the middle slice is
    returned.
    """
    # A dense layer's weight is (unit, input), a convolution's (unit, channel, [z,] y, x).
    layers = (weight for weight in model.weights.values() if weight.ndim > 1)
    weights = np.asarray(next(layers, np.zeros((0, 0))), np.float32)
    network = model.settings.network
    if weights.ndim == 2 and isinstance(network, _HasGrid):
        image_shape = (model.run.num_channels, network.grid, network.grid)
        if weights.shape[1] == math.prod(image_shape):
            weights = weights.reshape(len(weights), *image_shape)
    if weights.ndim < 4 or weights.shape[-1] < _MIN_SIDE_PX:
        return np.zeros((0, 1, 1))

    kernels: FloatArray = weights.mean(1)
    is_3d = kernels.ndim == 4
    return kernels[:, kernels.shape[1] // 2] if is_3d else kernels


def _first_layer_rows(model: TrainedModel) -> list[Row]:
    """Return a row per unit of the first layer, with its kernel (y, x) as a flat list."""
    return [
        {
            "unit": unit,
            "weights": kernel.ravel().round(5).tolist(),
            "num_rows": kernel.shape[0],
            "num_columns": kernel.shape[1],
        }
        for unit, kernel in enumerate(first_layer_kernels(model)[:_MAX_UNITS])
    ]


def _generated_image_rows(model: TrainedModel) -> list[Row]:
    """Return rows of the table `drawn_images`; none unless the network generates 2D images."""
    network = model.load_network()
    is_2d = model.settings.crop_vox[0] == 1
    if not is_2d or not isinstance(network, GeneratesImages):
        return []
    with torch.inference_mode():
        images = network.generate_images(_NUM_GENERATED_IMAGES)

    rows: list[Row] = []
    for number, image in enumerate(images):
        pixels = image.reshape(model.run.num_channels, -1).mean(0).double().numpy()
        side_px = math.isqrt(len(pixels))
        row: Row = {
            "subject": "generated",
            "number": number,
            "pixels": pixels.round(4).tolist(),
            "num_rows": side_px,
            "num_columns": side_px,
        }
        rows.append(row)
    return rows
