"""Labels derived from the readers' ratings of a nodule.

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

from quorum.chest.rating_scales import MIDDLE, SCALES
from quorum.core.arrays import FloatArray

NUM_READERS = 4
"""Radiologists who read each scan."""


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
