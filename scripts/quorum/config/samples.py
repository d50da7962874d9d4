"""Settings of the steps from images to HDF5 shards of samples."""

from typing import Annotated, Literal

from pydantic import Field, PositiveInt

from quorum.config.types import Spacing
from quorum.core.errors import InputError
from quorum.core.settings import Settings

MAX_SHARDS = 128
"""A job keeps all shards open, and macOS allows it 256 files. More data makes the shards larger."""

MAX_CUBE_SIDE_VOX = 128
"""The limit on each side of a cube whose size follows the lesions."""

_CubeSide = Annotated[int, Field(ge=8)]


class ShardsConfig(Settings):
    """Shards: the units of parallel work, of retries and of restarts."""

    num_shards: int = Field(default=2, ge=1, le=MAX_SHARDS)
    """Number of shards."""


class LesionSelectionConfig(Settings):
    """Which lesions of your own CTs get a cube. Readers' lesions are matched by their overlap."""

    min_readers: PositiveInt | None = None
    """How many readers must have marked a lesion; empty for all readers of its scan.

    As in LIDC-IDRI, its consensus is that of the readers who marked it.
    """
    structure: Annotated[str, Field(coerce_numbers_to_str=True)] | None = None
    """The structure of the lesions; only needed if the masks have several."""
    checks_alignment: bool = True
    """Whether to stop if the masks don't follow edges in the images, as shifted ones don't.

    Turn it off for lesions that the CT doesn't show, such as those outlined on a registered PET.
    """


class SamplesConfig(Settings):
    """The samples' voxels, and their size if they are cut out of the images."""

    spacing_mm: Spacing | None = (1.0, 1.0, 1.0)
    """Voxel size of all samples, along z, y and x [mm]; empty to choose it from the images.

    It is then their median. With a `train_model.budget`, large images are coarsened as far as the
    budget needs and their structures allow. Before a download, only a collection's typical image
    is known, and not its structures.

    Source: the choice follows nnU-Net (Isensee 2021, doi 10.1038/s41592-020-01008-z).
    """
    shape_vox: tuple[_CubeSide, _CubeSide, _CubeSide] | Literal["auto"] | None = (40, 80, 80)
    """Size of the cube around each nodule, along z, y and x [voxels]; empty for whole images.

    For your own CTs, `auto` fits it to the largest lesion, up to 128 voxels a side.
    """

    @property
    def fixed_shape_vox(self) -> tuple[int, int, int] | None:
        """The `shape_vox`, unless it is still to be chosen."""
        return None if self.shape_vox == "auto" else self.shape_vox

    def check_cubes(self) -> None:
        """Check that these settings describe cubes.

        Raises:
            InputError: If they have no size, or their voxels aren't cubic.
        """
        if self.spacing_mm is None or len(set(self.spacing_mm)) > 1:
            what = (
                f"make_samples.spacing_mm is {self.spacing_mm}, but the crops (cubes) around "
                "lesions need isotropic voxels"
            )
            raise InputError(
                what,
                "the same voxel size along z, y and x",
                "set it to three equal numbers in your config file, such as [1, 1, 1]",
            )
        if self.shape_vox is None:
            what = (
                "make_samples.shape_vox is empty, so Quorum doesn't know how large a crop to cut "
                "around each lesion"
            )
            raise InputError(
                what,
                "the size of that crop in voxels (z, y, x)",
                "set it in your config file, for example to [40, 80, 80]",
            )
