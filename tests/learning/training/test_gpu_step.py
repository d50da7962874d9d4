"""Training steps on the simulated GPU: they don't wait, and a CUDA graph could replay them."""

from itertools import count

import pytest
import torch
from capturable_runs import CAPTURABLE_RUNS, capturable_run
from full_training import full_training
from gpu_costs import OperationLog, counting_gpu_costs
from simulated_gpu import simulated_gpu
from task_runs import trainer_on

from quorum.core.errors import InputError
from quorum.learning.tasks.segmentation.task import WholeImageTask
from quorum.learning.training.checkpoints import list_checkpoints, load_newest
from quorum.learning.training.step_graph import is_capturable
from quorum.learning.training.step_sequence import Steps

AUGMENTATIONS = ("rotation", "scaling", "blur", "low_resolution", "gamma", "bias_field")
FP32 = {"precision": "fp32", "is_compiled": False}


@pytest.mark.parametrize("num_structures", [1, 5])
def test_steps_only_wait_when_they_are_read_and_spread_their_atomic_additions(num_structures):
    task, store = full_training(16, num_structures, batch_size=2, speed=FP32)
    always = {name: {"probability": 1.0} for name in AUGMENTATIONS}
    task = task.with_settings(**dict(task.settings.with_changes(always, "the test")))
    steps = [Steps(task, store, seed=0)[number] for number in range(2)]
    trainer = trainer_on("cpu", task, store)
    on_cpu = [trainer.training_step(*step) for step in steps]
    with simulated_gpu() as gpu:
        trainer = trainer_on(gpu.type, task, store)
        with counting_gpu_costs() as costs:
            for step in steps:
                trainer.start_step(*step)
            assert not costs.waits
            on_gpu = trainer.read_steps()
    assert len(costs.waits) == 1, costs.waits
    assert costs.fewest_bins >= 4096
    assert on_gpu == [pytest.approx(losses, rel=1e-3) for losses in on_cpu]


@pytest.mark.parametrize("name", CAPTURABLE_RUNS)
def test_all_steps_have_the_same_operations_shapes_and_constants(name):
    """The steps differ in their sample, their learning rate, and whether they log the Dice."""
    task, store = capturable_run(name, speed=FP32)
    assert is_capturable(task)
    steps = Steps(task, store, seed=0)
    logs = []
    with simulated_gpu() as gpu:
        trainer = trainer_on(gpu.type, task, store)
        train_step = trainer.train_step

        def logged_step(batches):
            batches = list(batches)
            with OperationLog() as log:
                logs.append(log)
                return train_step(batches)

        trainer.train_step = logged_step
        for number in (0, 8, 9):
            trainer.state.step = number
            trainer.start_step(*steps[number])
    # The first step makes the optimizer's state.
    _, first, second = logs
    assert not first.with_host
    assert len(first.operations) > 100
    assert second.operations == first.operations


def test_crops_have_the_same_shapes_however_they_are_warped():
    never = {name: {"probability": 0.0} for name in ("blur", "low_resolution", "gamma")}
    task, store = full_training(16, 2, batch_size=2, **never)
    steps = Steps(task, store, seed=0)
    shapes = []
    with simulated_gpu() as gpu:
        on_gpu = store.to(gpu)
        for number in range(5):
            ((_, spec),) = steps[number].specs
            assert spec.is_warped
            with OperationLog() as log:
                task.make_batch(on_gpu, spec)
            shapes.append(log.operations)
    assert shapes == shapes[:1] * 5


def test_what_may_differ_between_steps_is_not_captured():
    class Subclass(WholeImageTask):
        pass

    task, _ = capturable_run("muon")
    assert not is_capturable(Subclass(task.run))
    for changes in ({"losses": {"lesion_balanced": 1}}, {"accumulate_batches": 2}):
        assert not is_capturable(capturable_run("muon", **changes).task)


def test_a_step_that_diverged_between_two_reads_reaches_no_checkpoint(tmp_path, monkeypatch):
    task, store = capturable_run("muon", speed=FP32, checkpoint_every_steps=4)
    loss, numbers = task.loss, count(1)
    monkeypatch.setattr(task, "loss", lambda *args: loss(*args) / float(next(numbers) != 6))
    with simulated_gpu() as gpu:
        trainer = trainer_on(gpu.type, task, store, checkpoint_folder=tmp_path)
        with pytest.raises(InputError, match="the loss became inf at step 6 "):
            trainer.fit()
        assert trainer.step == 8
    assert len(list_checkpoints(tmp_path)) == 1
    checkpoint = load_newest(tmp_path)
    assert checkpoint["state"]["step"] == 4
    assert all(weight.isfinite().all() for weight in checkpoint["network"].values())


def test_a_gpu_resumes_exactly_from_between_two_reads(tmp_path):
    task, store = capturable_run("adamw with an average", speed=FP32, max_steps=13)
    with simulated_gpu() as gpu:
        whole, stopped = (trainer_on(gpu.type, task, store) for _ in range(2))
        whole.fit()
        stopped.fit(until_step=7)
        resumed = trainer_on(gpu.type, task, store, checkpoint=stopped.state_dict())
        resumed.fit()
        weights = [each.average.module.cpu().state_dict() for each in (whole, resumed)]
    torch.testing.assert_close(*weights, rtol=0, atol=0)
    losses = [[row["loss"] for row in each.state.history] for each in (whole, resumed)]
    assert losses[0] == losses[1]
    assert [row["step"] for row in resumed.state.history] == list(range(1, 14))
