"""Without gradients, the compact U-Net's head works in slabs."""

import pytest
import torch

from quorum.learning.networks.compact_unet.model import CompactUNet


@pytest.mark.parametrize("has_coarse_head", [False, True])
@pytest.mark.parametrize("shape", [(20, 64, 64), (200, 200)])
def test_a_crop_of_several_slabs_gets_the_same_logits(shape, has_coarse_head):
    strides = [(2,) * len(shape)] * 2
    network = CompactUNet([4, 8], 1, 3, strides, has_coarse_head=has_coarse_head).eval()
    images = torch.randn(2, 1, *shape)
    expected = network(images)
    with torch.no_grad():
        torch.testing.assert_close(network(images), expected)
