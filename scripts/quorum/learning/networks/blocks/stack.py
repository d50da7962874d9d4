"""A stack of blocks of one kind, which small classifiers and encoders begin with."""

from itertools import pairwise
from typing import override

from monai.networks.blocks import Convolution, ResidualSELayer, ResidualUnit
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import ACTIVATIONS, Backbone, Layers
from quorum.learning.networks.blocks.heads import AveragingClassifier
from quorum.learning.networks.blocks.inception import Inception, InceptionWidths
from quorum.learning.networks.blocks.octave import OctaveUnit
from quorum.learning.networks.blocks.stack_layout import StackLayout


class BlockStack(nn.Sequential, Backbone):
    """Blocks in a row. A call returns the features of the last one."""

    def __init__(self, config: StackLayout, num_inputs: int) -> None:
        super().__init__()
        widths = pairwise([num_inputs, *config.channels])
        for (num_in, num_out), stride in zip(widths, config.strides, strict=True):
            self.append(_make_block(config, num_in, num_out, stride))

        # The index of the last block at each resolution: one whose next block is strided, and the
        # very last.
        next_strides = config.strides[1:]
        self._level_ends = [index for index, stride in enumerate(next_strides) if stride > 1]
        self._level_ends.append(len(self) - 1)
        self.widths = [config.channels[index] for index in self._level_ends]

    @override
    def levels(self, image: Tensor) -> list[Tensor]:
        """Return the features (batch, channel, z, y, x) at the end of each resolution."""
        features = image
        levels = []
        for index, block in enumerate(self):
            features = block(features)
            if index in self._level_ends:
                levels.append(features)
        return levels


def stack_classifier(
    config: StackLayout, num_inputs: int, num_outputs: int
) -> AveragingClassifier[BlockStack]:
    """Return a stack with a head that has a class map."""
    stack = BlockStack(config, num_inputs)
    return AveragingClassifier(stack, config.channels[-1], num_outputs, config.dimensions)


def _make_block(config: StackLayout, num_in: int, num_out: int, stride: int) -> nn.Module:
    """Return one block of the kind `config.block`, which shrinks its input by `stride`."""
    if config.block in ("inception", "octave"):
        return _make_pooled_block(config, num_in, num_out, stride)
    unit_class = Convolution if config.block == "plain" else ResidualUnit
    unit = unit_class(
        config.dimensions,
        num_in,
        num_out,
        strides=stride,
        norm="BATCH",
        act=(ACTIVATIONS[config.activation], {}),
        dropout=config.dropout,
    )
    if config.block == "attention":
        return nn.Sequential(unit, ResidualSELayer(config.dimensions, num_out))
    return unit


def _make_pooled_block(config: StackLayout, num_in: int, num_out: int, stride: int) -> nn.Module:
    """Return a block that has no stride of its own, followed by pooling."""
    layers = Layers(config.dimensions)
    unit: nn.Module
    if config.block == "octave":
        unit = OctaveUnit(layers, num_in, num_out, config.activation)
    else:
        unit = Inception(layers, num_in, InceptionWidths.sharing(num_out), config.activation)
    return nn.Sequential(unit, layers.AvgPool(stride), layers.Dropout(config.dropout))
