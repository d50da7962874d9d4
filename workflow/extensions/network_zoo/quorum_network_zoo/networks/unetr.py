"""UNETR: MONAI's implementation."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar, Self, override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.config.types import Shape
from quorum.core.errors import InputError
from quorum.learning.networks.blocks.settings import Dropout

if TYPE_CHECKING:
    from torch import nn


@NETWORKS.register
class UNETRConfig(NetworkConfig):
    """A vision transformer as the encoder, and a convolutional decoder."""

    title = "UNETR"
    extension_packages = ("einops",)
    source = "Hatamizadeh 2022, UNETR (arXiv 2103.10504)"
    # ASSUME: a transformer needs a lower rate than convolutions do (choice).
    max_learning_rate = 0.001
    published_sizes: ClassVar[Sizes] = {
        "channels": 16,
        "hidden_size": 768,
        "mlp_dim": 3072,
        "num_heads": 12,
    }
    # MONAI's normalisation for cross-attention, which is disabled.
    unused_parameters = ("vit.blocks.*.norm_cross_attn.*",)

    image_vox: Shape = (32, 64, 64)
    """The only size of crop that it takes [voxels], as each patch's position is learned.

    Unless it is given, it follows `crop_vox`.
    """
    channels: PositiveInt = 16
    """Channels of the decoder's finest level."""
    hidden_size: PositiveInt = 192
    """Channels of a token, a multiple of `num_heads`."""
    mlp_dim: PositiveInt = 768
    """Hidden units of the transformer's dense layers."""
    num_heads: PositiveInt = 6
    """Number of attention heads."""
    dropout: Dropout = 0.0
    """Probability of dropout."""

    @override
    def total_stride(self) -> int:
        return 16  # the side of a patch

    @override
    def for_crop(self, crop_vox: Sequence[int]) -> Self:
        network = super().for_crop(crop_vox)
        is_given = "image_vox" in self.model_fields_set
        return network if is_given else network.replace(image_vox=tuple(crop_vox))

    @override
    def check_crop(self, crop_vox: Sequence[int]) -> None:
        super().check_crop(crop_vox)
        if tuple(crop_vox) != self.image_vox:
            raise InputError(
                f"a crop of {list(crop_vox)} voxels is not supported by {self.name}, which is "
                "built for one fixed input size",
                f"a crop of exactly network.image_vox, {list(self.image_vox)}, in training as "
                "well as in prediction",
                "remove network.image_vox from your training settings, and set training_crop_vox "
                "to null, so that crop_vox is used everywhere",
            )

    @override
    def make_module(self, num_inputs: int, num_outputs: int) -> nn.Module:
        from monai.networks.nets import UNETR

        return UNETR(
            spatial_dims=self.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            img_size=self.image_vox[-self.dimensions :],
            feature_size=self.channels,
            hidden_size=self.hidden_size,
            mlp_dim=self.mlp_dim,
            num_heads=self.num_heads,
            dropout_rate=self.dropout,
        )
