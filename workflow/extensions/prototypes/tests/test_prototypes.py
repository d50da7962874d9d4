"""XProtoNet, from training to its explanation: a prediction is a sum over training samples."""

import numpy as np
import pytest
import torch
from model_factory import tiny_task
from network_factory import build
from scored_runs import CROP, explain, make_sized_cohort, predicting_positive, train_runs
from simulated_gpu import simulated_gpu
from task_runs import trainer_on

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.learning.training.crops import center_crops
from quorum.learning.training.fit import finish_training
from quorum.learning.training.model_files import load_model
from quorum.learning.training.store import MemoryStore
from quorum.results.prediction.explanations.files import Explanations
from quorum.results.report.inputs import ReportInputs
from quorum_prototypes.report.sections.prototypes import Prototypes
from quorum_prototypes.tasks.prototypes.task import nearest_samples

XPROTONET = {"name": "xprotonet", "encoder": "class_map", "num_prototypes": 2, "width": 8}
FINDINGS = ("bright", "dark", "unseen")
SIDE = 16


def findings_trainer(**changes):
    """Return a trainer on 2D images with a bright spot, a dark one, both or none."""
    task = tiny_task(
        task={"name": "prototypes", "label": FINDINGS, "num_cycles": 2},
        network=XPROTONET,
        crop_vox=(1, SIDE, SIDE),
        max_shift_vox=(0, 0, 0),
        batch_size=8,
        optimizer={"learning_rate": 0.01},
        **changes,
    )
    task.run = task.run.replace(classes=FINDINGS)
    target = torch.tensor([[0.0, 0, 0], [1, 0, 0], [0, 1, 0], [1, 1, 0]]).repeat(4, 1)
    count = len(target)
    images = 20 * torch.randn(count, 1, 1, SIDE, SIDE) - 300
    images[target[:, 0] == 1, ..., 2:7, 2:7] = 400
    images[target[:, 1] == 1, ..., 9:14, 9:14] = -1000
    target[0, 0] = torch.nan
    arrays = {"image": images.short(), "coverage": torch.ones_like(images[:, 0], dtype=torch.uint8)}
    columns = {
        "target": target,
        "patient_number": torch.arange(count),
        "num_readers": torch.ones(count),
        "coverage_box": torch.tensor([[0, 0, 0, 1, SIDE, SIDE]] * count),
    }
    store = MemoryStore([str(number) for number in range(count)], arrays, columns)
    return trainer_on("cpu", task, store)


@torch.no_grad()
def training_similarities(trainer, network):
    """Return (sample, finding, prototype)."""
    batches = center_crops(trainer.stores.train, trainer.settings)
    return torch.cat([network.eval().evidence(batch.inputs).similarities for batch in batches])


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


def test_the_default_is_a_whole_resnet_50_with_three_prototypes_per_finding():
    with torch.device("meta"):
        network = build("xprotonet", num_inputs=3, num_outputs=14, dimensions=2)
    # torchvision's ResNet-50 has 25,557,032 weights, of which its last layer has 2,049,000.
    assert sum(weight.numel() for weight in network.features.parameters()) == 23_508_032
    assert network.prototypes.shape == (14, 3, 128)


def test_the_prototypes_of_a_finding_come_from_different_patients_if_possible():
    similarities = torch.tensor([[0.9, 0.8], [0.5, 0.7], [1.0, 1.0]])  # samples by prototypes
    has_finding = torch.tensor([True, True, False])
    assert nearest_samples(similarities, has_finding, torch.tensor([7, 8, 9])) == [0, 1]
    assert nearest_samples(similarities, has_finding, torch.tensor([7, 7, 9])) == [0, 0]


def test_a_prototype_that_counts_against_its_finding_is_pruned():
    task = tiny_task(task={"name": "prototypes"}, network=XPROTONET)
    similarities = torch.tensor([[0.9, -0.9], [-0.5, 0.9]]).repeat(10, 1)
    target = torch.tensor([[1.0], [0.0]]).repeat(10, 1)
    kept, pruned = task.fit_weights(similarities, target, torch.ones(1))
    (alone,) = task.fit_weights(similarities[:, :1], target, torch.ones(1))
    assert pruned == 0
    assert kept > 0.5
    assert kept == pytest.approx(float(alone), abs=1e-3), "the rest is fitted again"
    assert task.fit_weights(similarities[:, 1:], target, torch.ones(1)).tolist() == [0]


def test_only_the_end_of_a_cycle_replaces_the_prototypes_and_fits_the_last_layer():
    for num_steps, has_ended in [(2, False), (3, True)]:
        trainer = findings_trainer(max_steps=6, speed={"precision": "fp32"})
        trainer.fit(until_step=num_steps)
        assert trainer.network.training
        assert (trainer.network.weights == 1).all() != has_ended
        highest = training_similarities(trainer, trainer.network)[:, :2].amax(0)
        assert ((highest > 0.9999) == has_ended).all()


def test_several_findings_are_learned_and_each_prototype_is_an_image_with_its_finding():
    trainer = findings_trainer(max_steps=40, validate_every_steps=40, ema_decay=0.0)
    trainer.fit()
    first, *_, last = trainer.state.history
    assert last["loss_cluster"] + last["loss_separation"] < first["loss_cluster"] - 0.3
    assert last["loss_sparsity"] < first["loss_sparsity"]
    assert first["loss_equivariance"] > 0

    model = finish_training(trainer).model
    network = model.load_network()
    similarities = training_similarities(trainer, network)
    target = trainer.stores.train.columns["target"]
    logits = network.logits(similarities)
    *learned, unseen = model.calibration.prototypes
    assert unseen == (None, None), "no training image has this finding"
    for finding, sample_ids in enumerate(learned):
        negatives, positives = (logits[target[:, finding] == label, finding] for label in (0, 1))
        assert negatives.max() < positives.min()
        kept = {prototype: int(name) for prototype, name in enumerate(sample_ids) if name}
        assert list(kept) == network.weights[finding].nonzero()[:, 0].tolist()
        for prototype, sample in kept.items():
            assert target[sample, finding] == 1
            assert similarities[sample, finding, prototype] == pytest.approx(1, abs=1e-4)


@torch.no_grad()
def test_a_findings_map_adds_up_to_what_its_own_prototypes_contribute():
    network = build("xprotonet", num_outputs=2, encoder="class_map", dimensions=2).eval()
    image = torch.randn(1, 1, 1, SIDE, SIDE)
    network.prototypes.copy_(network.evidence(image).features[0])
    network.weights.copy_(torch.tensor([[1.0, 2, 3], [0, 0, 0.5]]))
    assert network(image)[0].tolist() == pytest.approx([6, 0.5], abs=1e-4)
    assert network.intrinsic_map(image).sum((2, 3, 4))[0].tolist() == pytest.approx(
        [6, 0.5], abs=1e-4
    )


@pytest.mark.keep_in_ci
def test_a_run_is_scored_like_any_classifier(runs, tmp_path):
    scores = runs.score(tmp_path / "tables")["classifier_scores"]
    assert scores["probability"].between(0, 1).all()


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
    (prototypes,) = load_model(runs.models[0]).calibration.prototypes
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
    # Two prototypes, and each one's contribution to two explained nodules.
    assert [len(table.rows) for table in content.tables] == [2, 4]


def test_another_network_has_no_prototypes():
    with pytest.raises(
        InputError, match="strided_unet has no prototypes; expected the network xprotonet"
    ):
        tiny_task(task={"name": "prototypes"})
