"""A head with one logit per block of voxels: its loss at random points, and its training."""

import pytest
import simulated_gpu
import torch
from model_factory import assert_same_run, make_images
from terminations import sigterm_in_validation

from quorum.config.losses import parse_losses
from quorum.core.errors import Preempted
from quorum.learning.networks.blocks.tensors import resize_to
from quorum.learning.tasks.segmentation.batch import CategoricalBatch
from quorum.learning.tasks.segmentation.point_sampling import SampledPoints
from quorum.learning.tasks.segmentation.softmax import ClassLabels
from quorum.learning.tasks.segmentation.task import WholeImageTask
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import load_record

SHORT_RUN = {
    "network": {"name": "compact_unet", "channels": [4, 8], "has_coarse_head": True},
    "activation": "softmax",
    "crop_vox": [8, 16, 16],
    "max_shift_vox": [0, 2, 2],
    "max_steps": 4,
    "validate_every_steps": 2,
}


@pytest.mark.parametrize("shape_vox", [(8, 12, 4), (1, 12, 8), (4, 12, 4)])
def test_the_loss_sees_the_logits_of_a_prediction(shape_vox):
    logits = torch.randn(2, 3, min(shape_vox[0], 4), 6, 2)
    points = SampledPoints(logits.shape[2:], shape_vox)
    predicted = resize_to(logits, shape_vox)
    torch.testing.assert_close(points.interpolate(logits), points.select(predicted))


def test_every_voxel_gets_its_turn():
    numbers = torch.arange(64).reshape(1, 1, 4, 4, 4)
    drawn = torch.cat([SampledPoints((2, 2, 2), (4, 4, 4)).select(numbers) for _ in range(200)])
    assert drawn.unique().tolist() == list(range(64))


def test_a_small_structure_weighs_as_much_at_the_points_as_in_all_voxels():
    """Each block has one class, and all have the same logits, so no point's position matters."""
    classes = torch.zeros(1, 1, 16, 16, 16, dtype=torch.long)
    classes[..., :4, :4, :4] = 1
    labels = ClassLabels(classes, torch.ones(classes.shape), torch.ones(1, 1, dtype=torch.bool))
    batch = CategoricalBatch(torch.zeros(classes.shape), labels)
    losses = parse_losses({"cross_entropy": 1})

    of_all = batch.loss(losses, [torch.full(classes.shape, -3.0)], progress=0)
    at_points = batch.at(SampledPoints((8, 8, 8), (16, 16, 16)))
    of_points = at_points.loss(losses, [torch.full((1, 1, 8, 8, 8), -3.0)], progress=0)

    torch.testing.assert_close(of_points.total, of_all.total)


@pytest.mark.integration
def test_a_resumed_run_draws_the_same_points(tmp_path):
    volumes = make_images(tmp_path)
    experiment = volumes.write_experiment(**SHORT_RUN)
    volumes.train(experiment, tmp_path / "calm")
    with sigterm_in_validation(1, WholeImageTask), pytest.raises(Preempted):
        volumes.train(experiment, tmp_path / "ended")
    volumes.train(experiment, tmp_path / "ended")
    assert_same_run(tmp_path / "calm", tmp_path / "ended")


@pytest.mark.integration
@pytest.mark.parametrize("is_apple", [False, True])
def test_it_trains_and_validates_on_a_simulated_gpu(tmp_path, is_apple):
    volumes = make_images(tmp_path)
    with simulated_gpu.simulated_gpu(is_apple=is_apple):
        path = volumes.train(volumes.write_experiment(**SHORT_RUN), tmp_path / "run")
    assert load_record(path.with_name("record.json")).training.num_gpus == 1
    assert all(weight.isfinite().all() for weight in load_model(path).weights.values())
