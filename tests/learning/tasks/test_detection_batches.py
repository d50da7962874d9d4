"""The detector's batches: cubes and scans, varied crops, and mined false positives."""

import numpy as np
import pytest
import torch
from model_factory import tiny_task
from scipy import ndimage
from scipy.spatial.transform import Rotation
from simulated_gpu import simulated_gpu
from task_runs import SHORT, make_scans, train_resume_score, trainer_on
from torch import nn

from quorum.learning.tasks.detection.variations import LabelledCrop, warp
from quorum.learning.training.batches import BatchKey

BATCH_SIZE = 2
NUM_SCREENED = 3
LUNG_HU = -850


def detector(**changes):
    """Return a tiny detection task that varies crops and mines one; `changes` are settings."""
    task = {"name": "detection", "varies_crops": True, "screened_crops": NUM_SCREENED}
    return tiny_task(
        task=task | {"mined_crops": 1},
        network={"name": "local_detector", "channels": [8, 8]},
        crop_vox=[24, 24, 24],
        **{"batch_size": BATCH_SIZE} | changes,
    )


@pytest.fixture
def store():
    """Four scans with a ball each; the last two count as cubes."""
    scans = make_scans(4)
    scans.columns["is_cube"] = torch.tensor([False, False, True, True])
    return scans


def batch_of(task, store, step: int):
    return task.make_batch(store, task.sample_batch(store, BatchKey(seed=0, number=step)))


def test_half_of_a_batch_is_of_cubes_and_all_other_crops_are_of_scans(store):
    rows = torch.stack(
        [detector().sample_batch(store, BatchKey(seed=0, number=n)).sample for n in range(10)]
    )
    cubes, scans = rows.tensor_split([BATCH_SIZE // 2], dim=1)
    assert set(cubes.flatten().tolist()) == {2, 3}
    assert set(scans.flatten().tolist()) == {0, 1}


def test_the_nodules_of_varied_crops_are_where_their_boxes_say(store):
    batch = batch_of(detector(batch_size=32), store, step=0)
    centers = batch.boxes.reshape(-1, 2, 3).mean(1)
    rows = ((centers > 5) & (centers < 19)).all(1).nonzero().flatten()
    assert len(rows) > 3
    for row in rows:
        assert batch.inputs[row, 0, *centers[row].long()] > batch.inputs[row].median() + 0.3


def test_the_same_step_gives_the_same_batch_and_the_next_one_another(store):
    first, again, second = (batch_of(detector(), store, step) for step in (0, 0, 1))
    assert torch.equal(first.inputs, again.inputs)
    assert not torch.equal(first.inputs, second.inputs)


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


def test_the_screened_crop_with_the_worst_false_positive_joins_the_batch(store):
    task = detector()
    batch = batch_of(task, store, step=0)
    batch.boxes.fill_(torch.nan)
    batch.is_valid.fill_(True)
    # The "network" returns its input, so the last screened crop but one has the highest score.
    batch.inputs[-2, 0, 0, 0, 0] = 5
    mined = task.keep_hardest(lambda inputs: inputs[..., ::2, ::2, ::2], batch)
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
def test_a_detector_on_cubes_trains_and_resumes_on_a_gpu(store, tmp_path):
    with simulated_gpu() as gpu:
        losses, scores = train_resume_score(gpu.type, detector(**SHORT), store, tmp_path / "run")
    assert np.isfinite(losses).all()
    assert (scores["subject"] == "network").any()
