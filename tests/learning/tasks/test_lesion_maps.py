"""The probe's lesion map: what it finds from classes alone, and its share of the logits."""

import numpy as np
import pytest
import torch
from network_factory import build
from PIL import Image, ImageDraw
from sklearn.metrics import roc_auc_score

from quorum.config.experiment import Experiment
from quorum.learning.networks.dinov2_probe.scanned_field import find_field
from quorum.learning.tasks.classification.feature_files import (
    SampleFeatures,
    WindowPatches,
    open_features,
    write_features,
)
from quorum.learning.tasks.classification.lesion_models import LesionFit, fit_lesion_model
from quorum.learning.tasks.classification.linear_models import fit_calibrated
from quorum.learning.tasks.classification.map_verdicts import judge_detectors
from quorum.names.classes import healthy_classes

NUM_IMAGES, NUM_PATCHES, NUM_FEATURES = 120, 36, 12
FOLDS = np.arange(NUM_IMAGES) // 4 % 3


def fit(path, looks, labels, is_healthy):
    """Fit to noise with a lesion of three patches for each of the looks (image, lesion, feature).

    Returns the model, its out-of-fold logits, the patches, and the lesion at each patch, or -1.
    """
    generator = np.random.default_rng(0)
    patches = generator.normal(size=(NUM_IMAGES, NUM_PATCHES, NUM_FEATURES)).astype(np.float32)
    layout = np.arange(NUM_PATCHES) // 3
    lesion_at = generator.permuted(np.tile(layout, (NUM_IMAGES, 1)), axis=1)
    lesion_at[lesion_at >= looks.shape[1]] = -1
    for lesion in range(looks.shape[1]):
        patches += 5 * (lesion_at == lesion)[..., None] * looks[:, None, lesion]
    patches -= patches.mean(1, keepdims=True)
    names = np.arange(NUM_IMAGES).astype(str)
    windows = torch.from_numpy(patches).mT.reshape(NUM_IMAGES, 1, NUM_FEATURES, 1, 6, 6)
    weights = torch.ones(1, 1, 1, 1, 1), torch.ones(1, 1, 1, 6, 6)
    stored = [WindowPatches(each, *weights) for each in windows]
    write_features(map(SampleFeatures, names, torch.zeros(NUM_IMAGES, 1), stored), path / "f.h5")
    with open_features(path / "f.h5") as file:
        model, logits, _ = fit_lesion_model(file, names, labels, FOLDS, np.array(is_healthy))
    return model, logits, patches, lesion_at


def pointed_at(detector, patches, lesion_at):
    return lesion_at[np.arange(NUM_IMAGES), (patches @ detector).argmax(1)]


def test_two_diseases_that_look_unlike_are_both_found_and_health_stays_cold(tmp_path):
    labels = np.arange(NUM_IMAGES) % 3
    looks = np.eye(NUM_FEATURES)[labels] * (labels > 0)[:, None]
    model, logits, *images = fit(tmp_path, looks[:, None], labels[:, None], [True, False, False])
    assert (pointed_at(model.detectors[0], *images)[labels > 0] == 0).mean() > 0.9
    assert (logits.argmax(1) == labels).mean() > 0.9
    peaks = (images[0] @ model.detectors[0]).max(1) / model.typical_peaks[0]
    assert np.median(peaks[labels > 0]) == pytest.approx(1, abs=0.01)
    assert np.median(peaks[labels == 0]) < 0.6


def test_lesions_are_found_without_healthy_images(tmp_path):
    labels = np.arange(NUM_IMAGES) % 2
    looks = np.eye(NUM_FEATURES)[2] + 0.5 * np.eye(NUM_FEATURES)[labels]
    model, logits, *images = fit(tmp_path, looks[:, None], labels[:, None], [False, False])
    assert (pointed_at(model.detectors[0], *images) == 0).mean() > 0.9
    assert roc_auc_score(labels, logits[:, 0]) > 0.9


def test_each_finding_gets_its_own_map(tmp_path):
    labels = np.column_stack([np.arange(NUM_IMAGES) % 2, np.arange(NUM_IMAGES) // 2 % 2])
    looks = labels[..., None] * np.eye(NUM_FEATURES)[:2]
    model, _, *images = fit(tmp_path, looks, labels, [True, False])
    has_both = labels.all(1)
    for finding, detector in enumerate(model.detectors):
        assert (pointed_at(detector, *images)[has_both] == finding).mean() > 0.9


def test_noise_is_not_predicted_out_of_fold(tmp_path):
    labels = np.arange(NUM_IMAGES) % 2
    looks = np.zeros((NUM_IMAGES, 1, NUM_FEATURES))
    _, logits, *_ = fit(tmp_path, looks, labels[:, None], [True, False])
    assert roc_auc_score(labels, logits[:, 0]) == pytest.approx(0.5, abs=0.15)


def is_shown(separation, num_images, num_patients=None, agreement=1, num_classes=2):
    """Return the verdict on logits in which the last class is so many deviations higher."""
    numbers = np.arange(num_images)
    labels = numbers % num_classes
    logits = np.random.default_rng(0).normal(size=(num_images, num_classes))
    logits[:, -1] += separation * (labels == num_classes - 1)
    logits = logits[:, 1:] if num_classes == 2 else logits
    lesion_fit = LesionFit(None, logits, np.full(logits.shape[1], agreement))
    patients = numbers % (num_patients or num_images)
    verdicts = judge_detectors(lesion_fit, labels[:, None], numbers // num_classes % 4, patients)
    (shown,) = {verdict.is_shown for verdict in verdicts}
    return shown


def test_a_map_needs_a_detector_that_separates_a_class_clearly_and_beyond_chance():
    assert is_shown(2, num_images=60)
    assert is_shown(2, num_images=90, num_classes=3)
    assert not is_shown(0, num_images=600)
    # An AUROC of 0.61, which so many images make significant.
    assert not is_shown(0.4, num_images=2000)
    assert not is_shown(9, num_images=600, num_patients=6)
    assert not is_shown(2, num_images=60, agreement=0.1)


def screen():
    """Return a scanner's screen of 12 x 16 patches, and where its field is. That has a cyst."""
    field = np.zeros((12, 16), bool)
    field[1:9, 3:12] = True
    pixels = np.kron(field, np.ones((14, 14))) * np.random.default_rng(0).uniform(
        30, 200, (168, 224)
    )
    pixels[42:84, 84:126] = 0
    pixels[14:150, 4:16] = np.linspace(255, 0, 136)[:, None]
    image = Image.fromarray(pixels.astype(np.uint8))
    ImageDraw.Draw(image).multiline_text((176, 20), "Gain 80\nDR 65\n12 MHz\n30 fps", 255)
    ImageDraw.Draw(image).text((50, 145), "LEFT BREAST 10:00", 255)
    return torch.tensor(np.array(image) / 127.5 - 1).float()[None, None], torch.from_numpy(field)


def test_the_field_has_its_cyst_but_no_text_and_no_grey_scale():
    image, field = screen()
    assert torch.equal(find_field(image)[0, 0] > 0, field)
    assert find_field(image[..., 14:126, 42:168]).all()
    assert find_field(torch.zeros_like(image)).all()


@torch.no_grad()
def test_the_frame_counts_for_nothing_except_in_a_model_of_version_3_2():
    head = build("dinov2_probe", num_patches=[2, 2]).lesions
    field = screen()[1].float()[None, None, None]
    patches = torch.randn(1, head.detector.in_features, 1, 12, 16)
    # What is written in the frame also shifts the mean that each patch is relative to.
    with_text = patches + 9 * torch.randn_like(patches) * (1 - field)
    with_text += (patches - with_text).mean((3, 4), keepdim=True)
    slabs = torch.ones(1, 1, 1, 1, 1)
    torch.testing.assert_close(head(with_text, slabs, field), head(patches, slabs, field))
    assert not (head.maps(with_text, field) * (1 - field)).any()

    weights = head.state_dict()
    del weights["frame_weight"]
    head.load_state_dict(weights)
    scores = head.detector(with_text.movedim(1, -1)).movedim(-1, 1)
    torch.testing.assert_close(head.maps(with_text, field), scores.relu())


@pytest.mark.parametrize("informative", ["features", "other logits"])
def test_the_mean_of_two_models_is_as_good_as_the_only_useful_one(informative):
    generator = np.random.default_rng(0)
    labels = np.arange(1000) % 2
    useful, useless = generator.normal(size=(2, 1000, 1))
    useful += 2 * labels[:, None]
    features, other = (useful, 3 * useless) if informative == "features" else (useless, useful)
    model, _ = fit_calibrated(features, labels, np.arange(1000) % 5, 2, 1, other)
    logits = model.apply(np.hstack([features, other]))
    assert roc_auc_score(labels, logits) > roc_auc_score(labels, useful) - 0.005


@torch.no_grad()
def test_padding_a_short_volume_does_not_change_its_logits_or_its_map():
    network = build("dinov2_probe", num_patches=[2, 2]).eval()
    volume = torch.rand(1, 1, 2, 28, 28)
    pooled, maps = network.pooled_with_maps(volume[:, :, [0, 0, 1]])
    torch.testing.assert_close(network(volume, pooled), network(volume), atol=1e-4, rtol=0)
    torch.testing.assert_close(maps[:, :, 1:], network.intrinsic_map(volume), atol=1e-4, rtol=0)


def test_a_stored_probe_of_version_3_1_has_no_lesion_map():
    settings = {"task": {"name": "classification"}, "network": {"name": "dinov2_probe"}}
    stored = {"name": "classes", "consensus": "majority", "plan": None, "settings": settings}
    network = Experiment.parse(stored, origin="a plan").settings.network
    assert not network.has_lesion_map


@pytest.mark.parametrize(
    ("classes", "healthy"),
    [
        ("benign,malignant,normal", ["normal"]),
        ("benign,malignant", []),
        ("CT_COVID,CT_NonCOVID", ["CT_NonCOVID"]),
        ("no tumor,tumor", ["no tumor"]),
        ("glioma,meningioma,notumor", ["notumor"]),
        ("glioma_tumor,no_tumor,pituitary_tumor", ["no_tumor"]),
        ("normal,not normal", ["normal"]),
        ("0,1", ["0"]),
        ("grade 0,grade 1,grade 2", ["grade 0"]),
        ("grade 2,grade 3", []),
        ("T1,T2", []),
    ],
)
def test_the_names_show_which_classes_have_no_lesion(classes, healthy):
    assert healthy_classes(classes.split(",")) == healthy
