"""The boundary loss."""

from typing import TYPE_CHECKING

from quorum.config.losses import LOSSES, Loss
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels

if TYPE_CHECKING:
    from torch import Tensor

    from quorum.core.arrays import BoolArray, FloatArray


@LOSSES.register
class BoundaryLoss(Loss):
    """The mean of the probability times the signed distance to the target's boundary [voxels].

    Distances are negative inside, so the loss is lowest, and below 0, for the target itself. It
    says little about size, so combine it with Dice. A head without target or without background has
    no boundary, and adds 0.
    """

    source = "Kervadec 2019, Boundary loss (arXiv 1812.07032), equation 5"

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the mean of probability times distance; tensors are (batch, head, z, y, x)."""
        import torch

        masks = (target.detach() >= 0.5).flatten(0, 1).cpu().numpy()
        coverages = (counted.expand_as(target) > 0).flatten(0, 1).cpu().numpy()
        distances = [
            torch.from_numpy(signed_distance(mask, covered))
            for mask, covered in zip(masks, coverages, strict=True)
        ]
        distance = torch.stack(distances).to(logits.device).view_as(logits)
        return mean_over_voxels(logits.sigmoid() * distance, counted)


def signed_distance(mask: BoolArray, covered: BoolArray) -> FloatArray:
    """Return the distance to a mask's boundary [voxels]: negative inside, 0 without a boundary.

    All arrays are (z, y, x). Where the image has no data (`covered` is false), there may be
    background or not, so the mask has no boundary there.
    """
    import numpy as np
    from scipy import ndimage

    has_background = (covered & ~mask).any()
    if not mask.any() or not has_background:
        return np.zeros(mask.shape, np.float32)
    outside = ndimage.distance_transform_edt(~mask)
    inside = ndimage.distance_transform_edt(mask | ~covered)
    # The mask's outermost voxels are on the boundary and get 0, the next ones -1.
    return np.asarray(np.where(mask, 1 - inside, outside), np.float32)
