"""Precision and compiling, the largest batch, and running out of memory."""

import contextlib
import copy
import resource
import sys
from dataclasses import replace
from types import SimpleNamespace

import pytest
import torch
from model_factory import history_of, tiny_task, weights_of
from task_runs import trainer_on

from quorum.config.optimization import SpeedConfig
from quorum.core.errors import InputError
from quorum.core.memory import is_out_of_memory
from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.segmentation import task as segmentation
from quorum.learning.training import memory, precision, trial_steps
from quorum.learning.training.fused_norm import fuse_instance_norms
from quorum.learning.training.precision import choose_speed
from quorum.learning.training.records import CompileTrial, load_record
from quorum.learning.training.store import load_store
from quorum.learning.training.trial_steps import (
    StepTimes,
    find_batch_size,
    largest_batch,
    measure_compiling,
)

pytestmark = pytest.mark.integration

WORTH_COMPILING = {"is_deterministic": False, "max_steps": 9000}


def make_trainer(cohort, **changes):
    """Return a trainer on all cubes, which it is also validated on."""
    cubes = open_shards(cohort.shards)
    return trainer_on("cpu", tiny_task(**changes), load_store(cubes, range(len(cubes))))


def as_on_gpu(trainer):
    """Make a trainer believe that it is on a GPU, without moving anything; return it."""
    trainer.speed = replace(trainer.speed, device="cuda")
    return trainer


def test_bf16_is_recorded_and_learns_about_the_same(cohort, tmp_path):
    losses = {}
    for name in ("fp32", "bf16"):
        out = tmp_path / name
        cohort.train(cohort.write_experiment(speed={"precision": name}, max_steps=2), out)
        assert load_record(out / "record.json").training.speed.precision == name
        assert {weight.dtype for weight in weights_of(out).values()} == {torch.float32}
        losses[name] = history_of(out)["loss"].tolist()
    assert losses["bf16"] != losses["fp32"]
    assert losses["bf16"] == pytest.approx(losses["fp32"], rel=0.05)


@pytest.mark.parametrize(("has_bf16", "expected"), [(True, "bf16"), (False, "fp32")])
def test_the_device_chooses_the_precision_unless_it_is_set(monkeypatch, has_bf16, expected):
    monkeypatch.setattr(precision, "has_fast_bf16", lambda _: has_bf16)
    assert choose_speed(SpeedConfig(), "cpu").precision == expected
    assert choose_speed(SpeedConfig(precision="fp32"), "cpu").precision == "fp32"


def test_channels_come_last_on_a_cpu_and_where_a_gpu_is_known_to_gain():
    fp32 = SpeedConfig(precision="fp32")
    bf16 = SpeedConfig(precision="bf16")
    by_batch = torch.nn.Sequential(torch.nn.Conv3d(2, 2, 3), torch.nn.BatchNorm3d(2))
    assert choose_speed(bf16, "cuda", by_batch).is_channels_last
    assert not choose_speed(fp32, "cuda", by_batch).is_channels_last
    for norm in (torch.nn.InstanceNorm3d(2), torch.nn.GroupNorm(1, 2)):
        network = torch.nn.Sequential(by_batch, norm)
        assert not choose_speed(bf16, "cuda", network).is_channels_last
        assert choose_speed(fp32, "cpu", network).is_channels_last
    never = SpeedConfig(is_channels_last=False)
    assert choose_speed(never, "cpu").memory_format() == torch.contiguous_format


def test_compiled_instance_normalisation_keeps_the_channels_last_and_its_values(monkeypatch):
    norm = torch.nn.InstanceNorm3d(4, affine=True)
    torch.nn.init.normal_(norm.weight)
    torch.nn.init.normal_(norm.bias)
    compiled = SpeedConfig(precision="bf16", is_compiled=True)
    assert not choose_speed(compiled, "cuda", norm).is_channels_last
    monkeypatch.setenv("QUORUM_GPU_SPEEDUPS", "1")
    assert choose_speed(compiled, "cuda", norm).is_channels_last
    maps = (3 + 2 * torch.randn(2, 4, 3, 5, 6)).contiguous(memory_format=torch.channels_last_3d)
    expected = norm(maps)
    fuse_instance_norms(norm)
    torch.testing.assert_close(norm(maps), expected)
    assert norm(maps).is_contiguous(memory_format=torch.channels_last_3d)


@pytest.mark.parametrize("optimizer", ["sgd", "adamw", "muon"])
def test_a_run_resumes_in_another_memory_layout(cohort, optimizer):
    """A fused optimizer would pair each weight with another one's momentum."""

    def trainer_with(*, is_channels_last):
        speed = {"is_channels_last": is_channels_last, "precision": "fp32"}
        return make_trainer(cohort, optimizer={"name": optimizer}, speed=speed)

    whole, resumed = trainer_with(is_channels_last=True), trainer_with(is_channels_last=False)
    whole.fit(until_step=1)
    resumed.load_state_dict(copy.deepcopy(whole.state_dict()))
    for trainer in (whole, resumed):
        trainer.fit(until_step=2)
    kernels = (
        [weight for weight in trainer.network.parameters() if weight.ndim == 5]
        for trainer in (whole, resumed)
    )
    torch.testing.assert_close(*kernels, rtol=0, atol=1e-5)


def test_a_network_is_not_compiled_until_the_gain_is_measured():
    assert not choose_speed(SpeedConfig(precision="bf16"), "cuda").is_compiled


def test_timing_a_step_leaves_the_weights_unchanged(cohort):
    trainer = make_trainer(cohort)
    before = {name: value.clone() for name, value in trainer.network.state_dict().items()}
    assert trial_steps.time_new_trainer(trainer, is_compiled=False).median_s > 0
    torch.testing.assert_close(dict(trainer.network.state_dict()), before, rtol=0, atol=0)


@pytest.mark.parametrize(
    ("compiling_s", "compiled_s", "is_faster"),
    [(60, 0.08, True), (60, 0.098, False), (200, 0.08, False)],
)
def test_compiling_must_be_clearly_faster_and_save_its_own_time(
    cohort, monkeypatch, compiling_s, compiled_s, is_faster
):
    """Steps of 0.08 s instead of 0.1 s save 180 s in 9000 steps."""
    times = {False: StepTimes(1, 0.1), True: StepTimes(compiling_s, compiled_s)}
    monkeypatch.setattr(trial_steps, "time_new_trainer", lambda _, is_compiled: times[is_compiled])
    trial = measure_compiling(as_on_gpu(make_trainer(cohort, **WORTH_COMPILING)))
    assert trial == CompileTrial(
        is_faster=is_faster, plain_step_s=0.1, compiled_step_s=compiled_s, compiling_s=compiling_s
    )


def test_compiling_is_only_tried_where_it_may_pay(cohort, monkeypatch):
    def time_plain_steps(_, is_compiled):
        assert not is_compiled
        return StepTimes(1, 0.1)

    monkeypatch.setattr(trial_steps, "time_new_trainer", time_plain_steps)
    on_cpu = make_trainer(cohort, **WORTH_COMPILING)
    deterministic = as_on_gpu(make_trainer(cohort, max_steps=9000))
    short = as_on_gpu(make_trainer(cohort, is_deterministic=False, max_steps=2000))
    nearly_done = as_on_gpu(make_trainer(cohort, **WORTH_COMPILING))
    nearly_done.state.step = WORTH_COMPILING["max_steps"] - 2000
    for trainer in (on_cpu, deterministic, short, nearly_done):
        assert not measure_compiling(trainer).is_faster


def test_a_network_that_the_compiler_refuses_runs_without(cohort, monkeypatch, caplog):
    def refuse(_, is_compiled):
        if is_compiled:
            raise RuntimeError("backend='inductor' raised:\nno compiler")
        return StepTimes(2.0, 2.0)

    caplog.set_level("INFO")
    monkeypatch.setattr(trial_steps, "time_new_trainer", refuse)
    trial = measure_compiling(as_on_gpu(make_trainer(cohort, **WORTH_COMPILING)))
    assert (trial.is_faster, trial.plain_step_s, trial.compiled_step_s) == (False, 2.0, None)
    assert "not compiled: RuntimeError" in caplog.text


@pytest.mark.parametrize("is_faster", [True, False])
def test_a_network_is_compiled_only_if_that_was_faster_and_the_trial_is_recorded(
    cohort, tmp_path, monkeypatch, is_faster
):
    compiled = []

    def note_compiling(function, **_):
        compiled.append(function)
        return function

    trial = CompileTrial(is_faster=is_faster, plain_step_s=2.0, compiled_step_s=1.0)
    monkeypatch.setattr(trial_steps, "measure_compiling", lambda _: trial)
    monkeypatch.setattr(torch, "compile", note_compiling)
    # Without its cache, so that no other test gets this function.
    monkeypatch.setattr(
        segmentation, "_compiled_measure", segmentation._compiled_measure.__wrapped__
    )
    cohort.train(cohort.write_experiment(max_steps=1, speed={"is_compiled": "auto"}), tmp_path)
    speed = load_record(tmp_path / "record.json").training.speed
    assert speed.is_compiled is is_faster
    assert speed.compiling == trial
    assert len(compiled) == 2 * is_faster, "the network and the loss"


@pytest.mark.parametrize("limit", [0, 1, 2, 3, 5, 8, 13, 40])
def test_the_largest_batch_is_found_by_trying_no_size_twice(limit):
    tried = []

    def fits(size):
        tried.append(size)
        return size <= limit

    assert largest_batch(fits, max_size=32) == min(limit, 32)
    assert len(tried) == len(set(tried))


@pytest.mark.slow
def test_finding_the_batch_size_logs_it_and_writes_nothing(cohort, tmp_path, caplog):
    caplog.set_level("INFO")
    cohort.train(cohort.write_experiment(), tmp_path, find_batch_size=True)
    # The search ends at the number of training samples.
    assert "12 crops (up to 12 tested)" in caplog.text
    assert "in memory: 12 training samples and 4 validation samples" in caplog.text
    assert not any(tmp_path.iterdir())


def test_the_search_stops_where_memory_runs_out_and_raises_other_errors(cohort):
    class Hungry(torch.nn.Conv3d):
        """Asks for a terabyte if a batch has more than three crops."""

        def forward(self, image):
            torch.empty(2**40 if len(image) > 3 else 1, dtype=torch.uint8)
            return super().forward(image)

    def largest_for(network):
        trainer = make_trainer(cohort, max_gradient_norm=None)
        trainer.network = network
        trainer.predict = trainer.speed.predictor(network)
        trainer.optimizers = trainer.task.build_optimizers(network)
        trainer.average = SimpleNamespace(update_parameters=lambda _: None)
        return find_batch_size(trainer)

    assert largest_for(Hungry(1, 1, 1)) == 3
    soft_limit, _ = resource.getrlimit(resource.RLIMIT_AS)
    assert soft_limit == resource.RLIM_INFINITY, "the search lifts its bound on memory again"
    with pytest.raises(RuntimeError, match="cannot be multiplied"):
        largest_for(torch.nn.Linear(3, 2))  # its shape doesn't match the crops


def test_bounded_memory_runs_out():
    with memory.bounded_memory(limit_mb=50), pytest.raises(RuntimeError) as caught:
        torch.empty(4 * 2**30, dtype=torch.uint8)  # more than earlier tests have left free
    assert is_out_of_memory(caught.value)


def test_bounding_memory_is_refused_outside_of_linux(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    with pytest.raises(InputError, match="Linux"), memory.bounded_memory(limit_mb=50):
        pass


def test_a_trial_is_two_whole_steps(cohort):
    trainer = make_trainer(cohort, accumulate_batches=3, speed={"precision": "bf16"})
    calls = []

    def note_call(_, inputs, outputs):
        has_gradients = all(weight.grad is not None for weight in trainer.network.parameters())
        states = trainer.optimizers[0].state.values()
        state_size = sum(value.numel() for state in states for value in state.values())
        (image,) = inputs
        calls.append((len(image), outputs.dtype, has_gradients, state_size))

    trainer.network.register_forward_hook(note_call)
    assert trial_steps._step_fits(trainer, batch_size=5)
    sizes, dtypes, has_gradients, state_sizes = zip(*calls, strict=True)
    # Two steps of two batches: the second batch adds to gradients, the second step has moments.
    # The third batch of a step needs no more memory, so a trial leaves it out.
    assert sizes == (5,) * 4
    assert set(dtypes) == {torch.bfloat16}
    assert has_gradients == (False, True) * 2
    assert state_sizes[:2] == (0, 0)
    num_weights = sum(weight.numel() for weight in trainer.network.parameters())
    assert min(state_sizes[2:]) >= 2 * num_weights  # AdamW keeps two moments per weight


def test_a_jobs_memory_counts_what_it_holds_already(cohort, monkeypatch):
    """900 MB are free, and the job uses 300. The bound is the rest of its limit, from 0 to 900."""
    trainer = make_trainer(cohort)
    bounds_mb = []

    def note_bound(limit_mb):
        bounds_mb.append(limit_mb)
        return contextlib.nullcontext()

    monkeypatch.setattr(trial_steps, "_step_fits", lambda _, size: size < 2)
    monkeypatch.setattr(memory, "bounded_memory", note_bound)
    monkeypatch.setattr(memory, "used_mb", lambda: 300)
    monkeypatch.setattr(
        memory, "device_memory", lambda _: memory.DeviceMemory(free_mb=900, total_mb=1000)
    )
    for limit_mb in (None, 700, 5000, 200):
        find_batch_size(trainer, limit_mb=limit_mb)
    assert bounds_mb == [900, 400, 900, 0]


@pytest.mark.parametrize(
    "failing_function",
    [
        pytest.param("quorum.learning.tasks.segmentation.task.crop_batch", id="in a step"),
        pytest.param(
            "quorum.learning.training.step.WeightAverage.update_parameters", id="beside the weights"
        ),
        pytest.param(
            "quorum.learning.tasks.segmentation.task.NoduleTask.validate", id="in a validation"
        ),
        pytest.param(
            "quorum.learning.tasks.segmentation.task.NoduleTask.calibrate", id="at the end"
        ),
    ],
)
def test_running_out_of_memory_is_reported_with_the_batch_and_a_remedy(
    cohort, tmp_path, monkeypatch, failing_function
):
    def fail(*_, **__):
        raise RuntimeError("[enforce fail] DefaultCPUAllocator: can't allocate memory: 99 bytes")

    monkeypatch.setattr(failing_function, fail)
    with pytest.raises(InputError) as caught:
        cohort.train(cohort.write_experiment(), tmp_path)
    for phrase in (
        "strided_unet on 2 crops of [16, 32, 32]",
        "99 bytes",
        "MiB free",
        "batch_size: 1",
        "accumulate_batches: 2",
    ):
        assert phrase in str(caught.value)


@pytest.mark.parametrize("find_batch_size", [False, True])
@pytest.mark.parametrize(
    "failing_function",
    [
        pytest.param("quorum.learning.training.fit.load_store", id="when the cubes are read"),
        pytest.param(
            "quorum.learning.training.task.Task.build_network", id="when the network is built"
        ),
    ],
)
def test_running_out_of_memory_before_the_first_step_suggests_streaming(
    cohort, tmp_path, monkeypatch, failing_function, find_batch_size
):
    def fail(*_, **__):
        raise MemoryError("Unable to allocate 99 bytes")

    monkeypatch.delenv("QUORUM_STARTED_BY", raising=False)
    monkeypatch.setattr(failing_function, fail)
    with pytest.raises(InputError) as caught:
        cohort.train(cohort.write_experiment(), tmp_path, find_batch_size=find_batch_size)
    # The run loads 12 samples to train on, and 4 to validate on.
    for phrase in ("99 bytes", "16 samples", "enough cpu memory", "MiB free", "--loading workers"):
        assert phrase in str(caught.value)


def test_only_a_failed_allocation_counts_as_out_of_memory():
    assert is_out_of_memory(torch.OutOfMemoryError("CUDA out of memory."))
    assert not is_out_of_memory(RuntimeError("shape mismatch"))


def test_the_host_has_free_memory_but_less_than_its_total():
    host = memory.device_memory("cpu")
    assert 0 < host.free_mb < host.total_mb


def test_the_hosts_memory_is_not_mistaken_for_the_gpus():
    with (
        pytest.raises(InputError, match=r"\(MemoryError\); expected enough cpu memory"),
        memory.explaining_out_of_memory("cuda", "while loading", "give it more"),
    ):
        raise MemoryError


def test_a_timed_step_leaves_out_the_reading(cohort, monkeypatch):
    trainer = make_trainer(cohort)
    clock = SimpleNamespace(now_s=0.0)
    monkeypatch.setattr(trial_steps, "time", SimpleNamespace(perf_counter=lambda: clock.now_s))

    def taking(duration_s):
        return lambda *_: setattr(clock, "now_s", clock.now_s + duration_s)

    monkeypatch.setattr(trainer.task, "read_batch", taking(100))
    monkeypatch.setattr(trainer, "start_step", taking(1))
    assert trial_steps.time_steps(trainer, 2) == (1, 1)
