"""Measures of a mask and its densities, and the layers that classify them."""

import torch
from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.measured import MeasuredConfig

_NUM_SHAPE_MEASURES = 8
# The mask, its core, and the rim around it.
_NUM_ZONES = 3
# Each zone's density is described by its shares above this many levels.
_NUM_LEVELS = 12
_HIGHEST_LEVEL = 0.8
# A pixel outside the mask is in a bay if more than this share of its neighbourhood is inside; a
# pixel inside lies on a spike if less than that share is.
_BAY_SHARE = 0.4
_SPIKE_SHARE = 0.6
# Keeps empty zones finite, and the gradient of square roots.
_EPSILON = 1e-3


class MeasuredClassifier(nn.Module):
    """A linear layer of the measures, and a hidden layer beside it."""

    levels: Tensor

    def __init__(self, config: MeasuredConfig, num_outputs: int) -> None:
        super().__init__()
        num_measures = _NUM_SHAPE_MEASURES + _NUM_ZONES * _NUM_LEVELS
        levels = torch.linspace(-_HIGHEST_LEVEL, _HIGHEST_LEVEL, _NUM_LEVELS)
        self.register_buffer("levels", levels[:, None])
        self.scale = nn.BatchNorm1d(num_measures, eps=1e-3, momentum=0.03, affine=False)
        self.hidden = nn.Sequential(nn.Linear(num_measures, config.width), nn.SiLU())
        self.drop = nn.Dropout(config.dropout)
        self.head = nn.Linear(num_measures + config.width, num_outputs)

    def forward(self, inputs: Tensor) -> Tensor:
        """Return logits (batch, num_outputs) for inputs (batch, channel, z, y, x).

        The first channel is the image and the last is the mask, both from -1 to 1.
        """
        mask = (inputs[:, -1].clamp(-1, 1) + 1) / 2
        measures = self.scale(self.measure(inputs[:, 0], mask))
        hidden = self.drop(self.hidden(measures))
        return self.head(torch.cat([measures, hidden], dim=1))

    def measure(self, image: Tensor, mask: Tensor) -> Tensor:
        """Return the measures (batch, measure): those of the shape, then those of the densities.

        Args:
            image: From -1 to 1: (batch, z, y, x).
            mask: From 0 to 1, in the same shape. Its core, rim (a band just outside), bays and
                spikes are found slice by slice, from the pixels around each pixel.
        """
        share_inside = _blur(mask)
        # The power leaves only pixels whose neighbours are nearly all inside.
        core = mask * share_inside**4
        rim = (1 - mask) * _blur(share_inside)
        bays = (1 - mask) * (share_inside - _BAY_SHARE).relu()
        spikes = mask * (_SPIKE_SHARE - share_inside).relu()
        projection = mask.amax(1)  # along z
        mass = mask * (image + 1)  # with densities from 0 to 2

        volume = _total(mask)
        # Of any slice. As in `_total`, the 1 keeps the logarithm finite.
        largest_area = mask.sum((2, 3)).amax(1) + 1
        ratios = [_total(part) / volume for part in (core, rim, bays, projection, mass, spikes)]
        shape_measures = torch.stack([volume, largest_area, *ratios], dim=1)
        densities = self._shares_above_levels(image, torch.stack([mask, core, rim], dim=1))
        return torch.cat([shape_measures.log(), (densities.flatten(1) + _EPSILON).sqrt()], dim=1)

    def _shares_above_levels(self, image: Tensor, zones: Tensor) -> Tensor:
        """Return the share of each zone that is denser than each level: (batch, zone, level).

        Args:
            image: From -1 to 1: (batch, z, y, x).
            zones: How much each voxel belongs to each zone, from 0 to 1: (batch, zone, z, y, x).
        """
        zones = zones.flatten(2)
        weights = zones / (zones.sum(2, keepdim=True) + _EPSILON)
        excess = image.flatten(1)[:, None] - self.levels  # (batch, level, voxel)
        # A soft threshold, which rises from 0 to 1 around each level. It is computed in place,
        # because this is the largest array.
        is_above = excess.mul_(_NUM_LEVELS).add_(0.5).clamp_(0, 1)
        return weights @ is_above.transpose(1, 2)


def create(config: MeasuredConfig, num_inputs: int, num_outputs: int) -> MeasuredClassifier:
    """Return the network."""
    return MeasuredClassifier(config, num_outputs)


def _total(maps: Tensor) -> Tensor:
    """Return the sums (batch,) of maps (batch, ...), plus 1 so that their logarithm is finite."""
    return maps.flatten(1).sum(1) + 1


def _blur(masks: Tensor) -> Tensor:
    """Return masks (batch, z, y, x) averaged over 3 x 3 pixels in each slice; outside is 0."""
    padded = functional.pad(masks, [1, 1, 1, 1])
    sums_along_x = padded[..., :-2] + padded[..., 1:-1] + padded[..., 2:]
    sums = sums_along_x[:, :, :-2] + sums_along_x[:, :, 1:-1] + sums_along_x[:, :, 2:]
    return sums / 9
