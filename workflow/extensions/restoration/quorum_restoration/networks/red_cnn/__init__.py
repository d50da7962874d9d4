"""RED-CNN, the usual baseline for low-dose CT."""

from typing import ClassVar

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes


@NETWORKS.register
class RedCnnConfig(NetworkConfig):
    """Five convolutions and five transposed ones at full resolution, joined by shortcuts."""

    title = "RED-CNN"
    source = "Chen 2017, Low-dose CT with a residual encoder-decoder network (arXiv 1702.00288)"
    kind = "generator"
    published_sizes: ClassVar[Sizes] = {"num_channels": 96}
    modifications = (
        "Like every restoring network here, it also gets the image's fine detail as an input, and "
        "no ReLU follows its last shortcut."
    )
    max_learning_rate = 0.001

    num_channels: PositiveInt = 96
    """Channels of each hidden layer."""
