"""Vary how much a training image is degraded, so that a denoiser adapts to each image's noise."""

import numpy as np
import torch
from torch import Tensor

# ASSUME: of the varied crops, this share is clean, and the others have a degradation of between
# these multiples of their own (choice).
_CLEAN_SHARE = 0.3
_STRENGTHS = (0.25, 4)


def vary_degradation(images: Tensor, targets: Tensor, share: float, seed: int) -> Tensor:
    """Return images (batch, channel, z, y, x), a share of them more or less degraded.

    A network that only sees one level of noise takes a clean image's own texture for noise.
    """
    rng = np.random.default_rng(seed)
    count = len(images)
    low, high = np.log(_STRENGTHS)
    multiples = np.exp(rng.uniform(low, high, count))
    varied = np.where(rng.random(count) < _CLEAN_SHARE, 0, multiples)
    strengths = np.where(rng.random(count) < share, varied, 1)
    return torch.lerp(targets, images, images.new_tensor(strengths).view(-1, 1, 1, 1, 1))
