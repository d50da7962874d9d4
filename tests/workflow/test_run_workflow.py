"""`make run` after a crash, during another run, and twice: real processes on a small DAG."""

import contextlib
import fcntl
import os
import pty
import re
import shutil
import signal
import subprocess
import sys
import termios
import time
from pathlib import Path

import psutil
import pytest
from workflow_copy import copy_project, environment_of, quorum, snakemake

from quorum.core.cpus import num_allotted_cpus
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.console import outcome_lines
from quorum.jobs.display import error_lines
from quorum.jobs.locks import Run, active_runs, leftover_jobs
from quorum.jobs.snakemake_internals import has_locks
from quorum.jobs.status import RunStatus

# Two steps; the second waits for a file, so that a test can stop during it. With the rule `all`,
# Snakemake counts three.
SNAKEFILE = """\
import sys
sys.path.insert(0, "scripts")
from pathlib import Path
from quorum.jobs.hooks import end_on_sigterm
from quorum.jobs.locks import register_run


onstart:
    register_run([Path("other" if "pathvars" in config else "results")])
    end_on_sigterm()


rule all:
    input:
        "results/write_report/index.html",


rule first:
    output:
        "results/first.txt",
    shell:
        "echo first > {output}"


rule second:
    input:
        "results/first.txt",
    output:
        "results/write_report/index.html",
    log:
        "results/second.log",
    shell:
        "python scripts/step.py {output} > {log} 2>&1"


rule other_study:
    output:
        touch("other/done"),
"""
OTHER_STUDY = ("other_study", "--config", "pathvars={results: other}")
TRAIN = [sys.executable, "-m", "quorum", "train", "--cores", "1"]
STEP = """\
import pathlib, sys, time
out = pathlib.Path(sys.argv[1])
out.write_text("half")
with open("starts.txt", "a") as stream:
    stream.write("start\\n")
while not pathlib.Path("go").exists():
    time.sleep(0.05)
out.write_text("whole")
"""


@pytest.fixture
def folder(tmp_path):
    """A project of two steps with this project's `quorum train`; leftover processes are ended.

    The second step doesn't finish until a test makes the file `go` in this folder.
    """
    copy_project(tmp_path)
    (tmp_path / "scripts" / "step.py").write_text(STEP)
    (tmp_path / "Snakefile").write_text(SNAKEFILE)
    yield tmp_path
    for process in psutil.process_iter(["cwd"]):
        if process.info["cwd"] == str(tmp_path) and process.pid != os.getpid():
            with contextlib.suppress(psutil.Error):
                process.kill()


def live_runs(folder) -> list[psutil.Process]:
    """Return the Snakemake processes working in a folder."""
    return [psutil.Process(run.pid) for run in active_runs(folder)]


def start(folder, *flags) -> subprocess.Popen:
    """Start `quorum train` in the background, in its own session."""
    return subprocess.Popen(
        [*TRAIN, *flags],
        cwd=folder,
        env=environment_of({"PYTHONPATH": "scripts", "TERM": "xterm"}),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )


def train(folder, *flags):
    """Run `quorum train` until it ends."""
    return quorum(folder, "train", "--cores", "1", *flags)


def wait_until(condition, event: str, timeout_s: float = 120):
    """Wait until `condition()` holds; the timeout only matters if a test is broken."""
    deadline_s = time.monotonic() + timeout_s
    while time.monotonic() < deadline_s:
        if condition():
            return
        time.sleep(0.05)
    pytest.fail(f"waited in vain for: {event}")


def num_starts(folder) -> int:
    """Return how often the second step was started."""
    path = folder / "starts.txt"
    return len(path.read_text().splitlines()) if path.exists() else 0


def kill_in_the_middle(folder, *, job_too: bool):
    """Start a run, wait for its second step, and kill it with SIGKILL.

    With `job_too`, the step's job is killed as well. Otherwise it is left running.
    """
    starter = start(folder)
    wait_until(lambda: num_starts(folder) == 1, "the second step")
    for process in live_runs(folder):
        process.kill()
    starter.kill()
    starter.wait()
    wait_until(lambda: not live_runs(folder), "the run's end")
    if job_too:
        for process in leftover_jobs(folder):
            process.kill()
        wait_until(lambda: not leftover_jobs(folder), "the job's end")


def test_a_run_prints_the_reports_path_and_a_second_one_does_nothing(folder):
    (folder / "go").touch()
    first = train(folder)
    assert first.returncode == 0, first.stdout
    page = folder / "results" / "write_report" / "index.html"
    lines = first.stdout.splitlines()
    assert len(lines) == 5, "one per rule, one for the whole run, and two for the report"
    assert re.fullmatch(r"\d of 3 steps done: second", lines[1])
    assert lines[-2].startswith(f"to share: {page.parent} ")
    assert lines[-1] == f"report: {page}"
    before = page.stat().st_mtime_ns
    second = train(folder)
    assert second.returncode == 0, second.stdout
    assert "Nothing to be done" in second.stdout
    assert "from an earlier run" in second.stdout
    assert second.stdout.splitlines()[-1] == f"report: {page}"
    assert page.stat().st_mtime_ns == before
    assert num_starts(folder) == 1


@pytest.mark.slow
def test_a_run_after_a_crash_goes_on(folder):
    kill_in_the_middle(folder, job_too=True)
    assert has_locks(folder)
    first = (folder / "results" / "first.txt").stat().st_mtime_ns
    (folder / "go").touch()
    result = train(folder)
    assert result.returncode == 0, result.stdout
    assert (folder / "results" / "write_report" / "index.html").read_text() == "whole"
    assert (folder / "results" / "first.txt").stat().st_mtime_ns == first
    assert num_starts(folder) == 2


@pytest.mark.release
def test_a_job_left_behind_is_waited_for_and_its_output_made_again(folder):
    kill_in_the_middle(folder, job_too=False)
    assert leftover_jobs(folder)
    starter = start(folder)
    assert any("waiting for a job left behind" in line for line in starter.stdout)
    time.sleep(1.5)  # time in which the new run could wrongly start the step
    assert starter.poll() is None
    assert num_starts(folder) == 1, "nothing may start beside a job that still writes"
    (folder / "go").touch()
    output, _ = starter.communicate()
    assert starter.returncode == 0, output
    assert num_starts(folder) == 2
    assert (folder / "results" / "write_report" / "index.html").read_text() == "whole"


@pytest.mark.release
def test_a_leftover_job_that_does_not_end_is_an_error_that_says_how_to_kill_it(folder):
    kill_in_the_middle(folder, job_too=False)
    pids = " ".join(str(job.pid) for job in leftover_jobs(folder))
    result = train(folder, "--wait-s", "0.2")
    assert result.returncode == 1
    assert f"error: a job of an earlier run is still writing in {folder}" in result.stdout
    assert f"kill {pids}" in result.stdout
    assert num_starts(folder) == 1


@pytest.mark.slow
def test_a_second_run_is_refused_and_leaves_the_active_one_alone(folder):
    starter = start(folder)
    wait_until(lambda: num_starts(folder) == 1, "the second step")
    result = train(folder)
    assert result.returncode == 1
    assert "error: another run writes to results" in result.stdout
    by_hand = snakemake(folder, "--cores", "1", "--rerun-incomplete")
    assert "Directory cannot be locked" in by_hand.stdout
    assert has_locks(folder)
    assert (folder / "results" / "write_report" / "index.html").read_text() == "half"
    (folder / "go").touch()
    output, _ = starter.communicate()
    assert starter.returncode == 0, output
    assert num_starts(folder) == 1


@pytest.mark.slow
def test_another_study_runs_beside_the_first_which_stays_protected(folder):
    starter = start(folder)
    wait_until(lambda: num_starts(folder) == 1, "the second step")
    result = train(folder, *OTHER_STUDY)
    assert result.returncode == 0, result.stdout
    assert (folder / "other/done").is_file()
    assert "1 of 3 steps done" in quorum(folder, "status").stdout
    # As it ended, the other study's Snakemake may have removed all locks.
    assert snakemake(folder, "--cores", "1", "--rerun-incomplete").returncode
    (folder / "go").touch()
    assert starter.wait() == 0
    assert num_starts(folder) == 1


@pytest.mark.slow
def test_a_stale_lock_is_not_freed_while_another_run_is_at_work(folder):
    kill_in_the_middle(folder, job_too=True)
    elsewhere = Run(host="another", pid=1, folder=folder)
    (folder / ".snakemake/runs/another.1.json").write_text(elsewhere.model_dump_json())
    assert train(folder).stdout.startswith("error: another run has locked")
    assert "another run is active" in train(folder, "--unlock").stdout
    assert has_locks(folder)


@pytest.mark.release
def test_a_snakemake_started_by_hand_blocks_a_second_run_and_is_shown_by_status(folder):
    with open(folder / "output.txt", "w") as stream:
        by_hand = subprocess.Popen(
            [
                sys.executable,
                "-m",
                "snakemake",
                "--cores",
                "1",
                "--quiet=rules",
                "--logger",
                "quorum",
            ],
            cwd=folder,
            env=environment_of({"PYTHONPATH": "scripts", "TERM": "xterm"}),
            stdout=stream,
            stderr=stream,
        )
        wait_until(lambda: num_starts(folder) == 1, "the second step")
        result = train(folder)
        assert result.returncode == 1
        assert f"error: another run writes to results (process {by_hand.pid} " in result.stdout
        status = quorum(folder, "status").stdout.splitlines()
        assert status[0].startswith("1 of 3 steps done")
        # The running job, and one waiting job of the rule `all`.
        assert status[2:] == ["  second", "waiting: all 1"]
        (folder / "go").touch()
        assert by_hand.wait() == 0


# A handler of Snakemake's log that ends the run's process group while Snakemake holds a lock.
ENDING = """
import logging, os, signal


class Ending(logging.Handler):
    def emit(self, record):
        if getattr(record, "event", None) == "job_finished" and not os.path.exists("go"):
            os.killpg(0, signal.SIGTERM)


logging.getLogger("snakemake.logging").addHandler(Ending())
"""


@pytest.mark.parametrize("is_group", [True, False])
@pytest.mark.release
def test_sigterm_ends_a_run_with_its_jobs_and_the_next_one_goes_on(folder, is_group):
    """With `is_group`, `ENDING` signals the process group; otherwise only `quorum` gets it."""
    if is_group:
        (folder / "Snakefile").write_text(SNAKEFILE + ENDING)
    starter = start(folder)
    if not is_group:
        wait_until(lambda: num_starts(folder) == 1, "the second step")
        starter.terminate()
    output, _ = starter.communicate(timeout=60)
    assert starter.returncode == 143, output  # 128 + SIGTERM
    assert output.splitlines()[-1] == "interrupted; run again to continue"
    wait_until(lambda: not live_runs(folder) and not leftover_jobs(folder), "the end")
    assert not has_locks(folder)
    assert not (folder / "results" / ".lock").exists()
    (folder / "go").touch()
    assert train(folder).returncode == 0
    assert (folder / "results" / "write_report" / "index.html").read_text() == "whole"


@pytest.mark.release
def test_two_clones_dont_write_to_one_results_folder(folder, tmp_path_factory):
    clone = tmp_path_factory.mktemp("clone") / "here"
    shutil.copytree(folder, clone)
    starter = start(folder)
    wait_until(lambda: num_starts(folder) == 1, "the second step")
    (clone / "results").symlink_to(folder / "results")
    result = train(clone, "--forceall")
    assert result.returncode == 1
    assert re.search(f"another run writes to results .*, in {folder}", result.stdout)
    (folder / "go").touch()
    assert starter.wait() == 0


@pytest.mark.parametrize("flags", [["--studdy", "lidc"], ["--configfile"]])
def test_a_wrong_flag_is_a_one_line_error(folder, flags):
    result = train(folder, *flags)
    assert result.returncode
    (line,) = result.stdout.splitlines()
    assert line.startswith("error: the flags are wrong")
    assert flags[0] in line


def test_a_jobs_warnings_reach_the_console_once_and_its_other_lines_do_not(folder):
    (folder / "go").touch()
    (folder / "scripts" / "step.py").write_text(STEP + "print(2 * 'warning: odd\\nchatter\\n')")
    printed = train(folder).stdout
    assert printed.count("warning: odd") == 1
    assert "chatter" not in printed


def test_the_error_of_a_failed_step_is_the_last_line(folder):
    (folder / "scripts" / "step.py").write_text("raise SystemExit('error: no such key.')\n")
    result = train(folder)
    assert result.returncode == 1
    assert result.stdout.splitlines()[-2:] == [
        "failed: second (results/second.log)",
        "error: no such key.",
    ]
    assert "report: " not in result.stdout


@pytest.mark.slow
def test_a_step_that_crashes_names_its_log(folder):
    (folder / "scripts" / "step.py").write_text("{}['0']\n")
    last = train(folder).stdout.splitlines()[-1]
    assert last.startswith("error: second ended with \"KeyError: '0'\"; expected")
    assert last.endswith("results/second.log.")


@pytest.mark.slow
def test_a_step_ended_by_sigkill_is_reported_as_perhaps_out_of_memory(folder):
    (folder / "scripts" / "step.py").write_text("import os\nos.kill(os.getpid(), 9)\n")
    assert "ran out of memory" in train(folder).stdout.splitlines()[-1]


@pytest.mark.slow
def test_the_error_of_the_configuration_is_the_last_line(folder):
    (folder / "Snakefile").write_text("import sys\nsys.exit('error: an unknown key.')\n")
    assert train(folder).stdout == "error: an unknown key.\n"


def attach_terminal():
    """Start a session with the terminal as standard input, which its Ctrl-C reaches.

    If the tests run in the background, interrupts are ignored, and children inherit that.
    """
    os.setsid()
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)
    signal.signal(signal.SIGINT, signal.SIG_DFL)


@pytest.mark.release
def test_in_a_terminal_progress_is_redrawn_and_ctrl_c_ends_a_run_that_can_be_continued(folder):
    terminal, child_terminal = pty.openpty()
    starter = subprocess.Popen(
        TRAIN,
        cwd=folder,
        env=environment_of({"PYTHONPATH": "scripts", "TERM": "xterm"}),
        stdin=child_terminal,
        stdout=child_terminal,
        stderr=child_terminal,
        preexec_fn=attach_terminal,
    )
    os.close(child_terminal)
    wait_until(lambda: num_starts(folder) == 1, "the second step")
    time.sleep(1.5)  # time for the progress to be redrawn
    os.write(terminal, b"\x03")  # Ctrl-C
    shown = b""
    with contextlib.suppress(OSError):  # reading returns this once the other side has closed
        while part := os.read(terminal, 4096):
            shown += part
    assert starter.wait() == 130  # 128 + SIGINT
    text = shown.decode()
    assert "1 of 3 steps done" in text
    assert "\x1b[1A\x1b[2K" in text, "the cursor goes up, and clears a line"
    assert text.splitlines()[-1] == "interrupted; run again to continue"
    assert "Traceback" not in text
    (folder / "go").touch()
    assert train(folder).returncode == 0
    assert num_starts(folder) == 2


def test_a_full_disk_is_a_one_line_error(tmp_path, monkeypatch):
    assert error_lines(RunStatus(tmp_path, Path("events")), 1, "Traceback\n") == ["Traceback"]
    full = shutil.disk_usage(tmp_path)._replace(free=0)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: full)
    (line,) = error_lines(RunStatus(tmp_path, Path("events")), 1, "Traceback\n")
    assert line.startswith("error: the disk filled up; expected")


def test_an_empty_results_folder_has_no_last_lines(tmp_path):
    assert outcome_lines(tmp_path) == []


def test_the_last_lines_say_how_many_cases_were_used_and_where_the_others_are(tmp_path):
    for name, count in (("samples", 312), ("dropped", 7)):
        (tmp_path / "check_samples").mkdir(exist_ok=True)
        # Each row spans two lines, so counting lines would give a wrong number.
        rows = ["sample_id,detail", *(f'a{k},"two\nlines"' for k in range(count))]
        (tmp_path / "check_samples" / f"{name}.csv").write_text("\n".join(rows) + "\n")
    table = tmp_path / "check_samples" / "dropped.csv"
    assert outcome_lines(tmp_path) == [
        f"312 of 319 cases used; 7 excluded, for the reasons in {table}"
    ]


@pytest.mark.parametrize(
    ("flags", "results"),
    [
        ([], "results"),
        (["-n", "--cores", "2"], "results"),
        (["--config", "pathvars={results: other}"], "other"),
        (["-C", "pathvars={results: /x/y}", "run_folds=[0]", "--cores", "2"], "/x/y"),
        (["--configfile", "own.yaml", "--cores", "1"], "mine"),
    ],
)
def test_the_results_folder_follows_the_config_flags(flags, results, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("own.yaml").write_text("pathvars: {results: mine}\n")
    assert SnakemakeCall.build(flags).load_study().config.pathvars.results == results


def test_cores_all_is_added_only_without_a_profile_or_executor():
    """`--cores all` would limit a whole cluster to this machine's cores."""
    assert SnakemakeCall.build(["--configfile", "x.yaml"]).cores_flags() == [
        "--cores",
        str(num_allotted_cpus()),
    ]
    for flags in (["--workflow-profile", "p"], ["--profile=p"], ["--executor", "slurm"]):
        assert SnakemakeCall.build(flags).cores_flags() == []


@pytest.mark.parametrize(
    ("shards", "used"),
    [
        ("shard00", "2 of 3 cases used"),
        ("shard00\nshard01", "2 of 3 cases used so far, in 1 of 2 shards"),
    ],
)
def test_a_run_that_ends_with_the_samples_also_says_what_was_left_out(tmp_path, shards, used):
    tables = {
        "plan_shards/shards.csv": f"shard\n{shards}\n",
        "list_samples/dropped.csv": "sample_id\n",
        "make_samples/shard00.samples.csv": "sample_id\na\nb\n",
        "make_samples/shard00.dropped.csv": "sample_id\nc\n",
    }
    for name, text in tables.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    dropped = tmp_path / "make_samples/shard00.dropped.csv"
    assert outcome_lines(tmp_path) == [f"{used}; 1 excluded, for the reasons in {dropped}"]


def test_a_run_that_only_lists_the_samples_says_what_was_left_out(tmp_path):
    dropped = tmp_path / "list_samples" / "dropped.csv"
    dropped.parent.mkdir()
    dropped.write_text("sample_id\na\n")
    assert outcome_lines(tmp_path) == [
        f"no samples have been made yet; 1 excluded, for the reasons in {dropped}"
    ]
