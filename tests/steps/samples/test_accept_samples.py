"""accept_samples: a one-line error and exit status 1 if a check failed."""

import subprocess
import sys

import pytest

from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from scripts.samples.accept_samples import accept_samples


def write_checks(folder, outcomes):
    """Write a table `checks` with a check per boolean in `outcomes`; return its path."""
    rows = [
        {"check": f"check {number}", "scope": "shard00", "is_passed": is_passed, "value": 0.5}
        for number, is_passed in enumerate(outcomes)
    ]
    write_table(rows, folder / "checks.csv", "checks")
    return folder / "checks.csv"


def accept(folder):
    accept_samples(checks=folder / "checks.csv", out_accepted=folder / "accepted.csv")


def test_all_checks_are_copied_to_the_output_if_all_passed(tmp_path):
    write_checks(tmp_path, [True, True])
    accept(tmp_path)
    assert len(read_table(tmp_path / "accepted.csv", "checks")) == 2


def test_the_error_names_the_failed_checks_and_their_table(tmp_path):
    path = write_checks(tmp_path, [True, False, False, False, False])
    with pytest.raises(InputError) as error:
        accept(tmp_path)
    text = str(error.value)
    assert "4 of 5 data checks failed" in text
    assert "check 1 (shard00), check 2 (shard00), check 3 (shard00) and 1 more" in text
    assert str(path) in text
    assert not (tmp_path / "accepted.csv").exists()
    assert path.exists()


def test_an_empty_table_of_checks_is_refused(tmp_path):
    write_checks(tmp_path, [])
    with pytest.raises(InputError, match="0 of 0"):
        accept(tmp_path)


def test_the_script_exits_with_status_1_and_a_one_line_error(tmp_path, root):
    checks = write_checks(tmp_path, [False])
    flags = ["--checks", checks, "--out-accepted", tmp_path / "accepted.csv"]
    command = [sys.executable, str(root / "scripts/samples/accept_samples.py"), *flags]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 1
    assert done.stderr.startswith("error: 1 of 1 data checks failed: check 0 (shard00)")
    assert len(done.stderr.strip().splitlines()) == 1
