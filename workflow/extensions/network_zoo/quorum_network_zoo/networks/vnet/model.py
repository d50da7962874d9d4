"""MONAI's V-Net, for any number of inputs and for 2D."""

from monai.networks.nets import VNet
from torch import nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum_network_zoo.networks.vnet import VNetConfig

# V-Net repeats its input to this many channels.
_FIRST_WIDTH = 16


def create(config: VNetConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return MONAI's V-Net, which repeats its input channels until there are 16.

    If `num_inputs` doesn't divide 16, a 1 x 1 x 1 convolution to 16 channels comes first.
    """
    layers = Layers(config.dimensions)
    if _FIRST_WIDTH % num_inputs != 0:
        widen = layers.Conv(num_inputs, _FIRST_WIDTH, 1)
        return nn.Sequential(widen, create(config, _FIRST_WIDTH, num_outputs))

    network = VNet(
        spatial_dims=config.dimensions,
        in_channels=num_inputs,
        out_channels=num_outputs,
        dropout_prob_down=config.dropout_down,
        dropout_prob_up=(config.dropout_up, config.dropout_up),
    )
    # MONAI uses Dropout3d in 2D too, where it would drop whole samples.
    for name, module in list(network.named_modules()):
        if isinstance(module, nn.Dropout3d):
            network.set_submodule(name, layers.Dropout(module.p))
    return network
