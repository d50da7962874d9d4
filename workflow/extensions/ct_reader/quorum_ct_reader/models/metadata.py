"""What an ONNX file says about how to apply its network.

These are the descriptions of `quorum.inference.onnx_file`, each under the name of its role. A graph
has one input, float32 (1, channels, z, y, x) with raw values such as HU, and one output.
"""

from typing import Annotated, ClassVar, Literal, TypeAlias

from pydantic import Field

from quorum.chest.rating_scales import RatedNodule
from quorum.chest.voxel_sizes import MAX_SPACING_MM, MIN_SPACING_MM
from quorum.core.settings import Settings
from quorum.inference.point_postprocessing import PointRule

_Spacing: TypeAlias = Annotated[float, Field(ge=MIN_SPACING_MM, le=MAX_SPACING_MM)]
_Side: TypeAlias = Annotated[int, Field(ge=1, le=1024)]
_Probability: TypeAlias = Annotated[float, Field(ge=0, le=1)]


class Metadata(Settings):
    """What every model's file says."""

    role: ClassVar[str]
    """What the model does. Its file is `<role>.onnx`."""

    experiment: str
    """The experiment that trained it."""
    fold: int
    """The fold that it didn't learn from."""
    is_final: bool
    """Whether it learned from all folds."""
    seed: int
    """The seed of its training."""
    data_kind: str
    """The kind of images that it learned from."""
    crop_vox: tuple[_Side, _Side, _Side]
    """The size of its crops along z, y and x [voxels]."""
    flips: tuple[tuple[Literal[0, 1, 2], ...], ...] = Field(min_length=1, max_length=8)
    """Its outputs are averaged over these passes. Each lists the axes to reverse; 0 is z."""
    spacing_mm: _Spacing
    """The edge length of its voxels [mm]."""

    @property
    def label(self) -> str:
        """What a report calls it."""
        training_data = "all patients" if self.is_final else f"fold {self.fold}"
        return f"{self.experiment}, {training_data}"


class DetectionMetadata(Metadata):
    """From lungs of any size to a heat map of nodule centres: probabilities (1, z, y, x)."""

    role = "detection"

    shape_divisors: tuple[_Side, _Side, _Side]
    """The input's z, y and x must be multiples of these [voxels]."""
    output_stride: Literal[1, 2]
    """The factor by which the map is coarser than the input."""
    context_vox: _Side | None
    """The margin that a slab of the input needs [voxels]; None if it can't be divided."""
    min_probability: _Probability
    """Candidates with a lower probability aren't listed."""

    @property
    def map_spacing_mm(self) -> float:
        """The edge length of the map's voxels."""
        return self.spacing_mm * self.output_stride


class MassMetadata(Metadata):
    """From lungs of any size to each voxel's probability of being in a mass: (1, z, y, x)."""

    role = "masses"

    shape_divisors: tuple[_Side, _Side, _Side]
    """The input's z, y and x must be multiples of these [voxels]."""


class SegmentationMetadata(Metadata, PointRule):
    """From a crop to each voxel's probability of being in the nodule: (z, y, x)."""

    role = "segmentation"


class RatingMetadata(Metadata):
    """From a crop and its mask of 0 and 1 to the shares of readers in `chest.ordinal`."""

    role = "rating"

    known_nodules: tuple[RatedNodule, ...] = Field(min_length=1, repr=False)
    """The examples that explain its ratings."""
