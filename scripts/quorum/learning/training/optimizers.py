"""Optimizers, and the schedule of their learning rate."""

import math
from collections import defaultdict

import torch
from torch import Tensor, nn
from torch.optim import SGD, AdamW, Optimizer
from torch.optim.optimizer import ParamsT

from quorum.config.optimization import OptimizerConfig
from quorum.config.training import TrainingConfig
from quorum.learning.networks import HasRateFactors

# Of the iteration that brings a matrix's singular values close to 1 (Jordan 2024).
_NEWTON_SCHULZ_COEFFICIENTS = (3.4445, -4.775, 2.0315)
_NEWTON_SCHULZ_ITERATIONS = 5
# The typical root mean square of AdamW's updates, which Muon's are scaled to (Liu 2025).
_ADAMW_UPDATE_RMS = 0.2
# ASSUME: the exponent of nnU-Net (Isensee 2021, 10.1038/s41592-020-01008-z).
_POLYNOMIAL_EXPONENT = 0.9


def parameter_groups(network: nn.Module) -> list[dict[str, object]]:
    """Return a network's weights in groups, each with the `rate_factor` of its learning rate."""
    factors: dict[Tensor, float] = {}
    for module in network.modules():
        if isinstance(module, HasRateFactors):
            for layer, factor in module.rate_factors().items():
                factors |= dict.fromkeys(layer.parameters(), factor)
    groups = defaultdict(list)
    for weight in network.parameters():
        groups[factors.get(weight, 1.0)].append(weight)
    return [{"params": weights, "rate_factor": factor} for factor, weights in groups.items()]


def build_optimizer(config: OptimizerConfig, parameters: ParamsT) -> Optimizer:
    """Return the optimizer that the block `optimizer` describes, for weights or their groups."""
    if config.name == "sgd":
        return SGD(
            parameters,
            lr=config.learning_rate,
            weight_decay=config.weight_decay,
            momentum=config.momentum,
            nesterov=config.momentum > 0,
        )
    optimizer_type = Muon if config.name == "muon" else AdamW
    return optimizer_type(
        parameters, lr=config.learning_rate, betas=config.betas, weight_decay=config.weight_decay
    )


def learning_rate(settings: TrainingConfig, step: int) -> float:
    """Return the learning rate of a step (from 0): a linear warm-up, then the schedule."""
    peak = settings.optimizer.learning_rate
    warmup_steps = min(settings.schedule.warmup_steps, settings.max_steps // 2)
    if step < warmup_steps:
        return peak * (step + 1) / (warmup_steps + 1)
    share_done = (step - warmup_steps) / max(1, settings.max_steps - warmup_steps)
    if settings.schedule.name == "cosine":
        return peak * 0.5 * (1 + math.cos(math.pi * share_done))
    if settings.schedule.name == "polynomial":
        return peak * math.pow(1 - share_done, _POLYNOMIAL_EXPONENT)
    if settings.schedule.name == "inverse_time":
        return peak / (1 + settings.schedule.decay * (step - warmup_steps))
    return peak


class Muon(AdamW):
    """AdamW, but kernels take orthogonalised steps of the same length: they learn in fewer steps.

    `torch.optim.Muon` takes no convolutions, and always computes in bf16, which many CPUs only
    emulate. This one follows `torch.autocast`.

    Source: Jordan 2024, kellerjordan.github.io/posts/muon; Liu 2025 (arXiv 2502.16982).
    """

    @torch.no_grad()
    def step(self) -> None:  # type: ignore[override]
        """Update the convolutions' kernels by Muon's rule, and all other weights by AdamW's.

        A kernel moves along its orthogonalised Nesterov momentum. Its gradient is then removed.
        """
        weights = [(group, weight) for group in self.param_groups for weight in group["params"]]
        for group, weight in weights:
            momentum = group["betas"][0]
            # A convolution's weight is (out, in, z, y, x); 1 x 1 x 1 doesn't count.
            is_kernel = weight.shape[2:].numel() > 1
            if weight.grad is None or not is_kernel:
                continue
            state = self.state[weight]
            if not state:
                state.update(step=torch.zeros(()), exp_avg=torch.zeros_like(weight))
            average = state["exp_avg"].lerp_(weight.grad, 1 - momentum)
            nesterov_gradient = weight.grad.lerp(average, momentum)

            direction = _orthogonalize(nesterov_gradient.flatten(1))
            # This gives the update the root mean square that is typical of AdamW's.
            scale = _ADAMW_UPDATE_RMS * max(direction.shape) ** 0.5
            update = scale * direction.reshape(weight.shape)
            weight -= group["lr"] * (update + group["weight_decay"] * weight)
            # AdamW skips weights without a gradient.
            weight.grad = None
        super().step()


def _orthogonalize(matrix: Tensor) -> Tensor:
    """Return a matrix of the same shape and singular vectors, with singular values near 1.

    Normalising brings all singular values to at most 1. Each Newton-Schulz iteration then turns a
    singular value s into a s + b s^3 + c s^5, which moves it towards 1.
    """
    num_rows, num_columns = matrix.shape
    if num_rows > num_columns:
        # The result is the same, but the cost grows with the cube of the number of rows.
        return _orthogonalize(matrix.T).T
    a, b, c = _NEWTON_SCHULZ_COEFFICIENTS
    matrix = matrix / torch.linalg.vector_norm(matrix).clamp(min=1e-12)
    for _ in range(_NEWTON_SCHULZ_ITERATIONS):
        gram = matrix @ matrix.T
        matrix = a * matrix + (b * gram + c * gram @ gram) @ matrix
    return matrix
