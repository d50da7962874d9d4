"""What every page and the console call a score, and how they print it with its interval."""

import math

from quorum.metrics.bootstrap import Estimate
from quorum.pages.formatting import MISSING, NO_BREAK_SPACE, Record, format_number, format_percent

SCORE_NAMES = {
    # Classes
    "auroc": "AUROC",
    "auroc_like_volume": "AUROC, pairs of similar volume",
    "auroc_others": "AUROC, against the other readers",
    "ppv": "PPV",
    "npv": "NPV",
    "brier": "Brier score",
    # Lesions and objects
    "panoptic_quality": "panoptic quality",
    "f1": "F1",
    "mean_iou": "mean IoU",
    "ap10": "AP10",
    "ap50": "AP50",
    "ap": "AP",
    "froc_score": "FROC score",
    "lesion_sensitivity": "sensitivity by lesion",
    "object_sensitivity": "sensitivity by object",
    "false_positives_per_image": "false positives per image",
    "count_error": "error of the count",
    "absolute_count_error": "absolute error of the count",
    # Masks
    "hit_rate": "hit rate (IoU at least 0.1)",
    "case_sensitivity": "sensitivity by case",
    "case_specificity": "specificity by case",
    "baseline_dice": "Dice of the average training mask",
    "baseline_gain": "Dice gained over the average training mask",
    "share_empty": "fraction of empty masks",
    "brier_band": "Brier score around the mask",
    "bias_band": "calibration bias around the mask",
    "ged_squared": "GED²",
    "ged_squared_distinct": "GED², distinct pairs",
    "diversity": "diversity (1 − IoU)",
    # Agreement between readers
    "readers_diversity": "diversity of the readers",
    "existence_drawn": "both saw a nodule of at least 3 mm",
    "existence_any_mark": "both marked something",
    "observed_agreement": "observed agreement",
    "cohen_kappa": "Cohen’s κ",
    "fleiss_kappa": "Fleiss’ κ",
    "linear_kappa": "weighted κ, linear",
    "quadratic_kappa": "weighted κ, quadratic",
    "gwet_ac1": "Gwet’s AC1",
    "alpha_nominal": "Krippendorff’s α, nominal",
    "alpha_ordinal": "Krippendorff’s α, ordinal",
    "alpha_interval": "Krippendorff’s α, interval",
    "icc_1_1": "ICC(1,1)",
    "icc_2_1": "ICC(2,1)",
    "icc_diameter_mm": "ICC(1,1) of the diameter",
    "icc_volume_mm3": "ICC(1,1) of the volume",
}
"""By a score's code in tables. A `Measure` of two masks declares its own name, with its unit."""

FULL_SCORE_NAMES = SCORE_NAMES | {
    "ppv": "positive predictive value",
    "npv": "negative predictive value",
    "weighted_kappa": "quadratic weighted kappa",
    "case_sensitivity": "sensitivity by case (Dice above 0.1)",
}
"""For the report's tables, which have more room than a sentence or the console."""


def score_name(code: str) -> str:
    """Return a score's entry in `SCORE_NAMES`, or else its code in words."""
    return SCORE_NAMES.get(code, code.replace("_", " "))


def format_interval(
    value: float | None,
    low: float | None = None,
    high: float | None = None,
    digits: int | None = None,
) -> str:
    """Return `0.812 (0.800 to 0.824)`, or only the value if there is no interval."""
    text = format_number(value, digits)
    if low is None or math.isnan(low):
        return text
    return f"{text} ({format_number(low, digits)} to {format_number(high, digits)})"


def format_estimate(estimate: Estimate) -> str:
    """Return an estimate's `format_interval`."""
    return format_interval(estimate.value, estimate.low, estimate.high)


def state_estimate(estimate: Estimate, *, is_share: bool = False) -> str:
    """Return a main result for a sentence: `**0.81** (95 % CI 0.80 to 0.82)`, or in percent."""
    value, low, high = (
        format_percent(number) if is_share else format_number(number, 2)
        for number in (estimate.value, estimate.low, estimate.high)
    )
    if math.isnan(estimate.low):
        return f"**{value}**"
    return f"**{value}** (95{NO_BREAK_SPACE}%{NO_BREAK_SPACE}CI {low} to {high})"


def format_score(row: Record | None, column: str = "value", digits: int | None = None) -> str:
    """Return the `format_interval` of a column in a table's row; a dash without a row.

    Its interval is in `<column>_low` and `<column>_high`, or else in `low` and `high`.
    """
    if row is None:
        return MISSING
    prefix = f"{column}_" if f"{column}_low" in row else ""
    return format_interval(row[column], row[f"{prefix}low"], row[f"{prefix}high"], digits)
