"""Train each task for some steps on the GPU, and compare it with the CPU: `make check-gpu`.

Prints each task's loss on both, the GPU's time per step, and how much of its bf16 peak a step uses.
Then each task is trained, resumed and scored there, with samples in memory and streamed, each
network is compared with the CPU's, and steps in a CUDA graph with plain ones. Last, a tiny study
runs to its report: it predicts, scores and explains. Ends with an error if anything differs or
fails. The GPU is NVIDIA's or Apple's.

If all is well on NVIDIA's, it times a step of `--study full`, and any installed nnU-Net's. All of
this runs with QUORUM_GPU_SPEEDUPS=1, unless that variable is set.
"""

import gc
import math
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import quorum  # noqa: F401 (before torch: on a Mac, it lets the CPU do what the GPU can't)

# isort: split
import torch
from capturable_runs import CAPTURABLE_RUNS, capturable_run
from full_training import full_training
from needs import ROOT
from network_factory import BUNDLED_NETWORKS, first_output, network_for_crop, small_crop
from task_runs import SHORT, do_steps, make_runs, train_resume_score, trainer_on
from torch.nn.modules.dropout import _DropoutNd
from torch.utils.flop_counter import FlopCounterMode
from workflow_copy import TINY, copy_project, failed_logs, tiny

from quorum.config.gpu_speedups import GPU_SPEEDUPS, has_gpu_speedups
from quorum.learning.networks import SelfSupervised
from quorum.learning.training.determinism import set_determinism
from quorum.learning.training.devices import (
    choose_device_type,
    find_apple_gpu_problem,
    find_gpu_problem,
    inspect_machine,
)
from quorum.learning.training.trial_steps import compile_if_faster, time_steps

NUM_COMPARED = 3
NUM_TIMED = 20
NUM_REPLAYED = 12
# A GPU adds in any order, so two trainings drift apart.
GRAPH_TOLERANCE = 0.002
# These draw numbers in every step, which differ between devices; so do the means of their losses.
RANDOM_TASKS = ("generation", "adversarial", "features", "rating_features")
PLAIN = {"batch_size": 2, "intensity": {"noise_std": 0.0}, "speed": {"precision": "fp32"}}
FAST = {"batch_size": 16, "speed": {"precision": "bf16"}}
MATRIX_SIDE = 8192
# A GPU's convolutions use other algorithms, which round differently.
NETWORK_TOLERANCE = 0.02
GPU_RULES = ("train_model", "predict_samples", "explain_predictions")
NNUNET_PYTHON = ROOT / ".venv-nnunet/bin/python"
# As in AMOS, where nnU-Net trains on two crops of about this size.
FULL_SIDE_VOX = 128
NUM_ORGANS = 15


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
    # Losses are compared with the plain settings, and time is measured with the fast ones.
    plain = make_runs(folder / "plain", **PLAIN)
    fast = make_runs(folder / "fast", **FAST)
    wrong = []
    for name in plain:
        on_cpu = mean_loss("cpu", *plain[name])
        on_device = mean_loss(device, *plain[name])
        tolerance = 0.3 if name in RANDOM_TASKS else 0.01
        is_close = abs(on_device / on_cpu - 1) <= tolerance  # false for nan
        if not is_close:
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


def is_replayed_rightly(name: str) -> bool:
    """Return whether one of `CAPTURABLE_RUNS` has the same losses in a graph, also if resumed."""
    task, store = capturable_run(name, speed={"precision": "fp32"}, max_steps=NUM_REPLAYED)
    plain, replayed, stopped = (trainer_on("cuda", task, store) for _ in range(3))
    plain.graph = None
    stopped.fit(until_step=NUM_REPLAYED // 2)
    resumed = trainer_on("cuda", task, store, checkpoint=stopped.state_dict())
    losses = []
    for trainer in (plain, replayed, resumed):
        trainer.fit()
        losses.append(torch.tensor([row["loss"] for row in trainer.state.history]))
    error = float((torch.stack(losses[1:]) - losses[0]).abs().max() / losses[0].max())
    print(f"{name:24} in a graph, the losses differ by {error:.1e}", flush=True)
    return replayed.graph.is_captured and error <= GRAPH_TOLERANCE


def try_network(name: str, device: str) -> torch.Tensor:
    """Run a network forward and backward on a device; return its first output, on the CPU.

    That output is for a batch of seeded noise, in evaluation mode.
    """
    crop_vox = small_crop(name)
    network, num_inputs = network_for_crop(name, crop_vox)
    image = torch.rand(2, num_inputs, *crop_vox).to(device)
    network.to(device)

    with torch.no_grad():
        network.eval()
        # Detectors give -inf wherever they have no candidate.
        output = first_output(network, image).cpu().nan_to_num(nan=torch.nan, neginf=0.0)
    network.train()
    if isinstance(network, SelfSupervised):
        network.self_supervised_loss(image, 0.5).backward()
    else:
        first_output(network, image).sum().backward()
    return output


def is_like_on_cpu(name: str, device: str) -> bool:
    """Return whether a network's output on a device is that on the CPU."""
    expected = try_network(name, "cpu")
    error = (try_network(name, device) - expected).norm()
    return bool(error <= NETWORK_TOLERANCE * expected.norm())


def check_study(folder: Path, variables: dict[str, str]) -> list[str]:
    """Run the tiny study to its report; return the rules of networks that didn't use the GPU.

    Args:
        folder: For a copy of the project.
        variables: The environment of its jobs, with QUORUM_DEVICE.
    """
    project = copy_project(folder)
    (project / "config/tiny.yaml").write_text(TINY)
    result = tiny(project, **variables)
    if result.returncode:
        sys.exit(f"{result.stdout[-3000:]}{failed_logs(project)}\nerror: the tiny study failed.")

    def has_used_gpu(rule: str) -> bool:
        logs = (project / "results/logs" / rule).rglob("*.log")
        return any(f"device: {variables['QUORUM_DEVICE']}" in log.read_text() for log in logs)

    return [rule for rule in GPU_RULES if not has_used_gpu(rule)]


def compare_with_nnunet(device: str, side_vox: int = FULL_SIDE_VOX) -> None:
    """Print the time of a step of `--study full` and, if nnU-Net is installed, the ratio to its."""
    task, store = full_training(side_vox, NUM_ORGANS, batch_size=2)
    set_determinism(task.settings)
    trainer = trainer_on(device, task, store)
    compile_if_faster(trainer)
    ours_s = time_steps(trainer, num_reads=3).median_s
    batch = f"2 crops of {list(task.settings.train_crop_vox)} with {NUM_ORGANS} organs"
    print(f"--study full: {1000 * ours_s:.0f} ms a step on {batch}, with their augmentation")
    if not NNUNET_PYTHON.is_file():
        print("to time nnU-Net's step too, first run: make env-nnunet")
        return
    # nnU-Net's process needs the GPU's memory.
    del trainer
    gc.collect()
    torch.cuda.empty_cache()
    argv = [NNUNET_PYTHON, ROOT / "tests/bench/time_nnunet_step.py", device]
    argv += map(str, (side_vox, NUM_ORGANS, task.settings.batch_size, NUM_TIMED))
    theirs_s = float(subprocess.check_output(argv, text=True).split()[-1])
    print(f"nnU-Net: {1000 * theirs_s:.0f} ms a step, without its augmentation")
    print(f"Quorum's step takes {ours_s / theirs_s:.2f} times as long as nnU-Net's")


def main() -> None:
    machine = inspect_machine()
    device = "mps" if machine.has_apple_gpu else "cuda"
    find_problem = find_apple_gpu_problem if machine.has_apple_gpu else find_gpu_problem
    if problem := find_problem(machine):
        sys.exit(f"error: this machine has no GPU that torch can use ({problem}); expected one.")
    os.environ.setdefault(GPU_SPEEDUPS, "1")
    # Like a job, this turns off TF32.
    choose_device_type()
    with tempfile.TemporaryDirectory() as folder:
        if wrong := check(device, Path(folder)):
            sys.exit(f"error: the losses of {', '.join(wrong)} differ between CPU and GPU.")
        if wrong := check_streaming(device, Path(folder)):
            sys.exit(f"error: the losses of {', '.join(wrong)} differ if samples are streamed.")
        if wrong := [name for name in BUNDLED_NETWORKS if not is_like_on_cpu(name, device)]:
            sys.exit(f"error: the outputs of {', '.join(wrong)} differ between CPU and GPU.")
        replayed = CAPTURABLE_RUNS if device == "cuda" and has_gpu_speedups() else ()
        if wrong := [name for name in replayed if not is_replayed_rightly(name)]:
            sys.exit(f"error: the losses of {', '.join(wrong)} differ in a CUDA graph.")
        print("every network has the CPU's output; now a tiny study", flush=True)
        if wrong := check_study(Path(folder, "study"), {"QUORUM_DEVICE": device}):
            sys.exit(f"error: the jobs of {', '.join(wrong)} didn't use the GPU.")
    print("all checks passed", flush=True)
    if device == "cuda":
        compare_with_nnunet(device)


if __name__ == "__main__":
    main()
