"""Attention over volumes: tokens, positions and transformer layers."""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional

# Both as in Vaswani 2017 (arXiv 1706.03762).
_MAX_WAVELENGTH = 1e4
_FEED_FORWARD_FACTOR = 4


def to_tokens(features: Tensor) -> Tensor:
    """Return features (batch, channel, z, y, x) as tokens (batch, z * y * x, channel)."""
    return features.flatten(2).transpose(1, 2)


def to_volume(tokens: Tensor, size: Sequence[int]) -> Tensor:
    """Return tokens (batch, z * y * x, channel) as features (batch, channel, z, y, x)."""
    batch, _, channels = tokens.shape
    return tokens.transpose(1, 2).reshape(batch, channels, *size)


def position_encoding(size: Sequence[int], width: int, device: torch.device) -> Tensor:
    """Return the sine and cosine encoding of every position: float32 (1, z * y * x, width).

    Source: Vaswani 2017 (arXiv 1706.03762), section 3.5, with equally many channels per axis.

    Args:
        size: The number of positions along (z, y, x), or (y, x).
        width: The channels of a token. Those that the axes can't share equally are 0.
        device: Where the result is.
    """
    # Each frequency takes a sine and a cosine for each axis.
    num_frequencies = width // (2 * len(size))
    # The frequencies fall by a constant factor, from 1 towards 1 / _MAX_WAVELENGTH.
    log_step = torch.log(torch.tensor(_MAX_WAVELENGTH)) / max(num_frequencies, 1)
    frequencies = torch.exp(-torch.arange(num_frequencies, device=device) * log_step)
    per_axis = []
    for axis, length in enumerate(size):
        angles = torch.arange(length, device=device)[:, None] * frequencies
        waves = torch.cat([angles.sin(), angles.cos()], dim=1)  # (length, wave)
        # The waves vary along this axis, and are repeated along the others.
        along_axis = [1] * len(size)
        along_axis[axis] = length
        num_waves = waves.shape[1]
        per_axis.append(waves.reshape(*along_axis, num_waves).expand(*size, num_waves))
    by_position = torch.cat(per_axis, dim=-1)  # (z, y, x, channel)
    encoding = by_position.flatten(0, -2)[None]
    num_unused = width - encoding.shape[2]
    return functional.pad(encoding, (0, num_unused))


def transformer_encoder(width: int, *, depth: int, num_heads: int) -> nn.TransformerEncoder:
    """Return pre-normalised layers of self-attention over tokens (batch, token, width)."""
    layer = _make_layer(nn.TransformerEncoderLayer, width, num_heads)
    return nn.TransformerEncoder(layer, depth, enable_nested_tensor=False)


def transformer_decoder(width: int, *, depth: int, num_heads: int) -> nn.TransformerDecoder:
    """Return pre-normalised layers in which queries attend to each other, then to tokens."""
    return nn.TransformerDecoder(_make_layer(nn.TransformerDecoderLayer, width, num_heads), depth)


def _make_layer[LayerT: (nn.TransformerEncoderLayer, nn.TransformerDecoderLayer)](
    layer_class: type[LayerT], width: int, num_heads: int
) -> LayerT:
    return layer_class(
        width,
        num_heads,
        dim_feedforward=_FEED_FORWARD_FACTOR * width,
        dropout=0.0,
        activation="gelu",
        batch_first=True,
        norm_first=True,
    )
