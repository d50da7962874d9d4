"""The layers of `encoder_unet`."""

from typing import override

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Decoder, Layers
from quorum.learning.networks.blocks.tensors import resize_to
from quorum_self_supervised.networks.encoder_unet import EncoderUNetConfig


class EncoderUNet(nn.Module):
    """Each resolution's last features go to the decoder."""

    def __init__(self, config: EncoderUNetConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)
        self.features = config.make_backbone(num_inputs)
        self.decoder = Decoder(layers.conv_block, self.features.widths)
        self.head = layers.Conv(self.features.widths[0], num_outputs, 1)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        features = self.decoder(self.features.levels(image))
        return resize_to(self.head(features), image.shape[2:])


def create(config: EncoderUNetConfig, num_inputs: int, num_outputs: int) -> EncoderUNet:
    """Return the network."""
    return EncoderUNet(config, num_inputs, num_outputs)
