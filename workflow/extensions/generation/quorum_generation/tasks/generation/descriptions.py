"""What a generator is asked for: a nodule's description, and the ball in which it may inpaint.

*Descriptions* are float32 (n, 6), with the columns of `ATTRIBUTES`.
"""

from collections.abc import Sequence

import numpy as np
import torch
from torch import Tensor

from quorum.chest.rating_scales import MIDDLE, RATINGS
from quorum.core.arrays import FloatArray
from quorum.learning.training.store import Store

ATTRIBUTES = ("diameter_mm", "texture", "margin", "spiculation", "lobulation", "calcification")
RATING_ROWS = [RATINGS.index(name) for name in ATTRIBUTES[1:]]
"""Where the attributes after the diameter are among the nine ratings."""

# ASSUME: a nodule and what it does to the lung are in a ball of 1.3 times its diameter plus 6 mm.
_BALL_SCALE = 1.3
_BALL_MARGIN_MM = 6.0
# ASSUME: a nodule's voxels are above this, on the scale from -1 to 1: -650 HU (choice).
_MIN_NODULE_INTENSITY = -0.5
# This diameter is scaled to 0.
_TYPICAL_DIAMETER_MM = 10


def describe(store: Store) -> Tensor:
    """Return a store's nodules as (n, 6): the diameter [mm], then five mean ratings."""
    # The column is (sample, rating, reader), with nan for missing readers.
    ratings = store.columns["ratings"][:, RATING_ROWS].float().nanmean(2)
    return torch.cat([store.columns["diameter_mm"].float()[:, None], ratings], 1)


def scale_descriptions(descriptions: Tensor) -> Tensor:
    """Return descriptions as numbers of about -1 to 1, with the logarithm of the diameter.

    Both are (n, 6): the diameter [mm], then five ratings, which are centred on the middle level.
    """
    diameters = (descriptions[:, :1] / _TYPICAL_DIAMETER_MM).log()
    ratings = (descriptions[:, 1:] - MIDDLE) / 2
    return torch.cat([diameters, ratings], 1)


def without_size(
    asked: FloatArray, read_back: FloatArray, column: int
) -> tuple[FloatArray, FloatArray]:
    """Return one rating of both descriptions (n, 6), minus its linear fit to the log diameter.

    The correlation of the two results (n,) is the partial one at equal diameters.
    """
    ratings = np.stack([asked[:, column], read_back[:, column]], axis=1)
    line_terms = np.vander(np.log(asked[:, 0]), 2)
    slopes, *_ = np.linalg.lstsq(line_terms, ratings)
    residuals = ratings - line_terms @ slopes
    return residuals[:, 0], residuals[:, 1]


def ball_masks(descriptions: Tensor, crop_vox: Sequence[int]) -> Tensor:
    """Return 1 in the central ball that may be replaced: float32 (n, 1, z, y, x).

    Args:
        descriptions: (n, 6); the ball grows with the diameter [mm] in column 0.
        crop_vox: The size (z, y, x) of the crops, whose voxels are 1 mm.
    """
    radius = (_BALL_SCALE * descriptions[:, 0] + _BALL_MARGIN_MM) / 2
    # At least one voxel of the image stays on each side.
    radius = radius.clamp(max=min(crop_vox) / 2 - 1)
    axes = [torch.arange(side, device=descriptions.device) - (side - 1) / 2 for side in crop_vox]
    z, y, x = torch.meshgrid(*axes, indexing="ij")
    squared_distance = z.square() + y.square() + x.square()
    return (squared_distance <= radius.reshape(-1, 1, 1, 1, 1).square()).float()


def nodule_masks(images: Tensor, balls: Tensor) -> Tensor:
    """Return where images (from -1 to 1) are denser than lung inside the `ball_masks`.

    Both arguments and the result are (n, 1, z, y, x).
    """
    return (images > _MIN_NODULE_INTENSITY) & (balls > 0)
