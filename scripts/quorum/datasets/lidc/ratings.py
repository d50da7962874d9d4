"""The nine ratings of a nodule, their scales, and labels derived from them.

The labels stand for the readers' suspicion of malignancy, as in the literature. It is not
pathology.

Source: Armato et al. 2011 (doi 10.1118/1.3528204) and the LIDC-IDRI XML schema.
"""

import math
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final, Literal, TypeAlias

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray

NUM_READERS = 4
"""Radiologists who read each scan."""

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

Suspicion: TypeAlias = Literal["suspicious", "unsuspicious", "dropped"]
SUSPICIOUS: Final = "suspicious"
UNSUSPICIOUS: Final = "unsuspicious"
DROPPED: Final = "dropped"


@dataclass(frozen=True)
class LabelRule:
    """A way to label a nodule by its malignancy ratings.

    Attributes:
        average: Combines the ratings. A result above 3 is suspicious, one below is not.
        label_of_middle: The label for a result of exactly 3.
    """

    average: Callable[[FloatArray], float | np.floating]
    label_of_middle: Suspicion

    def __call__(self, ratings: ArrayLike) -> Suspicion:
        """Return the label for one nodule's ratings, (readers,); missing ones are nan."""
        values = np.asarray(ratings, float)
        values = values[np.isfinite(values)]
        if not len(values):
            return DROPPED
        average = self.average(values)
        if average == MIDDLE:
            return self.label_of_middle
        return SUSPICIOUS if average > MIDDLE else UNSUSPICIOUS


def is_out_of_range(ratings: Mapping[str, float | None]) -> bool:
    """Return whether any rating is outside its scale. Missing ones (None or nan) don't count."""
    return any(
        value is not None and not math.isnan(value) and value not in SCALES[name]
        for name, value in ratings.items()
    )


def texture_name(rating: float) -> str:
    """Return "ground glass", "part-solid" or "solid" for a mean rating of texture."""
    return next(name for limit, name in TEXTURES if rating < limit)


def lidc_name(rating: str) -> str:
    """Return a rating's name as LIDC's XML and pylidc's database spell it."""
    return "internalStructure" if rating == "internal_structure" else rating


def _majority_vote(ratings: FloatArray) -> float:
    """Return a score above 3 if more ratings (readers,) are above 3 than below, and vice versa.

    It is 3 plus the share above, minus the share below. So a tie gives exactly 3.
    """
    return MIDDLE + float(np.sign(ratings - MIDDLE).mean())


RULES = {
    "median_without_3": LabelRule(np.median, DROPPED),
    "median_3_unsuspicious": LabelRule(np.median, UNSUSPICIOUS),
    "median_3_suspicious": LabelRule(np.median, SUSPICIOUS),
    "mean_without_3": LabelRule(np.mean, DROPPED),
    "majority_of_decided": LabelRule(_majority_vote, DROPPED),
}
"""The rules found in the literature, by name."""
