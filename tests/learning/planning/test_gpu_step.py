"""A step of the plan of `--study full`, with small crops, on the simulated GPU."""

import pytest
import torch
from gpu_costs import counting_gpu_costs
from simulated_gpu import simulated_gpu
from task_runs import trainer_on
from test_planner import data, plan, structure

from quorum.learning.training.run_spec import RunSpec
from quorum.learning.training.step_sequence import Steps
from quorum.learning.training.store import MemoryStore, consensus_column
from quorum.learning.training.task import create_task

SIDE_VOX = 24


def full_training(num_structures: int):
    """Return the task, with every augmentation in every crop, and two images with slabs."""
    names = [f"organ{number}" for number in range(num_structures)]
    structures = [structure(name) for name in names]
    fingerprint = data((16,) * 3, structures=structures, num_cases=20, has_exclusive_labels=True)
    experiment = plan(fingerprint, budget=50000, batch_size=2, speed={"precision": "fp32"})
    always = {
        name: {"probability": 1.0}
        for name, value in experiment.settings
        if value in experiment.settings.random_transforms()
    }
    settings = experiment.settings.with_changes(always, "the test")
    task = create_task(RunSpec(experiment=experiment.replace(settings=settings), structures=names))

    labels = torch.zeros(2, *[SIDE_VOX] * 3, dtype=torch.uint8)
    labels[..., 8 : 8 + num_structures] = torch.arange(1, 1 + num_structures)
    table = torch.eye(1 + num_structures, dtype=torch.uint8)[:, 1:].expand(2, -1, -1)
    image = torch.randint(-1000, 400, labels[:, None].shape, dtype=torch.int16)
    arrays = {"image": image, "label_map": labels, "coverage": torch.ones_like(labels)}
    columns = {
        "num_readers": torch.tensor([1, 1]),
        "coverage_box": torch.tensor([[0, 0, 0, *labels.shape[1:]]] * 2),
        "places": torch.full((2, 16 * num_structures, 6), torch.nan),
        "label_table": table,
        consensus_column("majority"): table,
    }
    return task, MemoryStore(["a", "b"], arrays, columns)


@pytest.mark.parametrize("num_structures", [1, 5])
def test_a_step_waits_once_and_spreads_its_atomic_additions(num_structures):
    task, store = full_training(num_structures)
    # The tenth step also counts the Dice.
    step = Steps(task, store, seed=0)[9]
    assert step.specs[0][1].is_warped
    on_cpu = trainer_on("cpu", task, store).training_step(*step)
    with simulated_gpu() as gpu:
        trainer = trainer_on(gpu.type, task, store)
        trainer.state.step = step.number
        with counting_gpu_costs() as costs:
            on_gpu = trainer.training_step(*step)
    assert len(costs.waits) == 1, costs.waits
    assert costs.fewest_bins >= 4096
    assert on_gpu == pytest.approx(on_cpu, rel=1e-3)
