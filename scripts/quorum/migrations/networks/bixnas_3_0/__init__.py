"""The network that version 3.0 called `bixnas`."""

from typing import Literal, NamedTuple, TypeAlias, override

from pydantic import NonNegativeInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import UNetChannels

SkipTable: TypeAlias = tuple[tuple[tuple[NonNegativeInt, ...], ...], ...]
"""For each iteration, and each level that receives skips: the levels that they come from."""
SkipKind: TypeAlias = Literal["decoder_skips", "encoder_skips"]


class _Skip(NamedTuple):
    """One skip connection: the entry `source` of the setting `kind[iteration][target]`."""

    kind: SkipKind
    iteration: int
    target: int
    source: int


@NETWORKS.register
class FormerBiXNetConfig(NetworkConfig):
    """An encoder and a decoder that run several times, joined by skips in both directions."""

    title = "BiX-Net"
    source = "Wang 2021, BiX-NAS (arXiv 2106.14033)"
    reduction = "It is a small network on the paper's idea, not the one that its search found."

    channels: UNetChannels = (16, 32, 64)
    """Channels of each level, from the finest to the coarsest."""
    decoder_skips: SkipTable = (((0,), (1,)), ((0,), (1,)))
    """`[t][l]` lists the encoder levels that feed the decoder's level l in iteration t."""
    encoder_skips: SkipTable = (((0,), (1,), ()),)
    """`[t][l]` lists the decoder levels of iteration t that feed the encoder's level l in t + 1."""

    @property
    def num_iterations(self) -> int:
        """How often the encoder and the decoder run."""
        return len(self.decoder_skips)

    def skip_tables(self) -> dict[SkipKind, SkipTable]:
        """Return both tables of skips by their keys."""
        return {"decoder_skips": self.decoder_skips, "encoder_skips": self.encoder_skips}

    def skips(self) -> list[_Skip]:
        """Return all its skips, in the order of the tables."""
        skips: list[_Skip] = []
        for kind, table in self.skip_tables().items():
            for iteration, sources_per_target in enumerate(table):
                for target, sources in enumerate(sources_per_target):
                    skips.extend(_Skip(kind, iteration, target, source) for source in sources)
        return skips

    @override
    def total_stride(self) -> int:
        return 2 ** (len(self.channels) - 1)
