"""Heat maps of classifiers and of rating networks."""

import numpy as np
import pytest
import torch
from model_factory import SHAPE
from scored_runs import CROP, explain, predicting_positive, train_classifier, train_rater

from quorum.chest.ordinal import SUSPICIOUS_STEP
from quorum.core.tables import read_table
from quorum.learning.tasks.rating.task import RatingTask
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.explanations.files import Explanations
from quorum.results.prediction.explanations.heat_maps import ClassMap, explain_crop


@pytest.fixture(scope="module")
def classifier(tmp_path_factory):
    return train_classifier(tmp_path_factory.mktemp("classified"), folds=[0])


def test_a_classifier_is_explained_with_its_sanity_check(classifier, tmp_path):
    model = predicting_positive(classifier.models[0], tmp_path / "model.pt")
    explain(classifier, model, tmp_path, methods=("grad_cam", "cam", "occlusion"))
    maps = Explanations(tmp_path / "maps.h5")
    assert maps.methods == ["grad_cam", "cam", "occlusion"]
    assert len(maps.sample_id) == 2, "`explain` asks for two nodules"
    margin = (SHAPE[0] - CROP[0]) // 2
    for label, values in maps.of_sample(maps.sample_id[0]):
        assert values.shape == SHAPE, label
        assert 0 <= values.min() <= values.max() <= 1, label
        assert values[:margin].max() == 0, f"{label}: outside of the crop"
    sanity = read_table(tmp_path / "sanity.csv", "explanation_sanity")
    assert set(sanity["experiment"]) == {"suspicion"}


def test_the_class_activation_map_is_the_positive_part_of_what_averages_to_the_logit(classifier):
    network = load_model(classifier.models[0]).create_task().build_network(seed=0).eval()
    class_map = ClassMap(network, 0)
    inputs = torch.randn(1, 1, *CROP)
    maps = explain_crop(
        class_map, inputs, np.ones(CROP, bool), methods=("cam",), patch_vox=(8, 8, 8)
    )
    with torch.no_grad():
        evidence = (class_map(inputs) - network.head.bias)[0, 0].numpy()
        logit = float(network(inputs) - network.head.bias)
    assert evidence.mean() == pytest.approx(logit, abs=1e-5)
    assert np.allclose(maps["cam"], np.maximum(evidence, 0), atol=1e-5)


def test_a_rating_network_is_explained_with_a_deletion_and_an_insertion_test(tmp_path, monkeypatch):
    def explain_all(task, scores):
        return dict.fromkeys(scores["sample_id"], SUSPICIOUS_STEP)

    monkeypatch.setattr(RatingTask, "outputs_to_explain", explain_all)
    runs = train_rater(tmp_path, folds=[0])
    explain(runs, runs.models[0], tmp_path, methods=("cam",))
    tests = read_table(tmp_path / "tests.csv", "explanation_tests")
    assert tests["test"].tolist() == ["deletion", "insertion"] * 2
