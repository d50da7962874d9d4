"""Deterministic substitutes for the operations whose gradients CUDA adds up in any order."""

import pytest
import torch
from gpu_costs import counting_gpu_costs
from simulated_gpu import simulated_gpu
from torch import nn

from quorum.core.errors import InputError
from quorum.learning.training.determinism import deterministic_gradients


@pytest.fixture(autouse=True)
def deterministic_algorithms(monkeypatch):
    monkeypatch.setattr(torch, "are_deterministic_algorithms_enabled", lambda: True)


def output_and_gradient(layer, maps):
    maps = maps.clone().requires_grad_()
    output = layer(maps)
    return output.cpu(), torch.autograd.grad(output.square().sum(), maps)[0].cpu()


@pytest.mark.parametrize(
    ("layer", "sides"),
    [
        (nn.AvgPool3d((1, 2, 2)), (5, 6, 7)),
        (nn.AvgPool3d(3, stride=2, padding=1, ceil_mode=True), (5, 6, 7)),
        (nn.AvgPool3d(3, stride=1, padding=1, count_include_pad=False), (5, 6, 7)),
        (nn.AvgPool3d(2, divisor_override=3), (5, 6, 7)),
        (nn.AdaptiveAvgPool3d((2, None, 3)), (5, 6, 7)),
        (nn.AdaptiveAvgPool2d(6), (5, 7)),
    ],
    ids=str,
)
def test_a_substitute_has_torchs_output_and_gradient(layer, sides):
    maps = torch.randn(2, 3, *sides)
    expected = output_and_gradient(layer, maps)
    with simulated_gpu() as gpu, counting_gpu_costs():
        with pytest.raises(RuntimeError, match="deterministic"):
            output_and_gradient(layer, maps.to(gpu))
        with deterministic_gradients():
            actual = output_and_gradient(layer, maps.to(gpu))
    torch.testing.assert_close(actual, expected, rtol=1e-4, atol=1e-4)


def test_an_operation_without_a_substitute_is_named_with_the_setting():
    refusal = pytest.raises(InputError, match=r"adaptive_max_pool2d.*is_deterministic to false")
    with simulated_gpu() as gpu, counting_gpu_costs(), refusal, deterministic_gradients():
        output_and_gradient(nn.AdaptiveMaxPool2d(2), torch.randn(1, 1, 4, 4).to(gpu))
