"""Optimizers, and the schedule of their learning rate."""

import copy
import math
from collections import defaultdict
from typing import Any

import torch
from torch import Tensor, nn
from torch.optim import SGD, AdamW, Optimizer
from torch.optim.optimizer import StateDict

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


def parameter_groups(network: nn.Module) -> list[dict[str, Any]]:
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


def build_optimizer(config: OptimizerConfig, groups: list[dict[str, Any]]) -> Optimizer:
    """Return the optimizer that the block `optimizer` describes, for `parameter_groups`.

    It is fused, so a few kernels update all weights, and its learning rates are tensors.
    """
    weights = [weight for group in groups for weight in group["params"]]
    # On Apple's GPU, fused optimizers have never been tested.
    is_fused = all(weight.is_floating_point() and not weight.is_mps for weight in weights)
    if is_fused:
        device = weights[0].device
        groups = [
            group | {"lr": torch.full((), config.learning_rate, device=device)} for group in groups
        ]
    options: dict[str, Any] = {
        "lr": config.learning_rate,
        "weight_decay": config.weight_decay,
        "fused": is_fused or None,
    }
    if config.name == "sgd":
        return MomentumSGD(
            groups, momentum=config.momentum, nesterov=config.momentum > 0, **options
        )
    optimizer_type = Muon if config.name == "muon" else AdamW
    return optimizer_type(groups, betas=config.betas, **options)


def add_weights(optimizer: Optimizer, weights: list[nn.Parameter]) -> None:
    """Give an optimizer further weights, which don't decay, with a rate of their own."""
    rate = copy.deepcopy(optimizer.param_groups[0]["lr"])
    optimizer.add_param_group({"params": weights, "lr": rate, "weight_decay": 0.0})


def set_learning_rate(optimizer: Optimizer, rate: float) -> None:
    """Set each group's rate, with its `rate_factor`. A tensor stays, since a graph may read it."""
    for group in optimizer.param_groups:
        own_rate = rate * group.get("rate_factor", 1.0)
        if isinstance(group["lr"], Tensor):
            group["lr"].fill_(own_rate)
        else:
            group["lr"] = own_rate


def load_state(optimizer: Optimizer, saved: StateDict) -> None:
    """Restore an optimizer's momenta. Its options stay, as a run may resume on another device."""
    optimizer.load_state_dict(optimizer.state_dict() | {"state": saved["state"]})
    lay_out_state(optimizer)


def lay_out_state(optimizer: Optimizer) -> None:
    """Give each weight's momenta its memory layout, which a fused optimizer relies on."""
    for weight, state in optimizer.state.items():
        for name, values in state.items():
            if isinstance(values, Tensor) and values.ndim > 1 and values.shape == weight.shape:
                state[name] = torch.empty_like(weight).copy_(values)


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


class MomentumSGD(SGD):
    """SGD whose momenta start at zero, which gives the same steps as torch's plain SGD.

    The fused SGD only makes momenta if all weights lack them, so it fails when frozen layers join.
    It also leaves them uninitialised if fp16's scaler has it skip its first step.
    """

    def step(self) -> None:  # type: ignore[override]
        """Update the weights that have a gradient."""
        for group in self.param_groups:
            for weight in group["params"]:
                is_new = weight.grad is not None and not self.state[weight]
                if is_new and group["momentum"]:
                    self.state[weight]["momentum_buffer"] = torch.zeros_like(weight)
        super().step()


class Muon(AdamW):
    """AdamW, but kernels take orthogonalised steps of the same length: they learn in fewer steps.

    `torch.optim.Muon` takes no convolutions, and always computes in bf16, which many CPUs only
    emulate. This one follows `torch.autocast`.

    Source: Jordan 2024, kellerjordan.github.io/posts/muon; Liu 2025 (arXiv 2502.16982).
    """

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        # Otherwise, fp16's scaler would leave it to the fused AdamW to skip a step that overflowed.
        self._step_supports_amp_scaling = False

    @torch.no_grad()
    def step(self) -> None:  # type: ignore[override]
        """Update the convolutions' kernels by Muon's rule, and all other weights by AdamW's."""
        for group in self.param_groups:
            # A convolution's weight is (out, in, z, y, x); 1 x 1 x 1 doesn't count.
            kernels = [weight for weight in group["params"] if weight.shape[2:].numel() > 1]
            if kernels := [kernel for kernel in kernels if kernel.grad is not None]:
                self._update_kernels(kernels, group)
        super().step()

    def _update_kernels(self, kernels: list[Tensor], group: dict[str, Any]) -> None:
        """Move kernels along their orthogonalised Nesterov momenta, and remove their gradients."""
        for kernel in kernels:
            if not self.state[kernel]:
                self.state[kernel].update(step=torch.zeros(()), exp_avg=torch.zeros_like(kernel))
        momentum = group["betas"][0]
        averages = [self.state[kernel]["exp_avg"] for kernel in kernels]
        updates = [kernel.grad for kernel in kernels if kernel.grad is not None]
        torch._foreach_lerp_(averages, updates, 1 - momentum)
        torch._foreach_lerp_(updates, averages, momentum)
        for kernel, update in zip(kernels, updates, strict=True):
            direction = _orthogonalize(update.flatten(1))
            # This gives the update the root mean square that is typical of AdamW's.
            scale = _ADAMW_UPDATE_RMS * max(direction.shape) ** 0.5
            update.copy_(scale * direction.reshape(update.shape))
            # AdamW skips weights without a gradient.
            kernel.grad = None
        torch._foreach_add_(updates, kernels, alpha=group["weight_decay"])
        torch._foreach_mul_(updates, group["lr"])
        torch._foreach_sub_(kernels, updates)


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
        # These are b G + c G G, and then a M + (that) M, in one kernel each.
        polynomial = torch.addmm(gram, gram, gram, beta=b, alpha=c)
        matrix = torch.addmm(matrix, polynomial, matrix, beta=a)
    return matrix
