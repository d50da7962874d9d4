"""Live runs, leftover jobs and stale locks are distinguished, with real processes."""

import contextlib
import json
import os
import socket
import subprocess
import sys
import time

import pytest

from quorum.core.errors import InputError
from quorum.jobs import locks
from quorum.jobs.locks import LOCK_OWNER, RUN_FOLDER_VARIABLE


@contextlib.contextmanager
def process(folder, *argv, **variables):
    """Run a program in `folder` during the block; it only sleeps, whatever its name."""
    child = subprocess.Popen([sys.executable, *argv], cwd=folder, env={**os.environ, **variables})
    try:
        time.sleep(0.3)
        yield child
    finally:
        child.kill()
        child.wait()


@pytest.fixture
def folder(tmp_path):
    """A folder with a program named like Snakemake and another one; both only sleep."""
    for name in ("snakemake", "other.py"):
        (tmp_path / name).write_text("import time\ntime.sleep(60)\n")
    return tmp_path


def test_a_live_run_is_refused_with_its_process(folder):
    locks.refuse_live_run(folder)
    with (
        process(folder, "snakemake", "--cores", "2") as child,
        pytest.raises(InputError, match=f"process {child.pid}"),
    ):
        locks.refuse_live_run(folder)
    locks.refuse_live_run(folder)


def test_dry_runs_and_runs_in_other_folders_do_not_count_as_live(folder, tmp_path_factory):
    with process(folder, "snakemake", "-n"), process(folder, "snakemake", "--cores", "2"):
        assert len(locks.live_processes(folder).runs) == 1
        assert locks.live_processes(tmp_path_factory.mktemp("other")) == ([], [])


def test_a_leftover_job_is_recognised_by_its_environment_variable(folder):
    variables = {RUN_FOLDER_VARIABLE: str(folder)}
    with process(folder, "other.py", **variables) as job, process(folder, "other.py"):
        runs, jobs = locks.live_processes(folder)
        assert (runs, [each.pid for each in jobs]) == ([], [job.pid])


def test_a_lock_of_another_machine_is_refused(folder):
    lock = folder / locks.RUN_LOCK
    lock.parent.mkdir()
    lock.touch()

    def record_start_on(host):
        (folder / LOCK_OWNER).write_text(json.dumps({"host": host, "pid": 1}))

    # A lock of an unknown machine, or of this one, is stale and raises nothing.
    locks.refuse_live_run(folder)
    record_start_on(socket.gethostname())
    locks.refuse_live_run(folder)

    record_start_on("not-this-one")
    with pytest.raises(InputError, match="not-this-one"):
        locks.refuse_live_run(folder)
    # Without the lock, the other machine's start raises nothing.
    lock.unlink()
    locks.refuse_live_run(folder)
