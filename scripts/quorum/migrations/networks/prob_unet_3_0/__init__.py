"""The network that version 3.0 called `prob_unet`."""

from typing import override

from pydantic import NonNegativeFloat, NonNegativeInt, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Channels


@NETWORKS.register
class FormerProbabilisticUNetConfig(NetworkConfig):
    """A distribution over the readers' masks. Train it with the target `random_reader`.

    A U-Net's features are combined with a sample of a few latent variables. In prediction, they
    come from a prior that only sees the image; in training, from a posterior that also sees one
    reader's mask. The loss is the negative evidence lower bound.
    """

    title = "probabilistic U-Net"
    source = "Kohl 2018, A probabilistic U-Net (arXiv 1806.05034)"
    reduction = "Its U-Net, its prior and its posterior are smaller than the paper's."

    channels: Channels = (16, 32, 64, 128)
    """Channels of each level of the U-Net."""
    latent_channels: Channels = (16, 32, 64)
    """Channels of each level of the prior and of the posterior."""
    num_latents: PositiveInt = 6
    """Number of latent variables."""
    beta: NonNegativeFloat = 1.0
    """Weight of the divergence between the posterior and the prior."""
    num_samples: NonNegativeInt = 16
    """Number of masks that predict_samples stores, for the generalised energy distance."""

    @property
    @override
    def num_sampled_masks(self) -> int:
        return self.num_samples

    @override
    def total_stride(self) -> int:
        num_halvings = max(len(self.channels) - 1, len(self.latent_channels))
        return 2**num_halvings
