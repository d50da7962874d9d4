"""Compare experiments with each other: paired tests and ranks, over patients and trainings."""

from collections.abc import Mapping

import numpy as np
import pandas as pd

from quorum.agreement.measures import MEASURES
from quorum.agreement.summarizing import MeasureKey, SampleValues, average_seeds
from quorum.core.arrays import FloatArray
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.metrics.bootstrap import (
    INTERVAL,
    MIN_PATIENTS,
    Bootstrap,
    sum_by_patient,
)
from quorum.metrics.permutation import sign_flip_test
from quorum.metrics.ranks import mean_kendall_tau
from quorum.metrics.training_variance import Variance, difference_of_methods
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


def rank_rows(
    values: Mapping[str, SampleValues], key: MeasureKey, bootstrap: Bootstrap
) -> list[Row]:
    """Rank the experiments by one measure, and say how stable that is under resampling.

    Only the untruncated samples that have a value in every experiment count. Each resample also
    varies an experiment's mean by its uncertainty over seeds.

    Returns:
        Rows of the table `ranks`, the best first, without the columns on the kind of data.
    """
    table, patients = _side_by_side(values, key)
    table = table.dropna()
    if table.empty:
        return []
    patients = patients[table.index]
    num_patients = patients.nunique()
    means = table.mean().to_numpy()
    ranks = _rank(means, key.measure)
    resampled = _resampled_means(table, patients, bootstrap)
    generator = np.random.default_rng(bootstrap.seed)
    for column, name in enumerate(table.columns):
        if seeds := _seed_variance(values[name][key], table.index):
            t_values = generator.standard_t(seeds.degrees_of_freedom, len(resampled))
            resampled[:, column] += t_values * np.sqrt(seeds.value)
    resampled_ranks = _rank(resampled, key.measure)
    # (resamples, experiments). In `share_first`, experiments that tie split a resample equally.
    is_first = resampled_ranks == resampled_ranks.min(axis=1, keepdims=True)
    ranking = pd.DataFrame(
        {
            **key._asdict(),
            "experiment": list(table.columns),
            "value": means,
            "rank": ranks,
            "mean_rank": resampled_ranks.mean(0),
            "share_first": (is_first / is_first.sum(axis=1, keepdims=True)).mean(0),
            "num_experiments": len(table.columns),
            "num_samples": len(table),
            "num_patients": num_patients,
            "kendall_tau": mean_kendall_tau(ranks, resampled_ranks),
        }
    )
    if num_patients >= MIN_PATIENTS:
        ranking[["rank_low", "rank_high"]] = np.percentile(resampled_ranks, INTERVAL, axis=0).T
    rows: list[Row] = ranking.sort_values("rank").to_dict("records")
    return rows


def _resampled_means(table: pd.DataFrame, patients: pd.Series, bootstrap: Bootstrap) -> FloatArray:
    """Return each column's mean in each resample of the rows' patients: (resamples, columns)."""
    patient_sums = sum_by_patient(table.to_numpy(float), patients)
    rows_per_patient = sum_by_patient(np.ones(len(table)), patients)
    return bootstrap.sums(patient_sums) / bootstrap.sums(rows_per_patient)[:, None]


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
            "p_value": p_value if is_testable else np.nan,
        }
        if is_testable:
            paired = pd.Series(differences, table.index)[has_both]
            row |= _method_test(paired, patients[has_both], values[first][key], values[second][key])
        rows.append(row)
    return rows


def _method_test(
    differences: pd.Series, patients: pd.Series, first: pd.DataFrame, second: pd.DataFrame
) -> Row:
    """Return the columns of the test between two methods; none if either was trained only once.

    The series are indexed by sample. `first` and `second` have a row per sample and run.
    """
    seeds_a, seeds_b = (_seed_variance(runs, differences.index) for runs in (first, second))
    seeds = [seeds_a, seeds_b] if seeds_a and seeds_b else []
    folds = None
    # Another study's model predicts all samples in a single run.
    if second["fold"].nunique() > 1:
        by_fold = differences.groupby(first.groupby("sample_id")["fold"].first())
        folds = Variance.between_folds(by_fold.mean(), by_fold.size())
    if not (seeds or folds):
        return {}
    between_patients = Variance.between_patients(differences.to_numpy(), patients)
    difference = difference_of_methods(differences.mean(), between_patients, seeds, folds)
    test = _METHOD_TESTS[bool(folds), bool(seeds)]
    return difference.as_row() | {"test": test, "num_resamples": 0}


def _seed_variance(runs: pd.DataFrame, sample_ids: pd.Index) -> Variance | None:
    runs = runs[runs["sample_id"].isin(sample_ids)]
    return Variance.between_seeds(runs.groupby("seed")["value"].mean().dropna())


def _rank(means: FloatArray, measure: str) -> FloatArray:
    """Rank a measure's means (..., experiments), from 1 for the best; ties share a rank."""
    rounded = np.round(means, _RANK_DECIMALS)
    # For measures outside `MEASURES`, the Brier score and the energy distance, lower is better.
    larger_is_better = measure in MEASURES and MEASURES[measure].larger_is_better
    table = pd.DataFrame(np.atleast_2d(rounded)).rank(axis=1, ascending=not larger_is_better)
    ranks: FloatArray = table.to_numpy().reshape(rounded.shape)
    return ranks
