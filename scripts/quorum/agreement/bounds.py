"""The values that each averaged measure can take. Its interval allows for an unseen one."""

import math

from quorum.agreement.measures import MEASURES
from quorum.metrics.unseen_patient import DIFFERENCE, LEAD_OVER_READERS, SCORE, UNBOUNDED, Bounds

_OTHER_SCORES = (
    "baseline_dice",
    "brier_band",
    "conformity_index",
    "dice_others",
    "dice_within",
    "others_dice",
    "pairs_dice",
    "readers_diversity",
    "surface_dice",
)
_OVERLAPS = [name for name, measure in MEASURES.items() if measure.is_overlap]
_BOUNDS = {
    **dict.fromkeys([*_OVERLAPS, *_OTHER_SCORES], SCORE),
    **dict.fromkeys([f"reader_{name}" for name in _OVERLAPS], SCORE),
    **dict.fromkeys([f"{name}_difference" for name in _OVERLAPS], LEAD_OVER_READERS),
    "baseline_gain": DIFFERENCE,
    "bias_band": DIFFERENCE,
    "ged_squared": Bounds(0, 2),
    "ged_squared_distinct": Bounds(0, 2),
    # An empty mask is 100 % too small.
    "volume_bias": Bounds(-1, math.inf),
    "volume_error_share": Bounds(-1, math.inf),
    "reader_volume_error_share": Bounds(-1, math.inf),
    "volume_error_share_difference": Bounds(-1, math.inf),
    # In a Bland-Altman analysis, an error is relative to the mean of both volumes.
    "error_percent": Bounds(-200, 200),
}


def bounds_of(measure: str) -> Bounds:
    """Return the bounds of a column of scores, or of a measure of the table `summary`."""
    return _BOUNDS.get(measure, UNBOUNDED)
