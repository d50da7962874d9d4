"""The fused optimizers beside torch's plain ones, and Muon beside the exact orthogonalisation."""

import copy

import pytest
import torch

from quorum.config.optimization import OptimizerConfig
from quorum.learning.training.optimizers import (
    Muon,
    add_weights,
    build_optimizer,
    load_state,
    parameter_groups,
    set_learning_rate,
)

NUM_STEPS = 6


def fused(config, network):
    return build_optimizer(config, parameter_groups(network))


def plain(config, network):
    options = {"lr": config.learning_rate, "weight_decay": config.weight_decay}
    if config.name == "sgd":
        options |= {"momentum": config.momentum, "nesterov": config.momentum > 0}
        return torch.optim.SGD(network.parameters(), **options)
    optimizer_type = Muon if config.name == "muon" else torch.optim.AdamW
    return optimizer_type(network.parameters(), betas=config.betas, **options)


def trained_weights(build, config, *, overflows=(), frozen_steps=0, resumed_at=None):
    """Train with fp16's scaler. A resumed run goes on with another memory layout."""
    torch.manual_seed(0)
    network = torch.nn.Sequential(torch.nn.Conv3d(2, 4, 3), torch.nn.Conv3d(4, 2, (1, 3, 3)))
    image = torch.randn(2, 2, 4, 6, 6)
    optimizer = build(config, network)
    scaler = torch.amp.GradScaler("cpu")
    for step in range(NUM_STEPS):
        if step == resumed_at:
            saved = copy.deepcopy(optimizer.state_dict())
            network.to(memory_format=torch.channels_last_3d)
            optimizer = build(config, network)
            load_state(optimizer, saved)
        network[0].requires_grad_(step >= frozen_steps)
        scaler.scale(network(image).square().mean()).backward()
        if step in overflows:
            network[1].bias.grad[0] = torch.inf
        scaler.step(optimizer)
        scaler.update()
        optimizer.zero_grad()
    return torch.cat([weight.detach().flatten() for weight in network.parameters()])


@pytest.fixture
def poisoned_memory():
    """Make `torch.empty` give NaN, so that a use of uninitialised memory shows."""
    was_deterministic = torch.are_deterministic_algorithms_enabled()
    torch.use_deterministic_algorithms(True)
    yield
    torch.use_deterministic_algorithms(was_deterministic)


@pytest.mark.usefixtures("poisoned_memory")
@pytest.mark.parametrize("resumed_at", [None, 1, 3])
@pytest.mark.parametrize("frozen_steps", [0, 2])
@pytest.mark.parametrize("overflows", [(), (0,), (0, 2)])
@pytest.mark.parametrize(
    "settings",
    [{"name": "sgd"}, {"name": "sgd", "momentum": 0}, {"name": "adamw"}, {"name": "muon"}],
    ids=["sgd", "no momentum", "adamw", "muon"],
)
def test_an_optimizer_takes_the_plain_steps_through_overflows_unfreezing_and_a_resume(
    settings, overflows, frozen_steps, resumed_at
):
    config = OptimizerConfig(learning_rate=0.01, weight_decay=0.1, **settings)
    events = {"overflows": overflows, "frozen_steps": frozen_steps}
    torch.testing.assert_close(
        trained_weights(fused, config, resumed_at=resumed_at, **events),
        trained_weights(plain, config, **events),
    )


def test_the_rate_of_added_weights_is_a_tensor_that_a_graph_can_follow():
    optimizer = fused(OptimizerConfig(), torch.nn.Linear(1, 1))
    optimizer.param_groups[0]["rate_factor"] = 0.5
    add_weights(optimizer, [torch.nn.Parameter(torch.zeros(1))])
    recorded = [group["lr"] for group in optimizer.param_groups]
    set_learning_rate(optimizer, 0.5)
    assert recorded == [0.25, 0.5]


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
