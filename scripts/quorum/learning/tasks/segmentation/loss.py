"""The segmentation loss: a weighted sum of terms, over the voxels that count."""

from collections.abc import Mapping, Sequence

import torch
from torch import Tensor
from torch.nn import functional

from quorum.config.losses import LOSSES

# MONAI's losses take no mask of voxels. This logit, with a target of 0, adds exactly nothing to the
# sums of Dice and Tversky, less than 1e-12 to the focal loss, and passes no gradient.
_IGNORED_LOGIT = -30.0
# ASSUME: each output from a deeper level has half the weight of the previous one (Isensee 2021).
_DEEP_SUPERVISION_DECAY = 0.5


def supervised_loss(
    weights: Mapping[str, float],
    outputs: Tensor | Sequence[Tensor],
    target: Tensor,
    counted: Tensor,
) -> Tensor:
    """Return `total_loss` of one output or, for deep supervision, its weighted mean over several.

    The arguments are those of `total_loss`: all tensors are (batch, heads, z, y, x). Of several
    outputs, the final one comes first, and the others may be coarser.
    """
    if isinstance(outputs, Tensor):
        return total_loss(weights, outputs.float(), target, counted)
    level_weights = [_DEEP_SUPERVISION_DECAY**depth for depth in range(len(outputs))]
    losses = [
        level_weight
        * total_loss(weights, output.float(), _shrunk(target, output), _shrunk(counted, output))
        for level_weight, output in zip(level_weights, outputs, strict=True)
    ]
    return sum(losses[1:], start=losses[0]) / sum(level_weights)


def total_loss(
    weights: Mapping[str, float], logits: Tensor, target: Tensor, counted: Tensor
) -> Tensor:
    """Return the weighted sum of the loss terms, a float32 scalar.

    Args:
        weights: The weight of each term, by its name.
        logits: float32 (batch, heads, z, y, x).
        target: The same shape, from 0 to 1.
        counted: The same shape; 1 where a voxel is covered and its head has a reader, else 0.
    """
    is_counted = counted > 0
    logits = torch.where(is_counted, logits, _IGNORED_LOGIT)
    target = torch.where(is_counted, target, 0.0)
    terms = []
    for name, weight in sorted(weights.items()):
        if weight > 0:
            loss = LOSSES.get(name)()
            terms.append(weight * loss(logits, target, counted))
    return torch.stack(terms).sum()


def _shrunk(maps: Tensor, output: Tensor) -> Tensor:
    """Return maps (batch, heads, z, y, x) on an output's grid, by their nearest voxels."""
    if maps.shape == output.shape:
        return maps
    shrunk: Tensor = functional.interpolate(maps, output.shape[2:], mode="nearest-exact")
    return shrunk
