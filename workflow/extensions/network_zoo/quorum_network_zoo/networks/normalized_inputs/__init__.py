"""Segmentation with a learned normalisation of the image."""

from typing import override

from quorum.config.network import NETWORKS, Dimensions, NetworkConfig
from quorum.learning.networks.blocks.settings import Dropout


@NETWORKS.register
class NormalizedInputsConfig(NetworkConfig):
    """A small FCN learns to normalise the image, and a deep FC-ResNet segments it.

    The paper has no public code, and we could only read its abstract, so the layers are recalled
    from its tables. It segments 2D images, or a volume's slices.
    """

    title = "FC-ResNet with learned normalisation"
    source = "Drozdzal 2018, Learning normalized inputs (arXiv 1702.05174)"
    # ASSUME: the FCN has no normalisation, so its output explodes at the usual rate (choice).
    max_learning_rate = 0.001
    modifications = (
        "Its layers are recalled from the paper's tables, and its input is windowed like any other "
        "network's, whereas the paper's gets raw intensities."
    )
    supported_dimensions = (2,)

    dimensions: Dimensions = 2
    """Number of spatial dimensions; only 2."""
    has_normalizer: bool = True
    """Whether the FCN comes first. Without it, this is the paper's baseline."""
    dropout: Dropout = 0.05
    """Probability of dropout in each residual block. We don't know the paper's."""

    @override
    def total_stride(self) -> int:
        return 32  # five blocks halve the image

    @override
    def display_name(self, dimensions: Dimensions | None = None) -> str:
        return super().display_name(dimensions) if self.has_normalizer else "2D FC-ResNet"
