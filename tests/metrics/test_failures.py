"""Failures and leads: their numbers, their wording, and where a summary takes them from."""

import numpy as np
import pandas as pd
import pytest
from panels import ELSEWHERE, Panel, votes_table
from scipy import stats
from score_factory import make_scores

from quorum.agreement.fifth_reader.endpoints import read_cases
from quorum.agreement.fifth_reader.safeguards import FailedCases
from quorum.agreement.summarizing import separate_absent_structures, summarize_cases
from quorum.metrics.failures import Failures, PairedLead
from quorum.pages.failures import (
    describe_failures,
    describe_lead,
    describe_poor_masks,
    format_cancelling_rate,
    format_failures,
)
from quorum.results.evaluation.subgroups import sample_results


def plain(text):
    return text.replace("\N{NO-BREAK SPACE}", " ")


@pytest.mark.parametrize(("num_failed", "num_patients"), [(0, 20), (1, 1), (12, 19), (3, 500)])
def test_the_limit_is_the_exact_one(num_failed, num_patients):
    exact = stats.binomtest(num_failed, num_patients, alternative="less").proportion_ci().high
    assert Failures(num_failed, num_patients).upper_limit == pytest.approx(exact)


@pytest.mark.parametrize(
    ("num_failed", "num_patients", "seen", "limit"),
    [
        (0, 20, "in none of these 20 patients", "14 %"),
        (1, 20, "in 1 of these 20 patients", "22 %"),
        (12, 19, "in 12 of these 19 patients", "82 %"),
        (0, 1000, "in none of these 1,000 patients", "0.3 %"),
    ],
)
def test_the_stated_limit_is_never_rounded_down(num_failed, num_patients, seen, limit):
    failures = Failures(num_failed, num_patients)
    assert seen in describe_failures(failures)
    assert f"up to {limit} of patients" in plain(describe_failures(failures))
    assert plain(format_failures(failures)) == f"{num_failed} of {num_patients:,} (up to {limit})"


def test_only_a_model_of_single_lesions_is_said_to_miss_none():
    assert "missed no nodule in these 10" in describe_failures(Failures(0, 10), lesion="nodule")
    assert "miss" not in describe_failures(Failures(0, 10))


def test_a_model_that_always_fails_needs_no_limit():
    assert "%" not in describe_failures(Failures(3, 3))


@pytest.mark.parametrize(("rate", "text"), [(0.2099, "20 %"), (0.29, "29 %"), (0.0049, "0.4 %")])
def test_the_rate_that_would_cancel_a_gain_is_never_rounded_up(rate, text):
    assert plain(format_cancelling_rate(PairedLead(9, 10, rate))) == text


@pytest.mark.parametrize("failure_score", [0, 2])
def test_failures_at_the_cancelling_rate_make_both_means_equal(failure_score):
    high, low = np.array([0.9, 0.9, 0.8, 0.5]), np.array([0.7, 0.95, 0.6, 0.5])
    patients = ["a", "a", "b", "c"]
    lead = PairedLead.between(high, low, patients, failure_score=failure_score)
    assert lead == PairedLead.between(low, high, patients, failure_score=failure_score)
    assert (lead.num_won, lead.num_patients) == (2, 3)
    winner, loser = (low, high) if failure_score else (high, low)
    rate = lead.cancelling_rate
    assert (1 - rate) * winner.mean() + rate * failure_score == pytest.approx(loser.mean())


def test_a_lead_is_worded_and_equal_models_have_none():
    lead = PairedLead.between([0.8] * 24, [0.72] * 24, range(24))
    assert describe_lead(lead, "new") == "new is better in 24 of 24 patients"
    for scores in ([0.8] * 3, [0] * 3):
        assert (
            describe_lead(PairedLead.between(scores, scores, range(3)), "new") == "neither is ahead"
        )


@pytest.mark.parametrize(
    ("dice", "hit_rate", "is_poor"),
    [(0.16, 7 / 19, True), (0.3, 1, True), (0.6, 0.7, True), (0.7, 0.9, False)],
)
def test_masks_are_poor_by_their_dice_or_by_their_failures(dice, hit_rate, is_poor):
    assert bool(describe_poor_masks(dice, hit_rate, Failures(12, 19))) == is_poor


def test_a_summary_counts_patients_and_not_their_cases():
    scores = make_scores(nodules=20)
    is_missed = scores["sample_id"].isin(["nodule00", "nodule01", "nodule07"])
    scores.loc[is_missed & (scores["subject"] == "model"), ["dice", "is_hit"]] = 0, False
    rows = summarize_cases(separate_absent_structures(scores))
    counted = [row for row in rows if "num_failed_patients" in row]
    assert {row["measure"] for row in counted} == {"dice"}
    assert {(row["num_failed_patients"], row["num_patients"]) for row in counted} == {(2, 10)}


@pytest.mark.parametrize(
    ("missed_by_seed", "num_failed"),
    [([(0, 1), (2, 3), (4, 5)], 2), ([(), (1, 2, 3), ()], 3), ([(), (), ()], 0)],
)
def test_scores_and_verdicts_count_the_failures_of_the_worst_seed(missed_by_seed, num_failed):
    panel = Panel()
    readers, hit, miss = panel.readers(2), panel.blob(), panel.dots(ELSEWHERE)
    scores, votes = [], []
    for seed, missed in enumerate(missed_by_seed):
        # Each of two folds has three of the six patients.
        run = pd.concat([make_scores(seed=seed, fold=fold, nodules=6) for fold in (0, 1)])
        is_missed = np.isin(pd.factorize(run["patient_id"])[0], missed)
        scores.append(run.assign(is_hit=~is_missed))
        cases = [(readers, miss if patient in missed else hit) for patient in range(6)]
        votes.append(votes_table(cases, seed=seed, fold=[0, 0, 0, 1, 1, 1]))

    rows = summarize_cases(separate_absent_structures(pd.concat(scores, ignore_index=True)))
    rows = [row for row in rows if row["measure"] == "dice"]
    rows.append(FailedCases.count(read_cases(pd.concat(votes))).as_row())
    expected = (num_failed, Failures(num_failed, 6).upper_limit)
    assert {(row["num_failed_patients"], row["failure_bound"]) for row in rows} == {expected}
    listed = sample_results(pd.concat(scores)).query("is_failure")
    assert listed["patient_id"].nunique() == len(set().union(*missed_by_seed))
