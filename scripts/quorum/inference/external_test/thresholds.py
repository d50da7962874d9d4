"""A classifier's sensitivity and specificity at several thresholds."""

import math
from collections.abc import Iterator, Sequence

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.tables import Row, make_table
from quorum.inference.classes import ClassifierEnsemble
from quorum.inference.external_test.scoring import CLASS_SCORES
from quorum.inference.results import CaseResult
from quorum.metrics.intervals import proportion
from quorum.pages.formatting import python_rows
from quorum.pages.scores import format_score

THRESHOLDS = "external_thresholds"

_ROUND_THRESHOLDS = (0.1, 0.3, 0.5, 0.7, 0.9)
# Elsewhere, probabilities often pile up near 0 or 1, where round thresholds all give one result.
# So there are also those that get about these shares of the positives or the negatives wrong.
_ERROR_RATES = (0.05, 0.1)


def measure_thresholds(
    results: Sequence[CaseResult], classifier: ClassifierEnsemble
) -> pd.DataFrame:
    """Return the table `THRESHOLDS` from the results of a `Scorer`: each class versus the rest."""
    scores = [row for result in results for row in result.rows.get(CLASS_SCORES, ())]
    rows: list[Row] = []
    for name, own_threshold in zip(
        classifier.model.classes, classifier.own_thresholds, strict=True
    ):
        origins = {} if classifier.model.is_exclusive else {float(own_threshold): "model"}
        if name in classifier.user_thresholds:
            origins[classifier.user_thresholds[name]] = "user"
        if class_scores := [row for row in scores if row["class"] == name]:
            rows += _class_rows(pd.DataFrame(class_scores), origins)
    return make_table(rows, THRESHOLDS)


def format_thresholds(table: pd.DataFrame) -> pd.DataFrame:
    """Return the table `THRESHOLDS` as text, with a line per class and threshold."""
    lines: dict[tuple[str, float], dict[str, str]] = {}
    for row in python_rows(table):
        threshold = f"{row['threshold']:.12g}"
        if row["set_by"] == "model":
            threshold = f"{row['threshold']:.4g} (the model's)"
        elif row["set_by"] == "user":
            threshold += " (yours)"
        first_cells = {"label": row["class"], "threshold": threshold}
        cells = lines.setdefault((row["class"], row["threshold"]), first_cells)
        value = format_score(row, digits=2)
        cells[row["measure"]] = f"{value}, n = {row['num_patients']}"
    return pd.DataFrame(lines.values())


def _class_rows(scores: pd.DataFrame, origins: dict[float, str]) -> Iterator[Row]:
    probabilities = scores["probability"].to_numpy(float)
    is_true = scores["is_true"].to_numpy(bool)
    fitted = _fitted_thresholds(probabilities[is_true], probabilities[~is_true])
    for threshold in sorted({*_ROUND_THRESHOLDS, *fitted, *origins}):
        is_correct = (probabilities >= threshold) == is_true
        for measure, is_counted in (("sensitivity", is_true), ("specificity", ~is_true)):
            share = proportion(is_correct[is_counted], scores["patient_id"][is_counted])
            yield {
                "class": scores["class"].iloc[0],
                "threshold": threshold,
                "set_by": origins.get(threshold),
                "measure": measure,
                **share.as_row(),
            }


def _fitted_thresholds(positives: FloatArray, negatives: FloatArray) -> Iterator[float]:
    """Yield short numbers at which the errors are within each of `_ERROR_RATES`."""
    for rate in _ERROR_RATES:
        if len(positives):
            lowest = float(np.quantile(positives, rate, method="lower"))
            scale = _decimal_scale(lowest)
            yield math.floor(lowest * scale) / scale
        if len(negatives):
            highest = float(np.quantile(negatives, 1 - rate, method="higher"))
            scale = _decimal_scale(highest)
            yield min((math.floor(highest * scale) + 1) / scale, 1)


def _decimal_scale(probability: float) -> int:
    """Return the power of ten that keeps two digits of a probability's distance from 0 or 1."""
    distance = max(min(probability, 1 - probability), 1e-9)
    return int(10 ** (1 - math.floor(math.log10(distance))))
