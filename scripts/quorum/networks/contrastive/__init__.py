"""Contrastive learning."""

from typing import TYPE_CHECKING

from pydantic import PositiveFloat, PositiveInt
from typing_extensions import override

from quorum.config.network import NETWORKS
from quorum.networks.blocks.stack_settings import ConvEncoderConfig

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class ContrastiveConfig(ConvEncoderConfig):
    """An encoder that gives two views of an image more similar codes than other images.

    Unlike the masked autoencoder, it learns what the whole image shows, and not its details.
    """

    title = "contrastive encoder"
    source = "Chen 2020, SimCLR (arXiv 2002.05709)"

    temperature: PositiveFloat = 0.2
    """The cosine similarities are divided by this before the softmax."""
    width: PositiveInt = 64
    """Length of the projections that are compared."""

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> "nn.Module":
        from quorum.networks.contrastive.model import ContrastiveEncoder

        return ContrastiveEncoder(self, num_inputs)
