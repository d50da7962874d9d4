"""The layers of FCN-8s."""

from typing import override

from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers, chain_blocks
from quorum_network_zoo.networks.fcn import FCNConfig

_NUM_SCORED_STAGES = 3


class FCN(nn.Module):
    """An encoder of five stages. Each score is upsampled and added to the next finer one."""

    def __init__(self, config: FCNConfig, num_inputs: int, num_outputs: int) -> None:
        super().__init__()
        layers = Layers(config.dimensions)

        def upsampling(factor: int) -> nn.Module:
            return layers.ConvTranspose(
                num_outputs, num_outputs, 2 * factor, stride=factor, padding=factor // 2
            )

        scored_widths = config.channels[-_NUM_SCORED_STAGES:]
        widths = [num_inputs, *config.channels]
        self.stages = nn.ModuleList(chain_blocks(layers.double_conv, widths))
        self.pool = layers.MaxPool(2)
        self.scores = nn.ModuleList(layers.Conv(width, num_outputs, 1) for width in scored_widths)
        self.twofold = nn.ModuleList([upsampling(2), upsampling(2)])
        self.eightfold = upsampling(8)

    @override
    def forward(self, image: Tensor) -> Tensor:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x)."""
        features = image
        levels = []
        for stage in self.stages:
            features = self.pool(stage(features))
            levels.append(features)
        scored = zip(self.scores, levels[-_NUM_SCORED_STAGES:], strict=True)
        stride_8, stride_16, stride_32 = (score(level) for score, level in scored)
        stride_16 = stride_16 + self.twofold[0](stride_32)
        stride_8 = stride_8 + self.twofold[1](stride_16)
        return self.eightfold(stride_8)


def create(config: FCNConfig, num_inputs: int, num_outputs: int) -> FCN:
    """Return the network."""
    return FCN(config, num_inputs, num_outputs)
