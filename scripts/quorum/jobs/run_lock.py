"""Find out who is using this folder: a live Snakemake, jobs of a dead one, or only a stale lock.

Snakemake's locks don't name their owner, so we look at the process table.
"""

import atexit
import contextlib
import json
import os
import signal
import socket
import time
from pathlib import Path

import psutil

from quorum.core.command import LOG
from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.jobs.run_log import FOLDER_VARIABLE, Status

LOCKS = Path(".snakemake", "locks")
STARTERS = {"snakemake", "run_workflow.py"}
# Flags and commands with which Snakemake builds nothing.
DRY = {"-n", "--dry-run", "--dryrun", "--unlock", "--lint", "--list-rules", "--summary"}
POLL_EVERY_S = 0.5


def is_locked(folder=".") -> bool:
    """Return whether Snakemake left a lock in `folder`."""
    return any(Path(folder, LOCKS).glob("*.lock"))


def live_processes(folder=".") -> tuple:
    """Return the Snakemakes that build something in `folder`, and the jobs of any run there."""
    folder = os.path.realpath(folder)
    own = {os.getpid(), *(parent.pid for parent in psutil.Process().parents())}
    runs, jobs = [], []
    for process in psutil.process_iter():
        # A process may end while we look at it, or belong to another user.
        with contextlib.suppress(psutil.Error):
            if process.pid in own or os.path.realpath(process.cwd()) != folder:
                continue
            if process.environ().get(FOLDER_VARIABLE) == folder:
                jobs.append(process)
            elif is_run(process.cmdline()):
                runs.append(process)
    return runs, jobs


def is_run(words: list) -> bool:
    """Return whether a command line starts a Snakemake that builds something."""
    heads = [os.path.basename(word) for word in words[:3]]
    # On macOS, a framework build runs as `Python`.
    is_python = "".join(heads[:1]).lower().startswith(("python", "snakemake"))
    return is_python and bool(STARTERS.intersection(heads)) and not DRY.intersection(words)


def refuse_live_run(folder="."):
    """Raise an InputError if a run is active in `folder`, on this machine or another."""
    if runs := live_processes(folder)[0]:
        pids = " ".join(str(process.pid) for process in runs)
        raise InputError(
            f"another run is active in {os.path.realpath(folder)} (process {pids})",
            "one run at a time per folder",
            f"wait until it has ended, or stop it with: kill {pids}",
        )
    status = Status(Path(folder))
    status.update()
    if is_locked(folder) and status.host not in ("", socket.gethostname()):
        raise InputError(
            f"a run on the machine {status.host} holds the lock of {os.path.realpath(folder)}",
            "one run at a time per folder",
            "wait until it has ended; if it is dead, remove the lock with: snakemake --unlock",
        )


def lock_results(results: Path):
    """Hold a results folder until this process ends; an InputError if another run does."""
    lock, host = Path(results, ".lock"), socket.gethostname()
    with contextlib.suppress(FileNotFoundError, ValueError):
        owner = json.loads(lock.read_text())
        if owner["host"] != host or any(live_processes(owner["folder"])):
            raise InputError(
                f"another run writes to {results}: on {owner['host']}, in {owner['folder']}",
                "one run at a time per results folder",
                f"wait until it has ended; if it is dead, remove {lock}",
            )
    write_text(lock, json.dumps({"host": host, "folder": os.getcwd()}) + "\n")
    atexit.register(lock.unlink, missing_ok=True)


def end_on_sigterm():
    """Let SIGTERM end a run as Ctrl-C does, with its jobs; a training first writes a checkpoint.

    Snakemake's own handler waits for a lock, and never gets it if the signal comes while the same
    thread holds it. It would also wait hours for a cluster's jobs.
    """

    def end(*_):
        signal.signal(signal.SIGTERM, signal.SIG_IGN)  # `timeout` sends it twice
        for job in psutil.Process().children(recursive=True):
            with contextlib.suppress(psutil.NoSuchProcess):
                job.terminate()
        raise KeyboardInterrupt

    signal.signal(signal.SIGTERM, end)


def wait_for_jobs(wait_s: float):
    """Wait until all jobs left behind by a killed run have ended, or raise an InputError."""
    end = time.monotonic() + wait_s
    is_told = False
    while jobs := live_processes()[1]:
        pids = " ".join(str(job.pid) for job in jobs)
        if time.monotonic() >= end:
            raise InputError(
                f"a job of an earlier run is still writing in {os.getcwd()} (process {pids})",
                "no active job",
                f"wait until it has ended, or stop it with: kill {pids}",
            )
        if not is_told:
            LOG.info("waiting for a job left behind by an earlier run (process %s)", pids)
            is_told = True
        time.sleep(POLL_EVERY_S)
