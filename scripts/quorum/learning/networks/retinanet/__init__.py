"""RetinaNet."""

from typing import Annotated, override

from pydantic import Field, PositiveFloat, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig


@NETWORKS.register
class RetinaNetConfig(NetworkConfig):
    """Boxes around objects, from anchors on two levels of a feature pyramid (MONAI's parts).

    It is for GPUs: a crop of 32 voxels takes 6 billion multiply-adds, 16 times those of
    `centre_map`. The output is a map with each box's logit at the box's centre, and -inf elsewhere.
    """

    title = "RetinaNet"
    source = (
        "Lin 2017 (arXiv 1708.02002); Baumgartner 2021, nnDetection (arXiv 2106.00817) "
        "for matching and hard negatives"
    )
    reduction = (
        "It has a small encoder and two levels in its pyramid, instead of a ResNet-50 and five."
    )
    modifications = "It learns from hard negatives instead of the focal loss."
    kind = "detector"
    supported_dimensions = (3,)

    channels: tuple[PositiveInt, PositiveInt, PositiveInt] = (32, 64, 128)
    """Channels at full resolution, at a half and at a quarter of it."""
    width: int = Field(default=64, gt=0, multiple_of=8)
    """Channels of the feature pyramid and the heads, a multiple of 8."""
    anchors_vox: Annotated[tuple[PositiveFloat, ...], Field(min_length=1)] = (4, 6)
    """Sides of the anchors on the finer level [voxels]. On the other, they are twice as large."""

    @override
    def total_stride(self) -> int:
        return 4  # the coarser level is at a quarter of the resolution
