"""What a run's record says: its inputs, its energy, its hardware, and the state of the code."""

import subprocess
import sys

import pytest
import torch
import yaml
from needs import ROOT
from terminations import sigterm_in_validation

from quorum.core.errors import Preempted
from quorum.core.files import sha256_file
from quorum.training import loop
from quorum.training.checkpoints import save_checkpoint
from quorum.training.monitoring import EnergyMeter, git_state
from quorum.training.records import GitState, load_record


@pytest.fixture(scope="module")
def record_path(cohort, tmp_path_factory):
    """The record of a run of one step."""
    out = tmp_path_factory.mktemp("recorded")
    experiment = cohort.write_experiment("recorded", max_steps=1)
    content = yaml.safe_load(experiment.read_text()) | {"changes": {"max_steps": 1}}
    experiment.write_text(yaml.safe_dump(content))
    cohort.train(experiment, out)
    return out / "record.json"


def test_the_record_holds_the_experiments_changes_and_the_calibration(record_path):
    record = load_record(record_path)
    assert record.run.experiment.changes == {"max_steps": 1}
    assert record.calibration.details["plain"]
    assert record.calibration.details["flipped"]


def test_the_record_holds_the_runs_time_hardware_and_energy(record_path):
    record = load_record(record_path)
    assert record.training.training_s > 0
    assert record.total_duration_s == record.duration_s, "the run had a single session"
    assert record.training.num_gpus == int(torch.cuda.is_available())
    assert (record.hardware.gpu_peak_memory_mb is None) == (record.training.num_gpus == 0)
    assert record.hardware.peak_memory_children_mb >= 0  # it is 0 without child processes
    # Without counters the energy is null, so only its key is certain.
    assert '"energy_j"' in record_path.read_text()


def test_the_record_names_the_split_and_the_cubes(cohort, record_path):
    digests = load_record(record_path).made_by["input_sha256"]
    assert digests["splits:splits.csv"] == sha256_file(cohort.splits)
    assert digests["shards:shard00.h5"] == sha256_file(cohort.shards[0])
    assert digests["shards:shard01.h5"] == sha256_file(cohort.shards[1])


def test_a_record_is_read_without_torch(record_path):
    code = (
        "import sys; from quorum.training.records import load_record; "
        "load_record(sys.argv[1]); sys.exit('torch' in sys.modules)"
    )
    subprocess.run([sys.executable, "-c", code, record_path], cwd=ROOT / "scripts", check=True)


def write_counter(powercap, name: str, energy_uj: int) -> None:
    """Write one of RAPL's counters, which wraps around at 10 J."""
    (powercap / name).mkdir(exist_ok=True)
    (powercap / name / "energy_uj").write_text(f"{energy_uj}\n")
    (powercap / name / "max_energy_range_uj").write_text("10000000\n")


def test_energy_is_what_the_counters_moved_and_none_without_them(tmp_path):
    assert EnergyMeter("cpu", tmp_path).spent_j() is None
    for name in ("intel-rapl:0", "intel-rapl:1", "intel-rapl:0:0"):
        write_counter(tmp_path, name, 4_000_000)
    meter = EnergyMeter("cpu", tmp_path)
    write_counter(tmp_path, "intel-rapl:0", 6_500_000)
    write_counter(tmp_path, "intel-rapl:1", 1_000_000)  # it wrapped around
    write_counter(tmp_path, "intel-rapl:0:0", 6_000_000)  # a part of the first package
    assert meter.spent_j() == pytest.approx((6.5 - 4) + (10 - 4 + 1))
    assert meter.spent_j() == 0, "each reading counts from the one before"


def test_energy_of_all_sessions_is_added_up(cohort, tmp_path, monkeypatch):
    class SteadyMeter:
        def __init__(self, device):
            assert device == ("cuda" if torch.cuda.is_available() else "cpu")

        def spent_j(self):
            return 3.0

    saved_j = []

    def note_and_save(folder, step, checkpoint):
        saved_j.append(checkpoint["state"]["energy_j"])
        save_checkpoint(folder, step, checkpoint)

    monkeypatch.setattr(loop, "EnergyMeter", SteadyMeter)
    monkeypatch.setattr(loop, "save_checkpoint", note_and_save)
    experiment = cohort.write_experiment()
    with sigterm_in_validation(1), pytest.raises(Preempted):
        cohort.train(experiment, tmp_path)
    num_in_first_job = len(saved_j)
    cohort.train(experiment, tmp_path)
    assert len(saved_j) > num_in_first_job > 0
    # Each checkpoint adds one reading of 3 J, and the resumed job goes on counting.
    assert saved_j == [3.0 * (number + 1) for number in range(len(saved_j))]
    assert load_record(tmp_path / "record.json").training.energy_j == saved_j[-1]


def test_git_tells_the_commit_and_whether_files_differ(tmp_path):
    def git(*arguments):
        identity = ["-c", "user.name=Test", "-c", "user.email=test@example.org"]
        return subprocess.check_output(["git", *identity, *arguments], cwd=tmp_path, text=True)

    assert git_state(tmp_path) is None
    git("init", "-q")
    (tmp_path / "file").write_text("one\n")
    git("add", "file")
    git("commit", "-q", "-m", "one")
    commit = git("rev-parse", "HEAD").strip()
    assert git_state(tmp_path) == GitState(commit=commit, is_changed=False)
    (tmp_path / "file").write_text("two\n")
    assert git_state(tmp_path) == GitState(commit=commit, is_changed=True)
