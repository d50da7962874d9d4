"""MONAI's DynUNet, with deep supervision as a list."""

from monai.networks import nets
from torch import Tensor

from quorum.learning.networks.blocks.settings import strides_in
from quorum.learning.networks.dynunet import DynUNetConfig

_MAX_SUPERVISED_LEVELS = 2


class DynUNet(nets.DynUNet):  # type: ignore[misc]
    """A U-Net with instance normalisation and leaky ReLU."""

    def __init__(self, config: DynUNetConfig, num_inputs: int, num_outputs: int) -> None:
        strides = strides_in(config.dimensions, config.strides)
        super().__init__(
            spatial_dims=config.dimensions,
            in_channels=num_inputs,
            out_channels=num_outputs,
            kernel_size=strides_in(config.dimensions, config.kernels or [3] * len(strides)),
            strides=strides,
            upsample_kernel_size=strides[1:],
            filters=config.channels,
            deep_supervision=config.deep_supervision,
            # MONAI wants fewer extra outputs than upsamplings, which number len(strides) - 1.
            deep_supr_num=min(_MAX_SUPERVISED_LEVELS, len(strides) - 2),
        )

    def forward(self, image: Tensor) -> Tensor | list[Tensor]:
        """Return logits (batch, output, z, y, x) for images (batch, channel, z, y, x).

        In training with deep supervision, it returns a list: these logits, and then those of the
        coarser levels, each at its own resolution.
        """
        # MONAI's `forward` would enlarge the coarse logits, which takes much more memory.
        logits = self.output_block(self.skip_layers(image))
        if self.training and self.deep_supervision:
            return [logits, *self.heads]
        return logits


def create(config: DynUNetConfig, num_inputs: int, num_outputs: int) -> DynUNet:
    """Return the network."""
    return DynUNet(config, num_inputs, num_outputs)
