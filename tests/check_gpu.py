"""Train each task for some steps on the GPU, and compare it with the CPU: `make check-gpu`.

Prints each task's loss on both, the GPU's time per step, and how much of its bf16 peak a step uses.
Then each task is trained, resumed and scored there, with samples in memory and streamed. Ends with
an error if the losses differ.
"""

import math
import sys
import tempfile
import time
from pathlib import Path

import torch
from task_runs import SHORT, do_steps, make_runs, run_on, train_resume_score
from torch.utils.flop_counter import FlopCounterMode

from quorum.training.devices import find_gpu_problem, inspect_machine

NUM_COMPARED, NUM_TIMED = 3, 20
# These draw numbers in every step, which differ between devices; so do the means of their losses.
RANDOM = ("generation", "adversarial", "features", "rating_features")
PLAIN = {"batch_size": 2, "intensity": {"noise_hu": 0.0}, "speed": {"precision": "fp32"}}
FAST = {"batch_size": 16, "speed": {"precision": "bf16"}}
SIDE = 8192


def mean_loss(device: str, task, store) -> float:
    """Return the mean loss of the first steps, without dropout."""
    run = run_on(device, task, store)
    for module in run.network.modules():
        if isinstance(module, torch.nn.modules.dropout._DropoutNd):
            module.p = 0.0
    return sum(do_steps(run, NUM_COMPARED)) / NUM_COMPARED


def seconds(work, device: str, count: int) -> float:
    """Return the time of one of several calls, after one to warm up."""
    work()
    torch.accelerator.synchronize(device) if device != "cpu" else None
    started = time.perf_counter()
    for _ in range(count):
        work()
    torch.accelerator.synchronize(device) if device != "cpu" else None
    return (time.perf_counter() - started) / count


def peak_flops(device: str, side: int = SIDE) -> float:
    """Return what the device reaches in bf16, in operations per second."""
    one = torch.ones(side, side, device=device, dtype=torch.bfloat16)
    return 2 * side**3 / seconds(lambda: one @ one, device, NUM_TIMED)


def speed(device: str, task, store, peak: float) -> tuple:
    """Return the milliseconds of a step, and the share of the peak that it uses."""
    run = run_on(device, task, store)
    with FlopCounterMode(display=False) as counter:
        do_steps(run, 1)
    step_s = seconds(lambda: do_steps(run, 1), device, NUM_TIMED)
    return 1000 * step_s, counter.get_total_flops() / step_s / peak


def check(device: str, folder: Path, side: int = SIDE) -> list:
    """Print a line per task; return the tasks whose losses differ between CPU and device."""
    wrong, peak = [], peak_flops(device, side)
    print(f"bf16 peak: {peak / 1e12:.0f} TFLOP/s")
    plain, fast = (make_runs(folder / str(k), **one) for k, one in enumerate((PLAIN, FAST)))
    for name in plain:
        losses = [mean_loss(one, *plain[name]) for one in ("cpu", device)]
        error = abs(losses[1] / losses[0] - 1)
        wrong += [name] if not error <= (0.3 if name in RANDOM else 0.01) else []
        step_ms, share = speed(device, *fast[name], peak)
        print(f"{name:16} loss {losses[0]:.4f} on the CPU, {losses[1]:.4f} here; "
              f"{step_ms:.1f} ms a step, {share:.1%} of the peak", flush=True)  # fmt: skip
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


if __name__ == "__main__":
    if problem := find_gpu_problem(inspect_machine()):
        sys.exit(f"error: this machine has no GPU that torch can use ({problem}); expected one.")
    with tempfile.TemporaryDirectory() as place:
        if found := check("cuda", Path(place)):
            sys.exit(f"error: the losses of {', '.join(found)} differ between CPU and GPU.")
        if found := check_streaming("cuda", Path(place)):
            sys.exit(f"error: the losses of {', '.join(found)} differ if samples are streamed.")
