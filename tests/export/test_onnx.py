"""Each network gives the same as ONNX as in PyTorch, or is known not to be exportable."""

import numpy as np
import pytest
import torch
from network_factory import names_of_kind, network_for_crop

from quorum.export.onnx import OnnxComparison, OnnxFailure, export_onnx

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


def export_and_check(name, folder) -> OnnxComparison | OnnxFailure:
    """Export a network with random weights; check that it is equivalent, or known to fail."""
    network, num_inputs = network_for_crop(name, CROP_VOX)
    network.eval()
    path = folder / f"{name}.onnx"
    result = export_onnx(network, path, (num_inputs, *CROP_VOX), threads=1)

    if name in WITH_ADAPTIVE_POOLING:
        assert isinstance(result, OnnxFailure), name
        assert "_adaptive_avg_pool3d" in result.reason
        assert not path.exists()
        return result

    assert isinstance(result, OnnxComparison), f"{name}: {result}"
    assert path.exists()
    tolerance = largest_jump(network, num_inputs) if name in DISCONTINUOUS else MAX_DIFFERENCE
    assert result.max_difference_logit < tolerance, name
    assert result.max_difference_probability < tolerance, name
    assert result.speed_ratio > 0
    return result


def test_one_network_is_exported_and_one_with_adaptive_pooling_fails_with_the_reason(tmp_path):
    assert isinstance(export_and_check("fcn", tmp_path), OnnxComparison)
    assert isinstance(export_and_check("pspnet", tmp_path), OnnxFailure)


def test_every_network_is_exported_or_fails_for_a_known_reason(tmp_path):
    names = [*names_of_kind("segmenter"), *names_of_kind("classifier")]
    results = [export_and_check(name, tmp_path) for name in names]
    # Two programs were really compared, though classifiers can agree to the last digit.
    differs = [
        isinstance(result, OnnxComparison) and result.max_difference_logit > 0 for result in results
    ]
    assert np.mean(differs) > 0.5
