"""The total segmentation loss, for terms as an experiment's file has them."""

from torch import Tensor

from quorum.config.losses import parse_losses
from quorum.learning.tasks.segmentation.loss import categorical_loss, supervised_loss


def total_loss(terms: dict, outputs, target: Tensor, counted: Tensor) -> Tensor:
    return supervised_loss(parse_losses(terms), outputs, target, counted).total


def softmax_loss(terms: dict, outputs, labels, progress: float) -> Tensor:
    return categorical_loss(parse_losses(terms), outputs, labels, progress).total
