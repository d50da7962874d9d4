"""MCTrans."""

from typing import ClassVar, override

from quorum.config.network import NETWORKS, Dimensions, NetworkConfig
from quorum.core.yaml_files import Block


@NETWORKS.register
class MCTransConfig(NetworkConfig):
    """A U-Net whose three deepest levels exchange features by deformable attention.

    In training, one learned token per class also predicts which classes an image shows. This is
    the authors' configuration with a VGG encoder. It segments 2D images, or a volume's slices.
    """

    title = "MCTrans"
    source = "Ji 2021, Multi-compound transformer (arXiv 2106.14385)"
    # ASSUME: a transformer needs a lower rate than convolutions do (choice).
    max_learning_rate = 0.001
    supported_dimensions = (2,)
    presence_weight = 0.1
    paper_settings: ClassVar[Block] = {"losses": {"cross_entropy": 1.0, "dice": 1.0, "focal": 1.0}}

    dimensions: Dimensions = 2
    """Number of spatial dimensions; only 2."""
    has_transformer: bool = True
    """Whether it has the attention and the class tokens. If not, it is the paper's baseline."""

    @override
    def total_stride(self) -> int:
        return 16  # four poolings by two

    @override
    def display_name(self, dimensions: Dimensions | None = None) -> str:
        return super().display_name(dimensions) if self.has_transformer else "2D U-Net"
