"""What a run's record says: its inputs, its hardware, and the state of the code."""

import subprocess
import sys

import pytest
import yaml
from model_factory import QUICK
from needs import ROOT

from quorum.core.files import sha256_file
from quorum.learning.training.monitoring import git_state
from quorum.learning.training.records import GitState, load_record


@pytest.fixture(scope="module")
def record_path(cohort, tmp_path_factory):
    """The record of a run of one step."""
    out = tmp_path_factory.mktemp("recorded")
    experiment = cohort.write_experiment("recorded", max_steps=1, **QUICK)
    content = yaml.safe_load(experiment.read_text()) | {"changes": {"max_steps": 1}}
    experiment.write_text(yaml.safe_dump(content))
    cohort.train(experiment, out)
    return out / "record.json"


def test_the_record_holds_the_experiments_changes_and_the_calibration(record_path):
    record = load_record(record_path)
    assert record.run.experiment.changes == {"max_steps": 1}
    assert record.calibration.details["plain"]
    assert record.calibration.details["flipped"]


def test_the_record_holds_the_runs_time_and_hardware(record_path):
    record = load_record(record_path)
    assert record.training.training_s > 0
    assert record.total_duration_s == record.duration_s, "the run had a single session"
    assert record.training.num_gpus == 0
    assert record.hardware.gpu_peak_memory_mb is None
    assert record.hardware.peak_memory_children_mb >= 0  # it is 0 without child processes


def test_the_record_names_the_split_and_the_cubes(cohort, record_path):
    digests = load_record(record_path).made_by["input_sha256"]
    assert digests["splits:splits.csv"] == sha256_file(cohort.splits)
    assert digests["shards:shard00.h5"] == sha256_file(cohort.shards[0])
    assert digests["shards:shard01.h5"] == sha256_file(cohort.shards[1])


def test_a_record_is_read_without_torch(record_path):
    code = (
        "import sys; from quorum.learning.training.records import load_record; "
        "load_record(sys.argv[1]); sys.exit('torch' in sys.modules)"
    )
    subprocess.run([sys.executable, "-c", code, record_path], cwd=ROOT / "scripts", check=True)


def test_git_tells_the_commit_and_whether_files_differ(tmp_path):
    def git(*arguments):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *identity, *arguments], cwd=tmp_path, text=True)

    assert git_state(tmp_path) is None
    git("init", "-q")
    (tmp_path / "file").write_text("one\n")
    (tmp_path / "results").mkdir()
    (tmp_path / "results/scores.csv").touch()
    git("add", ".")
    git("commit", "-q", "-m", "one")
    commit = git("rev-parse", "HEAD").strip()
    (tmp_path / "results/scores.csv").unlink()
    assert git_state(tmp_path) == GitState(commit=commit, is_changed=False)
    (tmp_path / "file").write_text("two\n")
    assert git_state(tmp_path) == GitState(commit=commit, is_changed=True)
