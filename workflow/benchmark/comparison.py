"""The rows that compare an extension with its rivals on the same cases."""

from collections.abc import Mapping

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray
from quorum.core.tables import Row
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.training_variance import TrainingVariance, Variance, difference_of_methods


def compare(measure: str, values: Mapping[str, FloatArray], patients: pd.Series) -> list[Row]:
    """Return a row for each subject: its score and, from the second on, the first one's gain.

    Args:
        measure: What the values are.
        values: Each subject's measure for each of its trainings, and each row of the patients'
            `Bootstrap.weights`: (trainings, 1 + resamples). If both sides have several trainings,
            the gain's interval includes the variance between them.
        patients: Each case's patient.
    """
    first, *_ = values.values()
    rows: list[Row] = []
    for subject, trainings in values.items():
        row: Row = {"measure": measure, "subject": subject}
        row |= Estimate.from_resamples(trainings.mean(0)).as_row()
        if trainings is not first:
            gain = _gain(first, trainings, patients.nunique())
            row |= {"gain": gain.value, "gain_low": gain.low, "gain_high": gain.high}
        rows.append(row | {"num_cases": len(patients), "num_patients": patients.nunique()})
    return rows


def compare_means(measure: str, scores: pd.DataFrame) -> list[Row]:
    """Return `compare` for the mean over the cases.

    `scores` has the columns subject, training, case, patient and value. The gains are those of its
    first subject. A case counts only if every training has scored it.
    """
    table = scores.pivot_table("value", ["case", "patient"], ["subject", "training"]).dropna()
    patients = table.index.get_level_values("patient").to_series()
    weights = Bootstrap().weights(patients)
    shares = weights.T / weights.sum(1)  # (cases, 1 + resamples)
    values = {}
    for subject in scores["subject"].unique():
        by_training = table[subject].to_numpy(float).T  # (trainings, cases)
        values[subject] = by_training @ shares
    return compare(measure, values, patients)


def _gain(first: FloatArray, second: FloatArray, num_patients: int) -> Estimate:
    gains = first.mean(0) - second.mean(0)
    patients = Variance(float(np.nanvar(gains[1:])), num_patients - 1)
    of_first, of_second = (Variance.between_seeds(each[:, 0]) for each in (first, second))
    seeds = [of_first, of_second] if of_first and of_second else []
    return difference_of_methods(float(gains[0]), patients, TrainingVariance(seeds, folds=None))
