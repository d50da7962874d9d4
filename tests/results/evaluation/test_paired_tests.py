"""Tests between experiments, ranks and volumes: same results as libraries, and known results."""

import functools

import numpy as np
import pandas as pd
import pytest
from scipy import stats
from score_factory import ANALYSIS_PLAN, make_distributions, make_scores
from simulated_studies import Design

from quorum.agreement.summarizing import MeasureKey
from quorum.metrics.bootstrap import Bootstrap
from quorum.metrics.permutation import sign_flip_test
from quorum.results.evaluation.analysis_plan import AnalysisPlan
from quorum.results.evaluation.comparison import sample_values
from quorum.results.evaluation.paired_tests import COMPARED, compare_pairs, rank_rows
from quorum.results.evaluation.summary import bland_altman_rows, is_quotable, spread_rows

BOOTSTRAP = Bootstrap(resamples=500)
PLAN = AnalysisPlan.read(ANALYSIS_PLAN)
DICE = MeasureKey("dice", "others")


def sums_of(values, patients):
    """Return each patient's sum."""
    return pd.Series(values).groupby(np.asarray(patients)).sum().to_numpy()


def test_the_exact_sign_flip_test_matches_scipys_permutation_test():
    generator = np.random.default_rng(0)
    patients = np.repeat(np.arange(9), 2)
    values = generator.normal(0.3, 1, (18, 3))
    ours, count = sign_flip_test(values, patients, max_flips=1000, seed=0)
    assert count == 2**9
    for column in range(3):
        sums = sums_of(values[:, column], patients)
        theirs = stats.permutation_test(
            (sums, np.zeros(9)),
            lambda a, b, axis: (a - b).sum(axis),
            permutation_type="samples",
            n_resamples=np.inf,
            vectorized=True,
        )
        assert ours[column] == pytest.approx(theirs.pvalue)


def test_random_flips_are_near_the_exact_ones():
    generator = np.random.default_rng(1)
    patients = np.arange(14)
    values = generator.normal(0.4, 1, (14, 1))
    exact, _ = sign_flip_test(values, patients, max_flips=2**14, seed=0)
    sampled, count = sign_flip_test(values, patients, max_flips=8000, seed=0)
    assert count == 8000
    assert sampled[0] == pytest.approx(exact[0], abs=0.02)
    assert sampled[0] != exact[0]


def test_duplicates_of_a_nodule_within_a_patient_do_not_lower_the_p_value():
    generator = np.random.default_rng(2)
    values = generator.normal(0.5, 1, 12)
    alone, _ = sign_flip_test(values[:, None], np.arange(12), max_flips=5000, seed=0)
    copied, _ = sign_flip_test(
        np.repeat(values, 5)[:, None], np.repeat(np.arange(12), 5), max_flips=5000, seed=0
    )
    assert copied == alone
    as_separate_patients, _ = sign_flip_test(
        np.repeat(values, 5)[:, None], np.arange(60), max_flips=5000, seed=0
    )
    assert as_separate_patients < alone


def test_the_type_one_error_rate_is_near_five_percent():
    """400 tests without an effect, each on 30 patients with two correlated nodules."""
    generator = np.random.default_rng(3)
    patients = np.repeat(np.arange(30), 2)
    values = generator.normal(size=(30, 400)).repeat(2, axis=0) + generator.normal(size=(60, 400))
    p, _ = sign_flip_test(values, patients, max_flips=1000, seed=0)
    assert 0.02 <= (p < 0.05).mean() <= 0.09


def values_with_lifts(lifts, data_kind="scan"):
    """Return `sample_values` by experiment, from the invented scores of `make_scores`.

    `lifts` maps each experiment's name to how much its Dice exceeds the readers'.
    """
    return {
        name: {key: means.copy() for key, means in values_with_lift(lift, data_kind).items()}
        for name, lift in lifts.items()
    }


@functools.cache
def values_with_lift(lift, data_kind):
    """Return one experiment's `sample_values` for 40 nodules. They don't hold its name."""
    scores = make_scores(nodules=40, lift=lift).assign(data_kind=data_kind)
    return sample_values(scores, make_distributions(scores))


@pytest.mark.slow
def test_all_experiments_and_measures_are_corrected_together():
    values = values_with_lifts({"a": 0.1, "b": 0.0, "c": 0.0})
    table = compare_pairs(values, data_kind="scan", plan=PLAN, bootstrap=BOOTSTRAP)
    others = table[(table["measure"] == "dice") & (table["reference"] == "others")]
    assert others["difference"].tolist() == pytest.approx([-0.1, -0.1])
    p = table["p_value"].to_numpy()
    # Two experiments are tested against the first.
    assert len(p) == 2 * len(COMPARED) == table["num_tests"].unique().item()
    # Holm by hand: smallest times the number of tests, next times one less, never decreasing.
    by_hand = np.minimum(1, np.maximum.accumulate(np.sort(p) * np.arange(len(p), 0, -1)))
    assert np.sort(table["p_adjusted"]) == pytest.approx(by_hand)


@pytest.mark.parametrize("kind", ["phantom", "cut_out"])
@pytest.mark.slow
def test_phantoms_and_cut_outs_get_numbers_and_no_claim(kind):
    values = values_with_lifts({"a": 0.1, "b": 0.0}, kind)
    table = compare_pairs(values, data_kind=kind, plan=PLAN, bootstrap=BOOTSTRAP)
    assert table["p_value"].notna().all()
    assert table["is_different"].isna().all()
    assert table["no_claim_reason"].notna().all()


def test_which_measures_are_quotable_depends_on_the_data_kind_and_on_truncation():
    assert not is_quotable("dice", "whole", "phantom")
    assert is_quotable("dice", "whole", "cut_out")
    assert not is_quotable("hd95_mm", "whole", "cut_out")
    assert not is_quotable("hd95_mm_difference", "whole", "cut_out")
    assert is_quotable("reader_dice", "whole", "cut_out")
    assert is_quotable("hd95_mm", "whole", "scan")
    assert not is_quotable("dice", "truncated", "scan")


def test_one_experiment_has_no_pair_and_the_first_rank():
    values = values_with_lifts({"a": 0.1})
    assert compare_pairs(values, data_kind="scan", plan=PLAN, bootstrap=BOOTSTRAP).empty
    (row,) = rank_rows(values, DICE)
    assert (row["rank"], row["rank_low"], row["rank_high"]) == (1, 1, 1)


def test_the_highest_dice_ranks_first_and_ties_share_their_rank():
    values = values_with_lifts({"worse": 0.0, "better": 0.1, "equal": 0.1})
    rows = {row["experiment"]: row for row in rank_rows(values, DICE)}
    assert [rows[name]["rank"] for name in ("worse", "better", "equal")] == [3, 1.5, 1.5]


def test_the_lowest_brier_score_ranks_first():
    """The experiment `equal` has the same Dice as `better`; only their Brier scores differ."""
    values = values_with_lifts({"worse": 0.0, "better": 0.1, "equal": 0.1})
    for name, brier in (("worse", 0.05), ("better", 0.01), ("equal", 0.02)):
        values[name]["brier_band", "readers"]["value"] = brier
    rows = rank_rows(values, MeasureKey("brier_band", "readers"))
    assert [row["experiment"] for row in rows] == ["better", "equal", "worse"]


def rank_intervals(design, generator):
    rows = rank_rows(design.simulate(generator), MeasureKey("dice", "consensus"))
    return {row["experiment"]: (row["rank_low"], row["rank_high"]) for row in rows}


@pytest.mark.slow
def test_equal_methods_seldom_get_a_sure_winner_from_five_folds_of_one_seed():
    generator = np.random.default_rng(0)
    studies = [rank_intervals(Design((20,) * 5, (1, 1)), generator) for _ in range(60)]
    assert np.mean([(1, 1) in intervals.values() for intervals in studies]) <= 0.1


@pytest.mark.parametrize(
    ("fold_sizes", "num_seeds", "intervals"),
    [
        ((20,) * 5, (1, 1), {"mine": (1, 1), "unet": (2, 2)}),
        ((100,), (3, 3), {"mine": (1, 1), "unet": (2, 2)}),
        ((100,), (3, 1), {"mine": (1, 2), "unet": (1, 2)}),
    ],
)
def test_a_large_gain_is_a_sure_rank_unless_a_method_was_trained_once(
    fold_sizes, num_seeds, intervals
):
    design = Design(fold_sizes, num_seeds, gain=0.15)
    assert rank_intervals(design, np.random.default_rng(0)) == intervals


def test_spread_over_folds_and_seeds():
    """The mean lift is 0.05 for seed 0 and 0.15 for seed 1, but 0.1 in both folds."""
    scores = pd.concat(
        [
            make_scores(seed=0, lift=0.0),
            make_scores(seed=1, lift=0.2),
            make_scores(fold=1, seed=0, lift=0.1),
            make_scores(fold=1, seed=1, lift=0.1),
        ]
    )
    rows = spread_rows(sample_values(scores, make_distributions(scores)))
    table = pd.DataFrame(rows).set_index(["measure", "reference", "over"])
    seeds = table.loc[("dice", "others", "seeds")]
    assert seeds["num_values"] == 2
    assert seeds["largest"] - seeds["smallest"] == pytest.approx(0.1)
    assert seeds["standard_deviation"] == pytest.approx(0.1 / 2**0.5)
    folds = table.loc[("dice", "others", "folds")]
    assert folds["standard_deviation"] == pytest.approx(0, abs=1e-9)
    assert table.loc[("dice", "others", "runs"), "num_values"] == 4


def test_bland_altman_bias_limits_and_slope_of_known_volumes():
    """The consensus of each of four nodules has 100 mm³, and the model's volumes are off."""
    scores = make_scores(nodules=4)
    is_model = (scores["subject"] == "model") & (scores["reference"] == "consensus")
    errors = np.array([-20.0, 0, 10, 30])
    central = is_model & (scores["offset_mm"] == 0)
    scores.loc[central, "volume_mm3"] = 100 + errors
    scores.loc[central, "volume_error_mm3"] = errors
    rows = bland_altman_rows(scores, BOOTSTRAP)
    table = pd.DataFrame(rows).set_index(["subject", "reference", "scale"])
    row = table.loc[("model", "consensus", "mm3")]
    # The mean of the errors.
    assert row["bias"] == pytest.approx(5)
    assert row["standard_deviation"] == pytest.approx(np.std(errors, ddof=1))
    half_width = 1.96 * np.std(errors, ddof=1)
    assert (row["limit_low"], row["limit_high"]) == pytest.approx((5 - half_width, 5 + half_width))
    # The error is fitted against the mean of both volumes, which is 100 + error / 2.
    assert row["slope"] == pytest.approx(2)
    percent_row = table.loc[("model", "consensus", "percent")]
    assert percent_row["bias"] == pytest.approx(np.mean(100 * errors / (100 + errors / 2)))
    assert {index[0] for index in table.index} == {"model", "reader"}


@pytest.mark.parametrize(
    ("network", "reference", "differences"),
    [("b", "b", {"a": 0.1, "c": 0}), ("absent", "a", {"b": -0.1, "c": -0.1})],
)
def test_each_experiment_is_tested_against_one_reference(network, reference, differences):
    values = values_with_lifts({"a": 0.1, "b": 0.0, "c": 0.0})
    plan = PLAN.replace(network=network)
    table = compare_pairs(values, data_kind="scan", plan=plan, bootstrap=BOOTSTRAP)
    assert set(table["experiment_b"]) == {reference}
    dice = table.query("measure == 'dice' and reference == 'others'").set_index("experiment_a")
    assert dice["difference"].to_dict() == pytest.approx(differences)
    assert table["p_adjusted"].min() == pytest.approx(2 * len(COMPARED) * table["p_value"].min())


def values_of_seeds(*lifts):
    """Return the Dice of an experiment that has a seed for each of these lifts."""
    runs = values_with_lift(0.0, "scan")[DICE]
    seeds = (runs.assign(seed=seed, value=runs["value"] + lift) for seed, lift in enumerate(lifts))
    return {DICE: pd.concat(seeds)}


def test_a_lucky_seed_is_no_difference_between_methods():
    lifts = {"unet": (0, 0.02, -0.02), "lucky": (0.06, 0, -0.03), "single": (0.01,)}
    values = {name: values_of_seeds(*seeds) for name, seeds in lifts.items()}
    now = compare_pairs(values, data_kind="scan", plan=PLAN, bootstrap=BOOTSTRAP)
    assert now["is_different"].tolist() == [False, pd.NA]
    assert now["test"].tolist() == ["patients_and_seeds", "patient_sign_flip"]
    welch = stats.ttest_ind(lifts["lucky"], lifts["unet"], equal_var=False)
    expected = [*welch.confidence_interval(), welch.pvalue]
    assert now.loc[0, ["low", "high", "p_value"]].tolist() == pytest.approx(expected)
    assert rank_rows(values, DICE)[-1]["rank_low"] == 1


def values_of_folds(*lifts):
    """Return the Dice of an experiment with one seed, and a fold for each of these lifts."""
    runs = values_with_lift(0.0, "scan")[DICE]
    folds = np.arange(len(runs)) * len(lifts) // len(runs)
    return {DICE: runs.assign(fold=folds, value=runs["value"] + np.array(lifts)[folds])}


def test_lucky_folds_are_no_difference_between_methods():
    lifts = {
        "unet": (0, 0, 0, 0, 0),
        "lucky": (0.08, 0.06, -0.01, 0.05, 0),
        "better": (0.03, 0.04, 0.03, 0.02, 0.03),
        "of another study": (0.1,),
    }
    values = {name: values_of_folds(*folds) for name, folds in lifts.items()}
    pairs = compare_pairs(values, data_kind="scan", plan=PLAN, bootstrap=BOOTSTRAP)
    assert pairs["is_different"].tolist() == [False, True, pd.NA]
    assert pairs["no_claim_reason"].notna().tolist() == [False, False, True]
    student = stats.ttest_1samp(lifts["lucky"], 0)
    expected = [*student.confidence_interval(), student.pvalue]
    assert pairs.loc[0, ["low", "high", "p_value"]].tolist() == pytest.approx(expected)
    plan = PLAN.replace(network="of another study")
    pairs = compare_pairs(values, data_kind="scan", plan=plan, bootstrap=BOOTSTRAP)
    assert pairs["is_different"].isna().all()


def test_with_unequal_numbers_of_seeds_each_method_keeps_its_degrees_of_freedom():
    lifts = {"unet": (0, 0.02, -0.02, 0.01, -0.01), "lucky": (0.04, 0.05)}
    values = {name: values_of_seeds(*seeds) for name, seeds in lifts.items()}
    pair = compare_pairs(values, data_kind="scan", plan=PLAN, bootstrap=BOOTSTRAP).iloc[0]
    margins = [stats.sem(seeds) * stats.t.ppf(0.975, len(seeds) - 1) for seeds in lifts.values()]
    assert pair["high"] - pair["difference"] == pytest.approx(np.hypot(*margins))
    assert stats.ttest_ind(*lifts.values(), equal_var=False).pvalue < 0.05 < pair["p_value"]


def test_folds_dont_hide_a_lucky_seed():
    design = Design((20,) * 5, (3, 3), run_sds=(0, 0), seed_sd=0.05)
    pair = design.compare(np.random.default_rng(0)).iloc[0]
    assert pair["test"] == "patients_folds_and_seeds"
    assert pair["high"] - pair["difference"] > 0.05


@pytest.mark.slow
def test_five_folds_with_one_seed_find_a_real_gain():
    """`bench_training_variance.py` measures the false claims and the power of all designs."""
    assert Design((20,) * 5, (1, 1), (0.005, 0.005), gain=0.03).share_of_asterisks(20) >= 0.9
