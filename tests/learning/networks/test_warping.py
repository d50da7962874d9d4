"""The warp of all augmentations is SciPy's."""

import numpy as np
import pytest
import torch
from scipy import ndimage

from quorum.learning.networks.blocks.warping import affine_sources, voxel_coordinates, warp


@pytest.mark.parametrize(("shape", "crop"), [((9, 14), (6, 7)), ((5, 9, 12), (4, 7, 6))])
@pytest.mark.parametrize(("mode", "order"), [("bilinear", 1), ("nearest", 0)])
@pytest.mark.parametrize(
    ("padding", "scipy_mode"),
    [("border", "nearest"), ("zeros", "grid-constant"), ("reflection", "reflect")],
)
def test_an_affine_warp_is_scipys(shape, crop, mode, order, padding, scipy_mode):
    rng = np.random.default_rng(0)
    image = rng.random(shape)
    matrix = rng.normal(size=(len(shape), len(shape)))
    center = rng.uniform(0, shape)
    offset = center - matrix @ (np.array(crop) - 1) / 2
    expected = ndimage.affine_transform(image, matrix, offset, crop, order=order, mode=scipy_mode)

    matrices = torch.from_numpy(matrix).float()[None]
    centers = torch.from_numpy(center).float()[None]
    sources = affine_sources(voxel_coordinates(crop), matrices, centers)
    warped = warp(torch.from_numpy(image)[None, None], sources, mode=mode, padding=padding)
    np.testing.assert_allclose(warped[0, 0], expected, atol=1e-5)
