"""Octave convolution: channels at high and low resolution (Chen 2019, arXiv 1904.05049)."""

from typing import NamedTuple, override

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers, Norm, make_activation
from quorum.learning.networks.blocks.settings import Activation
from quorum.learning.networks.blocks.tensors import resize_to

_UNIT_SHARE_LOW = 0.25


class Octaves(NamedTuple):
    """Features at full resolution, and others at half of it."""

    fine: Tensor
    """(batch, channel, z, y, x)."""
    low: Tensor
    """(batch, channel, z / 2, y / 2, x / 2)."""


class OctaveConv(nn.Module):
    """Convolution, normalisation and activation; each resolution is computed from both.

    Args:
        layers: The layers of 2D or 3D.
        num_in: Input channels of both resolutions together.
        num_out: Output channels of both resolutions together.
        share_low: The share of the channels that have the low resolution.
        has_low_input: False for a first layer, whose input is all at full resolution.
        norm: The normalisation.
        activation: The activation function.
    """

    def __init__(
        self,
        layers: Layers,
        num_in: int,
        num_out: int,
        share_low: float,
        *,
        has_low_input: bool = True,
        norm: Norm = "instance",
        activation: Activation = "relu",
    ) -> None:
        super().__init__()
        low_in = round(num_in * share_low) if has_low_input else 0
        low_out = round(num_out * share_low)
        fine_in = num_in - low_in
        fine_out = num_out - low_out
        self.halve = layers.AvgPool(2)
        self.fine_to_fine = layers.Conv(fine_in, fine_out, 3, padding=1)
        self.fine_to_low = layers.Conv(fine_in, low_out, 3, padding=1)
        if low_in:
            self.low_to_fine = layers.Conv(low_in, fine_out, 3, padding=1, bias=False)
            self.low_to_low = layers.Conv(low_in, low_out, 3, padding=1, bias=False)
        self.norms = nn.ModuleList([layers.norm(norm, fine_out), layers.norm(norm, low_out)])
        self.activate = make_activation(activation)

    @override
    def forward(self, fine: Tensor, low: Tensor | None = None) -> Octaves:
        """Return both resolutions: (batch, channel, z, y, x), with `low` at half the size."""
        new_fine = self.fine_to_fine(fine)
        new_low = self.fine_to_low(self.halve(fine))
        if low is not None:
            new_fine = new_fine + resize_to(self.low_to_fine(low), fine.shape[2:])
            new_low = new_low + self.low_to_low(low)
        fine_norm, low_norm = self.norms
        return Octaves(self.activate(fine_norm(new_fine)), self.activate(low_norm(new_low)))


class OctaveUnit(nn.Module):
    """Two octave convolutions between plain features. It preserves the size."""

    def __init__(self, layers: Layers, num_in: int, num_out: int, activation: Activation) -> None:
        super().__init__()
        self.first = OctaveConv(
            layers,
            num_in,
            num_out,
            _UNIT_SHARE_LOW,
            has_low_input=False,
            norm="batch",
            activation=activation,
        )
        self.second = OctaveConv(
            layers, num_out, num_out, _UNIT_SHARE_LOW, norm="batch", activation=activation
        )

    @override
    def forward(self, features: Tensor) -> Tensor:
        """Return both resolutions as channels at the full size: (batch, channel, z, y, x)."""
        fine, low = self.second(*self.first(features))
        return torch.cat([fine, resize_to(low, fine.shape[2:])], dim=1)
