"""Before a run's first job: can torch use the GPUs, and how many jobs may be on them at once?"""

import functools
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterable

from pydantic import BaseModel

from quorum.core import advice
from quorum.core.errors import InputError
from quorum.jobs.events import JobStarted
from quorum.jobs.slurm import requested_gpus

GPU_SHARE = "gpu_share"
"""The resource of the rules that compute on a GPU if the machine has one."""

_DRIVER_TIMEOUT_S = 30


class GpuReport(BaseModel, frozen=True):
    """What torch says of this machine's NVIDIA GPUs."""

    software: str
    """The build of torch and the driver, as a phrase."""
    is_cpu_build: bool
    has_hardware: bool
    """Whether there is a driver or a GPU."""
    problem: str | None
    """Why torch can't use them; None if it can."""
    remedy: str


def count_gpus() -> int:
    """Return how many NVIDIA GPUs this machine's jobs may use. The driver is faster than torch."""
    if _device() not in ("auto", "cuda"):
        return 0
    num_gpus = sum(line.startswith("GPU ") for line in _ask_driver(["nvidia-smi", "--list-gpus"]))
    visible = os.environ.get("CUDA_VISIBLE_DEVICES")
    if visible is not None:
        num_visible = sum(name.strip() not in ("", "-1") for name in visible.split(","))
        num_gpus = min(num_gpus, num_visible)
    # Jobs that demand a GPU have one, or stop.
    return max(num_gpus, 1) if _device() == "cuda" else num_gpus


@functools.cache
def shareable_memory_gb() -> float:
    """Return the memory of this machine's smallest GPU [GB]; 0 if one only allows one process."""
    query = ["nvidia-smi", "--query-gpu=memory.total,compute_mode", "--format=csv,noheader,nounits"]
    sizes_mib = []
    for line in _ask_driver(query):
        shareable = re.fullmatch(r"(\d+), Default", line)
        sizes_mib.append(int(shareable[1]) if shareable else 0)
    return min(sizes_mib, default=0) * 2**20 / 1e9


def may_use_gpu() -> bool:
    """Return whether this machine has NVIDIA's driver, or the user demands such a GPU."""
    return _device() == "cuda" or shutil.which("nvidia-smi") is not None


def check_gpus(planned: Iterable[JobStarted], executor: str) -> str | None:
    """Check that this Python's torch can use the GPUs that a run's jobs would get.

    Asking torch takes seconds. So it is only asked if a network is to run, and either the machine
    has NVIDIA's driver or a job demands a GPU.

    Returns:
        A warning if this machine has a GPU that the run can't use; otherwise None.

    Raises:
        InputError: If a job demands a GPU that torch can't use, or torch doesn't start.
    """
    device = _device()
    jobs = [job for job in planned if GPU_SHARE in job.resources]
    if not jobs or device not in ("auto", "cuda"):
        return None
    demands_gpu = any(_demands_gpu(job, device) for job in jobs)

    if executor == "slurm" and demands_gpu:
        # The nodes share this build of torch, but have their own drivers and GPUs.
        report = _ask_torch("cuda")
        if report.is_cpu_build:
            raise _refusal(report)
    elif executor == "local" and (demands_gpu or shutil.which("nvidia-smi")):
        report = _ask_torch("cuda" if demands_gpu else device)
        if report.problem and demands_gpu:
            raise _refusal(report)
        if report.problem and report.has_hardware:
            return (
                f"warning: networks run on the CPU, because {report.problem} ({report.software}); "
                f"to use the GPU, {report.remedy}."
            )
    return None


def _ask_driver(argv: list[str]) -> list[str]:
    """Return the lines that `nvidia-smi` prints; none without a driver."""
    try:
        answer = subprocess.run(argv, capture_output=True, text=True, timeout=_DRIVER_TIMEOUT_S)
    except OSError, subprocess.TimeoutExpired:
        return []
    return answer.stdout.splitlines()


def _demands_gpu(job: JobStarted, device: str) -> bool:
    """Return whether a job would stop if this Python's torch couldn't use a GPU."""
    if job.rule.endswith("train_nnunet"):
        return False  # nnU-Net's environment has its own torch.
    return device == "cuda" or requested_gpus(job.resources) > 0


def _ask_torch(device: str) -> GpuReport:
    """Return what torch says in a process that has the jobs' QUORUM_DEVICE.

    Raises:
        InputError: If torch doesn't start.
    """
    argv = [sys.executable, "-m", "quorum.jobs.gpu_probe"]
    variables = os.environ | {"QUORUM_DEVICE": device}
    probe = subprocess.run(argv, env=variables, capture_output=True, text=True, check=False)
    if probe.returncode:
        reason = probe.stderr.strip().rpartition("\n")[2] or f"exit status {probe.returncode}"
        raise InputError(
            f"PyTorch doesn't start ({reason})",
            "a build of PyTorch that works on this machine",
            "reinstall PyTorch (pip install --force-reinstall torch), and check it with: "
            f"{advice.command('doctor')}",
        )
    return GpuReport.model_validate_json(probe.stdout.splitlines()[-1])


def _refusal(report: GpuReport) -> InputError:
    return InputError(
        f"jobs of this run ask for a GPU, but {report.problem} ({report.software})",
        "a GPU that PyTorch can use",
        f"{report.remedy}, or use the CPU: set QUORUM_DEVICE=cpu as an environment variable, or "
        "set the resource gpu=0 in your Snakemake profile",
    )


def _device() -> str:
    return os.environ.get("QUORUM_DEVICE") or "auto"
