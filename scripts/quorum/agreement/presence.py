"""Sensitivity and specificity by case, for structures that some cases lack.

The Dice can't reward an empty mask, so such cases are scored by whether anything was marked
(Maier-Hein 2024, doi 10.1038/s41592-023-02151-z).
"""

import pandas as pd

# ASSUME: a structure is found if its Dice is above this; a mark elsewhere is no hit (choice).
HIT_DICE = 0.1

SENSITIVITY = "case_sensitivity"
SPECIFICITY = "case_specificity"
PRESENCE_MEASURES = (SENSITIVITY, SPECIFICITY)


def presence_outcomes(
    scores: pd.DataFrame, *, is_absent: pd.Series, has_marked: pd.Series
) -> dict[str, pd.Series]:
    """Return the columns whose means are the `PRESENCE_MEASURES`: 1 if right, and 0 if wrong.

    Each is nan in the other's rows. Both are nan for a structure that every case has.

    Args:
        scores: Rows with a `structure` and its `dice`, which is nan if both masks are empty.
        is_absent: For each row, whether no reader marked the structure in its case.
        has_marked: Whether the mask that is scored has a voxel.
    """
    dice = scores["dice"].astype(float)
    may_be_absent = is_absent.groupby(scores["structure"]).transform("any")
    is_present = may_be_absent & ~is_absent & dice.notna()
    return {
        SENSITIVITY: (dice > HIT_DICE).astype(float).where(is_present),
        SPECIFICITY: (~has_marked).astype(float).where(is_absent),
    }
