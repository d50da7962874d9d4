"""Muon's steps, beside the exact orthogonalisation of a gradient."""

import pytest
import torch

from quorum.learning.training.optimizers import Muon


@pytest.mark.parametrize("is_bf16", [False, True])
@pytest.mark.parametrize("shape", [(16, 8, 3, 3), (96, 1, 3, 3)], ids=["wide", "depthwise"])
def test_muon_moves_a_kernel_equally_far_along_each_singular_vector(shape, is_bf16):
    kernel = torch.nn.Parameter(torch.zeros(shape))
    kernel.grad = torch.randn(shape) * torch.logspace(0, -1, shape[0]).reshape(-1, 1, 1, 1)
    left, _, right = torch.linalg.svd(kernel.grad.flatten(1), full_matrices=False)
    with torch.autocast("cpu", torch.bfloat16, enabled=is_bf16):
        Muon([kernel], lr=1, weight_decay=0).step()

    step = -kernel.detach()
    assert torch.cosine_similarity(step.flatten(), (left @ right).flatten(), dim=0) > 0.97
    assert step.square().mean().sqrt() == pytest.approx(0.2, rel=0.2)
