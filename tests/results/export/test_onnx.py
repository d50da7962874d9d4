"""Each network gives the same as ONNX as in PyTorch."""

import numpy as np
import onnxruntime
import pytest
import torch
from network_factory import BUNDLED_NETWORKS, build, first_output, network_for_crop, small_crop

from quorum.results.export.onnx import trace_onnx

pytestmark = pytest.mark.slow

# Largest difference of a logit between onnxruntime and PyTorch, from the order of float32 sums.
# highresnet's logits are largest; measured 1.7e-4.
MAX_DIFFERENCE = 1e-3


@pytest.mark.parametrize("name", BUNDLED_NETWORKS)
def test_a_network_gives_the_same_logits_as_onnx(name):
    crop_vox = small_crop(name)
    # After an image and a mask, its channels hold a condition, without which it can't be traced.
    num_channels = 3 if name == "inpainting_unet" else 1
    network, num_inputs = network_for_crop(name, crop_vox, num_channels=num_channels)
    assert_same_logits(network, (num_inputs, *crop_vox))


@pytest.mark.parametrize("name", ["alexnet", "lenet", "xprotonet"])
def test_a_classifier_of_photographs_of_an_odd_size_gives_the_same_logits(name):
    assert_same_logits(build(name, num_inputs=3, dimensions=2), (3, 1, 75, 150))


def test_pooling_to_a_grid_that_divides_no_side_is_pytorchs():
    assert_same_logits(torch.nn.Sequential(torch.nn.AdaptiveAvgPool3d(3)), (2, 2, 7, 11))


def assert_same_logits(network, shape):
    generator = torch.Generator().manual_seed(0)
    traced_image, image = torch.randn(2, 1, *shape, generator=generator)
    session = onnxruntime.InferenceSession(trace_onnx(network, traced_image))
    logits, *_ = session.run(None, {"image": image.numpy()})
    with torch.inference_mode():
        np.testing.assert_allclose(logits, first_output(network, image), atol=MAX_DIFFERENCE)
