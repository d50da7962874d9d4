"""Is one model better than another? Their paired differences on the same cases."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import combinations

import pandas as pd

from quorum.agreement.summarizing import BOOTSTRAP, model_against, separate_absent_structures
from quorum.core.tables import Row
from quorum.metrics.bootstrap import Estimate
from quorum.metrics.failures import PairedLead

MODEL_MEASURES = {"f1": "F1", "count_error": "relative count error", "dice": "Dice"}
"""What a sentence calls each measure of the table `compared_model_differences`."""
DIFFERENCE_CLAIMS = {
    "better": "{name} is better than {baseline}",
    "worse": "{name} is worse than {baseline}",
    "inconclusive": "{name} isn’t clearly better or worse than {baseline}",
    "none": "There are too few patients to tell {name} from {baseline}",
}
"""The sentence for each of its answers."""

_WORST_COUNT_ERROR = 2
_KEYS = ["structure", "case", "patient_id"]


def model_difference_rows(
    tables: Mapping[str, pd.DataFrame],
    models: Mapping[str, Collection[str]],
    counted: Sequence[str],
) -> Iterator[Row]:
    """Yield each later model's difference from each earlier one, overall and by structure.

    Args:
        tables: The `CASE_TABLES`.
        models: In their order, each with the cases that it learned from. These are left out.
        counted: The structures whose count matters: lesions, instances and boxes.
    """
    if len(models) < 2:
        return
    by_measure = {
        "f1": _f1(tables["object_pairs"]),
        "count_error": _count_errors(tables["measurements"], counted),
        "dice": _dice(tables["scores"]),
    }
    for baseline, name in combinations(models, 2):
        for measure, values in by_measure.items():
            paired = values.reindex(columns=[name, baseline]).dropna()
            paired = paired[~paired.index.isin({*models[name], *models[baseline]}, level="case")]
            parts: dict[object, pd.DataFrame] = dict(list(paired.groupby("structure", sort=False)))
            if len(parts) > 1:
                parts = {None: paired.groupby(["case", "patient_id"]).mean()} | parts
            for structure, scores in parts.items():
                yield {"structure": structure, **paired_difference(scores, measure)}


def paired_difference(scores: pd.DataFrame, measure: str) -> Row:
    """Return a row of `compared_model_differences`, without its structure.

    `scores` has a row per case, `patient_id` in its index, and a column for the model and one for
    its baseline, under their names.
    """
    name, baseline = scores.columns
    patients = scores.index.get_level_values("patient_id")
    differences = scores[name] - scores[baseline]
    difference = BOOTSTRAP.mean(differences, patients)
    failure_score = _WORST_COUNT_ERROR if measure == "count_error" else 0
    lead = PairedLead.between(scores[name], scores[baseline], patients, failure_score=failure_score)
    return {
        "name": name,
        "baseline": baseline,
        "measure": measure,
        "mean": scores[name].mean(),
        "baseline_mean": scores[baseline].mean(),
        "difference": difference.value,
        "low": difference.low,
        "high": difference.high,
        "answer": _answer(difference, larger_is_better=measure != "count_error"),
        "num_cases": difference.num_samples,
        "num_patients": difference.num_patients,
        **lead.as_row(),
    }


def _answer(difference: Estimate, *, larger_is_better: bool) -> str:
    if math.isnan(difference.low):
        return "none"
    if difference.low <= 0 <= difference.high:
        return "inconclusive"
    return "better" if (difference.low > 0) == larger_is_better else "worse"


def _dice(scores: pd.DataFrame) -> pd.DataFrame:
    """Return a row per structure and case, and a column per model. The other two do likewise."""
    rows = model_against(separate_absent_structures(scores))
    return rows.groupby([*_KEYS, "name"], sort=False)["dice"].mean().unstack()


def _f1(object_pairs: pd.DataFrame) -> pd.DataFrame:
    rows = object_pairs[object_pairs["is_model"]]
    # As in the fifth-reader test, two who marked nothing agree.
    f1 = rows["f1"].fillna(1)
    return f1.groupby([rows[name] for name in (*_KEYS, "reader_a")], sort=False).mean().unstack()


def _count_errors(measurements: pd.DataFrame, counted: Sequence[str]) -> pd.DataFrame:
    rows = measurements[measurements["structure"].isin(counted)].rename(columns={"image": "case"})
    counts = rows.set_index([*_KEYS, "source"])["count"].astype(float).unstack()
    readers = rows.loc[rows["source_type"] == "reader", "source"].unique()
    reference = counts[list(readers)].mean(axis="columns")
    means = counts.add(reference, axis="index") / 2
    return counts.sub(reference, axis="index").abs() / means.mask(means == 0, 1)
