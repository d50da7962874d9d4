"""The decoder and the loss of the masked autoencoder."""

from math import prod

import torch
from monai.networks.utils import pixelunshuffle
from torch import Tensor
from torch.nn import functional

from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.tensors import spatial_mean
from quorum_self_supervised.encoder import ConvEncoder
from quorum_self_supervised.networks.masked import MaskedAutoencoderConfig


class MaskedAutoencoder(ConvEncoder):
    """Each position of the last features predicts its own block of pixels."""

    def __init__(self, config: MaskedAutoencoderConfig, num_inputs: int) -> None:
        super().__init__(config, num_inputs)
        self.share_hidden = config.hidden
        self.block_side = prod(config.strides)
        pixels_per_block = num_inputs * self.block_side**config.dimensions
        self.blocks = Layers(config.dimensions).Conv(config.channels[-1], pixels_per_block, 1)

    def pretext_task(self, image: Tensor) -> tuple[Tensor, Tensor]:
        """Return the codes (batch, feature), and the mean squared error of the hidden blocks.

        The images are (batch, channel, z, y, x). If `share_hidden` is 0, all blocks count.
        """
        # One position per block, with the block's pixels as channels.
        blocks = pixelunshuffle(image, self.dimensions, self.block_side)
        hidden_blocks = (torch.rand_like(blocks[:, :1]) < self.share_hidden).float()
        hidden_pixels = functional.interpolate(hidden_blocks, scale_factor=self.block_side)
        features = self.features(image * (1 - hidden_pixels))
        predicted_blocks = self.blocks(features)
        errors = (predicted_blocks - blocks).square().mean(1, keepdim=True)
        weights = hidden_blocks if self.share_hidden else torch.ones_like(errors)
        return spatial_mean(features), (errors * weights).sum() / weights.sum().clamp(min=1)


def create(config: MaskedAutoencoderConfig, num_inputs: int, num_outputs: int) -> MaskedAutoencoder:
    """Return the network."""
    return MaskedAutoencoder(config, num_inputs)
