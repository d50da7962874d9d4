"""A classifier's measures, on scores with known results."""

import numpy as np
import pandas as pd
import pytest
from scipy.stats import binomtest
from sklearn import metrics

from quorum.inference.diagnostic_measures import (
    calibration_bins,
    confusion_matrix,
    score_table,
    summarize,
)
from quorum.metrics.bootstrap import Bootstrap, Estimate
from quorum.metrics.classification import calibration_error, measure_class


def make_scores(probability, *, labels=(0, 0, 1, 1), diameter=(0.1, 0.2, 0.3, 0.4), fold=0, seed=0):
    """Return the table classifier_scores for invented nodules, two per patient.

    `probability` is the network's for each nodule, and `diameter` that of the baseline by size.
    """
    return pd.DataFrame(
        {
            "class": "suspicious",
            "fold": fold,
            "seed": seed,
            "sample_id": [f"n{number}" for number in range(len(labels))],
            "patient_id": [f"p{number // 2}" for number in range(len(labels))],
            "is_true": np.array(labels) == 1,
            "probability": list(probability),
            "is_called": np.array(probability) >= 0.5,
            "diameter_probability": list(diameter),
            "diameter_called": np.array(diameter) >= 0.5,
        }
    )


def auroc_row(scores, fold=None):
    """Return the summary's only row for the classifier's AUROC: of all runs, or of one fold."""
    summary = summarize(scores, resamples=50, seed=0)
    rows = summary.query("subject == 'classifier' and measure == 'auroc'")
    rows = rows[rows["fold"].isna()] if fold is None else rows[rows["fold"] == fold]
    assert len(rows) == 1
    return rows.iloc[0]


def test_measures_of_four_nodules_by_hand():
    is_true = np.array([False, False, True, True])
    probability = np.array([0.1, 0.6, 0.4, 0.9])
    # Each measure has one value per row of weights.
    measures = measure_class(is_true, probability, probability >= 0.5, np.ones((1, 4), int))
    # Three of four pairs are in the right order. The positives have the ranks 1 and 3.
    assert measures["auroc"][0] == pytest.approx(0.75)
    assert measures["average_precision"][0] == pytest.approx((1 + 2 / 3) / 2)
    assert measures["accuracy"][0] == pytest.approx(0.5)
    assert measures["brier"][0] == pytest.approx((0.01 + 0.36 + 0.36 + 0.01) / 4)


def test_a_weight_of_two_counts_like_a_repeated_nodule():
    """The first row of weights is the data as they are; the second counts nodule 1 twice."""
    is_true = np.array([False, False, True, True])
    probability = np.array([0.1, 0.6, 0.4, 0.9])
    is_predicted = probability >= 0.5
    weights = np.array([[1, 1, 1, 1], [1, 2, 1, 1]])
    measures = measure_class(is_true, probability, is_predicted, weights)
    assert np.isnan(measures.pop("calibration_error")).all(), "no bin has two nodules"

    rows = [0, 1, 1, 2, 3]
    repeated = measure_class(is_true[rows], probability[rows], is_predicted[rows], np.ones((1, 5)))
    for name, (_, weighted) in measures.items():
        assert weighted == pytest.approx(repeated[name][0]), name


@pytest.mark.parametrize("shift", [0.0, 0.2])
def test_the_calibration_error_is_not_inflated_by_a_small_sample(shift):
    """Labels are true more often than predicted, by `shift`, which is thus the true error.

    With only 60 samples, a naive mean gap over the bins would be 0.1 even for a shift of 0.
    """
    generator = np.random.default_rng(0)
    weights = Bootstrap(resamples=400).weights(np.arange(60))
    errors = []
    for _ in range(200):
        probability = generator.uniform(0.1, 0.8, 60)
        is_true = generator.random(60) < probability + shift
        errors.append(Estimate.from_resamples(calibration_error(is_true, probability, weights)))
    assert np.median([error.value for error in errors]) == pytest.approx(shift, abs=0.03)
    assert np.mean([error.low <= shift <= error.high for error in errors]) >= 0.93


def test_the_average_precision_is_that_of_scikit_learn():
    generator = np.random.default_rng(0)
    is_true = generator.random(50) < 0.4
    probability = generator.integers(0, 9, 50) / 9
    # Three rows of sample weights, as from a bootstrap. The calls (third argument) play no part.
    weights = generator.integers(0, 3, (3, 50))
    precisions = measure_class(is_true, probability, is_true, weights)["average_precision"]
    expected = [
        metrics.average_precision_score(is_true, probability, sample_weight=row) for row in weights
    ]
    np.testing.assert_allclose(precisions, expected)


@pytest.mark.parametrize(("num_patients", "has_interval"), [(10, True), (2, False)])
def test_the_difference_is_paired_and_its_interval_needs_enough_patients(
    num_patients, has_interval
):
    probability = [0.1, 0.2, 0.3, 0.6] * (num_patients // 2)
    labels = [0, 0, 1, 1] * (num_patients // 2)
    scores = make_scores(probability, labels=labels, diameter=probability)
    summary = summarize(scores, resamples=50, seed=0)
    differences = summary[(summary["subject"] == "difference") & summary["fold"].isna()]
    assert (differences["value"] == 0).all(), "both predict the same"
    assert (differences["low"].notna() == has_interval).all()


def test_a_perfect_sensitivity_on_ten_patients_is_not_certain():
    scores = make_scores([0.1, 0.9] * 10, labels=[0, 1] * 10, diameter=[0.1, 0.9] * 10)
    summary = summarize(scores, resamples=50, seed=0)
    row = summary.query("measure == 'sensitivity' and subject == 'classifier'").iloc[0]
    assert (row["low"], row["high"]) == pytest.approx(binomtest(10, 10).proportion_ci())


def test_a_single_run_has_a_row_without_an_interval():
    scores = make_scores([0.1, 0.2, 0.3, 0.4])
    assert auroc_row(scores)["value"] == 1.0
    single = auroc_row(scores, fold=0)
    assert single["value"] == 1.0
    assert np.isnan(single["low"])
    assert single["num_true"] == 2


def test_seeds_are_averaged_and_folds_pooled():
    good = make_scores([0.1, 0.2, 0.8, 0.9])
    bad = make_scores([0.9, 0.8, 0.2, 0.1], seed=1)
    row = auroc_row(pd.concat([good, bad]))
    # The labels are 0, 0, 1, 1, so the two seeds' AUROCs are 1 and 0.
    assert row["value"] == pytest.approx(0.5)
    assert row["num_samples"] == 4


def test_on_the_test_set_the_models_of_all_folds_are_averaged():
    """Each fold's model ranks all samples right. Pooling their probabilities would spoil that."""
    low = make_scores([0.1, 0.2, 0.3, 0.4])
    high = make_scores([0.6, 0.7, 0.8, 0.9], fold=1)
    row = auroc_row(pd.concat([low, high]))
    assert (row["value"], row["num_samples"], row["num_true"]) == (1, 4, 2)


def test_a_class_without_samples_has_a_specificity_but_no_sensitivity():
    summary = summarize(make_scores([0.1, 0.2, 0.3, 0.4], labels=[0] * 4), resamples=50, seed=0)
    assert set(summary["num_true"]) == {0}
    values = summary.query("subject == 'classifier'").set_index("measure")["value"]
    assert values[["auroc", "sensitivity", "balanced_accuracy", "average_precision"]].isna().all()
    assert (values["specificity"] == 1).all()


def test_a_calibration_bin_has_the_share_of_true_labels_among_its_scores():
    scores = make_scores([0.1, 0.1, 0.1, 0.9])
    # The labels are 0, 0, 1, 1. The classifier's two bins come before those of the diameter.
    lowest, highest = calibration_bins(scores).iloc[:2].to_dict("records")
    assert lowest["share_true"] == pytest.approx(1 / 3)
    assert (lowest["num_scores"], highest["num_scores"]) == (3, 1)


def test_the_confusion_matrix_counts_a_missed_nodule():
    scores = make_scores([0.1, 0.1, 0.1, 0.9], labels=(0, 0, 1, 1))
    matrix = confusion_matrix(scores, is_exclusive=False).set_index(["class_true", "class_called"])
    assert matrix.loc[("suspicious", "not suspicious"), "num_scores"] == 1


def pooled_summary(classes, target, probabilities, is_predicted, *, is_exclusive):
    """Return the pooled rows by class and measure, for one patient per sample."""
    names = [f"case{number}" for number in range(len(target))]
    scores = score_table(names, classes, target, probabilities, is_predicted)
    scores = scores.assign(patient_id=scores["sample_id"], fold=0, seed=0)
    summary = summarize(scores, resamples=100, seed=0, is_exclusive=is_exclusive)
    return summary[summary["fold"].isna()].set_index(["class", "measure"])


def test_the_measures_of_grades_are_those_of_scikit_learn_and_have_intervals():
    generator = np.random.default_rng(0)
    grades = np.array([10, 7, 8, 9])
    truth = generator.choice(grades, 80)
    target = (truth[:, None] == grades).astype(float)
    probabilities = 0.2 * target + 0.8 * generator.dirichlet(np.ones(4), 80)
    predicted = grades[probabilities.argmax(1)]
    is_predicted = predicted[:, None] == grades
    rows = pooled_summary(
        grades.astype(str), target, probabilities, is_predicted, is_exclusive=True
    )
    expected = {
        ("all", "accuracy"): metrics.accuracy_score(truth, predicted),
        ("all", "balanced_accuracy"): metrics.balanced_accuracy_score(truth, predicted),
        ("all", "weighted_kappa"): metrics.cohen_kappa_score(truth, predicted, weights="quadratic"),
        ("all", "auroc"): metrics.roc_auc_score(target, probabilities),
        ("7", "sensitivity"): metrics.recall_score(truth == 7, predicted == 7),
        ("7", "specificity"): metrics.recall_score(truth != 7, predicted != 7),
        ("7", "ppv"): metrics.precision_score(truth == 7, predicted == 7),
        ("7", "npv"): metrics.precision_score(truth != 7, predicted != 7),
        ("7", "balanced_accuracy"): metrics.balanced_accuracy_score(truth == 7, predicted == 7),
        ("7", "calibration_in_the_large"): probabilities[:, 1].mean() - (truth == 7).mean(),
    }
    for key, value in expected.items():
        assert rows.loc[key, "value"] == pytest.approx(value), key
        assert rows.loc[key, "low"] < value < rows.loc[key, "high"], key


def test_an_unknown_label_is_left_out_for_its_finding_alone():
    target = np.array([[1, np.nan], [0, 1], [1, 0]] * 6)
    calls = np.nan_to_num(target, nan=1)
    rows = pooled_summary(["mass", "fluid"], target, calls, calls > 0, is_exclusive=False)
    assert rows.loc[("mass", "specificity"), "num_samples"] == 18
    assert rows.loc[("fluid", "specificity"), ["num_samples", "value"]].tolist() == [12, 1]
    assert rows.loc[("all", "auroc"), "value"] == 1
    assert rows.loc[("all", "auroc"), "low"] < 0.9


def test_folds_with_different_calibrations_are_not_ranked_against_each_other():
    """Each fold is in perfect order; pooled, the AUROC would be 0.75."""
    probability = [0.1, 0.2, 0.3, 0.4, 0.6, 0.7, 0.8, 0.9]
    folds = [0] * 4 + [1] * 4
    scores = make_scores(probability, labels=[0, 0, 1, 1] * 2, diameter=probability, fold=folds)
    findings = pd.concat([scores, scores.assign(**{"class": "calcified"})])
    summary = summarize(findings, resamples=50, seed=0)
    aurocs = summary.query("measure == 'auroc' and subject != 'difference'")
    assert set(aurocs["class"]) == {"all", "suspicious", "calcified"}
    assert (aurocs["value"] == 1).all()


@pytest.mark.parametrize(("num_positive_patients", "has_interval"), [(4, False), (5, True)])
def test_an_interval_needs_five_patients_of_each_class(num_positive_patients, has_interval):
    probability = np.random.default_rng(0).random(80)
    labels = np.arange(80) < 2 * num_positive_patients
    scores = make_scores(probability, labels=labels, diameter=probability)
    summary = summarize(scores, resamples=50, seed=0).query("subject == 'classifier'")
    low = summary[summary["fold"].isna()].set_index("measure")["low"]
    assert (low[["auroc", "sensitivity", "average_precision"]].notna() == has_interval).all()
    assert low["specificity"] > 0


def test_a_class_that_is_called_all_is_kept_apart_from_all_classes():
    target = np.eye(3)
    calls = target[[0, 2, 1]]
    rows = pooled_summary(["all", "aml", "cml"], target, calls, calls > 0, is_exclusive=True)
    assert rows.loc[("all", "accuracy"), "value"] == pytest.approx(1 / 3)
    assert rows.loc[("class all", "accuracy"), "value"] == 1
