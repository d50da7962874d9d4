"""The linear probe: its regression, its network, and its runs."""

import json

import numpy as np
import pandas as pd
import pytest
import torch
from network_factory import build
from scipy.special import expit
from scored_runs import CLASSIFIER, TrainedRuns, make_sized_cohort
from sklearn.linear_model import LogisticRegression

from quorum.core.files import remove
from quorum.core.store import SAVED_MODELS, ResultStore
from quorum.data.samples.shards import digest_study, open_shards
from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES
from quorum.learning.networks.dinov2_probe import NUM_PATCH_FEATURES
from quorum.learning.tasks.classification.calibration import choose_threshold
from quorum.learning.tasks.classification.feature_files import (
    SampleFeatures,
    WindowPatches,
    write_features,
)
from quorum.learning.tasks.classification.linear_models import UNKNOWN, fit_calibrated, fit_logistic
from quorum.learning.training.saved_models import save_models


def noisy_features(labels, signal, seed):
    """Return 200 features of noise, of which 10 are higher by `signal` for positive labels."""
    features = np.random.default_rng(seed).normal(size=(len(labels), 200))
    features[:, :10] += signal * labels[:, None]
    return features


def write_as_features(sample_ids, features, path):
    """Write features (n, feature, 1, 1, 1), of which the first also make up four patches."""

    def stored(sample_id, pooled):
        patches = pooled[None, :NUM_PATCH_FEATURES] * torch.tensor([[3, -1], [-1, -1]])
        weights = torch.ones(1, 1, 1, 1, 1), torch.ones(1, 1, 1, 2, 2)
        return SampleFeatures(sample_id, pooled, WindowPatches(patches, *weights))

    write_features(map(stored, sample_ids, torch.from_numpy(features)), path)


def test_a_finding_in_one_percent_of_the_images_is_predicted():
    labels = (np.arange(1000) < 10).astype(int)
    folds = np.arange(1000) % 5
    model, logits = fit_calibrated(noisy_features(labels, 1.5, 0), labels, folds, 2, penalty=100)
    threshold = choose_threshold(expit(logits[:, 0]), labels)
    new_labels = np.arange(400) % 2
    is_predicted = expit(model.apply(noisy_features(new_labels, 1.5, 1))[:, 0]) >= threshold
    assert is_predicted[new_labels == 1].mean() > 0.7
    assert is_predicted[new_labels == 0].mean() < 0.2


def test_calibration_takes_the_confidence_from_a_model_that_has_overfitted_noise():
    labels = np.arange(100) % 2
    features, new_features = (noisy_features(labels, 0, seed) for seed in (0, 1))
    model, _ = fit_calibrated(features, labels, np.arange(100) % 5, 2, penalty=1)
    assert expit(fit_logistic(features, labels, 2, penalty=1).apply(new_features)).std() > 0.25
    assert expit(model.apply(new_features)).std() < 0.1


def test_a_single_positive_chooses_no_threshold():
    labels = (np.arange(20) == 0).astype(int)
    _, logits = fit_calibrated(noisy_features(labels, 3, 0), labels, np.arange(20) % 5, 2, 1)
    assert choose_threshold(expit(logits[:, 0]), labels) is None


def test_a_class_without_samples_is_never_predicted():
    labels = np.arange(40) % 2 * 2
    model, _ = fit_calibrated(noisy_features(labels, 2, 0), labels, np.arange(40) % 5, 3, 1)
    assert model.apply(noisy_features(labels, 2, 1)).argmax(1).tolist() == labels.tolist()


@torch.no_grad()
def test_padding_a_short_volume_does_not_change_its_features():
    network = build("dinov2_probe", num_patches=[2, 2]).eval()
    volume = torch.rand(1, 1, 3, 28, 28)
    padded = network.pooled_features(volume[:, :, [0, 0, 0, 1, 2, 2]])
    assert torch.allclose(padded, network.pooled_features(volume), atol=1e-4)


@pytest.mark.slow
def test_a_run_learns_from_clinical_data_and_nothing_from_its_scored_fold(tmp_path):
    cohort = make_sized_cohort(tmp_path)
    changes = {"network": {"name": "dinov2_probe"}, "has_validation_fold": False}
    experiment = cohort.write_experiment("probe", **CLASSIFIER | changes, clinical=["diameter_mm"])
    samples = open_shards(cohort.shards)
    parts = pd.read_csv(cohort.splits).set_index("patient_id")["part"][samples.patient_id]
    features = np.zeros((len(samples), 3 * NUM_FEATURES, 1, 1, 1), np.float32)
    for name, scored_value in (("plain", 0), ("spoiled", np.nan)):
        features[parts == "fold0"] = scored_value
        write_as_features(samples.sample_id, features, tmp_path / name)

    model = cohort.train(experiment, tmp_path / "run", fold=0, features=tmp_path / "spoiled")
    runs = TrainedRuns(cohort, experiment, [model])
    tables = runs.score(tmp_path / "tables", features=tmp_path / "plain")
    scores = tables["classifier_scores"]
    assert scores["is_called"].tolist() == scores["is_true"].tolist()
    aurocs = tables["left_out"].query("measure == 'auroc'").set_index("left_out")["value"]
    assert aurocs.to_dict() == {"nothing": 1, "image": 1, "diameter_mm": 0.5}


@pytest.mark.slow
def test_a_probe_is_kept_by_an_upgrade_and_saved_when_its_features_change(tmp_path):
    cohort = make_sized_cohort(tmp_path)
    changes = {"network": {"name": "dinov2_probe"}, "has_validation_fold": False}
    experiment = cohort.write_experiment("probe", **CLASSIFIER | changes)
    sample_ids = open_shards(cohort.shards).sample_id
    out = tmp_path / "train_model/probe/fold0_seed0"
    saved = tmp_path / SAVED_MODELS

    def fit(seed):
        shape = (len(sample_ids), 3 * NUM_FEATURES, 1, 1, 1)
        features = np.random.default_rng(seed).random(shape, np.float32)
        write_as_features(sample_ids, features, tmp_path / "features")
        remove(out)
        cohort.train(experiment, out, fold=0, features=tmp_path / "features", saved_models=saved)
        return json.loads((out / "record.json").read_text())

    # As version 3.1 left it: without a key, and without a copy.
    digest = digest_study(open_shards(cohort.shards), cohort.splits, as_in_3_1=True)
    new = fit(seed=0)
    old = new | {"digests": None, "study_digest": digest}
    old["made_by"]["versions"]["quorum"] = "3.1.0"
    (out / "record.json").write_text(json.dumps(old))
    remove(saved)
    save_models(tmp_path)

    assert fit(seed=0) == old | {"study_digest": new["study_digest"]}
    assert fit(seed=1)["digests"]
    assert len(ResultStore(saved).own()) == 2


@pytest.mark.parametrize("num_classes", [2, 4])
def test_the_regression_is_that_of_scikit_learn(num_classes):
    labels = np.minimum(np.arange(300) % 7, num_classes - 1)
    features = noisy_features(labels, 0.5, 0).cumsum(axis=1) / 10
    expected = LogisticRegression(C=1 / 10, tol=1e-9, max_iter=10_000).fit(features, labels)
    model = fit_logistic(features.astype(np.float32), labels, num_classes, penalty=10)
    np.testing.assert_allclose(model.weights, expected.coef_, atol=0.005)


def test_findings_that_are_fitted_together_get_their_own_models():
    labels = np.column_stack([np.arange(200) % 2, np.arange(200) % 3 - 1, np.zeros(200, int)])
    features = noisy_features(labels.sum(axis=1), 1, 0)
    folds = np.arange(200) % 5
    model, logits = fit_calibrated(features, labels, folds, 2, penalty=100)
    for output, finding in enumerate(labels.T):
        is_known = finding != UNKNOWN
        alone, own_logits = fit_calibrated(
            features[is_known], finding[is_known], folds[is_known], 2, penalty=100
        )
        np.testing.assert_allclose(model.weights[output], alone.weights[0], atol=0.005)
        np.testing.assert_allclose(logits[is_known, output], own_logits[:, 0], atol=0.03)
        assert np.isnan(logits[~is_known, output]).all()
