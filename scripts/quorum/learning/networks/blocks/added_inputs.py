"""Add inputs to any network: clinical data, or the features of a pretrained encoder.

Each is a child module of the network, with hooks around the network's `forward`. A wrapping module
would change the names of the weights, and hide what else the network can do.
"""

import functools
from collections.abc import Sequence

import torch
from torch import Tensor, nn

from quorum.core.depth_axis import add_depth, drop_depth
from quorum.learning.networks import FeatureSourceConfig
from quorum.learning.networks.blocks.convolution import (
    Layers,
)
from quorum.learning.networks.blocks.tensors import resize_to, spread_like

CLINICAL_PREFIX = "clinical."
"""How the names of the clinical branch's weights begin."""
ENCODER_PREFIX = "beside."
"""How the names of an added encoder's weights begin."""
# ASSUME: an encoder's features are worth 8 more channels (choice).
NUM_ENCODER_FEATURES = 8
# ASSUME: each input is dropped this often in training, so that the network also works without it
# (Neverova 2016, ModDrop, arXiv 1501.00102).
_SHARE_DROPPED = 0.1
_NUM_HIDDEN_UNITS = 16


def add_clinical_branch(
    network: nn.Module,
    widths: Sequence[int],
    num_outputs: int,
    *,
    first_channel: int,
    is_linear: bool = False,
) -> nn.Module:
    """Make a network take clinical data as more input channels, constant over the image.

    Dense layers turn the clinical data into logits, which are added to the network's own. That
    equals concatenating their features before the network's last, linear layer. An input whose
    channels are all zero is left out.

    Args:
        network: It is changed in place, and returned.
        widths: The number of channels of each clinical input, such as 2 for age. The first input
            is a single channel that says whether there is an image.
        num_outputs: The number of the network's logits.
        first_channel: The channel at which these inputs begin.
        is_linear: Whether the branch is a single layer.
    """
    branch = _ClinicalBranch(widths, num_outputs, first_channel, is_linear)
    network.add_module(CLINICAL_PREFIX.rstrip("."), branch)
    network.register_forward_pre_hook(branch.take_columns, prepend=True)
    network.register_forward_hook(branch.add_logits)
    return network


def add_encoder_features(
    network: nn.Module, encoder: FeatureSourceConfig, num_image_channels: int
) -> nn.Module:
    """Make a network see an encoder's features, as channels behind those of the image.

    Args:
        network: One that was built with `NUM_ENCODER_FEATURES` more inputs than it will be given.
            It is changed in place, and returned.
        encoder: The encoder's settings. Its weights are left to be loaded.
        num_image_channels: How many of the first input channels the encoder sees.
    """
    features = _EncoderFeatures(encoder, num_image_channels)
    network.add_module(ENCODER_PREFIX.rstrip("."), features)
    network.register_forward_pre_hook(features.extend_inputs, prepend=True)
    return network


def prepare_inputs(network: nn.Module, inputs: Tensor, dimensions: int) -> Tensor:
    """Return inputs (batch, channel, z, y, x) as the network's `forward` receives them.

    That is without clinical data, with an added encoder's features, and in 2D without the axis z.
    Hooks only run around `forward`, so a network's other public methods call this first.
    """
    # In the order of the hooks: that of the child added last runs first.
    for child in reversed(list(network.children())):
        if isinstance(child, _ClinicalBranch):
            inputs, _ = child.split(inputs)
        elif isinstance(child, _EncoderFeatures):
            inputs = child.insert_into(inputs)
    return drop_depth(inputs, dimensions)


class _ClinicalBranch(nn.Sequential):
    """Dense layers from clinical data to logits, and the hooks that attach them to a network.

    The clinical data are columns (batch, sum(widths)). Column 0 is a flag: 1 if the image is to be
    used, else 0. Only the other columns enter the dense layers.
    """

    def __init__(
        self, widths: Sequence[int], num_outputs: int, first_channel: int, is_linear: bool
    ) -> None:
        super().__init__(
            nn.Linear(sum(widths) - 1, num_outputs if is_linear else _NUM_HIDDEN_UNITS)
        )
        if not is_linear:
            self.append(nn.ReLU())
            self.append(nn.Linear(_NUM_HIDDEN_UNITS, num_outputs))
        self._widths = list(widths)
        self._first_channel = first_channel
        self._columns: Tensor | None = None

    def forward(self, output: Tensor) -> Tensor:
        """Do nothing: a network that is an `nn.Sequential` calls all its children."""
        return output

    def split(self, inputs: Tensor) -> tuple[Tensor, Tensor]:
        """Split inputs (batch, channel, z, y, x) into the other channels and the clinical data.

        Clinical channels are constant, so each becomes one value: (batch, sum(widths)).
        """
        start = self._first_channel
        stop = start + sum(self._widths)
        others = torch.cat([inputs[:, :start], inputs[:, stop:]], dim=1)
        return others, inputs[:, start:stop, 0, 0, 0]

    def take_columns(self, network: nn.Module, arguments: tuple[Tensor, ...]) -> tuple[Tensor, ...]:
        """Remove the clinical channels from a network's inputs (batch, channel, z, y, x).

        This is a forward pre-hook of the network. It keeps the clinical data for `add_logits`; in
        training, some of them are first set to 0 at random.
        """
        inputs, *further_arguments = arguments
        others, columns = self.split(inputs)
        self._columns = self._drop_at_random(columns) if network.training else columns
        return others, *further_arguments

    def add_logits(self, network: nn.Module, arguments: tuple[Tensor], logits: Tensor) -> Tensor:
        """Return the network's logits plus this branch's logits of the clinical data.

        This is a forward hook of the network, and uses the columns that `take_columns` has kept.
        Column 0 is the has-image flag: where it is 0, only the clinical logits remain. The result
        has the shape of `logits`: (batch, output), or (batch, output, z, y, x).
        """
        assert self._columns is not None
        has_image = self._columns[:, :1]
        clinical_logits = super().forward(self._columns[:, 1:])  # type: ignore[no-untyped-call]
        self._columns = None
        return logits * spread_like(has_image, logits) + spread_like(clinical_logits, logits)

    def _drop_at_random(self, columns: Tensor) -> Tensor:
        """Return columns (batch, sum(widths)) with all channels of some inputs set to 0.

        Samples are independent. The has-image flag is such an input, so the image can be left
        out too.
        """
        uniform = torch.rand(len(columns), len(self._widths), device=columns.device)
        is_kept = uniform >= _SHARE_DROPPED
        widths = torch.tensor(self._widths).to(columns.device)
        return columns * is_kept.repeat_interleave(widths, dim=1)


class _EncoderFeatures(nn.Module):
    """An encoder's features of all resolutions, mixed to a few channels of the image's size."""

    def __init__(self, encoder: FeatureSourceConfig, num_image_channels: int) -> None:
        super().__init__()
        layers = Layers(encoder.dimensions)
        self._dimensions = encoder.dimensions
        self._num_image_channels = num_image_channels
        self.features = encoder.make_backbone(num_image_channels)
        self.mixed = nn.ModuleList(
            layers.Conv(width, NUM_ENCODER_FEATURES, 1) for width in self.features.widths
        )

    def forward(self, output: Tensor) -> Tensor:
        """Do nothing: a network that is an `nn.Sequential` calls all its children."""
        return output

    def extend_inputs(
        self, network: nn.Module, arguments: tuple[Tensor, ...]
    ) -> tuple[Tensor, ...]:
        """Insert the encoder's features into the network's first argument (a forward pre-hook)."""
        inputs, *others = arguments
        return self.insert_into(inputs), *others

    def insert_into(self, inputs: Tensor) -> Tensor:
        """Return inputs (batch, channel, z, y, x) with the features after the image's channels."""
        image = inputs[:, : self._num_image_channels]
        others = inputs[:, self._num_image_channels :]
        return torch.cat([image, self._features_of(image), others], dim=1)

    def _features_of(self, image: Tensor) -> Tensor:
        """Return (batch, NUM_ENCODER_FEATURES, z, y, x) for images (batch, channel, z, y, x)."""
        image = drop_depth(image, self._dimensions)
        levels = zip(self.mixed, self.features.levels(image), strict=True)
        resized = [resize_to(mix(level), image.shape[2:]) for mix, level in levels]
        return add_depth(functools.reduce(torch.add, resized))
