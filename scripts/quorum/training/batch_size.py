"""Trial steps: find the largest batch that fits into memory, and whether compiling pays off."""

import bisect
import copy
import gc
import statistics
import time
from dataclasses import replace
from types import SimpleNamespace

import torch

from quorum.core.logs import LOG
from quorum.training.batches import Steps
from quorum.training.processes import bounded_memory, is_out_of_memory, memory_mb, used_mb

# ASSUME: compiling takes about a minute, which is never recovered in fewer steps (PyTorch's docs).
MIN_STEPS_TO_COMPILE = 2000
# ASSUME: maximum time of a compiled step relative to the plain one (choice).
FASTER = 0.95
ROUNDS = 5


def largest_batch(fits, most: int) -> int:
    """Return the largest size up to `most` that fits: double until one doesn't, then bisect."""
    good, size = 0, 1
    while size <= most and fits(size):
        good, size = size, size * 2
    between = range(good + 1, min(size, most + 1))
    return good + bisect.bisect_left(between, True, key=lambda size: not fits(size))


def step_fits(run, size: int) -> bool:
    """Return whether steps with this batch size fit into memory; the run's weights change."""
    task, fits = copy.copy(run.task), False
    count = min(run.settings["accumulate_batches"], 2)
    task.settings = {**run.settings, "batch_size": size, "accumulate_batches": count}
    steps = Steps(task, run.stores[0], run.seed)
    try:
        for number in range(2):  # the optimizer's state exists from the second step on
            run.do_step(*steps[number])
        fits = True
    except (MemoryError, RuntimeError) as error:
        if not is_out_of_memory(error):
            raise
    for optimizer in run.optimizers:
        optimizer.zero_grad()
    gc.collect()
    if run.device.type == "cuda":
        torch.cuda.empty_cache()
    return fits


def find_batch_size(run, *, limit_mb=None) -> int:
    """Return the largest batch whose step fits into the free memory, or a CPU's `limit_mb`."""
    most = len(run.stores[0])
    if run.device.type == "cuda":
        return largest_batch(lambda size: step_fits(run, size), most)
    free_mb = memory_mb("cpu")[0]
    left_mb = free_mb if limit_mb is None else min(limit_mb - used_mb(), free_mb)
    with bounded_memory(max(left_mb, 0)):
        return largest_batch(lambda size: step_fits(run, size), most)


def measure_compiling(run) -> dict:
    """Return whether a compiled step is faster for a run, and the measured seconds of both."""
    found = {"is_faster": False, "plain_step_s": None, "compiled_step_s": None}
    is_short = run.settings["max_steps"] - run.state.step < MIN_STEPS_TO_COMPILE
    if run.speed.device != "cuda" or is_short or run.settings["is_deterministic"]:
        return found
    found["plain_step_s"] = plain = step_seconds(run, is_compiled=False)
    try:
        found["compiled_step_s"] = compiled = step_seconds(run, is_compiled=True)
    except (RuntimeError, ImportError, OSError) as error:
        # No compiler, or the network can't be compiled: continue without, and log it.
        LOG.info("not compiled: %s", repr(error).splitlines()[0])
        return found
    found["is_faster"] = compiled <= FASTER * plain
    LOG.info("a step takes %.4f s, compiled %.4f s: %s", plain, compiled, found["is_faster"])
    return found


def step_seconds(run, *, is_compiled: bool) -> float:
    """Return the median seconds per step, without the first, for another run of the same kind."""
    speed = replace(run.speed, is_compiled=is_compiled)
    # So that no process waits for one that couldn't compile.
    alone = SimpleNamespace(device=run.device, global_rank=0, world_size=1)
    trial = type(run)(run.task, run.seed, stores=run.stores, fabric=alone, speed=speed)
    steps, seconds = Steps(run.task, run.stores[0], run.seed), []
    for number in range(ROUNDS + 1):
        start = time.perf_counter()
        trial.do_step(*steps[number])  # returns numbers, so the GPU has finished
        seconds.append(time.perf_counter() - start)
    return statistics.median(seconds[1:])
