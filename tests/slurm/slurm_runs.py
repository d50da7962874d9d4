"""Submit the tiny pipeline to a test cluster, and wait for its jobs."""

import contextlib
import re
import signal
import subprocess
from pathlib import Path

from slurm_cluster import Job, wait_for
from workflow_copy import TINY, call, copy_project, environment_of, failed_logs

PROFILE = "workflow/profiles/slurm"
# Check a job's state early, to keep tests short.
QUICK = ("--slurm-init-seconds-before-status-checks", "3", "--latency-wait", "5")
WITHOUT_ACCOUNTING = ("--slurm-no-account",)
ACCEPTED = "results/accept_samples/accepted.csv"
TRAINED = "results/train_model/unet/fold0_seed0/model.pt"
TRAINING_LOG = "results/logs/train_model/unet/fold0_seed0.log"
# Less than Python and Snakemake need from the start: SLURM measures at intervals, so it could miss
# a job that only exceeds its limit at the end. The second attempt has enough.
TOO_LITTLE_MEMORY = ("--set-resources", "check_samples:mem_mb=100*attempt**5")
ACTIVE = ("PENDING", "RUNNING", "COMPLETING")
# Timeout for things that take seconds on an idle machine.
PATIENCE_S = 600
# The test cluster's GPU is only declared.
ON_CPU = {"QUORUM_DEVICE": "cpu"}


def submit(folder: Path, *flags, **variables):
    """Run the tiny configuration with the project's SLURM profile."""
    return call(folder, *submit_argv(), *flags, **(ON_CPU | variables))


def submit_argv() -> tuple[str, ...]:
    """Return Snakemake's command line for the tiny study, on SLURM."""
    argv = ("snakemake", "--workflow-profile", PROFILE, "--configfile", "config/tiny.yaml")
    return (*argv, *QUICK, *WITHOUT_ACCOUNTING)


def fresh_project(folder: Path) -> Path:
    """Return a copy of the project without results, with the tiny configuration."""
    copy_project(folder)
    (folder / "config" / "tiny.yaml").write_text(TINY)
    return folder


def wait_for_state(cluster, state: str, timeout_s: float = PATIENCE_S) -> str:
    """Return the id of the first job with `state` in SLURM."""
    job_ids = []

    def has_such_a_job():
        job_ids[:] = [job.id for job in cluster.jobs() if job.state == state]
        return bool(job_ids)

    wait_for(has_such_a_job, timeout_s, f"no job got {state}")
    return job_ids[0]


def training_flags(max_steps: int) -> tuple[str, ...]:
    """Return the flags for a training with many short steps, and a checkpoint every 10."""
    small = "training_crop_vox: [8, 16, 16], batch_size: 1"
    intervals = f"checkpoint_every_steps: 10, validate_every_steps: {max_steps}"
    return ("--config", f"train_model={{max_steps: {max_steps}, {intervals}, {small}}}")


@contextlib.contextmanager
def submitting(folder: Path, *flags, **variables):
    """Run `submit` during the block; if it is still running at the end, stop it like Ctrl-C."""
    environment = environment_of(ON_CPU | variables)
    with open(folder / "submit.txt", "w") as stream:
        process = subprocess.Popen(
            [str(argument) for argument in (*submit_argv(), *flags)],
            cwd=folder,
            env=environment,
            stdout=stream,
            stderr=subprocess.STDOUT,
            # Shells start background processes with interrupts ignored, and so these tests too.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
        )
        try:
            yield process
        finally:
            interrupt(process)


def interrupt(process):
    """Stop a run like Ctrl-C, if it is still running."""
    if process.poll() is None:
        process.send_signal(signal.SIGINT)
    process.wait(timeout=PATIENCE_S)


def wait_for_success(process, folder: Path):
    """Wait until a run has ended, and check that it succeeded."""
    code = process.wait(timeout=PATIENCE_S)
    assert code == 0, (folder / "submit.txt").read_text()[-4000:] + failed_logs(folder)


def submissions(folder: Path) -> list[str]:
    """Return the ids of the jobs submitted by `submitting`."""
    text = (folder / "submit.txt").read_text()
    return re.findall(r"has been submitted with SLURM jobid (\w+)", text)


def active(cluster) -> list[Job]:
    """Return the pending and running jobs."""
    return [job for job in cluster.jobs() if job.state in ACTIVE]


def wait_until_idle(cluster):
    """Wait until no job is pending or running; fail if one is left."""
    wait_for(lambda: not active(cluster), PATIENCE_S, "a job is left")


def wait_for_checkpoint(folder: Path):
    """Wait until the training has written a checkpoint."""
    checkpoints = folder / "results" / ".checkpoints"
    wait_for(lambda: any(checkpoints.rglob("*.pt")), PATIENCE_S, "no checkpoint was written")


def shards_on_disk(project) -> set[str]:
    """Return the shards whose images are on the disk, complete or not."""
    patterns = ("results/download_images/shard0?", "results/.partial/shard0?")
    return {path.name for pattern in patterns for path in project.glob(pattern)}
