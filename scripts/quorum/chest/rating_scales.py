"""The scales of LIDC-IDRI's nine ratings of a nodule.

Source: Armato et al. 2011 (doi 10.1118/1.3528204) and the LIDC-IDRI XML schema.
"""

import bisect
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


class RatingGroups(NamedTuple):
    """The groups into which the readers' median or mean of a rating divides the nodules.

    Attributes:
        names: From the lowest ratings on.
        edges: The limits between them. A value on one belongs to the upper group.
    """

    names: tuple[str, ...]
    edges: tuple[float, ...]


# ASSUME: a texture of 1 or 2 is ground glass, 3 part-solid, and 4 or 5 solid (the LNDb challenge's
# classes of the same scale, lndb.grand-challenge.org). A median or mean counts as the nearest
# level, and a half as the higher one (choice; LNDb cuts means at 7/3 and 11/3).
# ASSUME: subtlety and spiculation are grouped likewise, with the names of the levels in pylidc
# (Hancock & Magnan 2016). Malignancy is below, at or above the middle, as in its default label.
RATING_GROUPS = {
    "texture": RatingGroups(("ground glass", "part-solid", "solid"), (2.5, 3.5)),
    "subtlety": RatingGroups(
        ("extremely or moderately subtle", "fairly subtle", "moderately obvious", "obvious"),
        (2.5, 3.5, 4.5),
    ),
    "spiculation": RatingGroups(("none or nearly none", "medium", "marked"), (2.5, 3.5)),
    "malignancy": RatingGroups(("unlikely", "indeterminate", "suspicious"), (MIDDLE, 3.5)),
}
"""The only definition of these groups, for all tables, the training and the CT reader."""
TEXTURES = RATING_GROUPS["texture"]


class RatedNodule(NamedTuple):
    """A nodule that a rating model learned from."""

    sample_id: str
    mean_ratings: Annotated[tuple[float, ...], Field(min_length=9, max_length=9)]
    volume_mm3: float
    suspicion: str
    """Its readers' ratings of malignancy, such as `4,5,4`."""


def texture_name(rating: float) -> str:
    """Return "ground glass", "part-solid" or "solid" for a mean rating of texture."""
    return TEXTURES.names[bisect.bisect_right(TEXTURES.edges, rating)]
