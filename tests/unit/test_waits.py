"""Waiting for other processes always ends, with a one-line error."""

import errno
import multiprocessing
import os
import signal
import time

import pytest
import torch
from model_factory import make_cohort, tiny_settings

from quorum.core.errors import InputError
from quorum.samples.shards import open_shards
from quorum.tasks import make_task
from quorum.training import processes
from quorum.training import store as stores
from quorum.training.batches import Steps
from quorum.training.processes import lost_processes_told
from quorum.training.store import StreamedStore, load_store


@pytest.fixture(scope="module")
def cubes(tmp_path_factory):
    """Two small shards."""
    return open_shards(make_cohort(tmp_path_factory.mktemp("cohort")).shards)


def stall(*_):
    """Take longer than any timeout."""
    time.sleep(3600)


def test_cubes_that_never_come_are_not_waited_for(cubes, monkeypatch):
    monkeypatch.setattr(processes, "SAMPLES_S", 0.5)
    monkeypatch.setattr(stores, "MIN_SAMPLES_FOR_WORKERS", 1)
    monkeypatch.setattr(stores, "read_arrays", stall)
    with pytest.raises(
        InputError, match=r"returned nothing \(DataLoader timed out after 0.5 seconds"
    ):
        load_store(cubes, [0, 1], workers=1)
    for child in multiprocessing.active_children():
        child.join(timeout=30)  # it was killed; otherwise it would sleep for an hour
    assert not multiprocessing.active_children()


def test_neither_are_steps(cubes, monkeypatch):
    monkeypatch.setattr(processes, "SAMPLES_S", 0.5)
    monkeypatch.setattr(Steps, "__getitem__", stall)
    task = make_task({"settings": tiny_settings(), "consensus": "majority"})
    steps = Steps(task, StreamedStore(cubes, [0, 1]), 0)
    with pytest.raises(InputError, match="returned nothing"), lost_processes_told():
        next(steps.loaded(1))


def test_a_lost_process_is_told_and_any_other_error_left_as_it_is():
    for error in (
        torch.distributed.DistStoreError("Timed out after 1801 seconds waiting for clients"),
        RuntimeError("[/gloo/transport/tcp/pair.cc:547] Connection closed by peer [127.0.0.1]"),
    ):
        expected = pytest.raises(InputError, match="another process of this run was lost")
        with expected, lost_processes_told():
            raise error
    with pytest.raises(RuntimeError, match="shape mismatch"), lost_processes_told():
        raise RuntimeError("shape mismatch")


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
def test_a_workers_error_arrives_with_its_cause_and_place(read, kind, message):
    with pytest.raises(kind) as raised, lost_processes_told():
        next(stores.read_each(read, [0], num_workers=1))
    assert str(raised.value) == message
    assert read.__name__ in raised.value.__notes__[0]
    assert not multiprocessing.active_children(), "Python would wait for them at exit"


def test_a_worker_that_dies_is_told_with_its_signal(monkeypatch):
    # torch installs its handler once per process, and the tests above have removed it.
    monkeypatch.setattr("torch.utils.data._utils.signal_handling._SIGCHLD_handler_set", False)
    monkeypatch.setattr(processes, "SAMPLES_S", 20.0)
    with pytest.raises(InputError, match=r"process died .*Killed"), lost_processes_told():
        next(stores.read_each(die, [0], num_workers=1))


def test_the_cause_at_the_end_of_a_peers_error_is_kept():
    with pytest.raises(InputError, match="No route to host"), lost_processes_told():
        raise RuntimeError("NCCL error: unhandled system error\nLast error:\nNo route to host")


def test_the_hosts_memory_is_not_mistaken_for_the_gpus():
    told = processes.memory_told("cuda", "while loading", "give it more")
    with pytest.raises(InputError, match=r"\(MemoryError\); expected enough cpu memory"), told:
        raise MemoryError
