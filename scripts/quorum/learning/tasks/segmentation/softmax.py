"""Let exclusive structures compete for each voxel, in any network.

The network's outputs go through a softmax, in which the background has the logit 0, and come out as
each structure's log-odds. So their sigmoid is the probability, just as without a softmax, and
losses, prediction and export need not know which activation a network has.
"""

import functools

import torch
from torch import Tensor, nn

# Keeps the log-odds of a certain structure finite.
_MAX_PROBABILITY = 1 - 1e-6
# Far smaller numbers are subnormal, and slow to compute with.
_MIN_LOG_SHARE = -50


def make_structures_compete(network: nn.Module, num_structures: int) -> None:
    """Change a segmenter in place, so that its structures' probabilities add up to at most 1."""
    network.register_forward_hook(functools.partial(_apply_to_outputs, num_structures))


def softmax_log_odds(logits: Tensor, num_structures: int) -> Tensor:
    """Return log(p / (1 - p)) of each structure's softmax probability p, in float32.

    The logits and the result are (batch, structure * head, z, y, x). Each head has its own softmax.
    """
    by_structure = logits.float().unflatten(1, (num_structures, -1))
    log_total = nn.functional.softplus(torch.logsumexp(by_structure, dim=1, keepdim=True))
    log_probability = by_structure - log_total
    log_rest = torch.log1p(-log_probability.exp().clamp(max=_MAX_PROBABILITY))
    log_odds: Tensor = (log_probability - log_rest).flatten(1, 2)
    return log_odds


def softmax_probabilities(logits: Tensor, num_structures: int) -> Tensor:
    """Return the mean over the heads of what `softmax_log_odds` stands for, without gradients.

    It overwrites the float32 logits, which for 100 structures may take a gigabyte.
    """
    by_structure = logits.unflatten(1, (num_structures, -1))
    highest = by_structure.amax(1, keepdim=True).clamp_(min=0)
    shares: Tensor = by_structure.sub_(highest).clamp_(min=_MIN_LOG_SHARE).exp_()
    shares = shares.div_(shares.sum(1, keepdim=True) + torch.exp(-highest))
    return shares[:, :, 0] if logits.shape[1] == num_structures else shares.mean(2)


def _apply_to_outputs(
    num_structures: int, network: nn.Module, inputs: object, output: Tensor | list[Tensor]
) -> Tensor | list[Tensor]:
    if isinstance(output, list):
        return [softmax_log_odds(logits, num_structures) for logits in output]
    return softmax_log_odds(output, num_structures)
