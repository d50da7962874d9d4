"""The detector's batches: nodules that are pasted in each step, and mined false positives."""

import numpy as np
import pytest
import torch
from model_factory import tiny_task
from scipy import ndimage
from scipy.spatial.transform import Rotation
from simulated_gpu import simulated_gpu
from task_runs import SHORT, make_scans, train_resume_score, trainer_on
from torch import nn

from quorum.tasks.detection.pasting import cut_patch, paste_into_crop
from quorum.tasks.detection.variations import LabelledCrop, warp
from quorum.training.batches import BatchKey

BATCH_SIZE = 2
NUM_SCREENED = 3
LUNG_HU = -850


def detector(**changes):
    """Return a tiny detection task that pastes nodules and mines a crop; `changes` are settings."""
    task = {"name": "detection", "pasted_per_crop": 2, "screened_crops": NUM_SCREENED}
    return tiny_task(
        task=task | {"mined_crops": 1},
        network={"name": "centre_map", "channels": [8, 8], "second_channels": [8, 8]},
        crop_vox=[24, 24, 24],
        **{"batch_size": BATCH_SIZE} | changes,
    )


@pytest.fixture
def store():
    """Four scans with a ball each; the last two count as copies with pasted nodules."""
    scans = make_scans(4)
    scans.columns["is_pasted"] = torch.tensor([False, False, True, True])
    return scans


def batch_of(task, store, step: int):
    return task.make_batch(store, task.sample_batch(store, BatchKey(seed=0, number=step)))


def test_scans_with_pasted_nodules_are_donors_of_nodules_but_are_never_cropped(store):
    """A draw lists the scans to crop, then the donors. Scans 2 and 3 have pasted nodules."""
    rows = torch.stack(
        [detector().sample_batch(store, BatchKey(seed=0, number=n)).sample for n in range(10)]
    )
    crops, donors = rows.tensor_split([BATCH_SIZE + NUM_SCREENED], dim=1)
    assert set(crops.flatten().tolist()) == {0, 1}
    assert set(donors.flatten().tolist()) == {0, 1, 2, 3}


def test_pasted_nodules_are_where_their_boxes_say(store):
    batch = batch_of(detector(), store, step=0)
    # Boxes are (crop, nodule, 6). The first nodule is the scan's own.
    pasted_boxes = batch.boxes[:, 1:]
    # A box of nan is no nodule. The crops after the first `BATCH_SIZE` are the screened ones.
    assert pasted_boxes[BATCH_SIZE:].isnan().all(), "screened crops stay as they are"
    pasted = pasted_boxes[..., 0].isfinite().nonzero().tolist()
    assert len(pasted) >= BATCH_SIZE
    for row, nodule in pasted:
        center = pasted_boxes[row, nodule].reshape(2, 3).mean(0).long().tolist()
        assert batch.inputs[row, 0, *center] > batch.inputs[row].median() + 0.1
        # A centre can lie half a voxel from this one along each axis.
        assert batch.heat[row, 0, *center] > 0.68


def test_the_same_step_pastes_the_same_and_the_next_one_elsewhere(store):
    task = detector()
    first, again, second = (batch_of(task, store, step) for step in (0, 0, 1))
    assert torch.equal(first.inputs, again.inputs)
    # A crop's first box is the scan's own nodule; the others are pasted.
    assert not torch.equal(first.boxes[:, 1:].nan_to_num(), second.boxes[:, 1:].nan_to_num())


def lung_with_nodule() -> LabelledCrop:
    """Return a crop of even lung, not a cube, with a nodule of 4 voxels off its middle."""
    image_hu = np.full((24, 28, 32), LUNG_HU, np.float32)
    image_hu[8:12, 14:18, 18:22] = 40
    boxes = np.array([[7.5, 13.5, 17.5, 12.5, 18.5, 22.5]])
    return LabelledCrop(image_hu, np.ones(image_hu.shape, bool), boxes)


def test_a_warped_nodule_is_in_its_warped_box_and_what_came_from_beyond_is_not_valid():
    rotation = Rotation.from_rotvec([0.6, 0.2, -0.1]).as_matrix()
    warped = warp(lung_with_nodule(), rotation @ np.diag([0.8, 0.8, 0.8]))
    tissue = (warped.image_hu - LUNG_HU) * warped.is_valid
    low, high = warped.boxes.reshape(2, 3)
    # In a box's coordinates, the centre of voxel i is at i + 0.5.
    center_vox = np.array(ndimage.center_of_mass(tissue)) + 0.5
    assert center_vox == pytest.approx((low + high) / 2, abs=0.1)
    assert high - low == pytest.approx([5 / 0.8] * 3)

    shrunken = warp(lung_with_nodule(), np.diag([2.0, 2.0, 2.0]))
    assert shrunken.is_valid.mean() == pytest.approx(1 / 8)


def test_some_nodules_become_ground_glass_and_some_touch_the_wall_but_none_is_buried():
    donor = lung_with_nodule()
    patch = cut_patch(donor.image_hu, donor.boxes)
    image_hu = np.full((32, 32, 32), LUNG_HU, np.float32)
    image_hu[:, :, 22:] = 40  # the wall
    lungs = image_hu == LUNG_HU
    crop = LabelledCrop(image_hu, np.ones(lungs.shape, bool), np.empty((0, 6)))

    rng = np.random.default_rng(0)
    pasted = [paste_into_crop(crop, lungs, [patch], rng) for _ in range(200)]
    peaks_hu = np.array([result.image_hu[lungs].max() for result in pasted])
    boxes = np.concatenate([result.boxes for result in pasted])
    assert 0.1 < np.mean(peaks_hu < -300) < 0.3
    assert peaks_hu.min() > LUNG_HU + 100, "ground glass stays visible"
    assert 0.15 < np.mean(boxes[:, 5] > 22) < 0.5
    assert ((boxes[:, 2] + boxes[:, 5]) / 2 < 21).all(), "a box is centred on what can be seen"


def test_a_nodule_that_fills_no_voxel_by_half_can_be_pasted_and_made_ground_glass():
    crop = lung_with_nodule()
    image_hu = np.full_like(crop.image_hu, LUNG_HU)
    image_hu[9:11, 9:11, 9:11] = -500
    patch = cut_patch(image_hu, np.array([[9.25, 9.25, 9.25, 10.75, 10.75, 10.75]]))
    assert patch.ball.max() < 0.5
    rng = np.random.default_rng(0)
    for _ in range(30):
        assert np.isfinite(paste_into_crop(crop, crop.is_valid, [patch], rng).image_hu).all()


def test_a_nodule_at_the_wall_is_not_cut_out():
    image_hu = np.full((24, 24, 24), -850, np.float32)
    image_hu[10:14, 10:14, 10:14] = 40
    boxes = np.array([[9.5, 9.5, 9.5, 14.5, 14.5, 14.5]])
    assert cut_patch(image_hu, boxes).tissue.sum() == pytest.approx(4**3)
    image_hu[:, :, 12:] = 40  # a wall that touches the nodule
    assert cut_patch(image_hu, boxes) is None


def test_the_screened_crop_with_the_worst_false_positive_joins_the_batch(store):
    task = detector()
    batch = batch_of(task, store, step=0)
    batch.heat.zero_()
    batch.is_valid.fill_(True)
    # The "network" returns its input, so the last screened crop but one has the highest score.
    batch.inputs[-2, 0, 0, 0, 0] = 5
    mined = task.keep_hardest(lambda inputs: inputs, batch)
    assert torch.equal(mined.inputs, batch.inputs[[*range(BATCH_SIZE), -2]])


def test_screening_leaves_the_statistics_of_batch_norm_alone(store):
    """Only the pass that learns may update them; the screened crops have too few nodules."""
    task = detector()
    trainer = trainer_on("cpu", task, store)
    trainer.network.train()
    task.loss(trainer, batch_of(task, store, step=0))
    norms = [layer for layer in trainer.network.modules() if isinstance(layer, nn.BatchNorm3d)]
    assert {int(norm.num_batches_tracked) for norm in norms} == {1}
    assert all(norm.training for norm in norms)


@pytest.mark.slow
def test_a_detector_that_pastes_trains_and_resumes_on_a_gpu(store, tmp_path):
    with simulated_gpu() as gpu:
        losses, scores = train_resume_score(gpu.type, detector(**SHORT), store, tmp_path / "run")
    assert np.isfinite(losses).all()
    assert (scores["subject"] == "network").any()
