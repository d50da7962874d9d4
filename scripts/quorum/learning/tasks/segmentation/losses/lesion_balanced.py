"""A loss in which a small lesion counts nearly as much as a large one."""

from typing import TYPE_CHECKING

import numpy as np
from pydantic import NonNegativeFloat, PositiveInt

from quorum.config.losses import LOSSES, Loss
from quorum.core.arrays import BoolArray, FloatArray
from quorum.learning.tasks.segmentation.losses._reduction import mean_over_voxels
from quorum.learning.tasks.segmentation.losses.dice import SMOOTHING

if TYPE_CHECKING:
    from torch import Tensor

_WEIGHT_LIMITS = (0.1, 3.0)


@LOSSES.register
class LesionBalancedLoss(Loss):
    """Cross-entropy plus the batch's Dice loss, with more weight on the voxels of small lesions.

    A lesion's size is that of its connected component in the crop.
    """

    source = "after the inverse weighting of Shirokikh 2020 (arXiv 2007.10033)"

    # ASSUME: these weights of lesions and of the cross-entropy (tried on pasted metastases).
    neutral_vox: PositiveInt = 100
    """The size of a lesion whose voxels weigh as much as the background's [voxels]."""
    exponent: NonNegativeFloat = 0.75
    """A voxel's weight falls with this power of its lesion's size, from 3 to 0.1."""
    cross_entropy_factor: NonNegativeFloat = 10.0
    """The cross-entropy's weight beside the Dice loss. Most voxels are easy background."""

    def __call__(self, logits: Tensor, target: Tensor, counted: Tensor) -> Tensor:
        """Return the loss of the batch; all tensors are (batch, head, z, y, x)."""
        from torch.nn.functional import binary_cross_entropy_with_logits

        masks = (target > 0).flatten(0, 1).cpu().numpy()
        weights = target.new_tensor(np.stack(list(map(self._voxel_weights, masks)))).view_as(target)
        losses = binary_cross_entropy_with_logits(logits, target, weights, reduction="none")

        probability = logits.sigmoid()
        all_but_heads = (0, 2, 3, 4)
        overlap = (weights * probability * target).sum(all_but_heads)
        total = (weights * (probability**2 + target**2)).sum(all_but_heads)
        dice = (2 * overlap + SMOOTHING) / (total + SMOOTHING)
        return self.cross_entropy_factor * mean_over_voxels(losses, counted) + (1 - dice).mean()

    def _voxel_weights(self, mask: BoolArray) -> FloatArray:
        from quorum.images.lesions import label_components

        components = label_components(mask)
        sizes_vox = np.bincount(components.ravel()).clip(min=1)
        weights: FloatArray = ((self.neutral_vox / sizes_vox) ** self.exponent).clip(
            *_WEIGHT_LIMITS
        )
        weights[0] = 1
        return weights[components]
