"""Settings of the check of a series, and the default size from which a lesion counts."""

from pydantic import Field

from quorum.core.settings import Settings

# ASSUME: a component below 2 mm is a speck (choice: LIDC-IDRI outlines nodules from 3 mm, and such
# an outline can enclose less than a ball of that size).
MIN_LESION_MM = 2.0


class ImageChecksConfig(Settings):
    """Limits on the geometry of a series."""

    max_spacing_deviation: float = Field(default=0.02, ge=0, le=0.5)
    """How far a step between slices may differ from the median step, as a share of it."""
    max_tilt_deg: float = Field(default=0.5, ge=0, le=90)
    """Largest angle between the stack of slices and their normal [degrees].

    Beyond it, as after a gantry tilt, the slices are shifted upright.
    """
