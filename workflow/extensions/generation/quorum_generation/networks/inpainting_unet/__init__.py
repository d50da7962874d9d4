"""A conditional U-Net for inpainting."""

from typing import Annotated, TypeAlias, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig

NUM_IMAGE_CHANNELS = 2
"""The first inputs: the image with noise in a gap, and the gap. The condition follows them."""
NUM_GROUPS = 8
"""The features are normalised in this many groups."""

_Width: TypeAlias = Annotated[int, Field(gt=0, multiple_of=NUM_GROUPS)]


@NETWORKS.register
class InpaintingUNetConfig(NetworkConfig):
    """U-Net that fills a gap in an image with what a condition describes.

    The condition is constant over the image. It scales and shifts the features of each layer after
    their normalisation, which would otherwise remove it.
    """

    title = "inpainting U-Net"
    source = "Ronneberger 2015 (arXiv 1505.04597); Perez 2018, FiLM (arXiv 1709.07871)"
    kind = "generator"

    channels: Annotated[tuple[_Width, ...], Field(min_length=1)] = (16, 48, 64)
    """Channels of each level, from the finest to the coarsest; multiples of 8."""
    patch_side: PositiveInt = 1
    """The finest level has one position for a cube of this many voxels a side; 2 is much faster.

    Source: Hoogeboom 2023, Simple diffusion (arXiv 2301.11093).
    """

    @override
    def total_stride(self) -> int:
        return self.patch_side * 2 ** (len(self.channels) - 1)
