"""Each network gives the same as ONNX as in PyTorch, or is known not to be exportable."""

import numpy as np
import onnxruntime
import pytest
import torch
from network_factory import names_of_kind, network_for_crop

from quorum.export.onnx import trace_onnx

pytestmark = pytest.mark.slow

# Largest difference of a logit between onnxruntime and PyTorch, from the order of float32 sums.
# highresnet's logits are largest; measured 1.7e-4.
MAX_DIFFERENCE = 1e-3
WITH_ADAPTIVE_POOLING = {"alexnet", "dense", "lenet", "pspnet"}
# Unpooling by indices is discontinuous if two voxels of a window are equal except for rounding.
DISCONTINUOUS = {"segnet"}
# Every network accepts it.
CROP_VOX = (32, 64, 64)


def largest_jump(network, num_inputs) -> float:
    """Return how much PyTorch's own logits change, plus 10 %, if the input changes by 2e-6."""
    generator = torch.Generator().manual_seed(0)
    image = torch.randn(1, num_inputs, *CROP_VOX, generator=generator)
    jumps = []
    with torch.inference_mode():
        logits = network(image)
        for _ in range(8):
            perturbed = image + 2e-6 * torch.randn(image.shape, generator=generator)
            jumps.append(float((network(perturbed) - logits).abs().max()))
    return 1.1 * max(jumps)


@pytest.mark.parametrize("name", [*names_of_kind("segmenter"), *names_of_kind("classifier")])
def test_a_network_gives_the_same_logits_as_onnx(name):
    network, num_inputs = network_for_crop(name, CROP_VOX)
    generator = torch.Generator().manual_seed(0)
    traced_image, image = torch.randn(2, 1, num_inputs, *CROP_VOX, generator=generator)
    session = onnxruntime.InferenceSession(trace_onnx(network, traced_image))
    (logits,) = session.run(None, {"image": image.numpy()})
    with torch.inference_mode():
        np.testing.assert_allclose(logits, network(image), atol=MAX_DIFFERENCE)
