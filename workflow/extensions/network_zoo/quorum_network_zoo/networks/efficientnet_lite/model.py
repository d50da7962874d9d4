"""The layers of EfficientNet-Lite0."""

from collections import OrderedDict

from monai.networks.nets import EfficientNet
from torch import nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum.learning.networks.blocks.heads import AveragingClassifier
from quorum_network_zoo.networks.efficientnet_lite import EfficientNetLiteConfig

# In MONAI's notation: r repeats, k kernel, s stride, e expansion, i and o channels.
_STAGES = (
    "r1_k3_s11_e1_i32_o16",
    "r2_k3_s22_e6_i16_o24",
    "r2_k5_s22_e6_i24_o40",
    "r3_k3_s22_e6_i40_o80",
    "r3_k5_s11_e6_i80_o112",
    "r4_k5_s22_e6_i112_o192",
    "r1_k3_s11_e6_i192_o320",
)
_LAST_WIDTH = 1280
# MONAI's 0.01 is for long trainings: after 200 steps, the batch statistics would be a guess.
_BATCH_NORM_MOMENTUM = 0.1


def create(config: EfficientNetLiteConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return MONAI's layers up to the pooling, with a head that classifies each position.

    The head then averages over the positions, so it also gives a heat map.
    The Lite variant has ReLU6 wherever MONAI's EfficientNet has the activation swish.
    """
    network = EfficientNet(list(_STAGES), spatial_dims=config.dimensions, in_channels=num_inputs)
    for module in network.modules():
        if isinstance(module, nn.BatchNorm2d | nn.BatchNorm3d):
            module.momentum = _BATCH_NORM_MOMENTUM
    blocks = [block for stage in network._blocks for block in stage]
    for block in blocks:
        block._swish = nn.ReLU6()
    features = OrderedDict(
        _conv_stem_padding=network._conv_stem_padding,
        _conv_stem=network._conv_stem,
        _bn0=network._bn0,
        relu0=nn.ReLU6(),
        _blocks=nn.Sequential(*blocks),
        _conv_head=network._conv_head,
        _bn1=network._bn1,
        relu1=nn.ReLU6(),
        dropout=Layers(config.dimensions).Dropout(config.dropout),
    )
    return AveragingClassifier(nn.Sequential(features), _LAST_WIDTH, num_outputs, config.dimensions)
