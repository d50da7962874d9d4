"""Attention over volumes: tokens, positions and transformer layers."""

import torch
from torch import nn

OPTIONS = {"dropout": 0.0, "activation": "gelu", "batch_first": True, "norm_first": True}


def to_tokens(features):
    """Return features (batch, channel, z, y, x) as tokens (batch, z * y * x, channel)."""
    return features.flatten(2).transpose(1, 2)


def to_volume(tokens, size):
    """Return tokens (batch, z * y * x, channel) as features (batch, channel, z, y, x)."""
    return tokens.transpose(1, 2).reshape(tokens.shape[0], tokens.shape[2], *size)


def position_code(size, width: int, device) -> torch.Tensor:
    """Return the sine and cosine encoding of every position: float32 (1, z * y * x, width).

    Source: Vaswani 2017 (arXiv 1706.03762), section 3.5, with equally many channels per axis.
    """
    per_axis = width // (2 * len(size))
    scale = torch.exp(
        -torch.arange(per_axis, device=device) * (torch.log(torch.tensor(1e4)) / max(per_axis, 1))
    )
    codes = []
    for axis, length in enumerate(size):
        angles = torch.arange(length, device=device)[:, None] * scale
        code = torch.cat([angles.sin(), angles.cos()], dim=1)
        shape = [1] * len(size) + [code.shape[1]]
        shape[axis] = length
        codes.append(code.reshape(shape).expand(*size, code.shape[1]))
    code = torch.cat(codes, dim=-1).flatten(0, -2)[None]
    return nn.functional.pad(code, (0, width - code.shape[2]))


def transformer(width: int, *, depth: int, num_heads: int) -> nn.TransformerEncoder:
    """Return pre-normalised layers of self-attention over tokens (batch, tokens, width)."""
    layer = nn.TransformerEncoderLayer(width, num_heads, 4 * width, **OPTIONS)
    return nn.TransformerEncoder(layer, depth, enable_nested_tensor=False)
