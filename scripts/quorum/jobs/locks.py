"""Allow one run at a time in a working directory, and in a results folder.

Snakemake's own lock doesn't name its owner, so after a crash nobody can tell that it is stale.
`quorum train` therefore runs with `--nolock`. On this machine, the process table shows who is at
work. For other machines, a run leaves a file with its host's name and, if it was started
by `sbatch`, its job's ID.
"""

import atexit
import contextlib
import json
import os
import signal
import socket
import time
from collections.abc import Iterable
from pathlib import Path
from types import FrameType
from typing import NamedTuple

import psutil

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG
from quorum.jobs import slurm

RUN_LOCK = Path(".snakemake", "quorum.lock")
"""Exists from a run's first job to its end."""
LOCK_OWNER = Path(".snakemake", "owner.json")
"""The `RunOwner` of the newest run, however it was started."""

RUN_FOLDER_VARIABLE = "QUORUM_RUN"
"""Set for all jobs of a run, so that they can be found if Snakemake was killed."""

_FLAGS_THAT_BUILD_NOTHING = {
    "-n",
    "--dry-run",
    "--dryrun",
    "--unlock",
    "--lint",
    "--list-rules",
    "--summary",
}
_POLL_EVERY_S = 0.5


class LiveProcesses(NamedTuple):
    """The processes that work in a folder."""

    runs: list[psutil.Process]
    """Snakemakes that build something, and the commands that started them."""
    jobs: list[psutil.Process]
    """The jobs of any run, living or dead."""


class RunOwner(NamedTuple):
    """The Snakemake process of a run."""

    host: str
    pid: int
    slurm_job: str | None = None


def mark_run() -> None:
    """Record that this process runs the workflow in the working directory, and mark its jobs."""
    os.environ[RUN_FOLDER_VARIABLE] = os.getcwd()
    owner = RunOwner(socket.gethostname(), os.getpid(), slurm.OWN_JOB_ID)
    write_text(LOCK_OWNER, json.dumps(owner._asdict()))
    RUN_LOCK.touch()
    atexit.register(RUN_LOCK.absolute().unlink, missing_ok=True)


def read_owner(folder: Path) -> RunOwner | None:
    """Return the process that last called `mark_run` in a folder, if any."""
    try:
        return RunOwner(**json.loads((folder / LOCK_OWNER).read_bytes()))
    except (OSError, TypeError, ValueError):
        return None


def live_processes(folder: Path = Path()) -> LiveProcesses:
    """Return the runs and jobs in a folder, except this process and its parents."""
    real_folder = os.path.realpath(folder)
    own_pids = {os.getpid(), *(parent.pid for parent in psutil.Process().parents())}
    live = LiveProcesses(runs=[], jobs=[])
    for process in psutil.process_iter():
        # A process may end while we look at it, or belong to another user.
        with contextlib.suppress(psutil.Error):
            if process.pid in own_pids or os.path.realpath(process.cwd()) != real_folder:
                continue
            if process.environ().get(RUN_FOLDER_VARIABLE) == real_folder:
                live.jobs.append(process)
            elif is_run(process.cmdline()):
                live.runs.append(process)
    return live


def is_run(argv: list[str]) -> bool:
    """Return whether a command line is a Snakemake or a `quorum train` that builds something."""
    # Such as `snakemake`, `python -m snakemake` or `python bin/quorum train`.
    start = [os.path.basename(word) for word in argv[:4]]
    # On macOS, a framework build runs as `Python`.
    if not start or not start[0].lower().startswith(("python", "snakemake")):
        return False
    starts_workflow = "snakemake" in start[:3] or {"quorum", "train"} <= set(start)
    return starts_workflow and not _FLAGS_THAT_BUILD_NOTHING.intersection(argv)


def refuse_live_run(folder: Path = Path()) -> None:
    """Check that no run is active in a folder, on this machine or another.

    Raises:
        InputError: If one is.
    """
    real_folder = os.path.realpath(folder)
    if runs := live_processes(folder).runs:
        raise InputError(
            f"another run is active in {real_folder} (process {_pids(runs)})",
            "one run at a time per folder",
            f"wait until it has ended, or stop it with: kill {_pids(runs)}",
        )
    # No run is alive on this machine. A lock is thus stale, or held by a run on another machine.
    lock = folder / RUN_LOCK
    if not lock.exists():
        return
    owner = read_owner(folder)
    if owner and _may_run_elsewhere(owner.host, owner.slurm_job):
        raise InputError(
            f"a run on the machine {owner.host} holds the lock of {real_folder}",
            "one run at a time per folder",
            f"wait until that run has ended; if it has crashed, remove {lock}",
        )


def wait_for_jobs(wait_s: float, folder: Path = Path()) -> None:
    """Wait until all jobs that a killed run left behind have ended: they may still be writing.

    Raises:
        InputError: If one is still there after `wait_s` seconds.
    """
    deadline = time.monotonic() + wait_s
    has_announced = False
    while jobs := live_processes(folder).jobs:
        if time.monotonic() >= deadline:
            raise InputError(
                f"a job of an earlier run is still writing in {folder.resolve()} "
                f"(process {_pids(jobs)})",
                "no active job",
                f"wait until it has ended, or stop it with: kill {_pids(jobs)}",
            )
        if not has_announced:
            LOG.info("waiting for a job left behind by an earlier run (process %s)", _pids(jobs))
            has_announced = True
        time.sleep(_POLL_EVERY_S)


def lock_results(results: Path) -> None:
    """Lock a results folder until this process ends, since two clones of Quorum may share it.

    An existing lock is taken over if it is from this machine or from a SLURM job that has ended,
    and no other run or job is active in the working directory that it names.

    Raises:
        InputError: If another run holds it.
    """
    lock = results / ".lock"
    # A lock that is missing, or isn't valid JSON, has no owner.
    with contextlib.suppress(FileNotFoundError, ValueError):
        owner = json.loads(lock.read_text(encoding="utf-8"))
        is_elsewhere = _may_run_elsewhere(owner["host"], owner.get("slurm_job"))
        # `live_processes` returns two lists, runs and jobs; `any` asks whether either has entries.
        if is_elsewhere or any(live_processes(Path(owner["folder"]))):
            raise InputError(
                f"another run writes to {results}: on {owner['host']}, in {owner['folder']}",
                "one run at a time per results folder",
                f"wait until that run has ended; if it has crashed, remove {lock}",
            )
    ours = {"host": socket.gethostname(), "folder": os.getcwd(), "slurm_job": slurm.OWN_JOB_ID}
    write_text(lock, json.dumps(ours) + "\n")
    atexit.register(lock.absolute().unlink, missing_ok=True)


def end_on_sigterm() -> None:
    """Let SIGTERM end a run with its jobs, as Ctrl-C does. A training first writes a checkpoint.

    Snakemake's own handler waits for a lock, and never gets it if the signal comes while the same
    thread holds it. It would also wait hours for a cluster's jobs.
    """
    signal.signal(signal.SIGTERM, _terminate_jobs)


def _may_run_elsewhere(host: str, slurm_job: str | None) -> bool:
    """Return whether a run may be alive on another machine, whose processes can't be seen."""
    if host == socket.gethostname():
        return False
    return not (slurm_job and slurm.has_job_ended(slurm_job))


def _terminate_jobs(signal_number: int, frame: FrameType | None) -> None:
    """Handle SIGTERM: terminate all child processes, then stop Snakemake as Ctrl-C would."""
    # The program `timeout` sends the signal twice.
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    for job in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.NoSuchProcess):
            job.terminate()
    raise KeyboardInterrupt


def _pids(processes: Iterable[psutil.Process]) -> str:
    return " ".join(str(process.pid) for process in processes)
