"""Check that Apple's GPU can train this very network: what works there differs by release."""

import copy
from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn.modules.batchnorm import _BatchNorm

from quorum.core.errors import InputError
from quorum.learning.training.devices import CPU
from quorum.learning.training.loop import Trainer
from quorum.learning.training.processes import one_line
from quorum.learning.training.step_sequence import Steps

# ASSUME: rounding changes a layer's gradient by far less than this share. The known faults change
# it severalfold (pytorch/pytorch#175189).
_TOLERANCE = 0.05
# A bias before a normalisation has no gradient but rounding. So a layer's gradient counts as at
# least this share of the whole network's.
_MIN_GRADIENT_SHARE = 0.001


def find_step_problem(trainer: Trainer) -> str | None:
    """Return why a GPU can't train a run's network, or None if it can.

    The run's first step must succeed there. The network's gradients for that step's batch must
    also be those on the CPU. They aren't compared if the network draws random numbers even without
    dropout, because each device draws others.

    Args:
        trainer: A trainer on the GPU that isn't needed afterwards.
    """
    try:
        inputs = _first_inputs(trainer)
        if not inputs:
            return None
        network = trainer.task.build_network(trainer.seed, trainer.device.type)
        on_gpu = _gradients(network, inputs, trainer.device)
    except (RuntimeError, TypeError, InputError) as error:
        return f"Apple's GPU fails in a step of this network: {one_line(error)}"

    random_state = torch.get_rng_state()
    on_cpu = _gradients(network, inputs, CPU)
    if not torch.equal(random_state, torch.get_rng_state()):
        return None
    whole_norm = sum(float(gradient.norm()) ** 2 for gradient in on_cpu.values()) ** 0.5
    for name, expected in on_cpu.items():
        allowed = _TOLERANCE * max(float(expected.norm()), _MIN_GRADIENT_SHARE * whole_norm)
        # This comparison is also false for NaN.
        if not (on_gpu[name] - expected).norm() <= allowed:
            return f"Apple's GPU and the CPU differ in the gradient of this network's {name}"
    return None


def _first_inputs(trainer: Trainer) -> Sequence[Tensor]:
    """Take the first step, and return the network's inputs; none if only its parts are called."""
    calls: list[Sequence[Tensor]] = []
    trainer.network.register_forward_pre_hook(lambda _, inputs: calls.append(inputs), prepend=True)
    steps = Steps(trainer.task, trainer.stores.train, trainer.seed)
    trainer.training_step(*steps[0])
    return calls[0] if calls else ()


def _gradients(
    network: nn.Module, inputs: Sequence[Tensor], device: torch.device
) -> dict[str, Tensor]:
    """Return the gradients of a network's squared outputs on a device, by weight, on the CPU."""
    network = copy.deepcopy(network).to(device)
    # Dropout is off, but batches are normalised as in training.
    for module in network.modules():
        module.training = isinstance(module, _BatchNorm)
    result = network(*(tensor.detach().to(device) for tensor in inputs))
    outputs = [result] if isinstance(result, Tensor) else result
    # Detectors give -inf wherever they have no candidate.
    losses = [output.masked_fill(output.isneginf(), 0).square().mean() for output in outputs]
    torch.stack(losses).sum().backward()
    weights = network.named_parameters()
    return {name: weight.grad.cpu() for name, weight in weights if weight.grad is not None}
