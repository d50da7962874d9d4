"""MedMNIST's ResNets: He's for small images, with a stem of size 3, stride 1 and no pooling.

MONAI's ResNet, which Quorum's network `resnet` wraps, starts from other random weights, and has
no flat kernels for volumes.
"""

import torch
from torch import Tensor, nn

from quorum.learning.networks.blocks.convolution import Layers
from quorum_medmnist.papers.protocols.medmnist_resnet.settings import Convolution, ResNetVariant

NUM_CHANNELS = 3
"""The networks read RGB; grey is repeated."""

_WIDTHS = (64, 128, 256, 512)
_BLOCKS_PER_STAGE = {18: (2, 2, 2, 2), 50: (3, 4, 6, 3)}
_BOTTLENECK_EXPANSION = 4


def make_resnet(variant: ResNetVariant, num_classes: int) -> nn.Module:
    """Return a network from images (batch, 3, [z,] y, x) to logits (batch, num_classes)."""
    num_in = _WIDTHS[0]
    layers = [_conv_norm(variant.convolution, NUM_CHANNELS, num_in, kernel=3), nn.ReLU()]
    for stage, width in enumerate(_WIDTHS):
        for number in range(_BLOCKS_PER_STAGE[variant.depth][stage]):
            halves_size = stage > 0 and number == 0
            block = _ResidualBlock(variant, num_in, width, stride=2 if halves_size else 1)
            layers.append(block)
            num_in = block.num_out
    pool = _torch_layers(variant.convolution).AdaptiveAvgPool(1)
    return nn.Sequential(*layers, pool, nn.Flatten(), nn.Linear(num_in, num_classes))


class _ResidualBlock(nn.Module):
    """ResNet-18's basic block, or ResNet-50's bottleneck (He 2016, arXiv 1512.03385, figure 5)."""

    def __init__(self, variant: ResNetVariant, num_in: int, width: int, stride: int) -> None:
        super().__init__()
        kind = variant.convolution
        if variant.depth == 18:
            self.num_out = width
            self.body = nn.Sequential(
                _conv_norm(kind, num_in, width, kernel=3, stride=stride),
                nn.ReLU(inplace=True),
                _conv_norm(kind, width, width, kernel=3),
            )
        else:
            self.num_out = _BOTTLENECK_EXPANSION * width
            self.body = nn.Sequential(
                _conv_norm(kind, num_in, width, kernel=1),
                nn.ReLU(inplace=True),
                _conv_norm(kind, width, width, kernel=3, stride=stride),
                nn.ReLU(inplace=True),
                _conv_norm(kind, width, self.num_out, kernel=1),
            )
        self.shortcut: nn.Module = nn.Identity()
        if stride != 1 or num_in != self.num_out:
            self.shortcut = _conv_norm(kind, num_in, self.num_out, kernel=1, stride=stride)

    def forward(self, features: Tensor) -> Tensor:
        return torch.relu_(self.body(features) + self.shortcut(features))


class _AcsConvolution(nn.Module):
    """Flat kernels, of which a third each is in axial, coronal and sagittal planes."""

    def __init__(self, num_in: int, num_out: int, kernel: int, stride: int) -> None:
        super().__init__()
        thirds = torch.arange(num_out).tensor_split(3)
        self.planes = nn.ModuleList(
            _flat_convolution(num_in, len(channels), kernel, stride, flat_axis=axis)
            for axis, channels in enumerate(thirds)
        )

    def forward(self, features: Tensor) -> Tensor:
        return torch.cat([plane(features) for plane in self.planes], dim=1)


def _conv_norm(
    kind: Convolution, num_in: int, num_out: int, *, kernel: int, stride: int = 1
) -> nn.Module:
    """Return a convolution without bias, followed by batch normalisation."""
    convolution: nn.Module
    match kind:
        case "2d":
            convolution = nn.Conv2d(num_in, num_out, kernel, stride, kernel // 2, bias=False)
        case "2.5d":
            convolution = _flat_convolution(num_in, num_out, kernel, stride, flat_axis=0)
        case "3d":
            convolution = _inflated_convolution(num_in, num_out, kernel, stride)
        case "acs":
            convolution = _AcsConvolution(num_in, num_out, kernel, stride)
    return nn.Sequential(convolution, _torch_layers(kind).BatchNorm(num_out))


def _flat_convolution(
    num_in: int, num_out: int, kernel: int, stride: int, *, flat_axis: int
) -> nn.Conv3d:
    """Return a convolution whose kernels are one voxel thick along z (0), y (1) or x (2)."""
    z, y, x = (1 if axis == flat_axis else kernel for axis in range(3))
    return nn.Conv3d(num_in, num_out, (z, y, x), stride, (z // 2, y // 2, x // 2), bias=False)


def _inflated_convolution(num_in: int, num_out: int, kernel: int, stride: int) -> nn.Conv3d:
    """Return a 3D convolution whose initial kernels are a random 2D kernel repeated along z.

    The weights are divided by the number of repeats ("inflation", Carreira 2017).
    """
    flat = _flat_convolution(num_in, num_out, kernel, stride, flat_axis=0)
    convolution = nn.Conv3d(num_in, num_out, kernel, stride, kernel // 2, bias=False)
    with torch.no_grad():
        convolution.weight.copy_(flat.weight / kernel)
    return convolution


def _torch_layers(kind: Convolution) -> Layers:
    return Layers(2 if kind == "2d" else 3)
