"""The layers of BiX-Net. All maps are (batch, channel, z, y, x), without z in 2D."""

from collections.abc import Mapping, Sequence
from typing import override

from torch import Tensor, nn
from torch.nn import functional

from quorum.learning.networks.blocks.convolution import Layers
from quorum_architecture_search.networks.bixnas import BiXNetConfig
from quorum_architecture_search.networks.bixnas.skips import (
    BLOCKS,
    LAST_BLOCK,
    STEM,
    BiXBlock,
    Skip,
    live_skips,
)

_CONVOLUTIONS_PER_BLOCK = 2
_ATTENTION_REDUCTION = 8


class BiXNet(nn.Module):
    """A stem, blocks that each convolve the mean of their inputs, and a head.

    Attributes:
        blocks: Those that lead to the head, in the order in which they run.
        gates: The weight of each skip, which the search sets; 1 for those that it doesn't name.
    """

    def __init__(self, config: BiXNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        width = config.block_channels
        outer_width = config.full_size_channels
        self._shares_convolutions = config.shares_convolutions
        self._skips = live_skips(config.skips)
        targets = {skip.target for skip in self._skips}
        self.blocks = [block for block in BLOCKS if block.name in targets]
        self.gates: Mapping[Skip, Tensor | float] = {}

        self.stem = nn.Sequential(
            layers.conv_block(num_inputs, outer_width, norm="batch"),
            layers.conv_block(outer_width, outer_width, norm="batch"),
            layers.conv_block(outer_width, width, norm="batch"),
        )
        self.pool = layers.MaxPool(2, ceil_mode=True)
        self.convolutions = nn.ModuleDict()
        for key in dict.fromkeys(map(self._convolutions_key, self.blocks)):
            self.convolutions[key] = nn.ModuleList(
                layers.Conv(width, width, 3, padding=1, bias=False)
                for _ in range(_CONVOLUTIONS_PER_BLOCK)
            )
        self.norms = nn.ModuleDict()
        for block in self.blocks:
            self.norms[block.name] = nn.ModuleList(
                layers.BatchNorm(width) for _ in range(_CONVOLUTIONS_PER_BLOCK)
            )
        self.head = nn.Sequential(
            layers.conv_block(width, outer_width, norm="batch"),
            layers.conv_block(outer_width, outer_width, norm="batch"),
        )
        self.attention = _channel_attention(layers, outer_width) if config.has_attention else None
        self.score = layers.Conv(outer_width, num_outputs, 1, bias=False)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits of the image's size."""
        size = image.shape[2:]
        outputs = {STEM: self.pool(self.stem(image))}
        for block in self.blocks:
            features = self._mean_input(block, outputs, size)
            for convolution, norm in self._layers_of(block):
                features = functional.relu(norm(convolution(features)), inplace=True)
            outputs[block.name] = features
        features = self.head(_resize(outputs[LAST_BLOCK], size))
        if self.attention is not None:
            features = features * self.attention(features)
        return self.score(features)

    def _mean_input(
        self, block: BiXBlock, outputs: Mapping[str, Tensor], image_size: Sequence[int]
    ) -> Tensor:
        """Return the mean of a block's inputs at its own size, weighted by their `gates`."""
        size = [(side + block.stride - 1) // block.stride for side in image_size]
        skips = [skip for skip in self._skips if skip.target == block.name]
        inputs = []
        for skip in skips:
            is_pooled = block.side == "E" and skip.source == block.predecessor != STEM
            source = outputs[skip.source]
            inputs.append(self.pool(source) if is_pooled else _resize(source, size))
        if len(inputs) == 1:
            return inputs[0]
        gates = [self.gates.get(skip, 1.0) for skip in skips]
        total = sum(gates)
        first, *others = (maps * (gate / total) for maps, gate in zip(inputs, gates, strict=True))
        return sum(others, first)

    def _layers_of(self, block: BiXBlock) -> list[tuple[nn.Module, nn.Module]]:
        convolutions = self.convolutions[self._convolutions_key(block)].children()
        return list(zip(convolutions, self.norms[block.name].children(), strict=True))

    def _convolutions_key(self, block: BiXBlock) -> str:
        return f"{block.side}/{block.stride}" if self._shares_convolutions else block.name


def create(config: BiXNetConfig, num_inputs: int, num_outputs: int) -> BiXNet:
    """Return the network."""
    return BiXNet(config, num_inputs, num_outputs)


def _channel_attention(layers: Layers, channels: int) -> nn.Sequential:
    """Return the layers that give each channel a factor (Hu 2018, arXiv 1709.01507)."""
    squeezed = max(channels // _ATTENTION_REDUCTION, 1)
    return nn.Sequential(
        layers.AdaptiveAvgPool(1),
        layers.Conv(channels, squeezed, 1, bias=False),
        nn.ReLU(inplace=True),
        layers.Conv(squeezed, channels, 1, bias=False),
        nn.Sigmoid(),
    )


def _resize(maps: Tensor, size: Sequence[int]) -> Tensor:
    """Interpolate linearly with aligned corners, as the authors' weights need."""
    if list(maps.shape[2:]) == list(size):
        return maps
    mode = "trilinear" if len(size) == 3 else "bilinear"
    return functional.interpolate(maps, size=size, mode=mode, align_corners=True)
