"""Settings of the check of a series, the size from which a lesion counts, and a match's IoU."""

from pydantic import Field, NonNegativeFloat

from quorum.core.settings import Settings

# ASSUME: a component below 2 mm is a speck (choice: LIDC-IDRI outlines nodules from 3 mm, and such
# an outline can enclose less than a ball of that size).
MIN_LESION_MM = 2.0
# ASSUME: two readers mean the same object from this IoU on, unless one has a better match (the
# threshold of nnDetection, Baumgartner 2021, doi 10.1007/978-3-030-87240-3_51).
MIN_READERS_IOU = 0.1


class MinLesionSize(Settings):
    """The size below which a connected component is a speck, and no lesion."""

    diameter_mm: NonNegativeFloat = MIN_LESION_MM
    """A speck is smaller than a ball, in 2D a disc, of this diameter [mm; else pixels]."""
    has_voxel_limit: bool = True
    """Whether a speck must also have fewer than 27 voxels, or 9 pixels in 2D.

    Scores always have this limit. Only the file of a model of Quorum 2.1 can turn it off, for the
    masks that it predicts.
    """


MIN_LESION = MinLesionSize()


class ImageChecksConfig(Settings):
    """Limits on the geometry of a series."""

    max_spacing_deviation: float = Field(default=0.02, ge=0, le=0.5)
    """How far a step between slices may differ from the median step, as a share of it."""
    max_tilt_deg: float = Field(default=0.5, ge=0, le=90)
    """Largest angle between the stack of slices and their normal [degrees].

    Beyond it, as after a gantry tilt, the slices are shifted upright.
    """
