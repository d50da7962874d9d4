"""Let any segmenter work at a lower resolution than that of its crops."""

from torch import Tensor, nn
from torch.nn import functional

from quorum.config.types import Shape
from quorum.learning.networks.blocks.tensors import resize_to


def downsample_inputs(network: nn.Module, factors: Shape) -> None:
    """Change a segmenter in place, so that its layers see the means of blocks of voxels.

    Its final logits are enlarged by the same factors. Forward hooks do both, since a wrapping
    module would change the names of the weights.

    Args:
        network: It takes and returns (batch, channel, z, y, x), or a list that begins with that.
        factors: The size of a block (z, y, x) [voxels].
    """

    def shrink(_: nn.Module, inputs: tuple[Tensor, ...]) -> tuple[Tensor, ...]:
        return tuple(functional.avg_pool3d(maps, factors) for maps in inputs)

    def enlarge(_: nn.Module, __: object, output: Tensor | list[Tensor]) -> Tensor | list[Tensor]:
        final, *auxiliary = output if isinstance(output, list) else [output]
        size = [side * factor for side, factor in zip(final.shape[2:], factors, strict=True)]
        final = resize_to(final.float(), size)
        return [final, *auxiliary] if auxiliary else final

    network.register_forward_pre_hook(shrink, prepend=True)
    network.register_forward_hook(enlarge)
