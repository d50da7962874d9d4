"""XProtoNet, from training to its explanation: a prediction is a sum over training nodules."""

import numpy as np
import pytest
import torch
from model_factory import tiny_task
from scored_runs import CROP, explain, make_sized_cohort, predicting_positive, train_runs
from simulated_gpu import simulated_gpu

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.explanations.files import Explanations
from quorum.results.report.inputs import ReportInputs
from quorum_prototypes.report.sections.prototypes import Prototypes
from quorum_prototypes.tasks.prototypes.task import fit_last_layer, nearest_samples

XPROTONET = {
    "name": "xprotonet",
    "channels": [4, 8],
    "strides": [2, 2],
    "num_prototypes": 2,
    "width": 8,
}


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("prototypes")
    return train_runs(
        make_sized_cohort(folder),
        folder,
        "prototypes",
        task={"name": "prototypes", "label": "median_without_3"},
        network=XPROTONET,
        crop_vox=CROP,
        batch_size=8,
        max_steps=12,
        validate_every_steps=6,
        optimizer={"learning_rate": 0.01},
    )


def test_the_prototypes_of_a_class_come_from_different_patients_if_possible():
    """Each prototype takes its class's most similar sample, of another patient if there is one."""
    # Three samples by four prototypes, of which the first two are for the negative class.
    similarities = torch.tensor([[0.9, 0.8, 0.9, 0.0], [0.5, 0.7, 0.0, 0.0], [0.1, 0.2, 0.3, 0.4]])
    target = torch.tensor([[0.0], [0.0], [1.0]])
    two_patients = torch.tensor([7, 8, 7])
    assert nearest_samples(similarities, target, two_patients).tolist() == [0, 1, 2, 2]
    one_patient = torch.tensor([7, 7, 7])
    assert nearest_samples(similarities, target, one_patient).tolist() == [0, 0, 2, 2]


def test_a_prototypes_weight_has_the_sign_of_its_class_or_is_zero():
    # Each sample's similarities to two negative and then two positive prototypes.
    negatives = [[0.9, 0.1, 0.1, 0.9], [0.8, 0.2, 0.2, 0.8]]
    positives = [[0.1, 0.9, 0.9, 0.1]] * 2
    target = torch.tensor([[0.0], [0.0], [1.0], [1.0]])
    weights = fit_last_layer(torch.tensor(negatives + positives), target)
    assert weights[[1, 3]] == pytest.approx(0), "these two are found in the other class"
    assert weights[0] < -0.3
    assert weights[2] > 0.3


@pytest.mark.keep_in_ci
def test_a_run_is_scored_like_any_classifier(runs, tmp_path):
    scores = runs.score(tmp_path / "tables")["classifier_scores"]
    assert scores["probability"].between(0, 1).all()


def test_the_logit_is_the_weighted_sum_of_the_similarities(runs):
    model = load_model(runs.models[0], "prototypes")
    assert len(set(model.calibration.prototypes[:2])) == 2, "the negative prototypes differ"
    network = model.load_network()
    images = torch.randn(3, 1, *CROP)
    with torch.no_grad():
        evidence = network.evidence(images)
        logits = network(images)[:, 0]
        weighted_sums = (evidence.similarities * network.last.weight[0]).sum(1)
        difference = logits - weighted_sums
    assert evidence.maps.shape == (3, 4, 4, 6, 6)  # images, prototypes, z, y, x
    assert difference.abs().max() < 1e-5


@pytest.fixture(scope="module")
def explained(runs, tmp_path_factory):
    """The folder with the outputs of explain_predictions."""
    folder = tmp_path_factory.mktemp("explained")
    model = predicting_positive(runs.models[0], folder / "model.pt")
    explain(runs, model, folder, methods=("intrinsic", "cam"))
    return folder


def test_an_explanation_lists_each_prototypes_contribution(runs, explained):
    assert Explanations(explained / "maps.h5").methods == ["intrinsic"]
    assert len(read_table(explained / "tests.csv", "explanation_tests")) == 2 * 5  # nodules, tests

    evidence = read_table(explained / "evidence.csv", "prototype_evidence")
    prototypes = load_model(runs.models[0]).calibration.prototypes
    assert set(evidence["training_sample_id"]) == set(prototypes)
    products = evidence["similarity"] * evidence["weight"]
    assert np.allclose(products, evidence["contribution"], atol=1e-6)


@pytest.mark.slow
def test_a_gpu_lists_the_same_contributions(runs, explained, tmp_path):
    with simulated_gpu():
        explain(runs, explained / "model.pt", tmp_path, methods=("intrinsic", "grad_cam"))
    on_gpu = read_table(tmp_path / "evidence.csv", "prototype_evidence")
    on_cpu = read_table(explained / "evidence.csv", "prototype_evidence")
    assert np.allclose(on_gpu["contribution"], on_cpu["contribution"], atol=1e-4)


def test_the_report_shows_the_prototypes(explained):
    evidence = read_table(explained / "evidence.csv", "prototype_evidence")
    content = Prototypes(ReportInputs(tables={"prototype_evidence": evidence})).build()
    # Four prototypes, and each one's contribution to two explained nodules.
    assert [len(table.rows) for table in content.tables] == [4, 8]


def test_another_network_has_no_prototypes():
    with pytest.raises(InputError, match="strided_unet has no prototypes; expected xprotonet"):
        tiny_task(task={"name": "prototypes"})
