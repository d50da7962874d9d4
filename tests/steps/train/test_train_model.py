"""train_model: the outputs of a run, what it learns, and its refusal of bad inputs."""

from quorum.core.command_line import call_with_flags

import h5py
import pandas as pd
import pytest
from model_factory import QUICK, history_of
from shard_factory import make_consensus

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import load_record
from scripts.train.train_model import train_model


def test_a_network_run_writes_model_history_and_record(cohort, tmp_path):
    flags = cohort.train_flags(
        cohort.write_experiment("written", crop_vox=QUICK["crop_vox"]), tmp_path
    )
    call_with_flags(train_model, [*flags, "--threads", "1"])

    history = read_table(tmp_path / "history.csv", "history")
    assert history["step"].tolist() == [1, 2, 3, 4, 5, 6]
    # The tiny experiment validates every third step.
    assert history["validation_dice"].notna().tolist() == [False, False, True] * 2
    assert history["epoch"].tolist() == [0] * 6  # 6 batches of 2 use the 12 nodules once
    assert set(history["data_kind"]) == {"phantom"}

    model = load_model(tmp_path / "model.pt")
    run = model.run
    assert (run.experiment.name, run.fold, run.data_kind) == ("written", 0, "phantom")
    # Training chooses the threshold from this range.
    assert 0.2 <= model.calibration.operating_point().threshold <= 0.8

    record = load_record(tmp_path / "record.json")
    assert record.training.num_parameters == sum(w.numel() for w in model.weights.values())
    assert record.hardware.threads == 1
    assert record.made_by["versions"]["torch"]
    assert not (tmp_path / "checkpoints").exists()


def test_the_seed_alone_changes_the_run(cohort, tmp_path):
    experiment = cohort.write_experiment(max_steps=2, **QUICK)

    def losses_of(name, seed):
        cohort.train(experiment, tmp_path / name, seed=seed)
        return history_of(tmp_path / name)["loss"].tolist()

    first = losses_of("first", seed=0)
    assert first == losses_of("again", seed=0)
    assert first != losses_of("other", seed=1)


@pytest.mark.parametrize(
    "changes",
    [
        {"target": "per_reader"},
        {"target": "random_reader", "inputs": "coverage"},
        {"target": "consensus", "consensus": "staple", "accumulate_batches": 2},
        {"target": "soft", "optimizer": {"name": "sgd"}, "ema_decay": 0.0},
        {"crop_vox": [16, 32, 32], "training_crop_vox": [8, 16, 16], "max_gradient_norm": None},
        {"optimizer": {"name": "muon"}},
    ],
)
def test_other_targets_optimizers_and_crops_train_without_nan(cohort, tmp_path, changes):
    experiment = cohort.write_experiment(max_steps=2, **QUICK | changes)
    cohort.train(experiment, tmp_path, consensus_files=make_consensus(cohort.shards))
    assert history_of(tmp_path)["loss"].notna().all()


def test_a_network_learns_balls(cohort, tmp_path):
    experiment = cohort.write_experiment(
        network={"channels": [8, 16], "dropout": 0.0},
        optimizer={"learning_rate": 0.01},
        training_crop_vox=[16, 16, 16],
        max_steps=80,
        validate_every_steps=40,
        checkpoint_every_steps=40,
        ema_decay=0.0,
        batch_size=4,
    )
    model = load_model(cohort.train(experiment, tmp_path))
    assert model.calibration.operating_point().validation_dice > 0.8


def test_a_run_can_learn_from_some_samples_only(cohort, tmp_path, caplog):
    caplog.set_level("INFO")
    patients = sorted(read_table(cohort.splits, "splits").query("part == 'fold2'")["patient_id"])
    experiment = cohort.write_experiment(
        max_steps=1, has_validation_fold=False, training_samples={"patient_id": patients}, **QUICK
    )
    cohort.train(experiment, tmp_path)
    # Each patient has two nodules. Without a validation fold, the training samples are validated.
    assert f"train: {2 * len(patients)} samples" in caplog.text
    assert f"validate: {2 * len(patients)} samples" in caplog.text


@pytest.mark.parametrize(
    ("wanted", "message"),
    [
        ({"scanner": "a"}, "column of single values 'scanner' is unknown"),
        ({"patient_id": "a"}, "patient_id 'a' is unknown"),
    ],
)
def test_training_samples_with_an_unknown_column_or_value_are_refused(
    cohort, tmp_path, wanted, message
):
    with pytest.raises(InputError, match=message):
        cohort.train(cohort.write_experiment(training_samples=wanted), tmp_path)


def test_it_stops_early_when_nothing_gets_better(cohort, tmp_path):
    experiment = cohort.write_experiment(
        patience_validations=2,
        max_steps=50,
        validate_every_steps=2,
        optimizer={"learning_rate": 1e-12},
        **QUICK,
    )
    cohort.train(experiment, tmp_path)
    # The validation after step 2 is the best, and those after steps 4 and 6 use up the patience.
    assert len(history_of(tmp_path)) == 6


def test_an_exploding_loss_names_step_nodules_and_checkpoint(cohort, tmp_path):
    experiment = cohort.write_experiment(
        optimizer={"learning_rate": 1e30}, max_gradient_norm=None, max_steps=30
    )
    with pytest.raises(InputError, match=r"at step .* samples .*last good checkpoint"):
        cohort.train(experiment, tmp_path)
    assert not (tmp_path / "model.pt").exists()


def test_the_ball_baseline_fits_one_diameter_without_training_steps(cohort, tmp_path):
    board = tmp_path / "tensorboard"
    path = cohort.train(cohort.write_experiment(method="ball"), tmp_path, out_tensorboard=board)
    assert board.is_dir()
    assert len(read_table(tmp_path / "history.csv", "history")) == 0
    numbers = load_model(path).numbers
    # The cohort's nodules are balls with radii of 3 to 8 mm.
    assert 6 < numbers["diameter_mm"] < 16
    assert numbers["training_dice"] > 0.3
    assert load_record(tmp_path / "record.json").training.num_parameters == 1


def test_an_unknown_fold_empty_folds_and_a_patient_without_a_fold_are_refused(cohort, tmp_path):
    experiment = cohort.write_experiment()
    with pytest.raises(InputError, match="fold 7 can't be run"):
        cohort.train(experiment, tmp_path, fold=7)

    splits = pd.read_csv(cohort.splits)
    other_splits = tmp_path / "splits.csv"
    splits.assign(part="fold0").to_csv(other_splits, index=False)
    with pytest.raises(InputError, match="have no samples"):
        cohort.train(experiment, tmp_path, splits=other_splits)
    # The first patient, TEST-0000, is left out.
    splits.iloc[1:].to_csv(other_splits, index=False)
    with pytest.raises(InputError, match="TEST-0000"):
        cohort.train(experiment, tmp_path, splits=other_splits)


def test_a_missing_damaged_or_foreign_shard_is_refused(cohort, tmp_path):
    bad = tmp_path / "bad.h5"

    def assert_refused(message):
        with pytest.raises(InputError, match=message):
            cohort.train(cohort.write_experiment(), tmp_path, shards=[bad, cohort.shards[1]])

    assert_refused(r"bad\.h5")  # it doesn't exist yet
    bad.write_bytes(b"not HDF5")
    assert_refused(r"bad\.h5")
    bad.write_bytes(cohort.shards[0].read_bytes()[:5000])
    assert_refused(r"bad\.h5")
    with h5py.File(bad, "w") as file:
        file.attrs["schema"] = "another"
    assert_refused("another")


def test_a_crop_larger_than_the_cube_is_refused(cohort, tmp_path):
    with pytest.raises(InputError, match="larger than the samples"):
        cohort.train(cohort.write_experiment(crop_vox=[32, 32, 32]), tmp_path)
