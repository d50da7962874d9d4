"""Compare experiments with each other: paired tests and ranks, over patients and trainings."""

import itertools
from collections.abc import Mapping

import numpy as np
import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.agreement.summarizing import MeasureKey, SampleValues, average_seeds
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.metrics.bootstrap import (
    MIN_PATIENTS,
    Bootstrap,
    Difference,
    significant_signs,
)
from quorum.metrics.failures import PairedLead
from quorum.metrics.permutation import sign_flip_test
from quorum.metrics.training_variance import (
    TrainingScores,
    TrainingVariance,
    Variance,
    difference_of_methods,
    training_variance,
)
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.comparison import NO_CLAIM, untruncated

COMPARED = (
    MeasureKey("dice", "others"),
    MeasureKey("dice", "consensus"),
    MeasureKey("hd95_mm", "consensus"),
    MeasureKey("brier_band", "readers"),
    MeasureKey("ged_squared", "readers"),
)
"""The measures by which experiments are compared."""

MODEL_TEST = "patient_sign_flip"
"""In the table `pairs`, the test of two trained models. It says nothing about their methods."""

# The tests of two methods, by whether there are several folds, and several seeds.
_METHOD_TESTS = {
    (True, False): "patients_and_folds",
    (False, True): "patients_and_seeds",
    (True, True): "patients_folds_and_seeds",
}
# With this many flips, the smallest p is 0.01 after correcting for all tests in the table.
_FLIPS_PER_TEST = 100
# Means that agree to this many decimals share a rank.
_RANK_DECIMALS = 12


def compare_pairs(
    values: Mapping[str, SampleValues], *, data_kind: str, plan: AnalysisPlan, bootstrap: Bootstrap
) -> pd.DataFrame:
    """Return the table `pairs`: each experiment against the reference, by every `COMPARED` measure.

    The reference is the plan's `network`, or else the first experiment. A test and its interval
    include the randomness of training, if both experiments have several folds or several seeds.
    Otherwise, `is_different` is missing.

    Args:
        values: Each experiment's, by its name.
        data_kind: The kind of images. Some allow no conclusion.
        plan: Has the significance level, and the correction for multiple tests.
        bootstrap: For the confidence intervals. Its seed is also that of the tests.
    """
    rows = [row for key in COMPARED for row in _pair_rows(values, key, plan, bootstrap)]
    table = pd.DataFrame(rows, columns=column_names("pairs")).astype({"no_claim_reason": object})

    # ASSUME: all these tests are corrected together, because readers of the table look for
    # differences in any pair and measure (choice; Holm 1979 needs no independence).
    is_tested = table["p_value"].notna()  # a pair with too few patients has no p value
    table["p_adjusted"] = np.nan
    if is_tested.any():
        from statsmodels.stats.multitest import multipletests

        p_values = table["p_value"][is_tested]
        _, p_adjusted, *_ = multipletests(p_values, method=plan.experiments_correction)
        table.loc[is_tested, "p_adjusted"] = p_adjusted

    # A later reason replaces an earlier one.
    table.loc[table["test"] == MODEL_TEST, "no_claim_reason"] = "a method was trained only once"
    table.loc[~is_tested, "no_claim_reason"] = f"fewer than {MIN_PATIENTS} patients"
    if data_kind in NO_CLAIM:
        table["no_claim_reason"] = NO_CLAIM[data_kind]
    is_different = (table["p_adjusted"] < plan.experiments_alpha).astype("boolean")
    allows_no_claim = table["no_claim_reason"].notna()
    return table.assign(
        is_different=is_different.mask(allows_no_claim),  # missing there: neither true nor false
        num_tests=int(is_tested.sum()),
        correction=plan.experiments_correction,
        data_kind=data_kind,
    )


def rank_rows(values: Mapping[str, SampleValues], key: MeasureKey) -> list[Row]:
    """Rank the experiments by one measure, each with the 95 % interval of its rank.

    Only the untruncated samples that have a value in every experiment count. All pairs get the test
    of `compare_pairs`, corrected together. An experiment's interval excludes one rank for each
    other experiment that differs significantly. So a method that was trained only once, whose
    randomness is unknown, may have any rank.

    Source: Al Mohamad 2022, Simultaneous confidence intervals for ranks (doi 10.1111/biom.13419).

    Returns:
        Rows of the table `ranks`, the best first, without the columns on the kind of data.
    """
    table, patients = _side_by_side(values, key)
    table = table.dropna()
    if table.empty:
        return []
    patients = patients[table.index]
    # For measures outside `MEASURES`, the Brier score and the energy distance, lower is better.
    larger_is_better = key.measure in MEASURES and MEASURES[key.measure].larger_is_better
    ranks = table.mean().round(_RANK_DECIMALS).rank(ascending=not larger_is_better)
    runs = {name: values[name][key] for name in table}
    different = _different_pairs(table, patients, runs)
    ordered = [sorted(pair, key=ranks.__getitem__) for pair in different]
    return [
        {
            **key._asdict(),
            "experiment": name,
            "value": table[name].mean(),
            "rank": rank,
            "rank_low": 1 + sum(name == worse for _, worse in ordered),
            "rank_high": len(ranks) - sum(name == better for better, _ in ordered),
            "num_experiments": len(ranks),
            "num_samples": len(table),
            "num_patients": patients.nunique(),
        }
        for name, rank in ranks.sort_values(kind="stable").items()
    ]


def _different_pairs(
    table: pd.DataFrame, patients: pd.Series, runs: Mapping[str, pd.DataFrame]
) -> list[tuple[str, str]]:
    """Return the pairs of a table's columns whose methods differ significantly."""
    if patients.nunique() < MIN_PATIENTS:
        return []
    scores = {name: _training_scores(table[name], runs[name]) for name in table}
    tested = {}
    for first, second in itertools.combinations(table, 2):
        if training := training_variance(scores[first], scores[second]):
            tested[first, second] = _method_difference(
                table[first] - table[second], patients, training
            )
    signs = significant_signs(list(tested.values()))
    return list(itertools.compress(tested, signs))


def _side_by_side(
    values: Mapping[str, SampleValues], key: MeasureKey
) -> tuple[pd.DataFrame, pd.Series]:
    """Return the untruncated samples' values, a column per experiment, and their patients."""
    columns = {}
    patient_of: dict[str, str] = {}
    for experiment, experiment_values in values.items():
        if key in experiment_values:
            samples = untruncated(average_seeds(experiment_values[key]))
            columns[experiment] = samples["value"]
            patient_of.update(samples["patient_id"].items())
    table = pd.DataFrame(columns, index=list(patient_of))
    return table, pd.Series(patient_of, table.index, dtype=object)


def _tested_pairs(names: list[str], plan: AnalysisPlan) -> list[tuple[str, str]]:
    reference = plan.network if plan.network in names else names[0]
    return [(name, reference) for name in names if name != reference]


def _pair_rows(
    values: Mapping[str, SampleValues], key: MeasureKey, plan: AnalysisPlan, bootstrap: Bootstrap
) -> list[Row]:
    """Return one row of the table `pairs` per tested pair, with its test."""
    table, patients = _side_by_side(values, key)
    pairs = [pair for pair in _tested_pairs(list(values), plan) if set(pair) <= set(table)]
    if not pairs or table.empty:
        return []
    columns = [(table[first] - table[second]).to_numpy(float) for first, second in pairs]
    max_flips = max(plan.resamples, _FLIPS_PER_TEST * len(pairs) * len(COMPARED))
    test = sign_flip_test(np.stack(columns, 1), patients, max_flips=max_flips, seed=bootstrap.seed)

    rows: list[Row] = []
    for (first, second), differences, p_value in zip(pairs, columns, test.p_values, strict=True):
        has_both = np.isfinite(differences)
        difference = bootstrap.mean(differences, patients)
        is_testable = difference.num_patients >= MIN_PATIENTS
        row: Row = {
            **key._asdict(),
            **difference.as_row(),
            "experiment_a": first,
            "experiment_b": second,
            "mean_a": table[first][has_both].mean(),
            "mean_b": table[second][has_both].mean(),
            "difference": difference.value,
            "test": MODEL_TEST,
            "num_resamples": test.num_flips,
            "p_value": np.nan,
        }
        if key.measure == "dice" and has_both.any():
            paired = table[has_both]
            row |= PairedLead.between(paired[first], paired[second], patients[has_both]).as_row()
        if is_testable:
            row["p_value"] = p_value
            runs = {name: values[name][key] for name in (first, second)}
            row |= _method_test(table.loc[has_both, list(runs)], patients[has_both], runs)
        rows.append(row)
    return rows


def _method_test(
    paired: pd.DataFrame, patients: pd.Series, runs: Mapping[str, pd.DataFrame]
) -> Row:
    """Return the columns of the test between two methods; none if either was trained only once.

    `paired` has a column for each of the two, and like `patients` a row per sample. Each method's
    `runs` have a row per sample and run.
    """
    first, second = paired
    training = training_variance(*(_training_scores(paired[name], runs[name]) for name in paired))
    if training is None:
        return {}
    difference = _method_difference(paired[first] - paired[second], patients, training)
    test = _METHOD_TESTS[bool(training.folds), bool(training.seeds)]
    return difference.as_row() | {"test": test, "num_resamples": 0}


def _method_difference(
    differences: pd.Series, patients: pd.Series, training: TrainingVariance
) -> Difference:
    between_patients = Variance.between_patients(differences.to_numpy(), patients)
    return difference_of_methods(differences.mean(), between_patients, training)


def _training_scores(by_sample: pd.Series, runs: pd.DataFrame) -> TrainingScores:
    """Return a method's means per seed and per fold, over the samples that index `by_sample`."""
    runs = runs[runs["sample_id"].isin(by_sample.index)]
    by_fold = by_sample.groupby(runs.groupby("sample_id")["fold"].first())
    return TrainingScores(runs.groupby("seed")["value"].mean(), by_fold.mean(), by_fold.size())
