"""BiX-Net: the network that the search of BiX-NAS found."""

from typing import ClassVar, Self, override

from pydantic import PositiveInt, model_validator

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.config.types import Shape
from quorum.core.errors import InputError, check_name
from quorum_architecture_search.networks.bixnas.skips import (
    BLOCKS,
    LAST_BLOCK,
    SEARCHED_SKIPS,
    STEM,
    STRIDES,
    Skip,
    live_skips,
)


@NETWORKS.register
class BiXNetConfig(NetworkConfig):
    """An encoder and a decoder that run three times, joined by skips in both directions.

    In 2D, the defaults are the paper's network. For volumes, it gets 3D kernels.
    """

    title = "BiX-Net"
    source = "Wang 2021, BiX-NAS (arXiv 2106.14033)"
    published_sizes: ClassVar[Sizes] = {"block_channels": 48, "full_size_channels": 32}

    block_channels: PositiveInt = 48
    """Channels of every block of the encoder and the decoder."""
    full_size_channels: PositiveInt = 32
    """Channels of the stem and the head, which work at the image's size."""
    skips: tuple[Skip, ...] = SEARCHED_SKIPS
    """The connections, each as `[source, target]`; by default, those that the authors found.

    `E2/4` is the encoder's block of stride 4 in the second iteration, and `D2/4` the decoder's.
    The rule search_skips finds other connections.
    """
    shares_convolutions: bool = True
    """Whether the iterations use the same convolutions. Each has its own batch norm either way."""
    has_attention: bool = False
    """Whether the head has squeeze-and-excitation, like the authors' model for TNBC."""

    @override
    def total_stride(self) -> Shape:
        # Sizes are rounded up, so the default crops of nodules, with 24 slices, need no more.
        return (STRIDES[-2], STRIDES[-1], STRIDES[-1])

    @override
    def departures(self, *, is_pretrained: bool) -> list[str]:
        sentences = super().departures(is_pretrained=is_pretrained)
        if set(live_skips(self.skips)) != set(SEARCHED_SKIPS):
            sentences.append("Its skip connections aren't those that the paper's search found.")
        return sentences

    @model_validator(mode="after")
    def _check_skips(self) -> Self:
        fix = "correct the list of skip connections, network.skips, in the experiment's YAML file"
        blocks = {block.name: block for block in BLOCKS}
        for source, target in self.skips:
            check_name(target, blocks, "block", fix)
            check_name(source, blocks[target].possible_sources(), f"input of {target}", fix)
        live = live_skips(self.skips)
        needed = {LAST_BLOCK, *(skip.source for skip in live)}
        if without_input := needed - {STEM, *(skip.target for skip in live)}:
            raise InputError(
                f"in the network bixnas, no skip leads to {', '.join(sorted(without_input))}, "
                "which therefore gets no input",
                f"a chain of skip connections from the {STEM} to {LAST_BLOCK}, and to every block "
                "that feeds it",
                fix,
            )
        return self
