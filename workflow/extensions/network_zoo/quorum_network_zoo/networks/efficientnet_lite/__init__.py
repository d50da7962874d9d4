"""EfficientNet-Lite0."""

from typing import override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.learning.networks.blocks.settings import Dropout


@NETWORKS.register
class EfficientNetLiteConfig(NetworkConfig):
    """EfficientNet-Lite0 from MONAI's blocks."""

    title = "EfficientNet-Lite0"
    source = "Tan 2019 (arXiv 1905.11946); Lite: without squeeze-and-excitation, ReLU6 for swish"
    kind = "classifier"
    allows_one_voxel = True
    # ASSUME: most of its weights are in 1 x 1 convolutions, which get AdamW's steps, not Muon's.
    max_learning_rate = 0.001

    dropout: Dropout = 0.2
    """Probability of dropout before the head."""

    @override
    def total_stride(self) -> int:
        return 32  # the padding in MONAI's blocks requires sides that can be halved this often
