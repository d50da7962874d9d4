"""A detector that scores each position from a small receptive field."""

from typing import override

from pydantic import PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig


@NETWORKS.register
class LocalDetectorConfig(NetworkConfig):
    """A heat map of nodule centres at half the resolution, for voxels of 1 mm.

    Its receptive field is 42 voxels wide before smoothing, and it uses no statistics of the whole
    image. So a nodule gets nearly the same score in a cube of 50 voxels as in its scan.
    """

    title = "local detector"
    source = (
        "Zhou 2019, Objects as Points (arXiv 1904.07850); "
        "Shrivastava 2016 (arXiv 1604.03540) for hard negatives"
    )
    kind = "detector"
    supported_dimensions = (3,)
    output_stride = 2
    context_vox = 20

    channels: tuple[PositiveInt, PositiveInt] = (16, 32)
    """Channels at half the resolution, and at a quarter."""

    @override
    def total_stride(self) -> int:
        return 4
