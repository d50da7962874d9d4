"""A U-Net that is quick on a CPU."""

from typing import TYPE_CHECKING, ClassVar, override

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.config.types import Shape
from quorum.core.yaml_files import Block
from quorum.learning.networks import FeatureSourceConfig
from quorum.learning.networks.blocks.settings import (
    Channels,
    Stride,
    check_strides,
    multiply_strides,
)

if TYPE_CHECKING:
    from torch import nn

    from quorum.learning.networks.blocks.convolution import Backbone


@NETWORKS.register
class CompactUNetConfig(FeatureSourceConfig):
    """A U-Net without a convolution at full resolution, so quick on a CPU.

    Blocks of 2 x 2 x 2 voxels enter as channels, and the output's channels are put back in their
    place.

    To segment, its defaults are soft targets, crops of 24 x 40 x 40 voxels, flips along all axes,
    small shifts, and 500 steps of 4 crops by Muon with a learning rate of 0.01.
    """

    title = "compact U-Net"
    source = "Ronneberger 2015 (arXiv 1505.04597); Shi 2016 (arXiv 1609.05158) for scaling"
    is_capturable = True
    # ASSUME: this recipe suits nodules at 1 mm (tuned on LIDC-IDRI's nodules).
    segmentation_recipe: ClassVar[Block] = {
        "target": "soft",
        "crop_vox": [24, 40, 40],
        # It trains on the crop that it is used on, so it learns where the click is.
        "training_crop_vox": None,
        "flip_axes": ["z", "y", "x"],
        "max_shift_vox": [2, 3, 3],
        "intensity": {"max_shift": 20.0, "max_scale": 0.03, "noise_std": 0.0},
        "max_steps": 500,
        "optimizer": {"name": "muon", "learning_rate": 0.01, "weight_decay": 0.1},
        # Batch normalisation tracks the current weights, not their average.
        "ema_decay": 0.0,
    }

    channels: Channels = (16, 32, 48)
    """Channels of each level: at half the resolution, at a quarter, and so on."""
    strides: tuple[Stride, ...] | None = None
    """The stride that leads to each level: a number, or one per axis (z, y, x); or `auto`.

    Empty for 2 throughout. With 1 as the first, the first level has the full resolution.
    """
    has_coarse_head: bool = False
    """Whether it gives one logit per block of voxels, and interpolates them to predict.

    With a hundred structures, that makes a training step several times quicker. The loss then sees
    one voxel of each block, so the sizes and distances of its settings count blocks.
    """

    @property
    @override
    def voxels_per_logit(self) -> Shape:
        return multiply_strides(self._strides()[:1]) if self.has_coarse_head else (1, 1, 1)

    @property
    @override
    def num_strides(self) -> int:
        return len(self.channels)

    @override
    def total_stride(self) -> Shape:
        return multiply_strides(self._strides())

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from quorum.learning.networks.compact_unet.model import CompactUNet

        strides = self._axis_strides()
        return CompactUNet(
            self.channels, num_inputs, num_outputs, strides, has_coarse_head=self.has_coarse_head
        )

    @override
    def make_backbone(self, num_inputs: int) -> Backbone:
        from quorum.learning.networks.compact_unet.model import CompactUNet

        return CompactUNet(
            self.channels, num_inputs, num_outputs=1, strides=self._axis_strides()
        ).features

    @override
    def shares_backbone_with(self, other: NetworkConfig) -> bool:
        if not isinstance(other, CompactUNetConfig):
            return False
        return other.channels == self.channels and other._axis_strides() == self._axis_strides()

    def _strides(self) -> tuple[Stride, ...]:
        strides = self.strides or (2,) * len(self.channels)
        check_strides(self.name, self.channels, strides, between_levels=False)
        return strides

    def _axis_strides(self) -> list[tuple[int, ...]]:
        return [multiply_strides([stride])[-self.dimensions :] for stride in self._strides()]
