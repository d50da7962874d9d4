"""Federated training on one machine: equal to central training with one site, and resumable."""

import signal

import numpy as np
import pytest
import torch
from model_factory import SITE, history_of, tiny_experiment, tiny_run_spec, tiny_task, weights_of

from quorum.core.errors import InputError, Preempted
from quorum.core.tables import read_table
from quorum.learning.tasks.segmentation.task import NoduleTask
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.model_files import load_model
from quorum.learning.training.records import load_record
from quorum.learning.training.upgrades import NETWORK_FAULTS, describe_fault
from quorum_federated.averaging import next_weights
from quorum_federated.sites import site_task


def federated(**settings) -> dict[str, object]:
    """Return an experiment's changes for a federated training."""
    return {"strategy": {"name": "federated", **settings}, "has_validation_fold": False}


@pytest.fixture
def train_two_sites(cohort, tmp_path):
    """A function that trains at a large and a small site, and returns the run's folder."""
    splits = read_table(cohort.splits, "splits")
    splits["site"] = np.where(splits["part"] == "fold2", "small", SITE)
    splits.to_csv(tmp_path / "splits.csv", index=False)
    experiment = cohort.write_experiment(**federated(rounds=2, proximal=0.1))

    def train(name, **arguments):
        cohort.train(experiment, tmp_path / name, splits=tmp_path / "splits.csv", **arguments)
        return tmp_path / name

    return train


@pytest.mark.parametrize(
    ("release", "changes", "is_trained_again"),
    [
        ("3.3.0", federated(rounds=2), True),
        ("3.3.0", federated(rounds=2, in_turn=True), False),
        ("3.3.0", {}, False),
        ("3.4.0", federated(rounds=2), False),
    ],
)
def test_an_upgrade_replaces_a_model_of_shared_steps(release, changes, is_trained_again):
    fault = describe_fault(NETWORK_FAULTS, release, tiny_run_spec(**changes))
    assert bool(fault) == is_trained_again


def test_one_site_equals_central_training_to_the_last_digit(cohort, tmp_path):
    experiment = cohort.write_experiment(has_validation_fold=False)
    central = load_model(cohort.train(experiment, tmp_path / "central"))
    experiment = cohort.write_experiment(**federated(rounds=3))
    one_site = load_model(cohort.train(experiment, tmp_path / "federated"))
    torch.testing.assert_close(one_site.weights, central.weights, rtol=0, atol=0)
    assert one_site.calibration == central.calibration


@pytest.mark.keep_in_ci
def test_each_site_trains_on_its_own_samples_for_all_steps(train_two_sites):
    # Also covers loading by worker processes, of which each site has its own.
    out = train_two_sites("run", hardware=Hardware(loading="workers"))
    sites = load_record(out / "record.json").training.strategy["sites"]
    assert [(site["site"], site["num_steps"]) for site in sites] == [(SITE, 6), ("small", 6)]
    assert history_of(out)["step"].tolist() == [3, 6]


def test_a_killed_run_resumes_after_its_last_round(train_two_sites, tmp_path, monkeypatch):
    whole = train_two_sites("whole")
    training_step = NoduleTask.training_step

    def step_with_sigterm(task, trainer, batches):
        if trainer.state.step == 3:  # the large site's first in the second round
            signal.raise_signal(signal.SIGTERM)
        return training_step(task, trainer, batches)

    with monkeypatch.context() as patch:
        patch.setattr(NoduleTask, "training_step", step_with_sigterm)
        with pytest.raises(Preempted):
            train_two_sites("killed")
    assert list((tmp_path / "killed").rglob("step00000001-*.pt")), "round 1 was saved"
    resumed = train_two_sites("killed")
    torch.testing.assert_close(weights_of(resumed), weights_of(whole), rtol=0, atol=0)


def test_an_exploding_loss_at_a_site_is_an_input_error(cohort, tmp_path):
    experiment = cohort.write_experiment(
        **federated(rounds=2), optimizer={"learning_rate": 1e30}, max_gradient_norm=None
    )
    with pytest.raises(InputError, match=r"became .* at step"):
        cohort.train(experiment, tmp_path)


@pytest.mark.parametrize("changes", [{"has_validation_fold": True}, {"clinical": ["age"]}])
def test_what_needs_all_sites_samples_is_refused_before_training(changes):
    with pytest.raises(InputError, match="a federated training has no common validation fold"):
        tiny_experiment(**federated(rounds=2) | changes)


def test_the_mean_is_weighted_by_the_number_of_samples():
    trained = {"a": np.float32([1, 7]), "b": np.float32([2, 9])}
    samples_by_site = {"a": 3, "b": 1, "ended": 5}
    mean = next_weights(lambda *_: trained, np.float32([0, 0]), samples_by_site, in_turn=False)
    # (3 * a + 1 * b) / 4. The site that has ended sent nothing, and doesn't count.
    assert mean.tolist() == [1.25, 7.5]


def test_in_turn_each_site_starts_from_the_previous_sites_weights():
    turns = []

    def add_one(sites, weights):
        turns.append(sites)
        return {site: weights + 1 for site in sites if site != "ended"}

    samples_by_site = {"a": 3, "ended": 5, "b": 1}
    assert next_weights(add_one, np.float32([0]), samples_by_site, in_turn=True).tolist() == [2]
    assert turns == [["a"], ["ended"], ["b"]]


@pytest.mark.parametrize(("in_turn", "num_steps"), [(False, 40), (True, 30)])
def test_only_sites_that_train_in_turn_share_the_steps(in_turn, num_steps):
    task = tiny_task(max_steps=40, **federated(rounds=4, in_turn=in_turn))
    settings = site_task(task, "a", {"a": 30, "b": 10}).settings
    assert settings.max_steps == num_steps
    assert settings.optimizer == task.settings.optimizer
