"""Load the weights that the authors released, at github.com/tiangexiang/BiX-NAS."""

from pathlib import Path

from torch import nn

from quorum.core.errors import reading
from quorum.learning.training.transfer import read_weights
from quorum_architecture_search.networks.bixnas import BiXNetConfig
from quorum_architecture_search.networks.bixnas.skips import BLOCKS

# In their stem and head, a convolution, its norm and its ReLU are three layers in a row.
_LAYERS_PER_CONVOLUTION = 3


def load_released(path: Path) -> nn.Module:
    """Return BiX-Net with the weights of one of the authors' checkpoints, in evaluation mode.

    It takes RGB from 0 to 1, (batch, 3, 1, y, x), and returns the logits of nuclei. Only tensors
    are read from the file, so it can't run code.

    The checkpoints share convolutions between other blocks than the authors' present code does.
    Loaded into that code, they overwrite each other without an error. So here, each block gets
    its own.

    Raises:
        InputError: If the file isn't such a checkpoint.
    """
    theirs = read_weights(path)
    has_attention = any(name.startswith("att2.") for name in theirs)
    config = BiXNetConfig(
        name="bixnas", dimensions=2, shares_convolutions=False, has_attention=has_attention
    )
    network = config.build(num_inputs=3, num_outputs=1)
    expected = "the file of trained weights that the authors of BiX-Net published"
    with reading(path, expected, "download it again", (KeyError, RuntimeError)):
        network.load_state_dict(
            {name: theirs[released_name(name)] for name in network.state_dict()}
        )
    return network.eval()


def released_name(name: str) -> str:
    """Return what the authors' checkpoints call one of our weights, such as `stem.0.1.bias`."""
    match name.split("."):
        case ["stem" | "head" as part, number, layer, weight]:
            prefix = "pre" if part == "stem" else "post"
            position = _LAYERS_PER_CONVOLUTION * int(number) + int(layer)
            return f"{prefix}_transform_conv_block.{position}.{weight}"
        case ["convolutions" | "norms" as kind, block, number, weight]:
            layer_number = 0 if kind == "convolutions" else 1
            return f"{_released_block(block)}.operator{int(number) + 1}.{layer_number}.{weight}"
        case ["attention", layer, weight]:
            return f"att2.conv.{layer}.{weight}"
        case ["score", weight]:
            return f"post2.0.{weight}"
    raise KeyError(name)


def _released_block(name: str) -> str:
    """They number the encoder's blocks and the decoder's separately, in the order of running."""
    side = name[0]
    position = [block.name for block in BLOCKS if block.side == side].index(name)
    return f"{'encoders' if side == 'E' else 'decoders'}.{position}"
