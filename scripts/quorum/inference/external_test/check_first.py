"""Would the order of `quorum predict`, its "check first", have found a test's worst masks?"""

import math
from collections.abc import Sequence

import pandas as pd

from quorum.core.tables import Row
from quorum.inference.external_test.scoring import STRUCTURE_SCORES
from quorum.inference.results import CaseResult
from quorum.metrics.bootstrap import MIN_PATIENTS, Bootstrap
from quorum.metrics.risk_coverage import compare_rankings, describe_ranking
from quorum.pages.formatting import Record

QUESTION = "Does the order of “check first” find the worst masks?"


def describe_check_first(cases: Sequence[CaseResult], bootstrap: Bootstrap) -> str:
    """Return the answer to the `QUESTION`; empty without masks, or with too few patients."""
    ranked = pd.DataFrame(
        _ranked_case(case, case.expected_quality)
        for case in cases
        if case.rows.get(STRUCTURE_SCORES) and case.expected_quality is not None
    )
    if ranked.empty or ranked["patient_id"].nunique() < MIN_PATIENTS:
        return ""
    return describe_ranking(pd.DataFrame(compare_rankings(ranked, bootstrap)))


def _ranked_case(case: CaseResult, quality: float) -> Row:
    """Return a case as in the table `ranked_cases`, where its worst structure counts."""
    scores: list[Record] = case.rows[STRUCTURE_SCORES]
    sizes: list[Record] = case.rows.get("segmented_images", [])
    # Two empty masks have no Dice, and are right.
    lowest_dice = min((row["dice"] for row in scores if not math.isnan(row["dice"])), default=1)
    return {
        "patient_id": scores[0]["patient_id"],
        # A quality is at most 1, and the images with a warning come before all others.
        "expected_quality": quality - 2 * bool(case.warnings),
        "risk": 1 - lowest_dice,
        "size": min((row["volume_ml"] or row["num_voxels"] for row in sizes), default=math.nan),
    }
