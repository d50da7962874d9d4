"""Live runs, leftover jobs and stale locks are distinguished, with real processes."""

import contextlib
import os
import subprocess
import sys
import time

import pytest

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.jobs import locks
from quorum.jobs.locks import RUN_VARIABLE, Run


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
    locks.require_idle(folder)
    with (
        process(folder, "snakemake", "--cores", "2") as child,
        pytest.raises(InputError, match=f"process {child.pid}"),
    ):
        locks.require_idle(folder)
    locks.require_idle(folder)


def test_dry_runs_and_runs_in_other_folders_do_not_count_as_live(folder, tmp_path_factory):
    with process(folder, "snakemake", "-n"), process(folder, "snakemake", "--cores", "2"):
        assert len(locks.active_runs(folder)) == 1
        assert locks.active_runs(tmp_path_factory.mktemp("other")) == []


def test_a_job_is_left_over_once_its_run_has_ended(folder):
    with process(folder, "snakemake") as run, process(folder, "other.py"):
        variables = {RUN_VARIABLE: Run(pid=run.pid, folder=folder).name}
        with process(folder, "other.py", **variables) as job:
            assert locks.leftover_jobs(folder) == []
            run.kill()
            run.wait()
            assert [leftover.pid for leftover in locks.leftover_jobs(folder)] == [job.pid]


def test_a_run_of_another_machine_counts_until_its_record_is_removed(folder):
    record = folder / ".snakemake/runs/run.json"
    # On this machine, the process table shows that it is gone.
    write_text(record, Run(pid=1, folder=folder).model_dump_json())
    locks.require_idle(folder)

    write_text(record, Run(host="not-this-one", pid=1, folder=folder).model_dump_json())
    with pytest.raises(InputError, match="not-this-one"):
        locks.require_idle(folder)
    record.unlink()
    locks.require_idle(folder)
