"""The protocol probabilistic_unet: Kohl's files, network, crops and scores; and resuming."""

from pathlib import Path

import numpy as np
import pytest
import torch
from publisher import LESION_RADII_PX, disc, kohl_images, write_png_archive
from simulated_gpu import simulated_gpu

from quorum.core.errors import InputError
from quorum.results.papers import resuming
from quorum.results.papers.paper import find_paper
from quorum_lidc_papers.papers.protocols.probabilistic_unet import training as unet_training
from quorum_lidc_papers.papers.protocols.probabilistic_unet.augmentation import random_crops
from quorum_lidc_papers.papers.protocols.probabilistic_unet.crops import read_crops
from quorum_lidc_papers.papers.protocols.probabilistic_unet.experiment import (
    center_crop,
    matched_iou,
    train_and_score,
)
from quorum_lidc_papers.papers.protocols.probabilistic_unet.network import KohlUNet
from quorum_lidc_papers.papers.protocols.probabilistic_unet.settings import Augmentation
from quorum_lidc_papers.papers.protocols.probabilistic_unet.training import (
    UNetTraining,
    learning_rate,
)

pytestmark = pytest.mark.keep_in_ci

PAPER = find_paper("kohl2019").protocol
TINY = PAPER.replace(channels=[4, 8], crop_px=48, batch_size=2, num_steps=3, num_samples=4)
FIRST_IMAGE = "test/images/LIDC-IDRI-0000/z-105.0_c0.png"


@pytest.fixture(scope="module")
def files(tmp_path_factory) -> Path:
    """A folder like that of download_files, with three, one and two patients."""
    folder = tmp_path_factory.mktemp("crops")
    for part, num_patients in {"train": 3, "val": 1, "test": 2}.items():
        write_png_archive(folder / f"{part}.tar", kohl_images(part, num_patients))
    return folder


def test_each_image_gets_its_four_masks_in_order(files):
    crops = read_crops(files / "test.tar")
    assert crops.patients == 2 * ["LIDC-IDRI-0000"] + 2 * ["LIDC-IDRI-0001"]
    assert np.array_equal(crops.images[0], disc(LESION_RADII_PX[0]))
    assert np.array_equal(crops.masks[-1], [disc(radius_px) for radius_px in LESION_RADII_PX])


def test_a_16_bit_image_is_scaled_to_between_0_and_1(tmp_path):
    images = kohl_images("test", num_patients=1)
    images[FIRST_IMAGE] = np.uint16(65535) * disc(radius_px=5)
    write_png_archive(tmp_path / "test.tar", images)
    assert np.array_equal(read_crops(tmp_path / "test.tar").images[0], disc(radius_px=5))


def test_a_missing_mask_is_named(tmp_path):
    images = kohl_images("test", num_patients=1)
    del images["test/gt/LIDC-IDRI-0000/z-105.0_c0_l3.png"]
    write_png_archive(tmp_path / "test.tar", images)
    with pytest.raises(InputError, match=r"c0_l3\.png is missing"):
        read_crops(tmp_path / "test.tar")


def test_the_test_crop_is_the_centre_of_the_image(files):
    """The middle 128 of 180 pixels leave 26 on each side."""
    crops = read_crops(files / "test.tar")
    assert np.array_equal(center_crop(crops, PAPER.crop_px).masks, crops.masks[..., 26:-26, 26:-26])


def test_the_unet_has_the_papers_number_of_weights():
    with torch.device("meta"):
        network = KohlUNet(PAPER.channels, PAPER.num_latents)

    def count(layers: torch.nn.Module) -> int:
        return sum(weights.numel() for weights in layers.parameters())

    # As counted by an independent implementation of the paper's appendix.
    assert count(network.encoder) == 7_855_296
    assert count(network.decoder) == 3_918_240
    assert count(network.prior) == 7_861_452


def test_the_learning_rate_falls_a_hundredfold_in_five_steps():
    rates = [learning_rate(PAPER, step) for step in range(0, PAPER.num_steps, 1000)]
    assert len(set(rates)) == 1 + 5  # the first rate, and one after each step
    assert (rates[0], learning_rate(PAPER, PAPER.num_steps - 1)) == (1e-4, 1e-6)


def test_a_mask_is_deformed_like_its_image():
    discs = torch.from_numpy(disc(radius_px=20)).float().expand(8, 1, -1, -1)
    generator = np.random.default_rng(0)
    images, masks = random_crops(discs, discs, PAPER.crop_px, PAPER.augmentation, generator)
    assert masks.unique().tolist() == [0, 1]
    assert masks[images > 0.99].all()
    assert not masks[images < 0.01].any()
    assert len(masks.sum(dim=(1, 2, 3)).unique()) > 1, "the crops are deformed differently"


def test_without_deformation_a_crop_keeps_the_size_of_a_lesion():
    lesion = torch.from_numpy(disc(radius_px=20)).float()[None, None]
    rigid = Augmentation(max_rotation_degrees=0, max_scale_change=0, max_shear=0, max_elastic_px=0)
    _, mask = random_crops(lesion, lesion, PAPER.crop_px, rigid, np.random.default_rng(0))
    assert mask.sum() == lesion.sum()


def test_a_match_needs_each_readers_mask_equally_often():
    readers = np.array([[1, 1, 0], [0, 0, 0]], bool)
    assert matched_iou(readers[[1, 0, 0, 1]], readers) == 1
    # One of the three samples of the lesion must be matched with the empty mask.
    assert matched_iou(readers[[0, 0, 0, 1]], readers) == 3 / 4


@pytest.mark.slow
def test_the_network_learns_to_sample_a_lesion(files):
    quick = TINY.replace(crop_px=64, batch_size=4, num_steps=200, learning_rates=[0.003])
    crops = read_crops(files / "train.tar")
    # All four readers get the first one's mask.
    all_agree = crops._replace(masks=crops.masks[:, [0, 0, 0, 0]])
    training = UNetTraining(quick, 0, all_agree)
    training.train_round(0)
    test = center_crop(all_agree, quick.crop_px)
    samples = training.sample_masks(test.images[0], np.random.default_rng(0))
    assert matched_iou(samples.reshape(4, -1), test.masks[0].reshape(4, -1)) > 0.9


def test_all_measurements_are_made_on_a_gpu(files, tmp_path):
    with simulated_gpu():
        measured = train_and_score(TINY, files, tmp_path)
    # `files` has three patients to train on, with two crops each, and two to test on.
    assert (measured["train.images"].value, measured["test.patients"].value) == (6, 2)
    # Empty masks match only the one of four readers who saw no lesion.
    assert measured["empty.matched_iou"].value == 1 / 4
    assert np.isfinite([measurement.value for measurement in measured.values()]).all()


def test_a_killed_training_resumes_to_the_same_weights(files, tmp_path, monkeypatch):
    monkeypatch.setattr(unet_training, "_STEPS_PER_ROUND", 1)
    crops = read_crops(files / "train.tar")
    key = resuming.checkpoint_key(TINY, "a run")
    whole = UNetTraining(TINY, 0, crops)
    resuming.train_or_resume(whole, TINY.num_steps, root=tmp_path / "whole", key=key)

    resuming.train_or_resume(UNetTraining(TINY, 0, crops), 1, root=tmp_path / "killed", key=key)
    resumed = UNetTraining(TINY, 0, crops)
    # Spoil the initial weights, so that only resuming can give the same result.
    torch.nn.init.zeros_(resumed.network.score.weight)
    resuming.train_or_resume(resumed, TINY.num_steps, root=tmp_path / "killed", key=key)
    torch.testing.assert_close(
        resumed.network.state_dict(), whole.network.state_dict(), rtol=0, atol=0
    )
