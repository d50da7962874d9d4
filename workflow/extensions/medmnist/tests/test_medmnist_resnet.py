"""The protocol medmnist_resnet: its networks, its schedule, its choice of epoch and its scores."""

import numpy as np
import pytest
import torch
from publisher import write_medmnist
from simulated_gpu import simulated_gpu
from sklearn.metrics import roc_auc_score

from quorum.core.errors import InputError
from quorum.results.papers.paper import find_paper
from quorum_medmnist.datasets.medmnist.files import LabelledImages, read_part
from quorum_medmnist.datasets.medmnist.sets import SETS
from quorum_medmnist.papers.protocols.medmnist_resnet.experiment import (
    RunPredictions,
    score_baselines,
    summarize_runs,
)
from quorum_medmnist.papers.protocols.medmnist_resnet.network import make_resnet
from quorum_medmnist.papers.protocols.medmnist_resnet.settings import ResNetVariant
from quorum_medmnist.papers.protocols.medmnist_resnet.training import ResNetTraining, learning_rate

pytestmark = pytest.mark.keep_in_ci

BREAST = find_paper("yang2023_breast").protocol
PAPERS = ["yang2023_breast", "yang2023_nodule"]
# Fewer pixels than the files have, to be quick.
TINY_IMAGES = LabelledImages(
    images=np.random.default_rng(0).integers(256, size=(4, 1, 1, 8, 8), dtype=np.uint8),
    labels=np.array([[0], [1], [0], [1]]),
)


@pytest.fixture
def few_channels(monkeypatch) -> None:
    """Spare a test the millions of weights that it doesn't count."""
    module = "quorum_medmnist.papers.protocols.medmnist_resnet.network"
    # With fewer than 8 channels, torch 2.13 corrupts memory on AVX2 in the backward pass of a
    # strided 1 x 1 convolution in channels_last.
    monkeypatch.setattr(f"{module}._WIDTHS", (16, 16, 16, 32))


def tiny_training() -> ResNetTraining:
    """Return a new training of the paper's 2D network, with one step per epoch."""
    return ResNetTraining(BREAST, BREAST.networks[0], 0, train=TINY_IMAGES, validation=TINY_IMAGES)


@pytest.mark.parametrize(
    ("depth", "convolution", "num_weights"),
    [
        # As published for CIFAR-10's ten classes. Flat kernels in volumes add none.
        (18, "2d", 11_173_962),
        (50, "2d", 23_520_842),
        (18, "2.5d", 11_173_962),
        (50, "acs", 23_520_842),
    ],
)
def test_a_network_has_the_known_number_of_weights(depth, convolution, num_weights):
    with torch.device("meta"):
        network = make_resnet(ResNetVariant(depth=depth, convolution=convolution), num_classes=10)
    assert sum(weights.numel() for weights in network.parameters()) == num_weights


@pytest.mark.parametrize(
    ("convolution", "kernel_shapes"),
    [("2.5d", [(1, 3, 3)]), ("3d", [(3, 3, 3)]), ("acs", [(1, 3, 3), (3, 1, 3), (3, 3, 1)])],
)
@pytest.mark.usefixtures("few_channels")
def test_a_network_for_volumes_has_its_kernels_and_takes_odd_sizes(convolution, kernel_shapes):
    network = make_resnet(ResNetVariant(depth=18, convolution=convolution), num_classes=2).eval()
    first_convolution = network[0][0]
    assert [weights.shape[2:] for weights in first_convolution.parameters()] == kernel_shapes
    assert network(torch.zeros(1, 3, 7, 7, 7)).shape == (1, 2)


def test_the_learning_rate_falls_after_50_and_75_epochs():
    rates = [learning_rate(BREAST, epoch) for epoch in (0, 49, 50, 74, 75, 99)]
    assert rates == pytest.approx([1e-3, 1e-3, 1e-4, 1e-4, 1e-5, 1e-5])


@pytest.mark.usefixtures("few_channels")
def test_the_best_epoch_keeps_its_weights_when_a_later_one_only_ties(monkeypatch):
    module = "quorum_medmnist.papers.protocols.medmnist_resnet.training"
    monkeypatch.setattr(f"{module}.roc_auc_score", lambda *_: 0.9)
    training = tiny_training()
    training.train_round(0)
    after_first = training.predict(training.network, TINY_IMAGES.images)
    training.train_round(1)
    assert np.array_equal(training.predict(training.best_network, TINY_IMAGES.images), after_first)
    assert not np.array_equal(training.predict(training.network, TINY_IMAGES.images), after_first)


@pytest.mark.slow
def test_a_training_continues_on_a_gpu_from_its_state():
    on_cpu = tiny_training()
    on_cpu.train_round(0)
    with simulated_gpu():
        on_gpu = tiny_training()
        on_gpu.load_state_dict(on_cpu.state_dict())
        on_gpu.train_round(1)
        predicted = on_gpu.predict(on_gpu.network, TINY_IMAGES.images)
    on_cpu.train_round(1)
    assert predicted == pytest.approx(on_cpu.predict(on_cpu.network, TINY_IMAGES.images), abs=0.01)


def test_scores_are_averaged_over_runs_and_the_best_run_is_reported_too():
    is_positive = np.arange(40) % 2 == 1
    perfect = is_positive.astype(float)
    random = np.random.default_rng(0).random(len(is_positive))
    # Each run has the predictions of its best epoch, and those of its last, which are all wrong.
    runs = [RunPredictions(random, 1 - perfect), RunPredictions(perfect, 1 - perfect)]
    scores = summarize_runs(runs, is_positive)

    auc = scores["best_epoch.auc"]
    assert auc.value == pytest.approx((roc_auc_score(is_positive, random) + 1) / 2)
    assert auc.low < auc.value < auc.high
    random_accuracy = np.mean((random > 0.5) == is_positive)
    assert scores["best_epoch.accuracy"].value == pytest.approx((random_accuracy + 1) / 2)
    assert scores["best_run.auc"].value == 1
    assert scores["last_epoch.accuracy"].value == 0


def test_the_baselines_predict_by_majority_class_and_by_brightness(tmp_path):
    # Of five images, three are of class 0.
    write_medmnist(tmp_path, "nodulemnist3d", images_per_part=5)
    images = read_part(tmp_path / "nodulemnist3d.npz", SETS["nodulemnist3d"], "test")
    scores = score_baselines(images, images)
    assert scores["larger_class.accuracy"].value == pytest.approx(3 / 5)
    # `write_medmnist` makes each class brighter than the one before.
    assert scores["middle_brightness.auc"].value == 1


@pytest.mark.parametrize("name", PAPERS)
def test_a_paper_downloads_its_set_and_has_figures_of_each_network(name):
    paper = find_paper(name)
    entry = SETS[paper.protocol.set]
    (download,) = paper.files.downloads
    assert (download.url, download.md5) == (entry.url, entry.md5)
    assert {figure.measurement for figure in paper.figures if figure.measurement} == {
        f"{network.label}.best_epoch.{metric}"
        for network in paper.protocol.networks
        for metric in ("auc", "accuracy")
    }


@pytest.mark.parametrize(
    ("name", "message"), [("dermamnist", "has 7 classes"), ("nodulemnist3d", "can't read the 3D")]
)
def test_a_set_that_doesnt_fit_is_refused(name, message):
    with pytest.raises(InputError, match=message):
        BREAST.replace(set=name)
