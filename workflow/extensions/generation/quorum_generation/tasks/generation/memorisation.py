"""Find out whether a generated nodule is a copy of a training nodule."""

from typing import NamedTuple

import torch
from torch import Tensor
from torch.nn.functional import avg_pool3d, normalize

from quorum.learning.tasks.segmentation.nodules import flip_sets


class Neighbours(NamedTuple):
    """For each of n images, the most similar known one."""

    correlation: Tensor
    """(n,)."""
    position: Tensor
    """Its place among the known images: (n,)."""


def thumbnails(images: Tensor) -> Tensor:
    """Return the central half of images (n, 1, z, y, x) at half the resolution, minus its mean.

    The result is (n, z / 4, y / 4, x / 4).
    """
    z, y, x = (slice(side // 4, -(side // 4)) for side in images.shape[2:])
    coarse = avg_pool3d(images[:, 0, z, y, x], 2)
    return coarse - coarse.mean((1, 2, 3), keepdim=True)


def nearest_neighbours(new: Tensor, known: Tensor) -> Neighbours:
    """Return the known image that correlates most with each new one, or with a mirror image of it.

    Both arguments are `thumbnails`: (images, z, y, x). These have mean 0, so their cosine
    similarity is their correlation.
    """
    known_directions = normalize(known.flatten(1))
    correlations = []
    for flip in flip_sets("zyx").tolist():
        mirrored = new.flip([axis for axis, is_flipped in enumerate(flip, start=1) if is_flipped])
        correlations.append(normalize(mirrored.flatten(1)) @ known_directions.T)
    best_of_flips = torch.stack(correlations).amax(0)  # (new, known)
    nearest = best_of_flips.max(1)
    return Neighbours(correlation=nearest.values, position=nearest.indices)
