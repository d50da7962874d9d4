"""A simulated stained section on a white slide."""

import numpy as np
from scipy import ndimage

from quorum.images.alignment.volumes import Volume
from quorum.images.geometry import Geometry

SLIDE = 245
_SIDE = 96


def section(seed: int = 0, angle: float = 0, zoom: float = 1) -> tuple[Volume, Volume]:
    """Return a section and the mask of its tumour. Those of all seeds have the same outline."""
    y, x = np.indices((_SIDE, _SIDE)) - _SIDE / 2
    stain = ndimage.gaussian_filter(np.random.default_rng(seed).normal(size=x.shape), 2.2)
    tumour = np.hypot(x - 15, y + 8) < 8
    stain = np.where(tumour, 1, 0.8 * (stain - stain.min()) / np.ptp(stain))
    darkness = (np.hypot(x / 40, y / 30) < 1) * (30 + 140 * stain)
    darkness, tumour = (
        ndimage.zoom(ndimage.rotate(1.0 * each, angle, reshape=False, order=1), zoom, order=1)
        for each in (darkness, tumour)
    )
    noise = np.random.default_rng([seed, int(angle)]).normal(0, 3, darkness.shape)
    grid = Geometry.regular((1, *darkness.shape), (1, 1, 1))
    image = (SLIDE - darkness + noise).clip(0, 255).astype(np.uint8)
    return Volume(image[None], grid), Volume(np.uint8(tumour > 0.5)[None], grid)
