"""The settings of a comparison between readers."""

from typing import Literal, TypeAlias

from pydantic import Field, NonNegativeFloat, NonNegativeInt

from quorum.core.settings import Settings
from quorum.images.settings import MIN_LESION_MM, MIN_READERS_IOU, MinLesionSize
from quorum.metrics.scale import default_tolerance_mm

Ties: TypeAlias = Literal["inside", "outside"]
BOTH_TIES: tuple[Ties, ...] = ("inside", "outside")
COMPARED_METHODS = ("majority", "staple", "shape")
"""The consensus methods whose masks and volumes a comparison always has."""
ReaderNames: TypeAlias = Literal["kept", "letters"]
EndpointName: TypeAlias = Literal[
    "others", "readers", "volume", "missed", "invented", "hd95", "hausdorff", "f1", "count"
]


class MeasuringConfig(Settings):
    """How the masks of a case are compared."""

    ties: Ties | None = None
    """Where the written majority puts a voxel that exactly half of the readers drew.

    By default it is inside, but two readers' masks are averaged, as in a study. With `inside`, the
    majority of two readers is their union, and with `outside` their intersection.
    Scores against the other readers always take the mean of both rules.
    """
    consensus: tuple[str, ...] = ()
    """Further consensus methods to write, besides `majority`, `staple` and `shape`.

    Each is a value of a study's setting `consensus`, such as `0.75`, `reader1` or your own method.
    """
    tolerance_mm: NonNegativeFloat | None = None
    """Tolerance of the surface Dice and the added path length [mm; pixels without a spacing].

    By default, it is 1 or, if the pixels are smaller than 0.03 mm, one pixel.
    """
    min_lesion_mm: NonNegativeFloat = MIN_LESION_MM
    """Minimum lesion size: the diameter of a ball, in 2D a disc [mm; pixels without a spacing].

    Smaller components count as lesions neither in the tables nor in the fifth-reader test, unless
    they have at least 27 voxels, or 9 pixels in 2D.
    """
    min_iou: float = Field(default=MIN_READERS_IOU, gt=0, lt=1)
    """The intersection over union at which two instances or boxes match."""

    def tolerance_for(self, pixel_mm: float) -> float:
        """Return the tolerance for a grid with such pixels [mm]."""
        return default_tolerance_mm(pixel_mm) if self.tolerance_mm is None else self.tolerance_mm

    @property
    def min_lesion(self) -> MinLesionSize:
        """The size below which a component is a speck."""
        return MinLesionSize(diameter_mm=self.min_lesion_mm)


class ComparisonConfig(MeasuringConfig):
    """How readers and models are compared."""

    margin_dice: float = Field(default=0.03, gt=0, lt=1)
    """How far a model's Dice may be below a reader's. Choose it before you see results.

    Source: the default is for lung nodules; see config/analysis_plan.yaml.
    """
    margin_volume: float = Field(default=0.04, gt=0, lt=2)
    """How far a model's relative volume error may be above a reader's.

    Source: as for `margin_dice`.
    """
    margin_lesions: float = Field(default=0.05, gt=0, lt=1)
    """The margin for missed and for false-positive lesions, as a share of a reader's lesions.

    For instances and boxes, it is that of the F1 and of the relative error of the count.
    Source: the margin for sensitivity in McKinney 2020, doi 10.1038/s41586-019-1799-6.
    """
    margin_boundary: float = Field(default=0.25, gt=0)
    """By what share a model's Hausdorff distances may be longer than a reader's.

    Source: the customary limit for a ratio of geometric means, from studies of bioequivalence.
    """
    min_patients: int = Field(default=20, ge=10)
    """With fewer patients, the fifth-reader test gives no verdict. It is at least 10.

    Source: config/analysis_plan.yaml, which studies and `quorum evaluate` follow.
    """
    lesions: tuple[str, ...] = ()
    """The structures that are lesions: names, `all`, `none`, or `auto` to tell by the masks.

    They are tested for missed and false-positive lesions, and all others for their boundary.
    Choose `none` for organs, and if the model was told where to look. By default, the line
    `lesions` of the folder's quorum.yaml counts, or else `auto`.
    """
    scale: tuple[str, ...] = ()
    """The scales of the ratings, each as `COLUMN=SCALE`; by default they follow from the values.

    A scale is `nominal`, `ordinal`, `interval`, the classes in their order (`low,medium,high`), or
    `group` for a column that isn't a rating but divides the cases into subgroups.
    """
    control: tuple[str, ...] = ()
    """The groups of `--subgroups` that the others' measurements are compared with, one per column.

    By default, it is one with a name such as `control` or `WT`, or else the first.
    """
    reader_names: ReaderNames = "kept"
    """Whether readers keep their names in all outputs, or get letters."""
    num_charted: NonNegativeInt = 15
    """Number of structures that get charts and a power analysis, those with the least agreement."""
    num_pictures: NonNegativeInt = 12
    """Number of cases that the page shows with their contours, the worst first."""
