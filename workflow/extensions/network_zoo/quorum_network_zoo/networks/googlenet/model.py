"""The layers of GoogLeNet."""

from torch import nn

from quorum.learning.networks.blocks.convolution import Layers, make_activation
from quorum.learning.networks.blocks.heads import AveragingClassifier
from quorum.learning.networks.blocks.inception import Inception, InceptionWidths
from quorum_network_zoo.networks.googlenet import GoogLeNetConfig

# Table 1 of the paper. Each stage begins with pooling.
_STEM_WIDTH = 192
_STAGES = (
    (
        InceptionWidths(64, 96, 128, 16, 32, 32),
        InceptionWidths(128, 128, 192, 32, 96, 64),
    ),
    (
        InceptionWidths(192, 96, 208, 16, 48, 64),
        InceptionWidths(160, 112, 224, 24, 64, 64),
        InceptionWidths(128, 128, 256, 24, 64, 64),
        InceptionWidths(112, 144, 288, 32, 64, 64),
        InceptionWidths(256, 160, 320, 32, 128, 128),
    ),
    (
        InceptionWidths(256, 160, 320, 32, 128, 128),
        InceptionWidths(384, 192, 384, 48, 128, 128),
    ),
)


def create(config: GoogLeNetConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return the classifier, which has a class map."""
    layers = Layers(config.dimensions)

    def conv(num_in: int, num_out: int, kernel: int, stride: int = 1) -> list[nn.Module]:
        return [
            layers.Conv(num_in, num_out, kernel, stride, padding=kernel // 2, bias=False),
            layers.BatchNorm(num_out),
            make_activation(config.activation),
        ]

    def pool() -> nn.Module:
        return layers.MaxPool(3, stride=2, padding=1)

    features = nn.Sequential(
        *conv(num_inputs, 64, kernel=7, stride=2),
        pool(),
        *conv(64, 64, kernel=1),
        *conv(64, _STEM_WIDTH, kernel=3),
    )
    width = _STEM_WIDTH
    for stage in _STAGES:
        features.append(pool())
        for widths in stage:
            features.append(Inception(layers, width, widths, config.activation))
            width = widths.num_out
    features.append(layers.Dropout(config.dropout))
    return AveragingClassifier(features, width, num_outputs, config.dimensions)
