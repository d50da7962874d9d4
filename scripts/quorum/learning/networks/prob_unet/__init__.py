"""The probabilistic U-Net."""

from typing import ClassVar, override

from pydantic import NonNegativeFloat, NonNegativeInt, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.core.yaml_files import Block
from quorum.learning.networks.blocks.settings import Channels
from quorum.learning.networks.compact_unet import CompactUNetConfig

# ASSUME: lesions' cubes need as many levels as `compact_unet` has by default, and 2D images more.
_DEFAULT_CHANNELS = {2: (24, 32, 48, 64, 96), 3: (16, 32, 48)}


@NETWORKS.register
class ProbabilisticUNetConfig(NetworkConfig):
    """A distribution over the readers' masks. Train it with the target `random_reader`.

    A U-Net's features are combined with a sample of a few latent variables. In prediction, they
    come from a prior that only sees the image; in training, from a posterior that also sees one
    reader's mask. The loss is the negative evidence lower bound.

    Without a budget, it is trained like `compact_unet`. The paper's own network is in the protocol
    of the paper `kohl2019`.
    """

    title = "probabilistic U-Net"
    source = "Kohl 2018, A probabilistic U-Net (arXiv 1806.05034)"
    reduction = (
        "Its U-Net, its prior and its posterior have the layers of Quorum's compact U-Net, without "
        "a convolution at full resolution, and two layers, not three, add the latent variables."
    )
    segmentation_recipe: ClassVar[Block] = CompactUNetConfig.segmentation_recipe | {
        "target": "random_reader"
    }

    channels: Channels | None = None
    """Channels of each level of the U-Net: at half the resolution, at a quarter, and so on.

    Empty for `[16, 32, 48]` in 3D, and `[24, 32, 48, 64, 96]` in 2D.
    """
    latent_channels: Channels = (8, 16, 32)
    """Channels of each level of the prior and of the posterior."""
    num_latents: PositiveInt = 6
    """Number of latent variables."""
    beta: NonNegativeFloat = 1.0
    """Weight of the divergence between the posterior and the prior."""
    num_samples: NonNegativeInt = 16
    """Number of masks that predict_samples stores, for the generalised energy distance."""

    @property
    def unet_channels(self) -> tuple[int, ...]:
        """The `channels`, or their default for its dimensions."""
        return self.channels or _DEFAULT_CHANNELS[self.dimensions]

    @property
    @override
    def num_sampled_masks(self) -> int:
        return self.num_samples

    @override
    def total_stride(self) -> int:
        return 2 ** max(len(self.unet_channels), len(self.latent_channels))
