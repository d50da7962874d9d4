"""Networks with and without pretrained weights: compared on the same images."""

import functools
import json

import numpy as np
import pandas as pd
import pytest
from scipy import stats
from score_factory import make_scores

from quorum.metrics.bootstrap import Bootstrap, Difference, significant_signs
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.pretraining import Pretraining, compare


def test_images_without_a_lesion_count_for_both_networks_or_for_none():
    """Both segment lesions equally well; one also errs on half of the healthy images."""
    generator = np.random.default_rng(0)
    # 40 images with a lesion, and 20 healthy ones, whose Dice is undefined.
    dice = np.append(generator.uniform(0.5, 0.9, 40), np.full(20, np.nan))
    rows = pd.DataFrame({"sample_id": range(60), "patient_id": range(60), "structure": "lesion"})
    rows = rows.assign(part="cross_validation", consensus_dice=dice, experiment="scratch")
    with_false_masks = dice.copy()
    with_false_masks[40:50] = 0
    scores = pd.concat(
        [rows, rows.assign(experiment="pretrained", consensus_dice=with_false_masks)]
    )
    comparison = compare({"sample_results": scores}, "scratch", "pretrained")
    assert comparison.pretrained == comparison.from_scratch == pytest.approx(dice[:40].mean())
    assert comparison.gain.low == comparison.gain.high == 0


def test_only_the_real_gain_stays_significant_after_correcting_for_multiple_tests():
    """A hundred differences are pure noise, and one is real.

    Without a correction for multiple tests, some of the hundred would seem significant.
    """
    generator = np.random.default_rng(1)
    differences = [
        Bootstrap(resamples=500).mean_difference(generator.normal(shift, 0.3, 150), range(150))
        for shift in [0] * 100 + [0.3]
    ]
    assert any(noise.low > 0 or noise.high < 0 for noise in differences[:-1])
    assert significant_signs(differences) == [0] * 100 + [1]


def test_a_difference_without_an_interval_has_no_sign():
    assert significant_signs([Difference(1.0, np.nan, np.nan, np.nan)]) == [None]


@pytest.mark.parametrize(
    ("num_in_half", "condition"),
    [(100, " with 19 training patients"), (10, " with 50 % of the training patients")],
)
def test_the_verdict_is_on_the_fewest_patients_be_they_a_share_or_a_number(num_in_half, condition):
    runs = []
    for amount, num_patients in ((0.5, num_in_half), (19, 19)):
        for weights in ("", "a.pt"):
            diff = json.dumps({"training_patients": amount, "start_from": {"weights": weights}})
            name = f"{amount}{weights}"
            runs.append({"experiment": name, "diff": diff, "num_patients": num_patients})
    rows = pd.DataFrame({"sample_id": range(12), "patient_id": range(12), "structure": "lesion"})
    rows = rows.assign(part="cross_validation", consensus_dice=np.linspace(0.5, 0.9, 12))
    tables = {
        "runs": pd.DataFrame(runs).assign(training_s=60.0),
        "sample_results": pd.concat(rows.assign(experiment=run["experiment"]) for run in runs),
    }
    (verdict,) = Pretraining(ReportInputs(tables=tables)).build().values["verdicts"]
    assert verdict.condition == condition


@pytest.mark.parametrize(
    ("unit", "test"),
    [("seed", functools.partial(stats.ttest_ind, equal_var=False)), ("fold", stats.ttest_rel)],
)
def test_the_gain_of_pretraining_is_tested_against_the_variance_between_trainings(unit, test):
    dice = {"scratch": [0.7, 0.8, 0.75], "pretrained": [0.72, 0.84, 0.75]}
    scores = pd.concat(
        make_scores(name, nodules=24, **{unit: number}).assign(dice=value)
        for name, values in dice.items()
        for number, value in enumerate(values)
    )
    samples = scores.groupby(["experiment", "sample_id", "patient_id", "part"], as_index=False)
    tables = {"scores": scores, "sample_results": samples.agg(consensus_dice=("dice", "mean"))}
    expected = test(*dice.values()).pvalue
    assert compare(tables, "scratch", "pretrained").gain.p_value == pytest.approx(expected)


def test_a_classifiers_gain_is_tested_over_the_folds_that_have_both_classes():
    """From scratch, the AUROC is 0.5 in every fold. Pretrained, it is 1, 1, 0.5 and undefined."""
    folds = np.repeat([0, 1, 2, 3], 20)
    is_true = (np.arange(80) % 2 == 0) & (folds < 3)
    rows = pd.DataFrame({"sample_id": range(80), "patient_id": range(80), "is_true": is_true})
    rows = rows.assign(fold=folds, seed=0, **{"class": "ill"})
    scratch = rows.assign(experiment="scratch", probability=0.5)
    pretrained = rows.assign(experiment="pretrained", probability=1.0 * (is_true & (folds < 2)))
    tables = {"classifier_scores": pd.concat([scratch, pretrained])}
    gain = compare(tables, "scratch", "pretrained").gain
    assert gain.p_value == pytest.approx(stats.ttest_1samp([0.5, 0.5, 0], 0).pvalue)
