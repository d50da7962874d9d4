"""A run that is told to end, or killed, resumes exactly; and only from its own checkpoints."""

import os
import random
import shlex
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from quorum.core.command_line import EXIT_PREEMPTED

import h5py
import pandas as pd
import pytest
import torch
from model_factory import EVERY_AUGMENTATION, TINY, assert_same_run, history_of, weights_of
from needs import ROOT
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from terminations import sigterm_in_validation

from quorum.core.errors import InputError, Preempted
from quorum.learning.training import fit, loop, restoring, runs, state
from quorum.learning.training.checkpoints import list_checkpoints
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import load_record

pytestmark = pytest.mark.integration

NUM_KILLS = 8


def preempt(cohort, experiment: Path, out: Path, *, in_validation: int = 1) -> Path:
    """Train until a SIGTERM in the n-th validation; return the folder of the checkpoints."""
    with sigterm_in_validation(in_validation), pytest.raises(Preempted):
        cohort.train(experiment, out)
    return next((out / "checkpoints").iterdir())


def step_of(checkpoint: Path) -> int:
    prefix = checkpoint.name.partition("-")[0]
    return int(prefix.removeprefix("step"))


@pytest.mark.parametrize("number", [1, 2, 3])
def test_sigterm_within_a_validation(cohort, tmp_path, number):
    """The run saves the step of that validation, and resumes to the uninterrupted result."""
    experiment = cohort.write_experiment(validate_every_steps=2, patience_validations=5)
    cohort.train(experiment, tmp_path / "calm")
    folder = preempt(cohort, experiment, tmp_path / "ended", in_validation=number)
    newest = list_checkpoints(folder)[0]
    assert step_of(newest) == 2 * number
    cohort.train(experiment, tmp_path / "ended")
    assert_same_run(tmp_path / "calm", tmp_path / "ended")


def test_a_validation_that_is_repeated_on_resuming_can_stop_the_run_early(cohort, tmp_path):
    experiment = cohort.write_experiment(
        max_steps=50,
        validate_every_steps=2,
        patience_validations=1,
        optimizer={"learning_rate": 1e-12},
    )
    preempt(cohort, experiment, tmp_path, in_validation=2)
    cohort.train(experiment, tmp_path)
    # The interrupted validation after step 4 is repeated, finds no gain, and ends the run.
    assert len(history_of(tmp_path)) == 4


@pytest.mark.parametrize(
    ("owner", "name"),
    [(loop.TensorBoardWriter, "close"), (fit, "finish_training"), (runs, "git_state")],
)
def test_sigterm_after_the_last_step_repeats_no_step(cohort, tmp_path, monkeypatch, owner, name):
    experiment = cohort.write_experiment()
    cohort.train(experiment, tmp_path / "calm")
    with monkeypatch.context() as patch:
        patch.setattr(owner, name, lambda _: signal.raise_signal(signal.SIGTERM))
        with pytest.raises(Preempted):
            cohort.train(experiment, tmp_path / "ended")
    monkeypatch.delattr(loop.Trainer, "start_step")
    cohort.train(experiment, tmp_path / "ended")
    assert_same_run(tmp_path / "calm", tmp_path / "ended")


def test_the_held_out_dice_is_shown_selects_nothing_and_survives_sigterm(
    cohort, tmp_path, monkeypatch, caplog
):
    experiment = cohort.write_experiment(max_steps=6, has_validation_fold=False)
    unseen, shown, ended = (tmp_path / name for name in ("unseen", "shown", "ended"))
    cohort.train(experiment, unseen)
    monkeypatch.setattr(state, "PREVIEW_STEP", 2)
    caplog.set_level("INFO")
    cohort.train(experiment, shown, out_tensorboard=tmp_path / "curves")

    torch.testing.assert_close(weights_of(shown), weights_of(unseen), rtol=0, atol=0)
    dice = history_of(shown).set_index("step")["held_out_dice"]
    assert f"step 4: dice {dice[4]:.4f} on held-out crops" in caplog.text
    events = EventAccumulator(str(tmp_path / "curves")).Reload().Scalars("held_out_dice")
    assert [event.step for event in events] == [2, 4]
    preempt(cohort, experiment, ended)
    cohort.train(experiment, ended)
    assert_same_run(shown, ended)


def assert_other_experiment_is_refused(cohort, checkpoints: Path, out: Path) -> None:
    another = cohort.write_experiment("another", max_steps=7)
    with pytest.raises(InputError, match=r"another run: max_steps was 6 and is 7"):
        cohort.train(another, out, resume=checkpoints)


def assert_time_of_both_sessions_is_recorded(out: Path) -> None:
    record = load_record(out / "record.json")
    earlier_s = record.training.earlier_sessions_s
    assert earlier_s > 0
    assert record.total_duration_s == pytest.approx(record.duration_s + earlier_s)


def test_a_run_resumes_from_a_named_folder_only_if_it_holds_its_own_checkpoints(
    cohort, tmp_path, caplog
):
    experiment = cohort.write_experiment("resumed")
    elsewhere = tmp_path / "elsewhere"
    shutil.move(preempt(cohort, experiment, tmp_path / "first"), elsewhere)
    out = tmp_path / "second"

    assert_other_experiment_is_refused(cohort, elsewhere, tmp_path / "other")
    empty = tmp_path / "empty"
    shutil.copytree(elsewhere, empty, ignore=shutil.ignore_patterns("step*.pt"))
    with pytest.raises(InputError, match="empty, given as --resume, has no valid checkpoint"):
        cohort.train(experiment, out, resume=empty)

    caplog.set_level("INFO")
    cohort.train(experiment, out, resume=elsewhere)
    assert "resuming after step 3" in caplog.text  # the step of the first validation
    assert_time_of_both_sessions_is_recorded(out)
    assert len(history_of(out)) == TINY["max_steps"]
    # A finished run removes its checkpoints.
    assert not elsewhere.exists()
    assert not (out / "checkpoints").exists()


def test_changed_code_cannot_resume_a_run(cohort, tmp_path, monkeypatch):
    experiment = cohort.write_experiment()
    folder = preempt(cohort, experiment, tmp_path)
    monkeypatch.setattr(restoring, "code_digest", lambda *_: "another")
    with pytest.raises(InputError, match=r"another run: .*code was"):
        cohort.train(experiment, tmp_path / "second", resume=folder)
    model = cohort.train(experiment, tmp_path / "second")
    assert model.is_file(), "without --resume it is a run of its own"


def test_changed_data_cannot_resume_a_run(cohort, tmp_path):
    experiment = cohort.write_experiment()
    folder = preempt(cohort, experiment, tmp_path)
    shards = list(cohort.shards)
    shards[0] = shutil.copyfile(shards[0], tmp_path / "shard00.h5")
    with h5py.File(shards[0], "r+") as file:
        file["sha256"][...] = file["sha256"][...] + 1  # a run knows its samples by their digests
    with pytest.raises(InputError, match=r"another run: .*data was"):
        cohort.train(experiment, tmp_path / "second", shards=shards, resume=folder)
    model = cohort.train(experiment, tmp_path / "second", shards=shards)
    assert model.is_file(), "without --resume it is a run of its own"


def start_job(flags: list[str], log: Path) -> subprocess.Popen:
    """Start train_model in its own process group and folder, in a shell as its rule does."""
    command = shlex.join([sys.executable, str(ROOT / "scripts/train/train_model.py"), *flags])
    working_folder = log.with_suffix(".cwd")
    working_folder.mkdir(parents=True)
    return subprocess.Popen(
        ["bash", "-c", f"set -euo pipefail; trap '' TERM; {command} 2>&1 | tee {log}"],
        stdout=subprocess.DEVNULL,
        env=os.environ | {"OMP_NUM_THREADS": "1"},
        cwd=working_folder,
        start_new_session=True,
    )


def wait_for_step(out: Path, step: int, job: subprocess.Popen) -> None:
    """Wait for a checkpoint of at least this step."""
    deadline_s = time.monotonic() + 120
    while time.monotonic() < deadline_s and job.poll() is None:
        if any(step_of(path) >= step for path in out.glob("checkpoints/*/step*.pt")):
            return
        time.sleep(0.005)
    raise AssertionError(f"no checkpoint of step {step}; the job ended with {job.poll()}")


def run_interrupted(flags: list[str], out: Path, signals_by_step: dict[int, int]) -> list[int]:
    """Start a job again after each signal, and at last let it finish; return the exit codes."""
    codes = []
    # A job gets its signal once it has saved that step. None stands for the last job: no signal.
    for number, step in enumerate([*signals_by_step, None]):
        log = out / f"job{number}.log"
        job = start_job(flags, log)
        if step is not None:
            wait_for_step(out, step, job)
            os.killpg(job.pid, signals_by_step[step])
        codes.append(job.wait(timeout=180))
        assert not any(log.with_suffix(".cwd").iterdir()), "something was left in the cwd"
    return codes


@pytest.mark.release
def test_a_job_with_workers_ends_cleanly_on_sigterm_to_its_process_group_and_resumes(
    cohort, tmp_path
):
    experiment = cohort.write_experiment(max_steps=200, checkpoint_every_steps=3)
    flags = [*cohort.train_flags(experiment, tmp_path), "--loading", "workers"]
    codes = run_interrupted(flags, tmp_path, signals_by_step={6: signal.SIGTERM})
    assert codes == [EXIT_PREEMPTED, 0]
    assert "ended by SIGTERM" in (tmp_path / "job0.log").read_text()
    assert "resuming after step" in (tmp_path / "job1.log").read_text()


@pytest.mark.release
def test_a_run_killed_at_random_moments_equals_an_uninterrupted_one(cohort, tmp_path):
    seed = int(os.environ.get("QUORUM_KILL_SEED", time.time_ns() % 10**6))
    print(f"QUORUM_KILL_SEED={seed}")
    rng = random.Random(seed)
    experiment = cohort.write_experiment(
        max_steps=300,
        validate_every_steps=50,
        checkpoint_every_steps=7,
        intensity={"max_shift": 50.0, "max_scale": 0.1, "noise_std": 20.0},
        elastic={"max_displacement_vox": 2.0, "grid_vox": 8},
        **EVERY_AUGMENTATION,
    )
    calm = tmp_path / "calm"
    assert run_interrupted(cohort.train_flags(experiment, calm), calm, signals_by_step={}) == [0]

    killed = tmp_path / "killed"
    flags = [*cohort.train_flags(experiment, killed), "--out-tensorboard", str(killed / "board")]
    for number in range(NUM_KILLS):
        job = start_job(flags, killed / f"job{number}.log")
        # Every second kill comes while it starts, which takes seconds, the others in training.
        if number % 2:
            wait_for_step(killed, 14 * number, job)  # two checkpoints further per kill
            time.sleep(rng.uniform(0, 1))
        else:
            time.sleep(rng.uniform(0, 10))
        os.killpg(job.pid, signal.SIGKILL)
        job.wait(timeout=60)
    assert start_job(flags, killed / "last.log").wait(timeout=600) == 0
    assert "resuming after step" in "".join(log.read_text() for log in killed.glob("*.log"))
    assert_same_run(calm, killed)


@pytest.mark.release
def test_a_run_of_two_processes_resumes_exactly_after_sigkill_and_sigterm(cohort, tmp_path):
    experiment = cohort.write_experiment(
        max_steps=160, validate_every_steps=40, checkpoint_every_steps=3
    )
    calm = tmp_path / "calm"
    flags = [*cohort.train_flags(experiment, calm), "--devices", "2"]
    assert run_interrupted(flags, calm, signals_by_step={}) == [0]
    killed = tmp_path / "killed"
    flags = [*cohort.train_flags(experiment, killed), "--devices", "2"]
    codes = run_interrupted(flags, killed, signals_by_step={20: signal.SIGKILL, 60: signal.SIGTERM})
    assert codes == [-signal.SIGKILL, EXIT_PREEMPTED, 0]
    assert_same_run(calm, killed)


def assert_tensorboard_shows_the_history(folder: Path, history: pd.DataFrame) -> None:
    # The files' names don't say on which machine they were written.
    assert [path.name for path in folder.iterdir()] == ["events.out.tfevents.0"]
    # They contain each step once, whatever was written before the kills.
    board = EventAccumulator(str(folder), size_guidance={"scalars": 0}).Reload()  # 0 keeps all
    losses = board.Scalars("loss")
    assert [event.step for event in losses] == history["step"].tolist()
    assert [event.value for event in losses] == pytest.approx(history["loss"].tolist())
    validated_steps = history.dropna(subset="validation_dice")["step"].tolist()
    assert [event.step for event in board.Scalars("validation_dice")] == validated_steps


@pytest.mark.release
def test_a_run_killed_and_resumed_has_the_outputs_of_an_uninterrupted_one(cohort, tmp_path):
    experiment = cohort.write_experiment(
        max_steps=100, validate_every_steps=25, checkpoint_every_steps=3
    )
    calm = tmp_path / "calm"
    cohort.train(experiment, calm)
    killed = tmp_path / "killed"
    flags = [*cohort.train_flags(experiment, killed), "--out-tensorboard", str(killed / "board")]
    codes = run_interrupted(flags, killed, signals_by_step={9: signal.SIGKILL, 30: signal.SIGTERM})
    assert codes == [-signal.SIGKILL, EXIT_PREEMPTED, 0]
    assert "resuming after step" in (killed / "job1.log").read_text()
    assert "resuming after step" in (killed / "job2.log").read_text()

    assert_same_run(calm, killed)
    history = history_of(killed)
    assert history["step"].tolist() == list(range(1, 101))
    assert history.dropna(subset="validation_dice")["step"].tolist() == [25, 50, 75, 100]
    assert load_model(killed / "model.pt").calibration == load_model(calm / "model.pt").calibration
    digests = {load_record(out / "record.json").training.data_sha256 for out in (calm, killed)}
    assert len(digests) == 1
    assert not (killed / "checkpoints").exists()
    assert_tensorboard_shows_the_history(killed / "board", history)
