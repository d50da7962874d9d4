"""Settings of the steps from images to HDF5 shards of samples."""

from typing import Annotated

from pydantic import Field, PositiveInt

from quorum.config.types import Spacing
from quorum.core.errors import InputError
from quorum.core.settings import Settings

MAX_SHARDS = 128
"""A job keeps all shards open, and macOS allows it 256 files. More data makes the shards larger."""

_CubeSide = Annotated[int, Field(ge=8)]


class ShardsConfig(Settings):
    """Shards: the units of parallel work, of retries and of restarts."""

    num_shards: int = Field(default=2, ge=1, le=MAX_SHARDS)
    """Number of shards."""


class SamplesConfig(Settings):
    """The samples' voxels, and their size if they are cut out of the images."""

    spacing_mm: Spacing | None = (1.0, 1.0, 1.0)
    """Voxel size of all samples, along z, y and x [mm]; empty to choose it from the images.

    It is then their median. With a `train_model.budget`, large images are coarsened as far as the
    budget needs and their structures allow. Before a download, only a collection's typical image
    is known, and not its structures.

    Source: the choice follows nnU-Net (Isensee 2021, doi 10.1038/s41592-020-01008-z).
    """
    shape_vox: tuple[_CubeSide, _CubeSide, _CubeSide] | None = (40, 80, 80)
    """Size of the cube around each nodule, along z, y and x [voxels]; empty for whole images."""
    staple_padding_vox: PositiveInt = 8
    """Margin around the readers' masks within which STAPLE is estimated [voxels].

    Source: measured; a margin under 8 changes the result's size in 1 of 11 nodules.
    """

    def check_cubes(self) -> None:
        """Check that these settings describe cubes around nodules.

        Raises:
            InputError: If they have no fixed size, or their voxels aren't cubic.
        """
        if self.spacing_mm is None or len(set(self.spacing_mm)) > 1:
            what = f"make_samples.spacing_mm is {self.spacing_mm}"
            raise InputError(what, "cubic voxels for nodules", "set it to three equal numbers")
        if self.shape_vox is None:
            what = "make_samples.shape_vox is empty"
            raise InputError(what, "the size of a nodule's cube", "set it, such as to [40, 80, 80]")
