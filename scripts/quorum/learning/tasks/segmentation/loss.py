"""The segmentation loss: a weighted sum of terms, over the voxels that count."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol, runtime_checkable

import torch
from torch import Tensor
from torch.nn import functional

from quorum.config.losses import LossTerm
from quorum.learning.tasks.segmentation.softmax import ClassLabels, SoftmaxOutput

# MONAI's losses take no mask of voxels. This logit, with a target of 0, adds exactly nothing to the
# sums of Dice and Tversky, less than 1e-12 to the focal loss, and passes no gradient.
_IGNORED_LOGIT = -30.0
# ASSUME: each output from a deeper level has half the weight of the previous one (Isensee 2021).
_DEEP_SUPERVISION_DECAY = 0.5
_PRESENCE_NDIM = 2


@runtime_checkable
class HasCategoricalForm(Protocol):
    """A loss term that takes a softmax as a whole. Others get each structure versus the rest."""

    def categorical(self, output: SoftmaxOutput) -> Tensor:
        """Return the loss of a batch, a float32 scalar."""


class BatchLoss(NamedTuple):
    """A batch's loss and its weighted terms by name, all float32 scalars."""

    total: Tensor
    terms: dict[str, Tensor]


def supervised_loss(
    losses: Mapping[str, LossTerm],
    outputs: Tensor | Sequence[Tensor],
    target: Tensor,
    counted: Tensor,
    output_weights: Sequence[float] = (),
) -> BatchLoss:
    """Return the loss of one output or, for deep supervision, its weighted mean over several.

    Args:
        losses: The terms by name.
        outputs: Logits (batch, heads, z, y, x). Of several, the final ones come first, and the
            others may be coarser.
        target: Of the final logits' shape, from 0 to 1.
        counted: The same shape; 1 where a voxel is covered and its head has a reader, else 0.
        output_weights: The weight of each output. By default, it halves from one to the next.
    """
    levels = []
    for logits in output_levels(outputs):
        maps = _mask_ignored(logits, _downsample(target, logits), _downsample(counted, logits))
        levels.append({name: loss.weight * loss(*maps) for name, loss in losses.items()})
    return _combine(levels, output_weights)


def categorical_loss(
    losses: Mapping[str, LossTerm],
    outputs: Tensor | Sequence[Tensor],
    labels: ClassLabels,
    progress: Tensor | float,
    voxels_per_label: int = 1,
    output_weights: Sequence[float] = (),
) -> BatchLoss:
    """Return `supervised_loss` for structures that exclude each other; see `SoftmaxOutput`."""
    levels = []
    for logits in output_levels(outputs):
        classes = _downsample(labels.classes, logits)
        shares = _downsample(labels.shares, logits)
        level_labels = labels._replace(classes=classes, shares=shares)
        output = SoftmaxOutput(logits, level_labels, progress, voxels_per_label)
        levels.append({name: loss.weight * _term(loss, output) for name, loss in losses.items()})
    return _combine(levels, output_weights)


def presence_loss(logits: Tensor, is_present: Tensor, is_labelled: Tensor) -> Tensor:
    """Return the mean cross-entropy of whether each structure is in a crop, a scalar.

    All tensors are (batch, output). `is_present` is from 0 to 1, and `is_labelled` is 1 where a
    reader has looked for the structure, else 0.
    """
    losses = functional.binary_cross_entropy_with_logits(logits, is_present, reduction="none")
    return (losses * is_labelled).sum() / is_labelled.sum().clamp(min=1)


def output_levels(outputs: Tensor | Sequence[Tensor]) -> list[Tensor]:
    """Return a network's logits in float32: the final ones, then any of deep supervision."""
    levels = [outputs] if isinstance(outputs, Tensor) else outputs
    return [logits.float() for logits in levels if logits.ndim > _PRESENCE_NDIM]


def presence_logits(outputs: Tensor | Sequence[Tensor]) -> Tensor | None:
    """Return a network's logits (batch, output) that each structure is present, if it has any."""
    last = outputs if isinstance(outputs, Tensor) else outputs[-1]
    return last.float() if last.ndim == _PRESENCE_NDIM else None


def _mask_ignored(logits: Tensor, target: Tensor, counted: Tensor) -> tuple[Tensor, Tensor, Tensor]:
    is_counted = counted > 0
    logits = torch.where(is_counted, logits, _IGNORED_LOGIT)
    return logits, torch.where(is_counted, target, 0.0), counted


def _combine(levels: Sequence[Mapping[str, Tensor]], weights: Sequence[float]) -> BatchLoss:
    halving = [_DEEP_SUPERVISION_DECAY**depth for depth in range(len(levels))]
    # Outside of training, a network only returns its final logits.
    weights = weights[: len(levels)] or halving
    terms = {name: _weighted_mean([level[name] for level in levels], weights) for name in levels[0]}
    return BatchLoss(torch.stack(list(terms.values())).sum(), terms)


def _term(loss: LossTerm, output: SoftmaxOutput) -> Tensor:
    if isinstance(loss, HasCategoricalForm):
        return loss.categorical(output)
    return loss(*output.one_versus_rest())


def _weighted_mean(losses: Sequence[Tensor], weights: Sequence[float]) -> Tensor:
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
