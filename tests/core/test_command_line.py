"""What all steps share: flags, exit statuses, logs and provenance."""

import json
import logging
import os
import shlex
import signal
import subprocess
import sys
from pathlib import Path

from quorum.core.command_line import as_command, call_with_flags, parse_flags

import pytest
from needs import require_dev_full

from quorum import __version__
from quorum.config.cohort import SplitConfig
from quorum.core import logs
from quorum.core.errors import InputError, Preempted
from quorum.core.provenance import Provenance, current_provenance, step

START_OF_SHA256_OF_ABC = "ba7816bf8f01cfea"


@step
def describe(*, tables: list[Path], out_table: Path, config: SplitConfig) -> Provenance:
    """Return the provenance of this call."""
    return current_provenance()


def test_an_input_error_becomes_one_sentence_and_status_1(capsys):
    with pytest.raises(SystemExit) as stop, as_command():
        raise InputError("the file a.csv is empty", "rows", "make it again")
    assert stop.value.code == 1
    assert capsys.readouterr().err == (
        "error: the file a.csv is empty; expected rows; to fix it, make it again.\n"
    )


def test_a_preempted_job_asks_to_be_run_again():
    with pytest.raises(SystemExit) as stop, as_command():
        raise Preempted
    assert stop.value.code == 75  # EX_TEMPFAIL of sysexits.h: "try again"


def test_another_exception_is_not_hidden():
    with pytest.raises(ZeroDivisionError), as_command():
        _ = 1 / 0


@pytest.mark.parametrize("unbuffered", ["", "1"])
@pytest.mark.parametrize(
    ("shell_line", "statement", "message", "exit_status"),
    [
        (
            "$SCRIPT",
            "signal.raise_signal(signal.SIGINT)",
            "interrupted; run again to continue",
            128 + signal.SIGINT,
        ),
        ("$SCRIPT >&-", "signal.raise_signal(signal.SIGINT)", "interrupted", 128 + signal.SIGINT),
        ("$SCRIPT > /dev/full", "print('x' * 99)", "error: the disk filled up", 1),
        (
            "$SCRIPT | head -1; exit ${PIPESTATUS[0]}",
            "print('x\\n' * 99999)",
            "",
            128 + signal.SIGPIPE,
        ),
    ],
)
def test_ctrl_c_a_full_disk_or_a_closed_pipe_prints_at_most_one_line(
    root, shell_line, statement, message, exit_status, unbuffered
):
    """By the shell's convention, the exit status after a signal is 128 plus its number."""
    if "/dev/full" in shell_line:
        require_dev_full()
    program = "import signal\nfrom quorum.core.command_line import as_command\n"
    program += f"with as_command():\n {statement}"
    script = shlex.join([sys.executable, "-c", program])
    result = subprocess.run(
        ["bash", "-c", shell_line.replace("$SCRIPT", script)],
        capture_output=True,
        text=True,
        env={**os.environ, "PYTHONPATH": str(root / "scripts"), "PYTHONUNBUFFERED": unbuffered},
        check=False,
    )
    assert result.returncode == exit_status, result.stderr
    assert result.stderr.startswith(message)
    assert result.stderr.count("\n") == len(message.splitlines())


def test_the_fields_of_settings_are_flags_with_their_defaults():
    arguments = parse_flags(describe, ["--tables", "a", "b", "--out-table", "c", "--num-folds", 3])
    assert arguments == {
        "tables": [Path("a"), Path("b")],
        "out_table": Path("c"),
        "config": SplitConfig(num_folds=3),
    }


def test_a_flag_outside_its_limits_is_one_sentence():
    with pytest.raises(InputError, match=r"0 at num_folds.*; expected number of folds"):
        call_with_flags(describe, ["--tables", "--out-table", "c", "--num-folds", 0])


def test_a_flag_may_not_be_shortened():
    with pytest.raises(SystemExit):
        call_with_flags(describe, ["--tables", "--out", "c"])  # short for --out-table


def test_unknown_flags_can_be_passed_on_as_they_are():
    def launch(*, wait_s: float = 1.0, others: tuple[str, ...] = ()) -> None:
        """Start another program."""

    flags = ["--config", "a_b=1", "--wait-s", "3", "-n", "--", "all"]
    arguments = parse_flags(launch, flags, unknown_to="others")
    assert arguments == {"wait_s": 3, "others": ["--config", "a_b=1", "-n", "--", "all"]}


def test_dropped_items_are_logged_with_their_reason(caplog):
    caplog.set_level(logging.INFO)
    logs.log_counts("nodules", came_in=5, dropped={"too thick": 2}, went_out=3)
    assert "nodules: 2 dropped: too thick" in caplog.text


def test_counts_that_do_not_add_up_are_refused():
    with pytest.raises(RuntimeError, match="don't add up"):
        logs.log_counts("nodules", came_in=5, dropped={"too thick": 1}, went_out=3)


def test_progress_yields_everything_and_tells_what_is_left(monkeypatch, caplog):
    caplog.set_level(logging.INFO)
    elapsed_s = [0]
    monkeypatch.setattr("tqdm.std.time", lambda: sum(elapsed_s))
    # The slow first item doesn't count, and a line is due every 10 s.
    for duration_s in logs.progress([90, 6, 6, 6, 6], "cubes"):
        elapsed_s.append(duration_s)
    assert sum(elapsed_s) == 114
    assert caplog.messages == [
        "cubes: 3 of 5 done, about 12 s left",
        "cubes: 5 of 5 done, about 0 s left",
    ]


@pytest.fixture
def table(tmp_path) -> Path:
    """An input file, in.csv, with the content "abc"."""
    path = tmp_path / "in.csv"
    path.write_bytes(b"abc")
    return path


def test_provenance_records_the_step_its_settings_inputs_and_version_as_json(table, tmp_path):
    made_by = describe(tables=[table], out_table=tmp_path / "x", config=SplitConfig(seed=3))
    assert made_by["script"] == "describe"
    assert made_by["flags"] == SplitConfig(seed=3).to_dict()
    assert made_by["input_sha256"]["tables:in.csv"].startswith(START_OF_SHA256_OF_ABC)
    assert made_by["versions"]["quorum"] == __version__
    assert json.loads(json.dumps(made_by)) == made_by


def test_provenance_depends_on_the_settings_but_not_on_the_output_path(table, tmp_path):
    made_by = describe(tables=[table], out_table=tmp_path / "x", config=SplitConfig(seed=3))
    other_output = describe(tables=[table], out_table=tmp_path / "y", config=SplitConfig(seed=3))
    other_seed = describe(tables=[table], out_table=tmp_path / "x", config=SplitConfig(seed=4))
    assert other_output == made_by
    assert other_seed["config_digest"] != made_by["config_digest"]


def test_provenance_is_empty_once_the_step_has_returned(table, tmp_path):
    describe(tables=[table], out_table=tmp_path / "x", config=SplitConfig())
    assert current_provenance() == {}


def test_inputs_of_the_same_name_are_all_kept(tmp_path):
    tables = [tmp_path / fold / "scores.csv" for fold in ("fold0", "fold1")]
    for table in tables:
        table.parent.mkdir()
        table.write_text(table.parent.name)
    made_by = describe(tables=tables, out_table=tmp_path / "x", config=SplitConfig())
    assert len(made_by["input_sha256"]) == 2
