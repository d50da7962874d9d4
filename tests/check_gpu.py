"""Train each task for some steps on the GPU, and compare it with the CPU: `make check-gpu`.

Prints each task's loss on both, the GPU's time per step, and how much of its bf16 peak a step uses.
Then each task is trained, resumed and scored there, with samples in memory and streamed. Ends with
an error if the losses differ.
"""

import math
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import torch
from task_runs import SHORT, do_steps, make_runs, train_resume_score, trainer_on
from torch.nn.modules.dropout import _DropoutNd
from torch.utils.flop_counter import FlopCounterMode

from quorum.training.devices import find_gpu_problem, inspect_machine

NUM_COMPARED = 3
NUM_TIMED = 20
# These draw numbers in every step, which differ between devices; so do the means of their losses.
RANDOM_TASKS = ("generation", "adversarial", "features", "rating_features")
PLAIN = {"batch_size": 2, "intensity": {"noise_hu": 0.0}, "speed": {"precision": "fp32"}}
FAST = {"batch_size": 16, "speed": {"precision": "bf16"}}
MATRIX_SIDE = 8192


def mean_loss(device: str, task, store) -> float:
    """Return the mean loss of the first steps, without dropout."""
    trainer = trainer_on(device, task, store)
    for module in trainer.network.modules():
        if isinstance(module, _DropoutNd):
            module.p = 0.0
    return sum(do_steps(trainer, NUM_COMPARED)) / NUM_COMPARED


def synchronize(device: str) -> None:
    if device != "cpu":
        torch.accelerator.synchronize(device)


def time_call(work: Callable[[], object], device: str) -> float:
    """Return the mean time of a call [s], after one to warm up."""
    work()
    synchronize(device)
    started_s = time.perf_counter()
    for _ in range(NUM_TIMED):
        work()
    synchronize(device)
    return (time.perf_counter() - started_s) / NUM_TIMED


def peak_flops(device: str, side: int) -> float:
    """Return what the device reaches in bf16, in operations per second."""
    matrix = torch.ones(side, side, device=device, dtype=torch.bfloat16)
    return 2 * side**3 / time_call(lambda: matrix @ matrix, device)


def measure_step(device: str, task, store) -> tuple[float, float]:
    """Return the time of a step [s], and its operations per second."""
    trainer = trainer_on(device, task, store)
    with FlopCounterMode(display=False) as counter:
        do_steps(trainer, 1)
    step_s = time_call(lambda: do_steps(trainer, 1), device)
    return step_s, counter.get_total_flops() / step_s


def check(device: str, folder: Path, side: int = MATRIX_SIDE) -> list[str]:
    """Print a line per task; return the tasks whose losses differ between CPU and device."""
    peak = peak_flops(device, side)
    print(f"bf16 peak: {peak / 1e12:.0f} TFLOP/s")
    plain = make_runs(folder / "plain", **PLAIN)
    fast = make_runs(folder / "fast", **FAST)
    wrong = []
    for name in plain:
        on_cpu = mean_loss("cpu", *plain[name])
        on_device = mean_loss(device, *plain[name])
        tolerance = 0.3 if name in RANDOM_TASKS else 0.01
        if not abs(on_device / on_cpu - 1) <= tolerance:
            wrong.append(name)
        step_s, flops = measure_step(device, *fast[name])
        print(
            f"{name:16} loss {on_cpu:.4f} on the CPU, {on_device:.4f} here; "
            f"{1000 * step_s:.1f} ms a step, {flops / peak:.1%} of the peak",
            flush=True,
        )
    return wrong


def check_streaming(device: str, folder: Path) -> list[str]:
    """Print a line per task; return the tasks whose losses differ if samples are streamed."""
    settings = PLAIN | SHORT
    in_memory = make_runs(folder / "memory", **settings)
    streamed = make_runs(folder / "streamed", is_streamed=True, **settings)
    wrong = []
    for name in in_memory:
        expected, _ = train_resume_score(device, *in_memory[name], folder / "memory" / name)
        losses, _ = train_resume_score(device, *streamed[name], folder / "streamed" / name)
        print(f"{name:16} resumed: loss {expected[-1]:.4f} in memory, {losses[-1]:.4f} streamed")
        if not math.isclose(losses[-1], expected[-1], rel_tol=0.01):
            wrong.append(name)
    return wrong


def main() -> None:
    if problem := find_gpu_problem(inspect_machine()):
        sys.exit(f"error: this machine has no GPU that torch can use ({problem}); expected one.")
    with tempfile.TemporaryDirectory() as folder:
        if wrong := check("cuda", Path(folder)):
            sys.exit(f"error: the losses of {', '.join(wrong)} differ between CPU and GPU.")
        if wrong := check_streaming("cuda", Path(folder)):
            sys.exit(f"error: the losses of {', '.join(wrong)} differ if samples are streamed.")


if __name__ == "__main__":
    main()
