"""A run's progress: from its events to the lines that users read."""

import os
import socket
import time
import warnings
from pathlib import Path

import pytest

from quorum.cli.workflow import cluster_lines, status, status_lines
from quorum.core.errors import InputError
from quorum.jobs.display import LogProgress
from quorum.jobs.events import (
    RUNS_FOLDER,
    JobEnded,
    JobsCounted,
    JobStarted,
    RunEnded,
    RunStarted,
)
from quorum.jobs.slurm import QueuedJob
from quorum.jobs.status import RunStatus, StartedJob, format_duration

EVENTS_FILE = RUNS_FOLDER / "host.1.jsonl"
NO_SUCH_PID = 2**22 + 1  # above Linux's largest process ID


def run_started(pid: int) -> RunStarted:
    return RunStarted(time_s=0, host=socket.gethostname(), pid=pid)


@pytest.fixture
def folder(tmp_path):
    """A run that began 100 s ago: one step done, one running, one failed."""
    (tmp_path / "train.log").write_text("step 10 of 90\nstep 20 of 90, about 700 s left\n")
    (tmp_path / "cubes.log").write_text("series 1\nerror: the disk filled up.\nwarning: at exit\n")
    append(
        tmp_path,
        run_started(os.getpid()),
        JobsCounted(num_jobs={"list_series": 1, "make_samples": 2, "train_model": 2, "all": 1}),
        JobStarted(time_s=0, job_id=1, rule="list_series"),
        JobEnded(job_id=1, state="done"),
        JobStarted(
            time_s=60,
            job_id=2,
            rule="make_samples",
            wildcards={"shard": "shard00"},
            log="cubes.log",
        ),
        JobEnded(job_id=2, state="failed"),
        JobStarted(
            time_s=90, job_id=3, rule="train_model", wildcards={"run": "unet_0"}, log="train.log"
        ),
    )
    return tmp_path


def append(folder, *events):
    """Add events to the log of the run in a folder."""
    (folder / EVENTS_FILE).parent.mkdir(parents=True, exist_ok=True)
    with open(folder / EVENTS_FILE, "a") as stream:
        stream.writelines(f"{event.model_dump_json()}\n" for event in events)


def read(folder) -> RunStatus:
    """Return the status of the run in a folder."""
    run = RunStatus(folder, folder / EVENTS_FILE)
    run.update()
    return run


def test_the_status_lists_running_waiting_and_failed_jobs(folder):
    run = read(folder)
    # The training's own estimate, 700 s, is about 12 min.
    assert status_lines(run) == [
        "1 of 6 steps done, at least 12 min left",
        "running:",
        "  train_model unet_0",
        "    step 20 of 90, about 700 s left",
        "waiting: all 1, make_samples 1, train_model 1",
        f"failed: make_samples shard00 ({folder / 'cubes.log'})",
        "error: the disk filled up.",
    ]


def test_without_a_terminal_a_long_job_is_shown_once_a_minute(folder, monkeypatch, capsys):
    run, display = read(folder), LogProgress()
    display.show(run)
    capsys.readouterr()
    started_s = time.time()
    for passed_s in (30, 61, 90):
        monkeypatch.setattr(time, "time", lambda passed_s=passed_s: started_s + passed_s)
        display.show(run)
    (line,) = capsys.readouterr().out.splitlines()
    assert line.endswith("train_model (step 20 of 90, about 700 s left)")


def test_a_job_that_is_nearly_done_gives_no_time_for_the_run(folder):
    (folder / "train.log").write_text("step 89 of 90, about 5 s left\n")
    assert read(folder).progress_line() == "1 of 6 steps done"


@pytest.mark.parametrize("is_retry", [False, True])
def test_a_job_in_a_clusters_queue_is_waiting_and_announces_no_time(folder, is_retry):
    """It was submitted at second 90. It has no log yet, or that of its last attempt."""
    if is_retry:
        os.utime(folder / "train.log", (80, 80))
    else:
        (folder / "train.log").unlink()
    run = read(folder)
    assert run.progress_line() == "1 of 6 steps done"
    assert status_lines(run)[1] == "waiting: all 1, make_samples 1, train_model 2"


def test_a_restarted_job_counts_as_running_and_no_longer_as_failed(folder):
    run = read(folder)
    assert len(run.jobs_in("failed")) == 1
    append(folder, JobStarted(time_s=99, job_id=2, rule="make_samples"))
    run.update()
    assert len(run.jobs_in("running")) == 2
    assert run.jobs_in("failed") == []


def test_a_partly_written_event_is_read_only_once_it_is_complete(folder):
    run = read(folder)
    line = JobEnded(job_id=3, state="done").model_dump_json()
    with open(folder / EVENTS_FILE, "a") as stream:
        stream.write(line[:20])
        stream.flush()
        run.update()
        assert len(run.jobs_in("done")) == 1
        stream.write(f"{line[20:]}\n")
    run.update()
    assert len(run.jobs_in("done")) == 2


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.4, "0 s"), (89, "89 s"), (91, "2 min"), (5399, "90 min"), (7300, "2 h")],
)
def test_a_duration_is_rounded_to_seconds_minutes_or_hours(seconds, text):
    assert format_duration(seconds) == text


def test_a_killed_run_and_an_ended_one_are_announced(folder, capsys):
    status(folder=folder)
    assert "the run" not in capsys.readouterr().out
    # A run whose process is gone, and that has no event for its end, counts as killed.
    append(folder, run_started(NO_SUCH_PID))
    status(folder=folder)
    start = "the run was killed; run again to continue\n1 of 6 steps done\nwaiting"
    assert capsys.readouterr().out.startswith(start)
    append(folder, RunEnded())
    status(folder=folder)
    assert capsys.readouterr().out.startswith("the run has ended\n")


def test_the_status_without_a_run_is_an_input_error(tmp_path):
    with pytest.raises(InputError, match="no run was ever started"):
        status(folder=tmp_path)


def test_an_earlier_run_is_not_shown_for_one_without_the_logger(folder):
    os.utime(folder / EVENTS_FILE, (0, 0))
    (folder / RUNS_FOLDER / "another.1.jsonl").touch()
    with pytest.raises(InputError, match="--logger quorum"):
        status(folder=folder)


def test_only_this_folders_jobs_in_slurms_queue_are_counted():
    queue = {"16": QueuedJob("RUNNING", Path("/x")), "17": QueuedJob("PENDING", Path("/x"))}
    queue["18"] = QueuedJob("PENDING", Path("/other"))
    assert cluster_lines(Path("/x"), queue) == ["in SLURM's queue: 1 of 2 submitted jobs"]


def test_the_progress_shows_no_line_of_source_code(tmp_path):
    warning = warnings.formatwarning("old indexing", UserWarning, "monai.py", 9, "x = y[slices]")
    log = tmp_path / "job.log"
    log.write_text(f"samples: 1 of 2\n{warning}")
    job = StartedJob("explain_predictions", "unet", log, started_s=0)
    assert job.last_log_line() == "samples: 1 of 2"
    assert job.log_tail()[-1] == "x = y[slices]", "a failure still quotes the log's real end"
