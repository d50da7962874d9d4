"""One measure per task that can be resampled, to compare experiments or groups of patients."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
import pandas as pd

from quorum.core.arrays import FloatArray, IntArray
from quorum.core.bootstrap import Bootstrap, split_repeats, weighted_auc
from quorum.data.splits.split import TEST_PART
from quorum.learning.tasks.rating import RatingConfig
from quorum.learning.tasks.rating.measures import SUSPICION, auroc_like_volume

# ASSUME: with so many samples, 200 resamples are as good as 2000, and need less memory (choice).
_MANY_SAMPLES = 20_000
_FEW_RESAMPLES = 200


@dataclass(frozen=True)
class TaskMeasure:
    """A task's main measure.

    Attributes:
        table: The schema of its scores, with a row per sample.
        label: What the report calls it.
        select: Returns those rows of the table that count.
        statistic: Returns its value on one run's rows, for each row of `Bootstrap.weights`.
    """

    table: str
    label: str
    select: Callable[[pd.DataFrame], pd.DataFrame]
    statistic: Callable[[pd.DataFrame, IntArray], FloatArray]

    def resample(self, scores: pd.DataFrame) -> FloatArray:
        """Return the measure with its bootstrap resamples over patients: (1 + resamples,).

        `scores` are one experiment's rows from `select`. Entry 0 is the measure on the rows as they
        are. It is averaged over seeds; their predictions aren't combined into an ensemble.
        """
        runs = split_repeats(scores)
        bootstrap = Bootstrap(_FEW_RESAMPLES) if len(runs[0]) > _MANY_SAMPLES else Bootstrap()
        values = [self.statistic(run, bootstrap.weights(run["patient_id"])) for run in runs]
        return np.asarray(np.mean(values, axis=0))


def _mean_auroc(scores: pd.DataFrame, weights: IntArray) -> FloatArray:
    """Return the mean AUROC over the classes, for each row of weights (1 + resamples, rows)."""
    areas = []
    for class_name in scores["class"].unique():
        is_of_class = (scores["class"] == class_name).to_numpy(bool)
        rows = scores[is_of_class]
        is_true = rows["is_true"].to_numpy(bool)
        areas.append(weighted_auc(rows["probability"], is_true, weights[:, is_of_class]))
    return np.asarray(np.nanmean(areas, axis=0))  # the held-out patients may lack a class


def _select_suspicion(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of `rating_scores` on suspicion, with the readers' `median` rating added.

    Only predictions from the readers' masks are kept, for nodules that enough readers rated: the
    default of the task's `min_readers`, whatever an experiment sets.
    """
    rows = scores[(scores["rating"] == SUSPICION) & (scores["mask_source"] == "readers")]
    rows = rows[rows["num_readers"] >= RatingConfig(name="rating").min_readers]
    return rows.assign(median=rows["reader_values"].map(np.median))


def _select_dice(results: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of `sample_results` that have a Dice, except those of the test set.

    The test set isn't to be used for choosing between networks.
    """
    results = results[results["part"] != TEST_PART].dropna(subset="consensus_dice")
    # Each experiment has its own worst cases first, but paired resamples need one order.
    results = results.sort_values("sample_id", kind="stable")
    # This table has the means over seeds, so it counts as one run.
    return results.assign(fold=0, seed=0)


def _mean_dice(results: pd.DataFrame, weights: IntArray) -> FloatArray:
    """Return the mean Dice, for each row of weights (1 + resamples, rows)."""
    return np.asarray(weights @ results["consensus_dice"] / weights.sum(axis=1))


AUROC = TaskMeasure("classifier_scores", "AUROC", lambda scores: scores, _mean_auroc)
SUSPICION_AUROC = TaskMeasure(
    "rating_scores", "pairs of similar volume", _select_suspicion, auroc_like_volume
)
DICE = TaskMeasure("sample_results", "Dice", _select_dice, _mean_dice)
TASK_MEASURES = (AUROC, SUSPICION_AUROC, DICE)
