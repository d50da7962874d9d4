"""The detector gives the same heat map with 2D convolutions."""

import numpy as np
import onnx
import onnxruntime
import torch

from quorum.learning.training.model_files import load_model, pretrained_path
from quorum.results.export.onnx import trace_onnx
from quorum_ct_reader.export.sliced_detector import declare_equal_shapes, slice_detectors


def test_the_sliced_graph_gives_the_logits_of_the_3d_network_at_any_size():
    network = torch.nn.Sequential(load_model(pretrained_path("detection")).load_network().features)
    generator = torch.Generator().manual_seed(0)
    shapes = [(32, 16, 16), (16, 4, 12), (48, 12, 20)]
    images = [torch.randn(1, 1, *shape, generator=generator) for shape in shapes]
    with torch.no_grad():
        expected = [network(image) for image in images]

    slice_detectors(network)
    model = onnx.load_from_string(trace_onnx(network, images[0], has_dynamic_size=True))
    declare_equal_shapes(model.graph)

    assert model.graph.value_info, "the sums were found by their names"
    session = onnxruntime.InferenceSession(model.SerializeToString())
    for image, logits in zip(images, expected, strict=True):
        np.testing.assert_allclose(
            session.run(None, {"image": image.numpy()})[0], logits, atol=1e-3
        )
