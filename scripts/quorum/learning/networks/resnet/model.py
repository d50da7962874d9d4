"""The layers of ResNet."""

from collections import OrderedDict

from monai.networks import nets
from torch import nn

from quorum.learning.networks.blocks.convolution import make_activation
from quorum.learning.networks.blocks.heads import AveragingClassifier
from quorum.learning.networks.blocks.imagenet import ImageNetInputs
from quorum.learning.networks.resnet import ResNetConfig


def create(config: ResNetConfig, num_inputs: int, num_outputs: int) -> nn.Module:
    """Return MONAI's layers up to the pooling, with a head that has a class map."""
    resnet = getattr(nets, f"resnet{config.depth}")(
        spatial_dims=config.dimensions,
        n_input_channels=num_inputs,
        conv1_t_stride=config.stem_stride,
        shortcut_type=config.shortcut,
        bias_downsample=False,
        feed_forward=False,
    )
    # MONAI passes its argument `act` only to the stem.
    for module in resnet.modules():
        if hasattr(module, "act"):
            module.act = make_activation(config.activation)
    features = OrderedDict(resnet.named_children())
    del features["avgpool"]
    if config.has_imagenet_inputs:
        features = OrderedDict(
            standardize=ImageNetInputs(num_inputs, config.dimensions), **features
        )
    # Once MONAI has built all stages, `in_planes` is the number of channels of the last one.
    return AveragingClassifier(
        nn.Sequential(features), resnet.in_planes, num_outputs, config.dimensions
    )
