"""The layers of `dinov2_segmenter`."""

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES, Dinov2
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.learning.networks.dinov2_segmenter import Dinov2SegmenterConfig

_PATCH_CHANNELS = 64
_DECODER_CHANNELS = 32
_DETAIL_CHANNELS = 16
# ASSUME: in a few hundred steps, Adam only reaches confident logits if they are amplified, and if
# they start on the side of the background (tuned on BUSI).
_LOGIT_GAIN = 3.0
_LOGIT_OFFSET = -2.0


class Dinov2Segmenter(nn.Module):
    """The patches' features are enlarged twice, and joined with details from the image itself."""

    def __init__(self, config: Dinov2SegmenterConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        block = Layers(dimensions=2).conv_block
        self.features = Dinov2(num_inputs, config.num_frozen_blocks, config.num_blocks)
        self.narrow = block(NUM_FEATURES, _PATCH_CHANNELS, kernel=1, norm="batch")
        self.coarse = block(_PATCH_CHANNELS, _DECODER_CHANNELS, norm="batch")
        self.detail = nn.Sequential(
            block(num_inputs, _DETAIL_CHANNELS, stride=2, norm="batch"),
            block(_DETAIL_CHANNELS, _DECODER_CHANNELS, norm="batch"),
        )
        self.fine = block(_DECODER_CHANNELS, _DECODER_CHANNELS, norm="batch")
        self.head = nn.Conv2d(_DECODER_CHANNELS, num_outputs, kernel_size=1)

    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, y, x) for images (batch, channel, y, x)."""
        patches = self.narrow(self.features(image))
        height, width = patches.shape[2:]
        coarse = self.coarse(resize_to(patches, (2 * height, 2 * width)))
        detail = self.detail(resize_to(image, (8 * height, 8 * width)))
        fine = self.fine(resize_to(coarse, (4 * height, 4 * width)) + detail)
        logits = _LOGIT_GAIN * self.head(fine) + _LOGIT_OFFSET
        return resize_to(logits, image.shape[2:])


def create(config: Dinov2SegmenterConfig, num_inputs: int, num_outputs: int) -> Dinov2Segmenter:
    """Return the network."""
    return Dinov2Segmenter(config, num_inputs, num_outputs)
