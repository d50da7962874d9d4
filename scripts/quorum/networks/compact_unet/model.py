"""The layers of the compact U-Net."""

from collections.abc import Sequence
from itertools import pairwise

from torch import Tensor, nn
from torch.nn import functional
from typing_extensions import override

from quorum.networks.blocks.convolution import Backbone, Layers, Levels, upward_pairs

_VOXELS_PER_BLOCK = 2 * 2 * 2


class CompactUNet(nn.Module):
    """Levels of a half, a quarter, ... of the resolution, joined by addition."""

    def __init__(self, channels: Sequence[int], num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        steps = upward_pairs(channels)
        head_width = 2 * channels[0]
        self.features = _Encoder(channels, num_inputs)
        self.narrow = nn.ModuleList(_Pointwise(coarse, fine) for coarse, fine in steps)
        self.up = nn.ModuleList(_conv_block(fine, fine) for _, fine in steps)
        # The head gets the sum of the input (`detail`) and the decoder's result (`wide`). It is at
        # half the resolution, so it gives a logit for each voxel of a 2 x 2 x 2 block.
        self.detail = _Pointwise(_VOXELS_PER_BLOCK * num_inputs, head_width)
        self.wide = _Pointwise(channels[0], head_width)
        self.head = _Pointwise(head_width, _VOXELS_PER_BLOCK * num_outputs)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        blocks = space_to_channels(image)
        features, *skips = reversed(self.features(blocks))
        for narrow, up, skip in zip(self.narrow, self.up, skips, strict=True):
            features = up(skip + functional.interpolate(narrow(features), scale_factor=2.0))
        features = self.wide(features).add_(self.detail(blocks)).relu_()
        return channels_to_space(self.head(features))


def space_to_channels(image: Tensor) -> Tensor:
    """Move the voxels of each 2 x 2 x 2 block into channels (a 3D pixel unshuffle).

    (batch, channel, z, y, x) becomes (batch, 8 * channel, z / 2, y / 2, x / 2), in the
    channels-last memory format.
    """
    batch, channels, *size = image.shape
    z, y, x = (side // 2 for side in size)
    split = image.reshape(batch, channels, z, 2, y, 2, x, 2)
    # To (batch, z, y, x, channel, 2, 2, 2), whose last four axes become one.
    channels_last = split.permute(0, 2, 4, 6, 1, 3, 5, 7).reshape(batch, z, y, x, -1)
    return channels_last.permute(0, 4, 1, 2, 3)


def channels_to_space(maps: Tensor) -> Tensor:
    """Undo `space_to_channels`.

    (batch, 8 * channels, z, y, x) becomes (batch, channels, 2 * z, 2 * y, 2 * x).
    """
    batch, channels, z, y, x = maps.shape
    split = maps.reshape(batch, channels // _VOXELS_PER_BLOCK, 2, 2, 2, z, y, x)
    # To (batch, channel, z, 2, y, 2, x, 2), where each pair of axes becomes one.
    return split.permute(0, 1, 5, 2, 6, 3, 7, 4).reshape(batch, -1, 2 * z, 2 * y, 2 * x)


class _Encoder(Levels, Backbone):
    """Two convolutions per level. A call takes the result of `space_to_channels`."""

    def __init__(self, channels: Sequence[int], num_inputs: int) -> None:
        super().__init__()
        self.widths = channels
        self._add_level(_VOXELS_PER_BLOCK * num_inputs, channels[0], stride=1)
        for fine, coarse in pairwise(channels):
            self._add_level(fine, coarse, stride=2)

    def levels(self, image: Tensor) -> list[Tensor]:
        """Return each level's features for images; all are (batch, channel, z, y, x)."""
        return self(space_to_channels(image))

    def _add_level(self, num_in: int, num_out: int, stride: int) -> None:
        first = _conv_block(num_in, num_out, stride)
        self.append(nn.Sequential(first, _conv_block(num_out, num_out)))


class _Pointwise(nn.Conv3d):
    """A 1 x 1 x 1 convolution that keeps channels last; PyTorch's own doesn't on one thread."""

    def __init__(self, num_in: int, num_out: int) -> None:
        super().__init__(num_in, num_out, kernel_size=1)

    def forward(self, maps: Tensor) -> Tensor:
        """Return (batch, num_out, z, y, x) for maps (batch, num_in, z, y, x)."""
        channels_last = maps.permute(0, 2, 3, 4, 1)
        mixed = functional.linear(channels_last, self.weight.flatten(1), self.bias)
        return mixed.permute(0, 4, 1, 2, 3)


def _conv_block(num_in: int, num_out: int, stride: int = 1) -> nn.Module:
    # Batch normalisation, because other kinds depend on the whole crop.
    return Layers(3).conv_block(num_in, num_out, stride=stride, norm="batch")
