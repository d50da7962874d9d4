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
NETWORKS = {*names_of_kind("segmenter"), *names_of_kind("classifier")}
NOT_EXPORTABLE = {"alexnet", "lenet", "xprotonet"}
# Every network accepts it.
CROP_VOX = (32, 64, 64)


@pytest.mark.parametrize("name", sorted(NETWORKS - NOT_EXPORTABLE))
def test_a_network_gives_the_same_logits_as_onnx(name):
    network, num_inputs = network_for_crop(name, CROP_VOX)
    generator = torch.Generator().manual_seed(0)
    traced_image, image = torch.randn(2, 1, num_inputs, *CROP_VOX, generator=generator)
    session = onnxruntime.InferenceSession(trace_onnx(network, traced_image))
    (logits,) = session.run(None, {"image": image.numpy()})
    with torch.inference_mode():
        np.testing.assert_allclose(logits, network(image), atol=MAX_DIFFERENCE)
