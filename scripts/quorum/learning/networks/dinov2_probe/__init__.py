"""A linear probe on frozen DINOv2 features, for 2D images and volumes."""

from typing import Annotated, TypeAlias, override

from pydantic import Field, PositiveInt

from quorum.config.network import NETWORKS, NetworkConfig
from quorum.config.types import Shape

MAX_PATCHES_PER_SIDE = 64
FEATURE_BYTES_PER_VIEW = 4 * 3456
"""The size of an image's pooled features, for each of its `count_views`."""
NUM_PATCH_FEATURES = 384
"""How many features of each patch and view the lesion map is computed from."""
PATCH_BYTES = 2 * NUM_PATCH_FEATURES
"""Their size on the disk."""
_NUM_COLOURS = 3

_NumPatches: TypeAlias = Annotated[int, Field(ge=1, le=MAX_PATCHES_PER_SIDE)]


@NETWORKS.register
class Dinov2ProbeConfig(NetworkConfig):
    """A logistic regression on the mean, standard deviation and maximum of DINOv2's features.

    It sees a volume slice by slice. Start it from `facebook/dinov2-small`.
    """

    title = "linear probe on DINOv2"
    source = "Oquab 2024, DINOv2 (arXiv 2304.07193)"
    kind = "classifier"
    required_inputs = "image"
    allows_one_voxel = True
    unused_parameters = ("features.*",)

    num_patches: tuple[_NumPatches, _NumPatches] = (8, 8)
    """Each slice is resized to this many patches of 14 pixels, along y and x."""
    slices_per_slab: PositiveInt = 1
    """How many neighbouring slices are seen at once, as their maximum, mean and minimum."""
    has_lesion_map: bool = True
    """Whether it also learns where the lesion is, from the classes alone.

    That gives its heat map, and a second regression, on the patches that the map picks. Turn it
    off for classes that aren't about a lesion, such as views or sequences.
    """

    @override
    def total_stride(self) -> Shape:
        return (self.slices_per_slab, 1, 1)


def has_lesion_map(network: NetworkConfig) -> bool:
    """Return whether a network is this probe, with its lesion map."""
    return isinstance(network, Dinov2ProbeConfig) and network.has_lesion_map


def count_views(num_channels: int, *, is_2d: bool) -> int:
    """Return how often DINOv2 sees each slab: a colour image once, any other once per channel."""
    return 1 if is_2d and num_channels == _NUM_COLOURS else num_channels
