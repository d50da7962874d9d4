"""What Snakemake's lock lacks: which runs are active in a directory, and whether a lock is stale.

Snakemake locks a run's files, so studies with different outputs run side by side. But its lock
names no owner, and only covers one working directory. Every run that ends also removes the locks
of the others (seen in 9.22 to 9.27). So each run is recorded in `.snakemake/runs` and its results.
"""

import atexit
import contextlib
import os
import socket
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

import psutil
from pydantic import BaseModel, Field

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.logs import LOG
from quorum.jobs import slurm
from quorum.jobs.events import RUNS_FOLDER

RUN_VARIABLE = "QUORUM_RUN"
"""Holds the run's name in all its jobs, so that they can be found if Snakemake was killed."""

_OWNER_FILE = ".lock"
_FLAGS_THAT_BUILD_NOTHING = {"-n", "--dry-run", "--dryrun", "--unlock", "--lint", "--summary"}
_POLL_EVERY_S = 0.5


class Run(BaseModel, frozen=True):
    """A Snakemake process."""

    host: str = socket.gethostname()
    pid: int = Field(gt=0, lt=2**31)
    folder: Path
    """Its working directory."""
    slurm_job: str | None = None
    """The job that it runs in, if it was started by `sbatch`."""

    def __str__(self) -> str:
        return f"process {self.pid} on {self.host}"

    @property
    def name(self) -> str:
        """The stem of its files in `RUNS_FOLDER`."""
        return f"{self.host}.{self.pid}"

    @property
    def events_file(self) -> Path:
        """Where `--logger quorum` writes its events."""
        return self.folder / RUNS_FOLDER / f"{self.name}.jsonl"

    @property
    def record(self) -> Path:
        """The file that announces it in its working directory."""
        return self.folder / RUNS_FOLDER / f"{self.name}.json"

    def may_run_unseen(self) -> bool:
        """Return whether it is another user's or machine's, and isn't known to have ended."""
        if self.host == socket.gethostname():
            return _may_be_foreign_run(self.pid)
        return not (self.slurm_job and slurm.has_job_ended(self.slurm_job))


def register_run(results_folders: Iterable[Path]) -> None:
    """Record, until this process ends, that it runs the workflow and writes to these folders.

    Raises:
        InputError: If another run writes to one of them.
    """
    run = Run(pid=os.getpid(), folder=Path.cwd(), slurm_job=slurm.OWN_JOB_ID)
    records = [run.record]
    for results in results_folders:
        refuse_other_writer(results)
        records.append(results / _OWNER_FILE)
    for record in records:
        write_text(record, run.model_dump_json())
        # Colleagues must see it, whatever the umask. Some file systems have no permissions.
        with contextlib.suppress(OSError):
            record.chmod(0o644)
        atexit.register(record.absolute().unlink, missing_ok=True)
    run.events_file.touch()
    os.environ[RUN_VARIABLE] = run.name


def refuse_other_writer(results: Path) -> None:
    """Check that no run writes to a results folder, from any working directory.

    Raises:
        InputError: If one does.
    """
    for owner in _read_runs([results / _OWNER_FILE]):
        what = f"another run writes to {results}"
        if _is_forbidden(owner.record):
            if owner.may_run_unseen():
                raise _busy_error(what, owner, results / _OWNER_FILE)
        elif owner.name in {run.name for run in active_runs(owner.folder)}:
            raise _busy_error(what, owner, owner.record)


def require_idle(folder: Path) -> None:
    """Check that no run and no job is active in a working directory.

    Raises:
        InputError: If one is.
    """
    if runs := active_runs(folder):
        raise _busy_error("another run is active", runs[0], runs[0].record)
    wait_for_leftover_jobs(folder, wait_s=0)


def active_runs(folder: Path) -> list[Run]:
    """Return the other runs in a working directory: your Snakemakes here, and all of Quorum's."""
    local_runs = []
    for process in _processes_in(folder):
        with contextlib.suppress(psutil.Error):
            if _is_run(process.cmdline()) and RUN_VARIABLE not in process.environ():
                local_runs.append(Run(pid=process.pid, folder=folder.resolve()))
    registered = _read_runs((folder / RUNS_FOLDER).glob("*.json"))
    return local_runs + [run for run in registered if run.may_run_unseen()]


def leftover_jobs(folder: Path) -> list[psutil.Process]:
    """Return this machine's processes in a working directory whose run has ended."""
    active_names = {run.name for run in active_runs(folder)}
    jobs = []
    for process in _processes_in(folder):
        with contextlib.suppress(psutil.Error):
            run_name = process.environ().get(RUN_VARIABLE)
            if run_name and run_name not in active_names:
                jobs.append(process)
    return jobs


def wait_for_leftover_jobs(folder: Path, wait_s: float) -> None:
    """Wait until the jobs that a killed run left behind have ended: they may still be writing.

    Raises:
        InputError: If one is still there after `wait_s` seconds, or is in SLURM's queue.
    """
    was_a_run_killed = any((folder / RUNS_FOLDER).glob("*.json")) and not active_runs(folder)
    if was_a_run_killed:
        slurm.refuse_queued_jobs(folder)
    deadline_s = time.monotonic() + wait_s
    has_announced = False
    while jobs := leftover_jobs(folder):
        pids = " ".join(str(job.pid) for job in jobs)
        if time.monotonic() >= deadline_s:
            raise InputError(
                f"a job of an earlier run is still writing in {folder.resolve()} (process {pids})",
                "no leftover job, because two jobs that write the same files could damage them",
                f"wait until it has ended, or stop it with: kill {pids}",
            )
        if not has_announced:
            LOG.info("waiting for a job left behind by an earlier run (process %s)", pids)
            has_announced = True
        time.sleep(_POLL_EVERY_S)


def forget_killed_runs(folder: Path) -> None:
    """Remove the records of all runs in a working directory. It must be idle."""
    for record in (folder / RUNS_FOLDER).glob("*.json"):
        record.unlink(missing_ok=True)


def _read_runs(records: Iterable[Path]) -> list[Run]:
    runs = []
    for record in records:
        with contextlib.suppress(OSError, ValueError):
            runs.append(Run.model_validate_json(record.read_bytes()))
    return runs


def _processes_in(folder: Path) -> Iterator[psutil.Process]:
    """Yield the processes with this working directory, except this one and its parents."""
    real_folder = os.path.realpath(folder)
    our_pids = {os.getpid(), *(parent.pid for parent in psutil.Process().parents())}
    for process in psutil.process_iter(["cwd"]):
        if process.pid not in our_pids and process.info["cwd"] == real_folder:
            yield process


def _may_be_foreign_run(pid: int) -> bool:
    """Return whether a process whose working directory we may not see can be a run."""
    try:
        os.kill(pid, 0)  # only checks the process; unlike /proc, it can't be hidden
    except ProcessLookupError:
        return False
    except PermissionError:
        pass
    else:
        # Even a user's own process is closed if it has another group, as after `newgrp`.
        with contextlib.suppress(psutil.Error):
            psutil.Process(pid).cwd()
            return False
    try:
        return _is_run(psutil.Process(pid).cmdline())
    except psutil.ZombieProcess:
        return False
    except psutil.Error:
        return True


def _is_forbidden(record: Path) -> bool:
    """Return whether we may not read a record, such as one in a colleague's home."""
    try:
        record.stat()
    except OSError as error:
        return isinstance(error, PermissionError)
    return not os.access(record, os.R_OK)


def _is_run(argv: list[str]) -> bool:
    """Return whether a command line is a Snakemake that builds something."""
    # Such as `snakemake` or `python -m snakemake`. On macOS, a framework build runs as `Python`.
    start = [os.path.basename(word).lower() for word in argv[:3]]
    is_snakemake = "snakemake" in start and start[0].startswith(("python", "snakemake"))
    return is_snakemake and _FLAGS_THAT_BUILD_NOTHING.isdisjoint(argv)


def _busy_error(what: str, run: Run, record: Path) -> InputError:
    remedy = f"or stop it with: kill {run.pid}"
    if run.may_run_unseen():
        remedy = f"or, if it has crashed, remove {record}"
    return InputError(
        f"{what} ({run}, in {run.folder})",
        "only one run of Quorum at a time in a folder, since two would overwrite each other's "
        "files",
        f"wait until that run has ended, {remedy}",
    )
