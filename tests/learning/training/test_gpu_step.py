"""A step of the plan of `--study full`, with small crops, on the simulated GPU."""

import pytest
from full_training import full_training
from gpu_costs import counting_gpu_costs
from simulated_gpu import simulated_gpu
from task_runs import trainer_on

from quorum.learning.training.step_sequence import Steps

AUGMENTATIONS = ("rotation", "scaling", "blur", "low_resolution", "gamma", "bias_field")


@pytest.mark.parametrize("num_structures", [1, 5])
def test_a_step_waits_once_and_spreads_its_atomic_additions(num_structures):
    task, store = full_training(16, num_structures, batch_size=2, speed={"precision": "fp32"})
    always = {name: {"probability": 1.0} for name in AUGMENTATIONS}
    task = task.with_settings(**dict(task.settings.with_changes(always, "the test")))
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
