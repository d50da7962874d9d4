"""The processes of a run: how they start and communicate, and one-line errors if one is lost."""

import contextlib
import logging
import multiprocessing
import os
import signal
import sys
import warnings
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, cast

import torch
from torch import Tensor, nn

from quorum.core.errors import InputError, Preempted
from quorum.learning.training.devices import choose_device, choose_device_type

if TYPE_CHECKING:
    from lightning_fabric import Fabric

# Named, because Python's default differs by version. A fork shares the samples and starts at once,
# but macOS' system libraries don't survive it, and Windows has none.
START_METHOD = "fork" if sys.platform == "linux" else "spawn"

# ASSUME: a worker process that returns no sample for 15 minutes never will (choice).
WORKER_TIMEOUT_S = 900.0
# ASSUME: same for another process of the same run; each waits for the slowest one at every step.
PEER_TIMEOUT = timedelta(minutes=30)

_BACKEND_NAMES = ("gloo", "NCCL", "c10d")


@dataclass(frozen=True)
class ProcessGroup:
    """The processes that train one run together, one per GPU, as one of them sees them.

    Attributes:
        device: This process's device.
        fabric: What connects it to the others; None if it is alone.
    """

    device: torch.device
    fabric: Fabric | None = None

    @property
    def rank(self) -> int:
        """The number of this process, from 0."""
        return self.fabric.global_rank if self.fabric else 0

    @property
    def world_size(self) -> int:
        """The number of processes."""
        return self.fabric.world_size if self.fabric else 1

    @property
    def is_main(self) -> bool:
        """Whether this is the first process, which writes all files."""
        return self.rank == 0

    def broadcast[ValueT](self, value: ValueT) -> ValueT:
        """Return the first process's value."""
        return self.fabric.broadcast(value) if self.fabric else value

    def mean(self, values: Tensor) -> Tensor:
        """Return the mean of each value over all processes, on this one's device."""
        return cast(Tensor, self.fabric.all_reduce(values)) if self.fabric else values


class Replica:
    """This process's copy of a network, under PyTorch's `DistributedDataParallel` (DDP).

    DDP averages the gradients of all processes while the backward pass is still running
    (Li 2020, arXiv 2006.15704). A process that trains alone needs no DDP.
    """

    def __init__(self, network: nn.Module, group: ProcessGroup) -> None:
        """Wait for the other processes. Only the weights that are trainable now are averaged."""
        self._fabric = group.fabric
        self._module: nn.Module = _LossModule(network)
        if self._fabric:
            self._module = self._fabric.setup_module(self._module, move_to_device=False)

    def forward(self, compute_loss: Callable[[], Tensor]) -> Tensor:
        """Return a loss whose backward pass averages the network's gradients."""
        return cast(Tensor, self._module(compute_loss))

    def no_sync(self, *, is_enabled: bool) -> contextlib.AbstractContextManager[None]:
        """Return a context whose gradients only accumulate, until a later pass averages them."""
        context: contextlib.AbstractContextManager[None] = contextlib.nullcontext()
        if self._fabric:
            context = self._fabric.no_backward_sync(self._module, enabled=is_enabled)
        return context


def launch(devices: int = 1, nodes: int = 1) -> ProcessGroup:
    """Start a run's other processes, one per GPU, and return this one's view of the group."""
    if devices * nodes == 1:
        return ProcessGroup(choose_device())
    device_type = choose_device_type()

    # Imported here, because it takes seconds.
    from lightning_fabric import Fabric
    from lightning_fabric.plugins.environments import LightningEnvironment, SLURMEnvironment
    from lightning_fabric.strategies import DDPStrategy

    logging.getLogger("lightning_fabric").setLevel(logging.WARNING)
    with warnings.catch_warnings():
        # Snakemake's executor starts the job's processes, so srun doesn't matter.
        warnings.filterwarnings("ignore", message=".*`srun` command is available.*")
        # With one SLURM task, Lightning launches the processes; with several, they already exist.
        on_slurm = SLURMEnvironment.detect() and int(os.environ.get("SLURM_NTASKS", "1")) > 1
        environment = SLURMEnvironment(auto_requeue=False) if on_slurm else LightningEnvironment()
        fabric = Fabric(
            accelerator=device_type,
            # A loss needn't reach all weights: some may be frozen, or another optimizer's. This
            # also keeps DDP from regrouping the gradients after a job's first step, which would
            # change the order of their sums in a resumed run.
            strategy=DDPStrategy(timeout=PEER_TIMEOUT, find_unused_parameters=True),
            devices=devices,
            num_nodes=nodes,
            plugins=[environment],
        )
        fabric.launch()
    return ProcessGroup(fabric.device, fabric)


@contextlib.contextmanager
def handling_sigterm(handle: Callable[[], None]) -> Iterator[None]:
    """Call a function if SIGTERM arrives in a block. Afterwards, the previous handler applies."""
    previous_handler = signal.signal(signal.SIGTERM, lambda *_: handle())
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, previous_handler)


def preempted_by_sigterm() -> contextlib.AbstractContextManager[None]:
    """Make SIGTERM raise `Preempted` in a block, except while `Trainer.fit` handles it."""

    def raise_preempted() -> None:
        raise Preempted

    return handling_sigterm(raise_preempted)


@contextlib.contextmanager
def explaining_lost_processes() -> Iterator[None]:
    """Turn the loss of a worker process, or of another GPU's process, into an `InputError`."""
    try:
        yield
    except RuntimeError as error:
        first_line = str(error).partition("\n")[0]
        if first_line.startswith("DataLoader timed out"):
            _kill_workers()
            raise InputError(
                "the training stalled, because the data loading processes returned nothing "
                f"({first_line})",
                f"the next batch of images within {WORKER_TIMEOUT_S:g} s",
                "check whether the memory is full or the disk has stopped responding, then "
                "repeat your command: the training resumes from the last checkpoint. With fewer "
                "threads, it starts fewer such processes and needs less memory",
            ) from error
        if first_line.startswith("DataLoader worker (pid"):
            _kill_workers()
            # The signal that ended the worker can be in an earlier error.
            cause = error.__cause__ if isinstance(error.__cause__, RuntimeError) else error
            raise InputError(
                f"a data loading process died ({one_line(cause)})",
                "the processes that load the data to keep running until the training ends",
                "give the job more memory if the process was killed, or more shared memory if it "
                "had a bus error. Then run again: the training resumes from the last checkpoint",
            ) from error
        names_backend = any(name in first_line for name in _BACKEND_NAMES)
        if names_backend or isinstance(error, torch.distributed.DistError):
            raise InputError(
                "this training runs in several parallel processes, and another process of this "
                f"run was lost ({one_line(error)})",
                f"a response from each process within {PEER_TIMEOUT}",
                "look for the cause in the other processes' output, then repeat your command: "
                "the training resumes from the last checkpoint",
            ) from error
        raise


def one_line(error: BaseException) -> str:
    """Return an error's message on one line, without torch's C++ stack trace.

    All lines of the message are joined, because NCCL names the cause in the last one.
    """
    message = str(error).partition("Exception raised from")[0]
    return " ".join(message.split()) or type(error).__name__


class _LossModule(nn.Module):
    """Makes the whole computation of a loss one forward pass.

    DDP expects one forward pass for each backward pass. But a task may call its network several
    times, or call only a part of it, such as a GAN's critic.
    """

    def __init__(self, network: nn.Module) -> None:
        super().__init__()
        self.network = network

    def forward(self, compute_loss: Callable[[], Tensor]) -> Tensor:
        return compute_loss()


def _kill_workers() -> None:
    """Kill the data loading processes: they ignore SIGTERM, and Python waits for them at exit."""
    # DataLoader's handler of SIGCHLD would raise another error for each one that is killed.
    if sys.platform != "win32":
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    for child in multiprocessing.active_children():
        child.kill()
