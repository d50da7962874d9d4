"""Trial steps: find the largest batch that fits into memory, and whether compiling pays off."""

import bisect
import functools
import gc
import itertools
import statistics
import time
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

import torch

from quorum.core.logs import LOG
from quorum.core.memory import is_out_of_memory
from quorum.learning.training import memory
from quorum.learning.training.loop import Trainer
from quorum.learning.training.precision import Speed, choose_speed
from quorum.learning.training.processes import ProcessGroup
from quorum.learning.training.records import CompileTrial
from quorum.learning.training.step_sequence import Steps

# ASSUME: compiling takes about a minute, and saves at most 30 % of a step (PyTorch 2.0's release
# notes). It is done twice: in the trial, and for the run.
_EXPECTED_COMPILING_S = 2 * 60
_BEST_SAVED_SHARE = 0.3
# ASSUME: maximum time of a compiled step relative to the plain one (choice).
_MAX_COMPILED_TIME_RATIO = 0.95
_NUM_TIMED_READS = 2


class StepTimes(NamedTuple):
    """How long training steps take [s]."""

    first_s: float
    """The steps until the first read, which include any compiling."""
    median_s: float
    """One of the further steps."""


def find_batch_size(trainer: Trainer, *, limit_mb: int | None = None) -> int:
    """Return the largest batch size whose training step fits into the free memory.

    It tries real steps, which change the trainer's weights.

    Args:
        trainer: A trainer that isn't needed afterwards.
        limit_mb: The job's limit on the host's memory; it applies when training on a CPU.
    """
    # Two steps of each size are too few for a graph.
    trainer.graph = None
    fits = functools.partial(_step_fits, trainer)
    num_samples = len(trainer.stores.train)
    if trainer.device.type != "cpu":
        return largest_batch(fits, num_samples)
    available_mb = memory.device_memory("cpu").free_mb
    if limit_mb is not None:
        available_mb = min(available_mb, limit_mb - memory.used_mb())
    with memory.bounded_memory(max(available_mb, 0)):
        return largest_batch(fits, num_samples)


def largest_batch(fits: Callable[[int], bool], max_size: int) -> int:
    """Return the largest size up to `max_size` that fits: double until one doesn't, then bisect."""
    fitting = 0
    size = 1
    while size <= max_size and fits(size):
        fitting = size
        size *= 2
    untried = range(fitting + 1, min(size, max_size + 1))
    num_more_that_fit = bisect.bisect_left(untried, True, key=lambda size: not fits(size))
    return fitting + num_more_that_fit


def compile_if_faster(trainer: Trainer) -> None:
    """Resolve `is_compiled: auto` before the first step: compile if that saves time in all."""
    if trainer.settings.speed.is_compiled != "auto" or trainer.compile_trial:
        return
    trainer.compile_trial = trainer.group.broadcast(measure_compiling(trainer))
    if trainer.compile_trial.is_faster:
        trainer.set_speed(_compiled_speed(trainer))


def measure_compiling(trainer: Trainer) -> CompileTrial:
    """Time a trainer's steps with and without `torch.compile`, if compiling could pay off."""
    if trainer.speed.device != "cuda" or trainer.settings.is_deterministic:
        return CompileTrial()
    num_steps_left = trainer.settings.max_steps - trainer.state.step
    plain_s = time_new_trainer(trainer, is_compiled=False).median_s
    if _BEST_SAVED_SHARE * plain_s * num_steps_left < _EXPECTED_COMPILING_S:
        return CompileTrial(plain_step_s=plain_s)

    try:
        compiling_s, compiled_s = time_new_trainer(trainer, is_compiled=True)
    except (RuntimeError, ImportError, OSError) as error:
        # There is no compiler, or the network can't be compiled: training goes on without.
        LOG.info("not compiled: %s", repr(error).splitlines()[0])
        return CompileTrial(plain_step_s=plain_s)
    saved_s = (plain_s - compiled_s) * num_steps_left
    LOG.info("compiling takes %.0f s, and saves %.0f s in the steps", compiling_s, saved_s)
    return CompileTrial(
        is_faster=compiled_s <= _MAX_COMPILED_TIME_RATIO * plain_s and saved_s > compiling_s,
        plain_step_s=plain_s,
        compiled_step_s=compiled_s,
        compiling_s=compiling_s,
    )


def time_new_trainer(trainer: Trainer, *, is_compiled: bool) -> StepTimes:
    """Return the times of some steps on a new trainer of the same kind."""
    # Alone, so that no process waits for one that couldn't compile.
    alone = ProcessGroup(trainer.device)
    speed = _compiled_speed(trainer) if is_compiled else trainer.speed
    trial = type(trainer)(trainer.task, trainer.stores, alone, speed=speed)
    try:
        return time_steps(trial, _NUM_TIMED_READS)
    finally:
        # The trial and its graph refer to each other, which would keep their memory for long.
        trial.graph = None


def time_steps(trainer: Trainer, num_reads: int) -> StepTimes:
    """Train until the losses have been read once and `num_reads` times more; return the times.

    The times leave out reading the samples, which in a training is done ahead by other processes.
    """
    steps = Steps(trainer.task, trainer.stores.train, trainer.seed)
    durations_s = []
    numbers = itertools.count()
    for _ in range(1 + num_reads):
        prepared = [steps[next(numbers)] for _ in range(trainer.steps_per_read)]
        started_s = time.perf_counter()
        for step in prepared:
            trainer.start_step(*step)
        trainer.read_steps()
        durations_s.append(time.perf_counter() - started_s)
    return StepTimes(durations_s[0], statistics.median(durations_s[1:]) / trainer.steps_per_read)


def _compiled_speed(trainer: Trainer) -> Speed:
    speed = replace(trainer.speed, is_compiled=True)
    if trainer.group.world_size > 1:
        # DDP has laid out its gradients by the weights' present layout.
        return speed
    config = trainer.settings.speed.replace(is_compiled=True)
    fastest = choose_speed(config, trainer.device.type, trainer.network)
    return replace(speed, is_channels_last=fastest.is_channels_last)


def _step_fits(trainer: Trainer, batch_size: int) -> bool:
    """Return whether two steps with this batch size succeed without running out of memory."""
    # A step's second batch runs while the first one's gradients are in memory. Further batches
    # need no more memory than that.
    num_batches = min(trainer.settings.accumulate_batches, 2)
    task = trainer.task.with_settings(batch_size=batch_size, accumulate_batches=num_batches)
    steps = Steps(task, trainer.stores.train, trainer.seed)
    # The last step has the largest images and no frozen layers.
    trainer.state.step = len(steps) - 1
    fits = True
    try:
        # The optimizer's state only exists after a first step.
        for _ in range(2):
            trainer.training_step(*steps[trainer.step])
    except (MemoryError, RuntimeError) as error:
        if not is_out_of_memory(error):
            raise
        fits = False
    trainer.zero_grad()
    gc.collect()
    if trainer.device.type == "cuda":
        torch.cuda.empty_cache()
    return fits
