"""The layers of BiX-Net."""

from itertools import pairwise
from typing import override

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers, chain_blocks
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.migrations.networks.bixnas_3_0 import FormerBiXNetConfig, SkipKind, _Skip


class FormerBiXNet(nn.Module):
    """The blocks are shared between the iterations, as in BiO-Net."""

    def __init__(self, config: FormerBiXNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        channels = config.channels
        self.config = config
        self.enter = layers.conv_block(num_inputs, channels[0])
        self.encode = nn.ModuleList(layers.double_conv(width, width) for width in channels)
        self.down = nn.ModuleList(chain_blocks(layers.conv_block, channels, stride=2))
        self.decode = nn.ModuleList(layers.double_conv(width, width) for width in channels[:-1])
        self.up = nn.ModuleList(layers.Conv(coarse, fine, 1) for fine, coarse in pairwise(channels))

        # Skips of one kind between the same two levels share a projection.
        self.decoder_skips = nn.ModuleDict()
        self.encoder_skips = nn.ModuleDict()
        for skip in config.skips():
            projection = layers.Conv(channels[skip.source], channels[skip.target], 1)
            self._projections(skip.kind)[_projection_name(skip)] = projection
        self.score = layers.Conv(channels[0], num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        stem = self.enter(image)
        decoded: list[Tensor] = []  # the latest iteration's features per level, the finest first
        for iteration in range(self.config.num_iterations):
            encoded = self._run_encoder(stem, decoded, iteration)
            decoded = self._run_decoder(encoded, iteration)
        return self.score(decoded[0])

    def _run_encoder(self, stem: Tensor, decoded: list[Tensor], iteration: int) -> list[Tensor]:
        """Return each level's features, the finest first; all are (batch, channel, z, y, x).

        `stem` enters the finest level. `decoded` are the decoder's levels of the iteration before.
        """
        encoded: list[Tensor] = []
        for level, stage in enumerate(self.encode):
            features = stem if level == 0 else self.down[level - 1](encoded[-1])
            # The first iteration has no skips to the encoder, so their table starts at the second.
            if iteration > 0:
                features = self._join(features, decoded, "encoder_skips", iteration - 1, level)
            encoded.append(stage(features))
        return encoded

    def _run_decoder(self, encoded: list[Tensor], iteration: int) -> list[Tensor]:
        """Return the features of each level but the deepest, from the finest to the coarsest.

        `encoded` has the encoder's features of all levels. Each is (batch, channel, z, y, x).
        """
        features = encoded[-1]
        decoded = []
        for level in reversed(range(len(self.decode))):
            features = resize_to(self.up[level](features), encoded[level].shape[2:])
            features = self._join(features, encoded, "decoder_skips", iteration, level)
            features = self.decode[level](features)
            decoded.append(features)
        return decoded[::-1]

    def _join(
        self, features: Tensor, levels: list[Tensor], kind: SkipKind, iteration: int, target: int
    ) -> Tensor:
        """Return the mean of a level's features and those that arrive through its skips.

        Args:
            features: Of the main path: (batch, channel, z, y, x), like the result.
            levels: The features of the levels that skips can come from, the finest first.
            kind: The table that lists the skips.
            iteration: The skips' row in that table.
            target: The level of `features`.
        """
        sources = self.config.skip_tables()[kind][iteration][target]
        total = features
        for source in sources:
            skip = _Skip(kind, iteration, target, source)
            projected = self._projections(kind)[_projection_name(skip)](levels[source])
            total = total + resize_to(projected, features.shape[2:])
        return total / (1 + len(sources))

    def _projections(self, kind: SkipKind) -> nn.ModuleDict:
        return self.decoder_skips if kind == "decoder_skips" else self.encoder_skips


def create(config: FormerBiXNetConfig, num_inputs: int, num_outputs: int) -> FormerBiXNet:
    """Return the network."""
    return FormerBiXNet(config, num_inputs, num_outputs)


def _projection_name(skip: _Skip) -> str:
    return f"{skip.source}_{skip.target}"
