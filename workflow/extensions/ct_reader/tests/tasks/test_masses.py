"""The task masses: what is synthesized, what is learned from, and what counts as a mass."""

from types import SimpleNamespace

import numpy as np
import pytest
import torch
from model_factory import tiny_task
from simulated_gpu import simulated_gpu
from task_runs import SHORT, ScanShards, make_scans, train_resume_score, trainer_on

from quorum.core.errors import InputError
from quorum.core.tables import check_table
from quorum.learning.training.step_sequence import Steps
from quorum.learning.training.store import StreamedStore
from quorum_ct_reader.mass_components import mass_components
from quorum_ct_reader.tasks.masses.synthesis import Background, make_background, synthesize_crop

SETTINGS = {
    "task": {"name": "masses"},
    "network": {"name": "compact_unet", "channels": [8, 8]},
    "crop_vox": [16, 16, 16],
    "ema_decay": 0.0,
}


def lung_beside_a_wall() -> Background:
    """Return a cube of 16 cm whose lower half along x is lung, and the other soft tissue."""
    image_hu = np.full((80, 80, 80), 40, np.int16)
    image_hu[..., :40] = -850
    return make_background(image_hu, image_hu < 0, is_known=np.ones(image_hu.shape, bool))


def synthetic_arrays(steps: Steps, number: int) -> dict[str, torch.Tensor]:
    """Return the arrays of the crops that are synthesized for a step's only batch."""
    ((crops, _spec),) = steps[number].specs
    return crops.arrays


def test_masses_are_soft_tissue_and_some_crops_have_none():
    background = lung_beside_a_wall()
    examples = [
        synthesize_crop(
            background, crop_vox=(24, 24, 24), spacing_mm=4.0, rng=np.random.default_rng(seed)
        )
        for seed in range(20)
    ]
    in_masses_hu = torch.cat([crop.image_hu[crop.mass_share > 0.99] for crop in examples])
    assert -60 < in_masses_hu.median() < 110
    num_without_mass = sum(not example.mass_share.any() for example in examples)
    assert 0 < num_without_mass < len(examples)


def test_nothing_can_be_placed_in_the_wall():
    # The background has half the resolution, so the wall begins at 20. Its first voxel is a margin.
    assert not lung_beside_a_wall().lung_share[..., 21:].any()


def test_each_step_has_new_masses_that_depend_only_on_its_number():
    steps = Steps(tiny_task(**SETTINGS), make_scans(1), seed=0)
    first, again, second = (synthetic_arrays(steps, number) for number in (0, 0, 1))
    for name in ("image_hu", "mass_share"):
        assert torch.equal(first[name], again[name]), name
        assert not torch.equal(first[name], second[name]), name


def test_a_scans_own_nodule_is_left_out_of_the_loss():
    """The scan has one nodule, and the loss only counts the voxels that are `is_known`."""
    steps = Steps(tiny_task(**SETTINGS), make_scans(1), seed=0)
    assert not synthetic_arrays(steps, number=0)["is_known"].all()


def test_scans_with_a_tumour_or_with_pasted_nodules_are_not_learned_from():
    # Boxes z0 y0 x0 z1 y1 x1 of 8 mm and 20 mm. From 20 mm on, a lesion is a tumour.
    small, large, none = [0, 0, 0, 4, 4, 4], [0, 0, 0, 10, 10, 10], [np.nan] * 6
    samples = SimpleNamespace(
        sample_id=["small", "large", "pasted", "none"],
        spacing_zyx_mm=(2.0, 2.0, 2.0),
        columns={
            "nodules": np.array([small, large, small, none])[:, None],
            "data_kind": ["scan", "scan", "pasted", "scan"],
        },
    )
    task = tiny_task(**SETTINGS)
    assert task.select(samples, [0, 1, 2, 3], "fold0") == [3, 0], "none and small, sorted by id"
    with pytest.raises(InputError, match="fold0 has no scan to paste them into"):
        task.select(samples, [1, 2], "fold0")


def test_a_mass_is_large_and_in_a_lung_even_if_it_cuts_the_lung_in_two():
    lungs = np.zeros((40, 20, 40), bool)
    lungs[:15, :, :20] = True
    lungs[25:, :, :20] = True
    probability = np.zeros(lungs.shape)
    probability[15:25, :, :20] = 0.9  # across the lung
    probability[2:6, 2:6, 2:6] = 0.9  # 8 mm wide
    probability[5:15, 5:15, 28:38] = 0.9  # beside the lung
    (mass,) = mass_components(probability, lungs, spacing_mm=2.0)
    assert mass.box == (slice(15, 25), slice(0, 20), slice(0, 20))


@pytest.mark.slow
def test_a_network_learns_synthetic_masses_and_its_table_says_so():
    task = tiny_task(**SETTINGS, max_steps=60, optimizer={"learning_rate": 0.02})
    store = make_scans(2)
    trainer = trainer_on("cpu", task, store)
    trainer.fit()
    with torch.inference_mode():
        scores = task.score(trainer.average.module.eval(), store, task.calibration_type()())
    assert scores["synthetic_dice"].min() > 0.8
    assert scores["num_false_masses"].tolist() == [0, 0]
    scores = scores.assign(experiment="x", fold=0, seed=0, data_kind="scan", patient_id="p")
    for name, table in task.summarize(scores, resamples=0, seed=0).items():
        check_table(table, name, name)


@pytest.mark.slow
def test_training_on_a_gpu_has_the_same_losses_in_memory_and_streamed(tmp_path):
    task = tiny_task(**SETTINGS | SHORT)
    in_memory = make_scans(2)
    streamed = StreamedStore(ScanShards(in_memory), range(2), columns=task.columns)
    with simulated_gpu() as gpu:
        expected, _ = train_resume_score(gpu.type, task, in_memory, tmp_path / "memory")
        losses, _ = train_resume_score(gpu.type, task, streamed, tmp_path / "streamed")
    assert losses == pytest.approx(expected, rel=1e-4)
