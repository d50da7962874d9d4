"""One measure per task that can be resampled, to compare experiments or groups of patients."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
import pandas as pd

from quorum.core.arrays import Array, FloatArray
from quorum.data.splits.split import TEST_PART
from quorum.inference.diagnostic_measures import auroc_groups, resample_mean_auroc
from quorum.learning.tasks.rating import RatingConfig
from quorum.learning.tasks.rating.measures import SUSPICION, auroc_like_volume, suspicion_groups
from quorum.metrics.bootstrap import Bootstrap, Difference, Estimate, split_repeats
from quorum.metrics.intervals import bounded_estimate


@dataclass(frozen=True)
class TaskMeasure:
    """A task's main measure.

    Attributes:
        table: The schema of its scores, with a row per sample.
        label: What the report calls it.
        select: Returns those rows of the table that count.
        statistic: Returns its value on one run's rows, and in their resamples.
        groups: Returns the patients of each class, for `bounded_estimate`.
    """

    table: str
    label: str
    select: Callable[[pd.DataFrame], pd.DataFrame]
    statistic: Callable[[pd.DataFrame, Bootstrap], FloatArray]
    groups: Callable[[pd.DataFrame], list[Array]]

    def estimate(self, scores: pd.DataFrame) -> Estimate:
        """Return the measure with its interval, from one experiment's rows of `select`."""
        return bounded_estimate(self.resample(scores), self.groups(scores))

    def difference(self, scores: pd.DataFrame, baseline: pd.DataFrame) -> Difference:
        """Return an experiment's gain over another, from their rows of the same samples."""
        return Difference.from_resamples(self.resample(scores) - self.resample(baseline))

    def resample(self, scores: pd.DataFrame) -> FloatArray:
        """Return the measure with its bootstrap resamples over patients: (1 + resamples,).

        `scores` are one experiment's rows from `select`. Entry 0 is the measure on the rows as they
        are. It is averaged over seeds; their predictions aren't combined into an ensemble.
        """
        values = [self.statistic(run, Bootstrap()) for run in split_repeats(scores)]
        return np.asarray(np.mean(values, axis=0))


class _MeanDice(TaskMeasure):
    """Like every mean, it has studentised intervals."""

    def estimate(self, scores: pd.DataFrame) -> Estimate:
        mean = Bootstrap().mean(scores["consensus_dice"], scores["patient_id"])
        return Estimate(mean.value, mean.low, mean.high)

    def difference(self, scores: pd.DataFrame, baseline: pd.DataFrame) -> Difference:
        # A patient's differences are summed, so the order of a sample's structures doesn't matter.
        gains = scores["consensus_dice"].to_numpy() - baseline["consensus_dice"].to_numpy()
        return Bootstrap().mean_difference(gains, scores["patient_id"])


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


def _resample_suspicion(nodules: pd.DataFrame, bootstrap: Bootstrap) -> FloatArray:
    return auroc_like_volume(nodules, bootstrap.weights(nodules["patient_id"]))


def _resample_dice(results: pd.DataFrame, bootstrap: Bootstrap) -> FloatArray:
    return bootstrap.resample_mean(results["consensus_dice"], results["patient_id"])


def _all_patients(results: pd.DataFrame) -> list[Array]:
    return [results["patient_id"].to_numpy()]


AUROC = TaskMeasure(
    "classifier_scores", "AUROC", lambda scores: scores, resample_mean_auroc, auroc_groups
)
SUSPICION_AUROC = TaskMeasure(
    "rating_scores",
    "pairs of similar volume",
    _select_suspicion,
    _resample_suspicion,
    suspicion_groups,
)
DICE = _MeanDice("sample_results", "Dice", _select_dice, _resample_dice, _all_patients)
TASK_MEASURES = (AUROC, SUSPICION_AUROC, DICE)
