"""BiX-Net, and its skip connections."""

from collections.abc import Collection
from typing import Literal, NamedTuple, Self, TypeAlias

from pydantic import NonNegativeInt
from typing_extensions import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.core.errors import InputError
from quorum.learning.networks.blocks.settings import UNetChannels

SkipTable: TypeAlias = tuple[tuple[tuple[NonNegativeInt, ...], ...], ...]
"""For each iteration, and each level that receives skips: the levels that they come from."""
SkipKind: TypeAlias = Literal["decoder_skips", "encoder_skips"]


class Skip(NamedTuple):
    """One skip connection: the entry `source` of the setting `kind[iteration][target]`."""

    kind: SkipKind
    iteration: int
    target: int
    source: int

    @property
    def node(self) -> tuple[SkipKind, int, int]:
        """Where it ends: its kind, iteration and target level. Skips to one node compete."""
        return self.kind, self.iteration, self.target


@NETWORKS.register
class BiXNetConfig(NetworkConfig):
    """An encoder and a decoder that run several times, joined by skips in both directions.

    The default skips are BiO-Net's, between equal levels. The rule search_skips finds others.
    """

    title = "BiX-Net"
    source = "Wang 2021, BiX-NAS (arXiv 2106.14033)"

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

    def skips(self) -> list[Skip]:
        """Return all its skips, in the order of the tables."""
        skips: list[Skip] = []
        for kind, table in self.skip_tables().items():
            for iteration, sources_per_target in enumerate(table):
                for target, sources in enumerate(sources_per_target):
                    skips.extend(Skip(kind, iteration, target, source) for source in sources)
        return skips

    def with_all_skips(self, num_iterations: int) -> Self:
        """Return the supernet: each decoder level gets all encoder levels, and vice versa."""
        encoder_levels = tuple(range(len(self.channels)))
        decoder_levels = encoder_levels[:-1]  # the deepest level has no decoder
        # One iteration's row of each table: for each target level, all its sources.
        to_decoder = (encoder_levels,) * len(decoder_levels)
        to_encoder = (decoder_levels,) * len(encoder_levels)
        return self.replace(
            decoder_skips=(to_decoder,) * num_iterations,
            # The first iteration has no earlier decoder to feed its encoder.
            encoder_skips=(to_encoder,) * (num_iterations - 1),
        )

    def with_only(self, skips: Collection[Skip]) -> Self:
        """Return these settings with the same levels and iterations, but only the given skips."""
        tables: dict[str, list[list[list[int]]]] = {}
        for kind, table in self.skip_tables().items():
            tables[kind] = [[[] for _ in targets] for targets in table]
        for skip in sorted(skips):
            tables[skip.kind][skip.iteration][skip.target].append(skip.source)
        return self.replace(**tables)

    @override
    def total_stride(self) -> int:
        self._check_skips()
        return 2 ** (len(self.channels) - 1)

    def _check_skips(self) -> None:
        """Raise an `InputError` if the tables have the wrong shape, or name impossible skips."""
        supernet = self.with_all_skips(max(self.num_iterations, 1))
        has_all_targets = self._targets_per_iteration() == supernet._targets_per_iteration()
        if not has_all_targets or not set(self.skips()) <= set(supernet.skips()):
            settings = self.to_dict()
            allowed = {kind: supernet.to_dict()[kind] for kind in self.skip_tables()}
            raise InputError(
                f"bixnas has skips {settings['decoder_skips']} and {settings['encoder_skips']} "
                f"for {len(self.channels)} levels",
                f"for {supernet.num_iterations} iterations at most {allowed}",
                "correct network.decoder_skips and network.encoder_skips",
            )

    def _targets_per_iteration(self) -> list[list[int]]:
        """Return the tables' shapes: for both tables, the number of levels in each iteration."""
        return [list(map(len, table)) for table in self.skip_tables().values()]
