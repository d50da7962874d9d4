"""What a network learned, as images: its first layer's weights, and images that it draws."""

import numpy as np
import torch

from quorum.prediction.predict import fitted_network

NUM_UNITS = 64
# ASSUME: kernels of 3 x 3 pixels are too small to be looked at (choice).
MIN_SIDE_PX = 5
NUM_IMAGES = 32


def learned_tables(model: dict) -> dict:
    """Return the rows of first_layer and drawn_images by name, where the network has any."""
    run, tables = {key: model[key] for key in ("experiment", "data_kind")}, {}
    for unit, one in enumerate(kernels(model)[:NUM_UNITS]):
        row = {"unit": unit, "weights": one.ravel().round(5).tolist()}
        size = {"num_rows": one.shape[0], "num_columns": one.shape[1]}
        tables.setdefault("first_layer", []).append(run | row | size)
    network = fitted_network(model)
    if hasattr(network, "draw_images") and model["settings"]["crop_vox"][0] == 1:
        with torch.inference_mode():
            images = network.draw_images(NUM_IMAGES)
        for number, one in enumerate(images):
            pixels = one.reshape(model["num_channels"], -1).mean(0).double().numpy()
            row = {"subject": "generated", "number": number, "pixels": pixels.round(4).tolist()}
            size = dict.fromkeys(("num_rows", "num_columns"), round(len(pixels) ** 0.5))
            tables.setdefault("drawn_images", []).append(run | row | size)
    return tables


def kernels(model: dict) -> np.ndarray:
    """Return the first layer's weights, (unit, y, x); empty if they would show nothing.

    Dense layers on pixels see the whole image, convolutions a few pixels. Channels are averaged,
    and of kernels in 3D, the middle slice is returned.
    """
    grid, num_channels = model["settings"]["network"].get("grid"), model["num_channels"]
    layers = (one for one in model.get("weights", {}).values() if one.ndim > 1)
    found = np.asarray(next(layers, np.zeros((0, 0))), np.float32)
    if grid and found.ndim == 2 and found.shape[1] == num_channels * grid**2:
        found = found.reshape(len(found), num_channels, grid, grid)
    if found.ndim < 4 or found.shape[-1] < MIN_SIDE_PX:
        return np.zeros((0, 1, 1))
    found = found.mean(1)
    return found[:, found.shape[1] // 2] if found.ndim == 4 else found
