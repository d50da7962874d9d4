"""Networks that started from pretrained weights, compared with the same ones from scratch."""

import json
import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import pandas as pd

from quorum.agreement.summarizing import model_against
from quorum.metrics.bootstrap import Difference, significant_signs
from quorum.metrics.training_variance import (
    TrainingScores,
    Variance,
    difference_of_methods,
    training_variance,
)
from quorum.pages.formatting import Record
from quorum.results.evaluation.comparison import central_clicks
from quorum.results.report import SECTIONS
from quorum.results.report.labels import IS_BETTER
from quorum.results.report.section import Content, Section
from quorum.results.report.task_measures import DICE, TASK_MEASURES, TaskMeasure

_ALL_PATIENTS = "all"
_TRAINED_ONCE = "unknown: trained only once"


@dataclass(frozen=True)
class PretrainingEffect:
    """A measure with and without pretraining, on the same samples, and the paired difference."""

    measure: str
    pretrained: float
    from_scratch: float
    gain: Difference
    has_training_variance: bool = False


class _Pair(NamedTuple):
    pretrained: str
    from_scratch: str
    weights: str
    training_patients: float | None


class _Verdict(NamedTuple):
    measure: str
    condition: str
    better_experiments: list[str]
    is_tested: bool


@SECTIONS.register
class Pretraining(Section):
    """What pretrained weights are worth."""

    title = "Pretrained or from scratch"
    pages = {"index": 27}
    required_tables = ("runs",)
    optional_tables = tuple(measure.table for measure in TASK_MEASURES)

    def build(self) -> Content | None:
        """Return the paired difference of each experiment that has a counterpart from scratch."""
        comparisons = {}
        for pair in _find_pairs(self.tables["runs"]):
            if comparison := compare(self.tables, pair.from_scratch, pair.pretrained):
                comparisons[pair] = comparison
        if not comparisons:
            return None
        rows = [self._row(pair, comparison) for pair, comparison in comparisons.items()]
        gains = [each.gain for each in comparisons.values() if each.has_training_variance]
        tested_rows = [row for row in rows if row["has_training_variance"]]
        for row, sign in zip(tested_rows, significant_signs(gains), strict=True):
            row["is_better"] = IS_BETTER[sign]
        measures = dict.fromkeys(row["measure"] for row in rows)
        verdicts = [self._verdict(measure, rows) for measure in measures]
        return Content(tables=[self.table("pretraining", rows)], values={"verdicts": verdicts})

    def _row(self, pair: _Pair, comparison: PretrainingEffect) -> Record:
        # `minutes_before` is the time of the pretraining, known if an experiment made the weights.
        return {
            "experiment": pair.pretrained,
            "scratch": pair.from_scratch,
            "training_patients": pair.training_patients or _ALL_PATIENTS,
            "measure": comparison.measure,
            "with": comparison.pretrained,
            "without": comparison.from_scratch,
            "minutes": self.inputs.training_minutes(pair.pretrained),
            "minutes_before": self.inputs.training_minutes(
                pair.weights.removeprefix("experiment:")
            ),
            "has_training_variance": comparison.has_training_variance,
            "is_better": _TRAINED_ONCE
            if math.isfinite(comparison.gain.p_value)
            else IS_BETTER[None],
            **comparison.gain.as_row(),
        }

    def _verdict(self, measure: str, all_rows: list[Record]) -> _Verdict:
        """Return the experiments that pretraining significantly improves in this measure.

        Only those with the fewest training patients count, because pretraining is meant to help
        where labels are scarce. The verdict's `condition` is a phrase that names this amount.
        """
        rows = [row for row in all_rows if row["measure"] == measure]
        fewest = min(rows, key=self._num_training_patients)["training_patients"]
        rows = [row for row in rows if row["training_patients"] == fewest]
        better = [row["experiment"] for row in rows if row["is_better"] == "yes"]
        is_tested = any(row["has_training_variance"] for row in rows)
        # Up to 1, the setting is a share of the patients; above that, their number.
        if fewest == _ALL_PATIENTS:
            condition = ""
        elif fewest <= 1:
            condition = f" with {100 * fewest:g} % of the training {self.terms.patients}"
        else:
            condition = f" with {fewest:g} training {self.terms.patients}"
        return _Verdict(measure, condition, better, is_tested)

    def _num_training_patients(self, row: Record) -> float:
        """Return on how many patients a row's runs trained on average; infinity for all."""
        if row["training_patients"] == _ALL_PATIENTS:
            return math.inf
        runs = self.tables["runs"]
        return float(runs.loc[runs["experiment"] == row["experiment"], "num_patients"].mean())


def compare(
    tables: Mapping[str, pd.DataFrame], from_scratch: str, pretrained: str
) -> PretrainingEffect | None:
    """Compare two experiments by the measure of their task; None if they weren't scored.

    That is the first of `TASK_MEASURES` for which both have scores on the same samples.
    """
    for measure in TASK_MEASURES:
        if measure.table not in tables:
            continue
        scores = measure.select(tables[measure.table])
        scores = _common_samples(scores[scores["experiment"].isin([from_scratch, pretrained])])
        if scores["experiment"].nunique() < 2:
            continue
        # On the same samples, both get the same resamples of patients.
        scratch_scores = scores[scores["experiment"] == from_scratch]
        pretrained_scores = scores[scores["experiment"] == pretrained]
        scratch_values = measure.resample(scratch_scores)
        pretrained_values = measure.resample(pretrained_scores)
        gains = pretrained_values - scratch_values
        num_patients = scores["patient_id"].nunique()
        gain = measure.difference(pretrained_scores, scratch_scores)
        # Entry 0 is the measure on the data as they are; the others are the resamples.
        means = float(pretrained_values[0]), float(scratch_values[0])
        by_seed = _scores_by("seed", tables, measure, scores)
        by_fold = _scores_by("fold", tables, measure, scores)
        equal_sizes = pd.Series(1, by_fold.index)
        training = training_variance(
            TrainingScores(by_seed[pretrained], by_fold[pretrained], equal_sizes),
            TrainingScores(by_seed[from_scratch], by_fold[from_scratch], equal_sizes),
        )
        if training is None or not math.isfinite(gain.p_value):
            return PretrainingEffect(measure.label, *means, gain)
        patients = Variance(float(np.nanvar(gains[1:])), num_patients - 1)
        gain = difference_of_methods(gain.value, patients, training)
        return PretrainingEffect(measure.label, *means, gain, has_training_variance=True)
    return None


def _scores_by(
    unit: str, tables: Mapping[str, pd.DataFrame], measure: TaskMeasure, scores: pd.DataFrame
) -> pd.DataFrame:
    """Return the measure with a row per `seed` or per `fold`, and a column per experiment."""
    if measure is DICE and "scores" in tables:
        # The measure's own table has only the means over seeds, and no folds.
        runs = model_against(central_clicks(tables["scores"]))
        runs = runs[runs["sample_id"].isin(scores["sample_id"])]
        return runs.pivot_table("dice", unit, "experiment")
    groups = scores.groupby([unit, "experiment"])
    return pd.Series({key: measure.resample(rows)[0] for key, rows in groups}).unstack()


def _find_pairs(runs: pd.DataFrame) -> list[_Pair]:
    """Pair each pretrained experiment with one that has the same settings but starts from scratch.

    Pretrained experiments without such a twin are left out.
    """
    diffs = runs.groupby("experiment", sort=False)["diff"].first()
    changes = {name: json.loads(diff) for name, diff in diffs.items()}
    # `changes` has each experiment's changes to the block `train_model`, and `weights` gets the
    # weights that it starts from: "" if from scratch.
    weights = {}
    for name, block in changes.items():
        # This removes the setting from `changes`, so that twins are equal in what remains.
        start_from = block.pop("start_from", None) or {}
        weights[name] = start_from.get("weights") or ""
    pairs = []
    for name, block in changes.items():
        twins = [twin for twin in changes if changes[twin] == block and not weights[twin]]
        if weights[name] and twins:
            pairs.append(_Pair(name, twins[0], weights[name], block.get("training_patients")))
    return pairs


def _common_samples(scores: pd.DataFrame) -> pd.DataFrame:
    """Return the rows of the samples that have the most runs; normally, that means all runs.

    Samples can lack runs: an image without a lesion has a Dice (of 0) only in the runs that segment
    something in it.
    """
    keys = [column for column in ("sample_id", "structure", "class") if column in scores]
    num_runs = scores.groupby(keys)["experiment"].transform("size")
    return scores[num_runs == num_runs.max()]
