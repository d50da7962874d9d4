"""The scales of LIDC-IDRI's nine ratings of a nodule.

Source: Armato et al. 2011 (doi 10.1118/1.3528204) and the LIDC-IDRI XML schema.
"""

import math
from typing import Annotated, NamedTuple

from pydantic import Field

# ASSUME: lobulation and spiculation are used as stored, although about 100 of the first 399 cases
# have inverted scales, because it isn't known which ones (TCIA's LIDC-IDRI page)
SCALES: dict[str, tuple[int, ...]] = {
    "subtlety": (1, 2, 3, 4, 5),
    "internal_structure": (1, 2, 3, 4),
    "calcification": (1, 2, 3, 4, 5, 6),
    "sphericity": (1, 2, 3, 4, 5),
    "margin": (1, 2, 3, 4, 5),
    "lobulation": (1, 2, 3, 4, 5),
    "spiculation": (1, 2, 3, 4, 5),
    "texture": (1, 2, 3, 4, 5),
    "malignancy": (1, 2, 3, 4, 5),
}
"""The levels of each rating."""
RATINGS = tuple(SCALES)
"""The ratings' names, in the order in which tables and shards store them."""
CATEGORIES = {
    "internal_structure": ("soft tissue", "fluid", "fat", "air"),
    "calcification": ("popcorn", "laminated", "solid", "non-central", "central", "none"),
}
"""What the levels mean, of the ratings whose levels are codes and not amounts."""
SCALE_ENDS = {
    "subtlety": ("extremely subtle", "obvious"),
    "sphericity": ("linear", "round"),
    "margin": ("poorly defined", "sharp"),
    "lobulation": ("none", "marked"),
    "spiculation": ("none", "marked"),
    "texture": ("ground glass", "solid"),
    "malignancy": ("highly unlikely", "highly suspicious"),
}
"""What the lowest and the highest level mean, of all other ratings."""
MIDDLE = 3
"""The malignancy rating "indeterminate"."""

# ASSUME: texture runs from 1 (ground glass) over 3 (part solid) to 5 (solid); the limits are
# half-way between the levels 2, 3 and 4 (choice)
TEXTURES = ((2.5, "ground glass"), (3.5, "part-solid"), (math.inf, "solid"))
"""The upper limit of the mean texture rating, and the name, of each kind of nodule."""


class RatedNodule(NamedTuple):
    """A nodule that a rating model learned from."""

    sample_id: str
    mean_ratings: Annotated[tuple[float, ...], Field(min_length=9, max_length=9)]
    volume_mm3: float
    suspicion: str
    """Its readers' ratings of malignancy, such as `4,5,4`."""


def texture_name(rating: float) -> str:
    """Return "ground glass", "part-solid" or "solid" for a mean rating of texture."""
    return next(name for limit, name in TEXTURES if rating < limit)
