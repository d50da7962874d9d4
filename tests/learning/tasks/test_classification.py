"""The task classification, from training to its tables."""

import dataclasses
import json
import shutil

import h5py
import numpy as np
import pytest
import torch
from labelled_folders import save_labelled
from model_factory import tiny_task
from sample_steps import make_single_shard
from scored_runs import CLASSIFIER, assert_scored_on_held_out_folds, train_classifier, train_runs

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.classification.calibration import choose_threshold, fit_diameter
from quorum.learning.tasks.classification.labels import read_labels
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.loading import load_predictor, load_predictor_for


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    return train_classifier(tmp_path_factory.mktemp("classified"))


def test_a_classifiers_history_has_its_validations(runs):
    history = read_table(runs.models[0].with_name("history.csv"), "history")
    # There are six steps, and every third one is validated.
    assert history["validation_loss"].notna().tolist() == [False, False, True] * 2
    assert history["validation_auroc"].dropna().between(0, 1).all()


def test_a_classifiers_calibration_has_class_weights_and_a_baseline_by_diameter(runs):
    calibration = load_model(runs.models[0], "classification").calibration
    assert calibration.class_weights == (1.0,), "each patient has one nodule of each label"
    (by_diameter,) = calibration.diameter
    assert by_diameter.slope > 0, "larger nodules are more suspicious"


def test_without_a_validation_fold_the_threshold_is_the_prevalence(runs, tmp_path, caplog):
    changes = CLASSIFIER | {"has_validation_fold": False, "max_steps": 2}
    (model,) = train_runs(runs.cohort, tmp_path, "unvalidated", **changes).models
    assert load_model(model).calibration.thresholds == (0.5,)
    assert "set to the prevalence" in caplog.text


def test_a_classifier_is_refused_as_a_segmentation_model(runs):
    with pytest.raises(InputError, match="is a model for classification"):
        load_model(runs.models[0], "segmentation")


@pytest.mark.slow
def test_a_learnable_label_is_learned(runs, tmp_path):
    train_runs(runs.cohort, tmp_path, "longer", **CLASSIFIER, max_steps=60, validate_every_steps=10)
    history = read_table(tmp_path / "run0" / "history.csv", "history")
    assert history["validation_auroc"].max() == 1.0


def assert_compared_with_the_diameter(tables) -> None:
    summary = tables["classifier_summary"]
    is_over_all_folds = summary["fold"].isna()
    pooled = summary[is_over_all_folds & (summary["measure"] == "auroc")].set_index("subject")
    assert pooled.index.tolist() == ["classifier", "diameter", "difference"]
    assert pooled.loc["diameter", "value"] == 1.0, "the label of these phantoms is their diameter"
    assert set(tables["classifier_calibration"]["subject"]) == {"classifier", "diameter"}


def test_runs_are_scored_on_their_held_out_folds_and_compared_with_the_diameter(runs, tmp_path):
    tables = runs.score(tmp_path / "tables")
    scores = tables["classifier_scores"]
    assert_scored_on_held_out_folds(scores, runs.cohort)
    # Two folds, each of two patients with two nodules.
    assert len(scores) == 8
    assert scores["probability"].between(0, 1).all()
    assert_compared_with_the_diameter(tables)


def test_a_classifier_that_was_trained_in_bf16_is_scored_in_fp32(runs, tmp_path, monkeypatch):
    # Apple's GPU would run in fp32 anyway.
    monkeypatch.setattr(
        "quorum.results.prediction.loading.choose_device", lambda: torch.device("cpu")
    )
    in_bf16 = CLASSIFIER | {"speed": {"precision": "bf16"}, "max_steps": 2}
    experiment = runs.cohort.write_experiment("in_bf16", **in_bf16)
    model = load_model(runs.cohort.train(experiment, tmp_path))
    crops = torch.rand(2, 1, *model.settings.crop_vox)
    scored = load_predictor_for(model, open_shards(runs.cohort.shards)).predict(crops)
    assert torch.equal(scored, load_predictor(model, "fp32").predict(crops))
    assert not torch.equal(scored, load_predictor(model, "bf16").predict(crops))


def test_models_that_are_not_runs_of_the_experiment_are_refused(runs, tmp_path):
    model = load_model(runs.models[0])
    other_runs = {
        "trained for the experiment other": model.run.replace(
            experiment=model.run.experiment.replace(name="other")
        ),
        "was trained on scan data, but the images": model.run.replace(data_kind="scan"),
    }
    for message, run in other_runs.items():
        dataclasses.replace(model, run=run).save(tmp_path / "other.pt")
        with pytest.raises(InputError, match=message):
            runs.score(tmp_path / "tables", models=[tmp_path / "other.pt"])
    with pytest.raises(InputError, match="given twice"):
        runs.score(tmp_path / "tables", models=[runs.models[0]] * 2)


@pytest.mark.parametrize(
    ("label", "message"),
    [
        ("median_without_3", "fold1 has 12 samples with a label, all of one class"),
        ("median", "the label 'median' is unknown; expected 'median_without_3'"),
    ],
)
def test_a_fold_of_one_class_and_an_unknown_label_are_refused(runs, label, message):
    samples = open_shards(runs.cohort.shards)
    large = np.flatnonzero(samples.columns["diameter_mm"] > 10).tolist()
    task = tiny_task(task={"name": "classification", "label": label})
    with pytest.raises(InputError, match=message):
        task.select(samples, large, "fold1")


def select_with_positive_class(samples, positive_class: str | None):
    """Return a classifier's task that has read the column `class` of the first four samples."""
    task = tiny_task(
        task={"name": "classification", "label": "class", "positive_class": positive_class}
    )
    task.select(samples, [0, 1, 2, 3], "fold1")
    return task


def test_the_positive_class_is_the_disease_unless_it_is_named(runs):
    samples = open_shards(runs.cohort.shards)
    samples.columns["class"] = np.array(["cancer", "healthy"] * 12)
    assert list(select_with_positive_class(samples, None).run.classes) == ["cancer"]
    samples.legend = dataclasses.replace(samples.legend, positive_class="healthy")
    assert list(select_with_positive_class(samples, None).run.classes) == ["healthy"]
    assert list(select_with_positive_class(samples, "cancer").run.classes) == ["cancer"]
    assert samples.columns["target"][:2, 0].tolist() == [1, 0]
    with pytest.raises(InputError, match="the classes are cancer, healthy"):
        select_with_positive_class(samples, "tumour")


def test_the_door_decides_the_positive_class_of_each_column_of_a_folder(tmp_path):
    columns = {"class": ["cancer", "healthy"], "her2": ["HER2+", "HER2-"], "eye": ["left", "right"]}
    save_labelled(tmp_path / "data", {name: cells * 2 for name, cells in columns.items()})
    samples = make_single_shard(tmp_path, kind="folder", root=tmp_path / "data")
    stated = json.loads(samples.attributes["positive_classes"])
    assert stated == {"class": "cancer", "her2": "HER2+", "eye": None}

    def positives():
        return [read_labels(samples, name).classes for name in columns]

    assert positives() == [["cancer"], ["HER2+"], ["right"]]
    samples.attributes["positive_classes"] = json.dumps(stated | {"eye": "left"})
    assert positives()[-1] == ["left"], "training follows what is stated"
    del samples.attributes["positive_classes"]
    assert positives() == [["cancer"], ["HER2+"], ["right"]], "as in a shard of release 3.3"


def classify_invented_columns(cohort, folder, label):
    """Add three columns to a copy of the cohort; train and score a classifier of some of them."""
    numbers = np.arange(24)  # of the cohort's nodules: two shards of 12
    columns = {
        "class": np.array(["small", "middle", "large"] * 8, dtype=h5py.string_dtype()),
        "findings": np.array(["normal", "mass", "fluid", "mass|fluid"] * 6, h5py.string_dtype()),
        "is_odd": numbers % 2.0,
        "is_old": (numbers > 9).astype(float),
    }
    shards = [folder / path.name for path in cohort.shards]
    for shard_number, shard in enumerate(shards):
        shutil.copy(cohort.shards[shard_number], shard)
        with h5py.File(shard, "a") as file:
            for name, values in columns.items():
                file[name] = values[numbers // 12 == shard_number]
    cohort = dataclasses.replace(cohort, folder=folder, shards=shards)
    changes = CLASSIFIER | {"task": {"name": "classification", "label": label}, "max_steps": 2}
    return train_runs(cohort, folder, "invented", folds=(0, 1), **changes).score(folder / "tables")


def test_three_classes_exclude_each_other(runs, tmp_path):
    tables = classify_invented_columns(runs.cohort, tmp_path, "class")
    scores = tables["classifier_scores"]
    # A sample's probabilities add up to 1, and it has one predicted and one true class.
    by_sample = scores.groupby("sample_id")[["probability", "is_called", "is_true"]].sum()
    np.testing.assert_allclose(by_sample.astype(float), 1, atol=1e-6)
    summary = tables["classifier_summary"]
    assert set(summary["class"]) == {"all", "small", "middle", "large"}
    is_correct = scores.loc[scores["is_called"], "is_true"]
    overall_accuracy = summary["value"].iloc[0]  # the row of the class `all` comes first
    assert overall_accuracy == pytest.approx(is_correct.mean())
    # Each of the eight held-out nodules is counted once.
    assert tables["classifier_confusion"]["num_scores"].sum() == 8


def test_several_labels_do_not_exclude_each_other(runs, tmp_path):
    tables = classify_invented_columns(runs.cohort, tmp_path, ["is_odd", "is_old"])
    assert tables["classifier_scores"].groupby("sample_id")["is_true"].sum().max() == 2
    assert "not is_odd" in set(tables["classifier_confusion"]["class_true"])


def test_a_class_of_two_findings_is_two_labels(runs, tmp_path):
    scores = classify_invented_columns(runs.cohort, tmp_path, "findings")["classifier_scores"]
    assert set(scores["class"]) == {"mass", "fluid"}
    by_sample = scores.groupby("sample_id")[["is_true", "probability"]].sum()
    assert set(by_sample["is_true"]) == {0, 1, 2}
    assert not np.allclose(by_sample["probability"], 1), "the findings don't compete"


@pytest.mark.parametrize("cost", ["cross_entropy", "focal", "squared"])
def test_an_unknown_label_teaches_nothing_but_the_images_other_labels_do(cost):
    task = tiny_task(task={"name": "classification", "label": ["mass", "fluid"], "cost": cost})
    logits = torch.zeros(2, 2, requires_grad=True)
    task.weighted_cost(logits, torch.tensor([[1, torch.nan], [0, 1]]), torch.ones(2)).backward()
    assert logits.grad.sign().tolist() == [[-1, 0], [1, -1]]


def test_the_focal_loss_by_hand():
    task = tiny_task(task={"name": "classification", "cost": "focal"})
    logits = torch.tensor([[0.8], [0.8]]).logit()
    cost = task.weighted_cost(logits, torch.tensor([[1.0], [0.0]]), torch.tensor([3.0]))
    assert cost == pytest.approx(-(3 * 0.2**2 * np.log(0.8) + 0.8**2 * np.log(0.2)) / 2)


@pytest.mark.parametrize("num_positives", [1, 7, 19])
def test_the_logit_with_the_least_focal_loss_gives_the_true_probability(num_positives):
    task = tiny_task(task={"name": "classification", "cost": "focal"})
    target = (torch.arange(20) < num_positives).float()[:, None]
    weights = torch.tensor([3.0])
    candidates = torch.linspace(-2, 2, 801)[:, None, None]
    best = min(
        candidates, key=lambda logit: task.weighted_cost(logit.expand(20, 1), target, weights)
    )
    assert task.probability_tensor(best, weights) == pytest.approx(num_positives / 20, abs=0.005)


def test_the_baselines_probability_rises_with_the_diameter():
    diameter_mm = np.array([4.0, 6, 8, 10, 12, 14])
    target = np.array([[0], [0], [1], [0], [1], [1]])
    # The same nodules serve for training and for validation.
    (baseline,) = fit_diameter(diameter_mm, diameter_mm, target, target)
    probabilities = baseline.probability(diameter_mm)
    assert (np.diff(probabilities) > 0).all()
    assert probabilities.mean() == pytest.approx(0.5, abs=1e-3), "a fit keeps the mean"


@pytest.mark.parametrize(
    ("probabilities", "labels", "expected"),
    [
        ([0.1, 0.2, 0.8, 0.9], [0, 0, 1, 1], 0.5),
        ([0.1, 0.2, 0.3, 0.4], [0, 1, 1, 1], 0.15),
        ([0.1, 0.2, 0.3, 0.4, 0.5, 0.6], [0, 0, 0, 1, 0, 0], 0.35),
        ([0.6, 0.7], [0, 0], None),
    ],
)
def test_the_threshold_has_the_highest_youden_index(probabilities, labels, expected):
    assert choose_threshold(np.array(probabilities), np.array(labels)) == pytest.approx(expected)
