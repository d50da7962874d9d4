"""Means that leave out what doesn't count."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from torch import Tensor


def mean_over_voxels(losses: Tensor, counted: Tensor) -> Tensor:
    """Return the mean loss over the voxels where `counted` is 1; 0 if there is none.

    Both tensors are (batch, head, z, y, x).
    """
    return (losses * counted).sum() / counted.sum().clamp(min=1)


def mean_over_heads(losses: Tensor, counted: Tensor) -> Tensor:
    """Return the mean of one loss per sample and head, over those with a counted voxel.

    Both tensors start with the axes (batch, head); further axes of `losses` are averaged.
    """
    is_present = (counted.flatten(2).sum(2) > 0).float()
    losses = losses.reshape(*is_present.shape, -1).mean(2)
    return (losses * is_present).sum() / is_present.sum().clamp(min=1)
