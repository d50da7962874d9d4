"""The layers of ResNet."""

from collections import OrderedDict

import torch
from monai.networks import nets
from torch import Tensor, nn

from quorum.networks.blocks.convolution import make_activation
from quorum.networks.blocks.heads import AveragingClassifier
from quorum.networks.resnet import ResNetConfig

# Of red, green and blue between 0 and 1, as in torchvision and timm.
_IMAGENET_MEAN = (0.485, 0.456, 0.406)
_IMAGENET_STD = (0.229, 0.224, 0.225)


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
            standardize=_ImageNetInputs(num_inputs, config.dimensions), **features
        )
    # Once MONAI has built all stages, `in_planes` is the number of channels of the last one.
    return AveragingClassifier(
        nn.Sequential(features), resnet.in_planes, num_outputs, config.dimensions
    )


class _ImageNetInputs(nn.Module):
    """Standardises images between -1 and 1. Three channels are RGB; any others count as grey."""

    def __init__(self, num_inputs: int, dimensions: int) -> None:
        super().__init__()
        mean = torch.tensor(_IMAGENET_MEAN)
        std = torch.tensor(_IMAGENET_STD)
        if num_inputs != len(_IMAGENET_MEAN):
            mean = mean.mean()
            std = std.mean()
        # With the batch axis, since the memory format for volumes fits no tensor of four axes.
        per_channel = [1, -1] + [1] * dimensions
        self.mean = nn.Buffer(mean.reshape(per_channel), persistent=False)
        self.std = nn.Buffer(std.reshape(per_channel), persistent=False)

    def forward(self, image: Tensor) -> Tensor:
        return ((image + 1) / 2 - self.mean) / self.std
