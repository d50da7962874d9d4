"""TransFuse-S."""

from typing import ClassVar, override

from pydantic import Field, PositiveFloat

from quorum.config.network import NETWORKS, Dimensions, NetworkConfig
from quorum.config.types import Shape
from quorum.core.yaml_files import Block

PATCH_PX = 16
"""The side of the transformer's patches, which is also the stride of the last convolutions."""

_RESNET = "timm/resnet34.tv_in1k@1b7b21cca82ff974d341713f777bf740c2db38c4"
_DEIT = "timm/deit_small_patch16_224.fb_in1k@91327a9c99f98fe6b524cd4d397b7226b80e1365"


@NETWORKS.register
class TransFuseConfig(NetworkConfig):
    """TransFuse-S: a ResNet-34 and a DeiT-S side by side, fused at three resolutions.

    Unless you set them yourself, it starts from both encoders' ImageNet weights, and has the
    authors' loss and learning rate. It segments 2D images, or a volume's slices.
    """

    title = "TransFuse-S"
    source = "Zhang 2021, TransFuse (arXiv 2102.08005)"
    is_pretrained_in_paper = True
    supported_dimensions = (2,)
    # Of the decoder's head, of the transformer's, and of the one on the coarsest fusion.
    output_weights = (0.5, 0.3, 0.2)
    paper_settings: ClassVar[Block] = {
        "start_from.weights": f"{_RESNET} + {_DEIT}",
        "losses": {"structure": 1.0},
        "optimizer.learning_rate": 1e-4,
    }

    dimensions: Dimensions = 2
    """Number of spatial dimensions; only 2."""
    training_scales: tuple[PositiveFloat, ...] = Field(default=(1.0,), min_length=1)
    """The factors by which the crops are resized in training; the steps take them in turn.

    Source: Fan 2020, PraNet (arXiv 2006.11392), has 0.75, 1 and 1.25.
    """

    @override
    def total_stride(self) -> int:
        return PATCH_PX

    @override
    def resized_crop(self, crop_vox: Shape, step: int, num_steps: int) -> Shape:
        scale = self.training_scales[step % len(self.training_scales)]
        if scale == 1:
            return crop_vox
        depth, height, width = crop_vox
        return depth, _round_side(scale * height), _round_side(scale * width)


def _round_side(side_px: float) -> int:
    """Round to a multiple of 32 pixels, as PraNet does. So 352 becomes 256 and 448."""
    multiple = 2 * PATCH_PX
    return multiple * max(round(side_px / multiple), 1)
