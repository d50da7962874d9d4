"""Give any network more to see: clinical data, or the features of an encoder."""

import torch
from torch import nn

from quorum.networks import METHODS
from quorum.networks.blocks.convolution import Layers, resize_like

# ASSUME: each input is dropped this often in training, so that the network also works without it
# (Neverova 2016, ModDrop, arXiv 1501.00102).
SHARE_DROPPED = 0.1
NUM_HIDDEN = 16
# ASSUME: an encoder's features are worth 8 more channels (choice).
NUM_FEATURES = 8
BESIDE = "beside."


def join_columns(network, widths: list, num_outputs: int, *, first: int):
    """Return a network with clinical data as additional input channels, constant over the image.

    The last layer is linear, so features that are concatenated before it add to the logits. The
    data begin at the channel `first`: a 1 for the image, then each column with its `widths`. An
    input whose channels are all zero is left out.
    """
    own, num_columns = type(network), sum(widths)
    network.clinical = nn.Sequential(
        nn.Linear(num_columns - 1, NUM_HIDDEN), nn.ReLU(), nn.Linear(NUM_HIDDEN, num_outputs)
    )

    def split(inputs):
        image, columns, more = inputs.split(
            [first, num_columns, inputs.shape[1] - first - num_columns], 1
        )
        return torch.cat([image, more], 1), columns[:, :, 0, 0, 0]

    def forward(self, inputs):
        image, columns = split(inputs)
        if self.training:
            kept = torch.rand(len(columns), len(widths), device=columns.device) >= SHARE_DROPPED
            columns = columns * kept.repeat_interleave(torch.tensor(widths).to(kept.device), 1)
        seen, joined = own.forward(self, image), self.clinical(columns[:, 1:])
        more = [1] * (seen.ndim - 2)
        return seen * columns[:, :1].reshape(-1, 1, *more) + joined.reshape(*joined.shape, *more)

    methods = {"forward": forward}
    if hasattr(own, "class_map"):
        methods["class_map"] = lambda self, inputs: own.class_map(self, split(inputs)[0])
    return change(network, methods, "clinical")


def change(network, methods: dict, added: str):
    """Return a network with other methods, and with an added part that only these use."""
    own = type(network)
    if issubclass(own, nn.Sequential):  # it runs all its children
        methods["__iter__"] = lambda self: (
            part for part in own.__iter__(self) if part is not self._modules[added]
        )
    network.__class__ = type(own.__name__, (own,), methods)
    return network


class Beside(nn.Module):
    """An encoder's features of all resolutions as NUM_FEATURES channels of the image's size."""

    def __init__(self, block: dict, num_images: int):
        from quorum.networks import class_map, compact_unet  # imports MONAI: only if needed

        super().__init__()
        build = compact_unet.Network if block["name"] == "compact_unet" else class_map.build
        self.features = build(block, num_images, 1).features
        layers, self.is_flat = Layers(block["dimensions"]), block["dimensions"] == 2
        self.mixed = nn.ModuleList(
            layers.Conv(width, NUM_FEATURES, 1) for width in self.features.widths
        )

    def forward(self, image):
        """Return the features of images (batch, channel, z, y, x)."""
        image = image[:, :, 0] if self.is_flat else image
        levels = zip(self.mixed, self.features.levels(image), strict=True)
        found = sum(resize_like(mix(level), image.shape[2:]) for mix, level in levels)
        return found[:, :, None] if self.is_flat else found


def join_encoder(network, block: dict, num_images: int, num_inputs: int):
    """Return a network with an encoder's features as NUM_FEATURES channels behind the image."""
    network.beside, own = Beside(block, num_images), type(network)

    def joined(method):
        def call(self, inputs, *others, **options):
            if inputs.shape[1] == num_inputs:  # otherwise, another method has added them
                image, rest = inputs[:, :num_images], inputs[:, num_images:]
                inputs = torch.cat([image, self.beside(image), rest], 1)
            return method(self, inputs, *others, **options)

        return call

    methods = {name: joined(getattr(own, name)) for name in METHODS if hasattr(own, name)}
    return change(network, methods, "beside")
