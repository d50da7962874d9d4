"""RED-CNN, the usual baseline for low-dose CT."""

from collections.abc import Sequence
from typing import ClassVar, override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig, Sizes
from quorum.core.errors import InputError

# Five unpadded convolutions of five voxels take 20 from each side's length.
_MIN_SIDE_VOX = 21


@NETWORKS.register
class RedCnnConfig(NetworkConfig):
    """Five convolutions and five transposed ones at full resolution, joined by shortcuts."""

    title = "RED-CNN"
    source = "Chen 2017, Low-dose CT with a residual encoder-decoder network (arXiv 1702.00288)"
    kind = "generator"
    published_sizes: ClassVar[Sizes] = {"num_channels": 96}
    modifications = (
        "Like every restoring network here, it also gets the image's fine detail as an input, and "
        "no ReLU follows its last shortcut."
    )
    max_learning_rate = 0.001

    num_channels: PositiveInt = 96
    """Channels of each hidden layer."""

    @override
    def check_crop(self, crop_vox: Sequence[int]) -> None:
        super().check_crop(crop_vox)
        if min(crop_vox[-self.dimensions :]) < _MIN_SIDE_VOX:
            raise InputError(
                f"a crop of {list(crop_vox)} voxels (z, y, x) is too small for RED-CNN",
                f"at least {_MIN_SIDE_VOX} voxels along each of its {self.dimensions} dimensions",
                "set a larger crop_vox and training_crop_vox, or train on single slices",
            )
