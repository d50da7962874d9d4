"""PSPNet."""

from typing import Annotated, ClassVar, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes


@NETWORKS.register
class PSPNetConfig(NetworkConfig):
    """Dilated convolutions, with context that is pooled over the whole crop at several grids."""

    title = "PSPNet"
    source = "Zhao 2017, Pyramid scene parsing network (arXiv 1612.01105)"
    published_sizes: ClassVar[Sizes] = {"grids": (1, 2, 3, 6)}
    reduction = "Its encoder has three residual blocks, instead of a ResNet of 50 or more layers."
    modifications = (
        "It has no auxiliary loss, and its normalisation is by instance instead of by batch."
    )
    is_pretrained_in_paper = True

    channels: tuple[PositiveInt, PositiveInt, PositiveInt] = (16, 32, 64)
    """Channels at half the resolution, at a quarter, and of the dilated blocks."""
    grids: Annotated[tuple[PositiveInt, ...], Field(min_length=1)] = (1, 2, 4)
    """Cells along each axis, for each level of the pooling pyramid."""

    @override
    def total_stride(self) -> int:
        return 4  # the encoder halves the resolution twice
