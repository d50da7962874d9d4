"""The segmentation loss: a weighted sum of terms, over the voxels that count."""

from collections.abc import Mapping, Sequence
from typing import Protocol, runtime_checkable

import torch
from torch import Tensor
from torch.nn import functional

from quorum.config.losses import LOSSES
from quorum.learning.tasks.segmentation.softmax import ClassLabels, SoftmaxOutput

# MONAI's losses take no mask of voxels. This logit, with a target of 0, adds exactly nothing to the
# sums of Dice and Tversky, less than 1e-12 to the focal loss, and passes no gradient.
_IGNORED_LOGIT = -30.0
# ASSUME: each output from a deeper level has half the weight of the previous one (Isensee 2021).
_DEEP_SUPERVISION_DECAY = 0.5


@runtime_checkable
class HasCategoricalForm(Protocol):
    """A loss term that takes a softmax as a whole. Others get each structure versus the rest."""

    def categorical(self, output: SoftmaxOutput) -> Tensor:
        """Return the loss of a batch, a float32 scalar."""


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
    losses = [
        total_loss(weights, logits, _downsample(target, logits), _downsample(counted, logits))
        for logits in output_levels(outputs)
    ]
    return _mean_over_levels(losses)


def categorical_loss(
    weights: Mapping[str, float],
    outputs: Tensor | Sequence[Tensor],
    labels: ClassLabels,
    progress: float,
) -> Tensor:
    """Return `supervised_loss` for structures that exclude each other; see `SoftmaxOutput`."""
    losses = []
    for logits in output_levels(outputs):
        classes = _downsample(labels.classes, logits)
        shares = _downsample(labels.shares, logits)
        output = SoftmaxOutput(logits, labels._replace(classes=classes, shares=shares), progress)
        terms = [weight * _term(name, output) for name, weight in weights.items() if weight > 0]
        losses.append(torch.stack(terms).sum())
    return _mean_over_levels(losses)


def output_levels(outputs: Tensor | Sequence[Tensor]) -> list[Tensor]:
    """Return a network's logits in float32: the final ones, then any of deep supervision."""
    levels = [outputs] if isinstance(outputs, Tensor) else outputs
    return [logits.float() for logits in levels]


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


def _term(name: str, output: SoftmaxOutput) -> Tensor:
    loss = LOSSES.get(name)()
    if isinstance(loss, HasCategoricalForm):
        return loss.categorical(output)
    return loss(*output.one_versus_rest())


def _mean_over_levels(losses: Sequence[Tensor]) -> Tensor:
    weights = [_DEEP_SUPERVISION_DECAY**depth for depth in range(len(losses))]
    weighted = [weight * loss for weight, loss in zip(weights, losses, strict=True)]
    return sum(weighted[1:], start=weighted[0]) / sum(weights)


def _downsample(maps: Tensor, output: Tensor) -> Tensor:
    """Return maps (batch, channel, z, y, x) on an output's grid, by their nearest voxels."""
    if maps.shape[2:] == output.shape[2:]:
        return maps
    downsampled: Tensor = functional.interpolate(
        maps.float(), output.shape[2:], mode="nearest-exact"
    )
    return downsampled.to(maps.dtype)
