"""From a scan's lungs to its masses: the network's inputs, and its map."""

from collections.abc import Callable

import torch
from torch import Tensor
from torch.nn import functional

from quorum.config.training import TrainingConfig
from quorum.core.arrays import FloatArray
from quorum.learning.training.augmentation import normalize

COARSENING = 2
"""How many times as long as the scan's voxels those of the network are."""
NUM_WINDOWS = 2
"""The network sees the image in the experiment's window, and in one for the lungs."""


# Bone and metal would outweigh all else in a mean over voxels.
_CLIPPED_HU = (-1000.0, 600.0)
_LUNG_WINDOW_HU = (-1000.0, -100.0)


def coarsen(image_hu: Tensor) -> Tensor:
    """Return float32 images (batch, 1, z, y, x) [HU] on the network's grid, with halved sides."""
    return functional.avg_pool3d(image_hu.clamp(*_CLIPPED_HU), COARSENING)


def in_windows(image_hu: Tensor, intensity_window: tuple[float, float]) -> Tensor:
    """Return images (batch, 1, z, y, x) [HU] as the network's inputs: (batch, 2, z, y, x)."""
    windows = (intensity_window, _LUNG_WINDOW_HU)
    return torch.cat([normalize(image_hu.clone(), window) for window in windows], dim=1)


def predict_masses(
    predict: Callable[[Tensor], Tensor], image_hu: Tensor, intensity_window: tuple[float, float]
) -> Tensor:
    """Return each voxel's probability of being in a mass.

    It is the mean over the image and its mirror image, with left and right swapped. This whole
    function is exported as one ONNX graph.

    Args:
        predict: The network, from inputs to logits.
        image_hu: float32 (1, 1, z, y, x), as is the result; sides are multiples of `side_divisor`.
        intensity_window: That of the network's experiment.
    """
    inputs = in_windows(coarsen(image_hu), intensity_window)
    probabilities = predict(torch.cat([inputs, inputs.flip(-1)])).sigmoid()
    mean = (probabilities[:1] + probabilities[1:].flip(-1)) / 2
    return functional.interpolate(mean, scale_factor=float(COARSENING), mode="trilinear")


def side_divisor(settings: TrainingConfig) -> int:
    """Return what the sides of an image must be multiples of for `predict_masses` [voxels]."""
    return COARSENING * settings.network.crop_divisors()[0]


def mass_map(
    predict: Callable[[Tensor], Tensor], image_hu: Tensor, settings: TrainingConfig
) -> FloatArray:
    """Return the result of `predict_masses` for an image (z, y, x) of any size, in its shape."""
    depth, height, width = image_hu.shape
    divisor = side_divisor(settings)
    # Each side grows at its end to the next multiple of `divisor`; `pad` takes x first.
    padding = [0, -width % divisor, 0, -height % divisor, 0, -depth % divisor]
    padded = functional.pad(image_hu[None, None].float(), padding, mode="replicate")
    with torch.inference_mode():
        probability = predict_masses(predict, padded, settings.first_window)
    return probability[0, 0, :depth, :height, :width].cpu().numpy()
