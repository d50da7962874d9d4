"""The heat maps of a detector and of its baseline."""

import math
from collections.abc import Callable, Sequence

import numpy as np
import torch
from scipy import ndimage
from torch import Tensor

from quorum.config.network import NetworkConfig
from quorum.core.arrays import Array, FloatArray

# ASSUME: the blob detector looks for radii from 2 to 12 mm.
_BLOB_RADII_MM = (2.0, 3.0, 4.5, 7.0, 12.0)
# ASSUME: its second Gaussian is 1.6 times as wide (Marr and Hildreth 1980,
# doi 10.1098/rspb.1980.0020).
_BLOB_SIGMA_RATIO = 1.6
# From air to water.
_BLOB_WINDOW_HU = (-1000, 0)


def heat_map(
    predict: Callable[[Tensor], Tensor], inputs: Tensor, network: NetworkConfig
) -> FloatArray:
    """Return a detector's probabilities in a scan: float32 (z, y, x), coarser by `output_stride`.

    Args:
        predict: The network, from inputs to logits.
        inputs: The normalised scan, of any size: (1, channels, z, y, x).
        network: The network's settings.
    """
    divisor = network.crop_divisors()[0]
    depth, height, width = inputs.shape[2:]
    # Each side grows at its end to the next multiple of `divisor`; `pad` takes x first.
    padding = [0, -width % divisor, 0, -height % divisor, 0, -depth % divisor]
    with torch.inference_mode():
        logits = predict(torch.nn.functional.pad(inputs, padding, mode="replicate"))
    z, y, x = (math.ceil(side / network.output_stride) for side in inputs.shape[2:])
    return logits[0, 0, :z, :y, :x].sigmoid().cpu().numpy()


def blob_map(image_hu: Array, spacing_mm: Sequence[float]) -> FloatArray:
    """Return the baseline's heat map: float32 (z, y, x), from 0 to 1.

    It is the strongest difference of Gaussians over all sizes, and learns nothing.
    """
    low_hu, high_hu = _BLOB_WINDOW_HU
    density = (np.clip(image_hu, low_hu, high_hu) - low_hu) / np.float32(high_hu - low_hu)
    strongest = np.zeros(density.shape, np.float32)
    for radius_mm in _BLOB_RADII_MM:
        # A ball responds most at this sigma.
        sigma_vox = radius_mm / np.sqrt(3) / np.array(spacing_mm)
        narrow = ndimage.gaussian_filter(density, sigma_vox, truncate=3)
        wide = ndimage.gaussian_filter(density, sigma_vox * _BLOB_SIGMA_RATIO, truncate=3)
        np.maximum(strongest, narrow - wide, out=strongest)
    return strongest
