"""Several processes train as one, and waiting for any of them always ends, in one line."""

import errno
import multiprocessing
import os
import signal
import sys
import time
from unittest.mock import Mock

import pytest
import torch
from learning import assert_two_ranks_have_equal_weights
from lightning_fabric.plugins.environments import LightningEnvironment, SLURMEnvironment
from model_factory import history_of, tiny_task, weights_of
from needs import ROOT
from workflow_copy import call

from quorum.core.errors import InputError, Preempted
from quorum.data.samples.shards import open_shards
from quorum.learning.training import processes, store
from quorum.learning.training.processes import explaining_lost_processes
from quorum.learning.training.step_sequence import Steps
from quorum.learning.training.workers import map_in_workers


@pytest.mark.slow
@pytest.mark.parametrize(("batch_size", "accumulate_batches"), [(2, 1), (1, 2)])
def test_two_processes_train_as_one_with_twice_the_batch(
    cohort, tmp_path, batch_size, accumulate_batches
):
    shared = {
        "flip_axes": [],
        "max_shift_vox": [0, 0, 0],
        "network": {"dropout": 0.0},
        "losses": {"dice": 1.0, "cross_entropy": 0.0},
        # SGD's steps are proportional to the gradient; Adam's hardly depend on its scale.
        "optimizer": {"name": "sgd", "learning_rate": 0.05},
    }
    alone = tmp_path / "alone"
    cohort.train(cohort.write_experiment(batch_size=4, **shared), alone)

    together = tmp_path / "together"
    experiment = cohort.write_experiment(
        batch_size=batch_size, accumulate_batches=accumulate_batches, **shared
    )
    flags = [*cohort.train_flags(experiment, together), "--devices", "2"]
    result = call(tmp_path, sys.executable, ROOT / "scripts/train/train_model.py", *flags)
    assert result.returncode == 0, result.stdout
    assert_two_ranks_have_equal_weights(result.stdout)

    expected = history_of(alone)
    history = history_of(together)
    assert history["loss"].tolist() == pytest.approx(expected["loss"].tolist(), rel=1e-3)
    assert history["epoch"].tolist() == expected["epoch"].tolist()
    initial = tiny_task(**shared).build_network(seed=0).state_dict()
    trained = weights_of(alone)
    # The weights have moved much further than the two runs may differ.
    assert max(float((trained[name] - initial[name]).abs().max()) for name in trained) > 0.01
    torch.testing.assert_close(weights_of(together), trained, rtol=1e-5, atol=1e-4)


@pytest.mark.slow
def test_the_ranks_weights_stay_equal_in_every_task_and_when_frozen_layers_thaw(tmp_path):
    result = call(
        tmp_path, sys.executable, ROOT / "tests/helpers/two_ranks.py", PYTHONPATH=str(ROOT)
    )
    assert result.returncode == 0, result.stdout
    first, second = (torch.load(tmp_path / f"rank{rank}/weights.pt") for rank in (0, 1))
    assert {"adversarial", "thawing"} < first.keys()
    torch.testing.assert_close(first, second, rtol=0, atol=0)
    for name, (initial, *_, final) in first.items():
        assert not torch.equal(initial, final), name
    initial, frozen, thawed = first["thawing"]
    assert (initial != frozen).float().mean() < 0.1
    assert (frozen != thawed).float().mean() > 0.9


@pytest.mark.parametrize(
    ("is_slurm", "num_tasks", "environment_type"),
    [
        (False, "4", LightningEnvironment),
        (True, "1", LightningEnvironment),
        (True, "4", SLURMEnvironment),
    ],
)
def test_slurm_launches_the_processes_only_in_a_job_of_several_tasks(
    monkeypatch, is_slurm, num_tasks, environment_type
):
    fabric_type = Mock()
    monkeypatch.setattr(SLURMEnvironment, "detect", staticmethod(lambda: is_slurm))
    monkeypatch.setattr("lightning_fabric.Fabric", fabric_type)
    monkeypatch.setenv("SLURM_NTASKS", num_tasks)
    monkeypatch.setenv("SLURM_NTASKS_PER_NODE", num_tasks)
    processes.launch(devices=4)
    (environment,) = fabric_type.call_args.kwargs["plugins"]
    assert type(environment) is environment_type
    assert not getattr(environment, "auto_requeue", False)


def test_sigterm_before_the_loop_ends_the_job_at_once_and_the_handler_is_restored():
    handler = signal.getsignal(signal.SIGTERM)
    with pytest.raises(Preempted), processes.preempted_by_sigterm():
        signal.raise_signal(signal.SIGTERM)
    assert signal.getsignal(signal.SIGTERM) is handler


def stall(*_):
    """Take longer than any timeout."""
    time.sleep(3600)


def test_loading_samples_times_out_and_ends_the_stalled_worker(cohort, monkeypatch):
    monkeypatch.setattr(processes, "WORKER_TIMEOUT_S", 0.5)
    monkeypatch.setattr(store, "_MIN_SAMPLES_FOR_WORKERS", 1)
    monkeypatch.setattr(store, "_read_arrays", stall)
    with pytest.raises(InputError, match=r"returned nothing \(DataLoader timed out after 0.5 s"):
        store.load_store(open_shards(cohort.shards), [0, 1], workers=1)
    for child in multiprocessing.active_children():
        child.join(timeout=30)  # it was killed; otherwise it would sleep for an hour
    assert not multiprocessing.active_children()


def test_prefetching_steps_times_out_if_the_worker_stalls(cohort, monkeypatch):
    monkeypatch.setattr(processes, "WORKER_TIMEOUT_S", 0.5)
    monkeypatch.setattr(Steps, "__getitem__", stall)
    steps = Steps(tiny_task(), store.StreamedStore(open_shards(cohort.shards), [0, 1]), seed=0)
    with pytest.raises(InputError, match="returned nothing"), explaining_lost_processes():
        next(steps.prefetch(num_workers=1))


@pytest.mark.parametrize(
    "error",
    [
        torch.distributed.DistStoreError("Timed out after 1801 seconds waiting for clients"),
        RuntimeError("[/gloo/transport/tcp/pair.cc:547] Connection closed by peer [127.0.0.1]"),
    ],
)
def test_a_timeout_or_a_closed_connection_is_reported_as_a_lost_process(error):
    message = "another process of this run was lost"
    with pytest.raises(InputError, match=message), explaining_lost_processes():
        raise error


def test_any_other_error_is_left_as_it_is():
    with pytest.raises(RuntimeError, match="shape mismatch"), explaining_lost_processes():
        raise RuntimeError("shape mismatch")


def test_the_cause_at_the_end_of_a_peers_error_is_kept():
    with pytest.raises(InputError, match="No route to host"), explaining_lost_processes():
        raise RuntimeError("NCCL error: unhandled system error\nLast error:\nNo route to host")


class UnsendableError(Exception):
    """An error that can't be rebuilt in another process."""

    def __init__(self, *, reason: str) -> None:
        super().__init__(reason)


def raise_cuda_error(_):
    raise RuntimeError("Cannot re-initialize CUDA")


def raise_disk_error(_):
    raise OSError(errno.EIO, "Input/output error")


def raise_unsendable_error(_):
    raise UnsendableError(reason="the real cause")


def die(_):
    os.kill(os.getpid(), signal.SIGKILL)


@pytest.mark.parametrize(
    ("read", "kind", "message"),
    [
        (raise_cuda_error, RuntimeError, "Cannot re-initialize CUDA"),
        (raise_disk_error, OSError, "[Errno 5] Input/output error"),
        (raise_unsendable_error, RuntimeError, "UnsendableError: the real cause"),
    ],
)
def test_a_workers_error_arrives_with_its_message_and_traceback(read, kind, message):
    with pytest.raises(kind) as raised, explaining_lost_processes():
        next(map_in_workers(read, [0], num_workers=1))
    assert str(raised.value) == message
    worker_traceback = raised.value.__notes__[0]
    assert read.__name__ in worker_traceback
    assert not multiprocessing.active_children(), "Python would wait for them at exit"


def test_a_worker_that_dies_is_reported_with_its_signal(monkeypatch):
    # torch installs its handler once per process, and the tests above have removed it.
    monkeypatch.setattr("torch.utils.data._utils.signal_handling._SIGCHLD_handler_set", False)
    monkeypatch.setattr(processes, "WORKER_TIMEOUT_S", 20.0)
    with pytest.raises(InputError, match=r"process died .*Killed"), explaining_lost_processes():
        next(map_in_workers(die, [0], num_workers=1))
