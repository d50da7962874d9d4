"""Before a run's first job: can torch use the GPUs, and how many jobs may be on them at once?"""

import os
import shutil
import subprocess
import sys
from typing import TYPE_CHECKING

from pydantic import BaseModel

from quorum.core.errors import InputError
from quorum.jobs.slurm import requested_gpus

if TYPE_CHECKING:
    from snakemake.jobs import Job
    from snakemake.workflow import Workflow

# The resource of the rules that compute on a GPU if the machine has one.
_GPU_JOBS = "gpu_jobs"


class GpuReport(BaseModel, frozen=True):
    """What torch says of this machine's NVIDIA GPUs."""

    software: str
    """The build of torch and the driver, as a phrase."""
    is_cpu_build: bool
    has_hardware: bool
    """Whether there is a driver or a GPU."""
    num_gpus: int
    problem: str | None
    """Why torch can't use them; None if it can."""
    remedy: str


def prepare_gpus(workflow: "Workflow") -> str | None:
    """Check that a run's networks can use their GPUs, and let a workstation run one job per GPU.

    Asking torch takes seconds. So it is only asked if a network is to run, and either the machine
    has NVIDIA's driver or a job demands a GPU.

    Returns:
        A warning if this machine has a GPU that the run can't use; otherwise None.

    Raises:
        InputError: If a job demands a GPU that torch can't use, or torch doesn't start.
    """
    device = os.environ.get("QUORUM_DEVICE") or "auto"
    jobs = [job for job in workflow.dag.needrun_jobs() if job.rule.resources.get(_GPU_JOBS).value]
    # In a conda environment or a container, jobs have another torch than this Python.
    has_other_torch = bool(workflow.deployment_settings.deployment_method)
    if not jobs or device not in ("auto", "cuda") or has_other_torch:
        return None
    demands_gpu = any(_demands_gpu(job, device) for job in jobs)

    executor = workflow.executor_plugin.name
    if executor == "slurm" and demands_gpu:
        # The nodes share this build of torch, but have their own drivers and GPUs.
        report = _ask_torch("cuda")
        if report.is_cpu_build:
            raise _refusal(report)
    elif executor == "local" and (demands_gpu or shutil.which("nvidia-smi")):
        report = _ask_torch("cuda" if demands_gpu else device)
        if report.problem is None:
            _limit_jobs(workflow, report.num_gpus)
        elif demands_gpu:
            raise _refusal(report)
        elif report.has_hardware:
            return (
                f"warning: networks run on the CPU, because {report.problem} ({report.software}); "
                f"to use the GPU, {report.remedy}."
            )
    return None


def _demands_gpu(job: "Job", device: str) -> bool:
    """Return whether a job would stop if this Python's torch couldn't use a GPU."""
    if job.rule.name.endswith("train_nnunet"):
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
            f"torch doesn't start ({reason})",
            "a build of torch that works on this machine",
            "install it again, and check it with: quorum doctor",
        )
    return GpuReport.model_validate_json(probe.stdout.splitlines()[-1])


def _refusal(report: GpuReport) -> InputError:
    return InputError(
        f"jobs of this run ask for a GPU, but {report.problem} ({report.software})",
        "a GPU that torch can use",
        f"{report.remedy}, or use the CPU: give the rules the resource gpu=0, "
        "or set QUORUM_DEVICE=cpu",
    )


def _limit_jobs(workflow: "Workflow", num_gpus: int) -> None:
    """Let one job per GPU run at a time, unless the user has set a limit with `--resources`."""
    scheduler = workflow.scheduler
    if _GPU_JOBS not in scheduler.global_resources:
        # The scheduler exists by now, so it is told both the total and what is still free.
        scheduler.global_resources[_GPU_JOBS] = num_gpus
        scheduler.resources[_GPU_JOBS] = num_gpus
