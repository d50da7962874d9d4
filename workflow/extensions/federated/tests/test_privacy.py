"""Differential privacy, and what a model gives away without it."""

import numpy as np
import pytest
import torch
import yaml
from infer_membership import main as infer
from opacus.optimizers import DPOptimizer
from train_model import main as train

from quorum.core.errors import InputError
from quorum.core.model_files import read_model
from quorum.core.tables import read_table
from quorum.training.batches import by_chance
from quorum.training.privacy import PrivateRun

CHANGES = {"ema_decay": 0.0, "batch_size": 16}


@pytest.mark.slow
def test_a_private_run_trains_and_differs_each_time(cohort, tmp_path):
    private = {"epsilon": 10.0, "delta": 0.01, "max_norm": 1.0}
    plan, weights = cohort.plan("private", privacy=private, **CHANGES), []
    for number in range(2):
        assert train(cohort.train_flags(plan, tmp_path / str(number))) == 0
        model = read_model(tmp_path / str(number) / "model.pt")
        weights.append(torch.cat([one.flatten() for one in model["weights"].values()]))
    assert torch.isfinite(weights[0]).all()
    assert not torch.equal(*weights), "noise from a known seed would protect nobody"


def test_one_sample_changes_the_weights_by_a_bounded_amount(cohort, tmp_path):
    """Without noise, a step of SGD is at most the learning rate times the norm over the batch."""
    network = torch.nn.Linear(3, 1)
    run = PrivateRun.__new__(PrivateRun)
    run.network = network
    before = network.weight.detach().clone()
    options = {"noise_multiplier": 0.0, "max_grad_norm": 1.0, "expected_batch_size": 2}
    run.optimizers = [DPOptimizer(torch.optim.SGD(network.parameters(), lr=1.0), **options)]
    run.gradients = [[torch.full((1, 3), 1e6), torch.zeros(1)], [None, torch.zeros(1)]]
    run.update(run.optimizers[0])
    assert float((network.weight - before).norm()) == pytest.approx(0.5, rel=1e-3)


def test_batches_by_chance_have_the_expected_size():
    patients = np.arange(300) // 3
    batches = [by_chance(patients, 8, [0, number]) for number in range(500)]
    sizes = list(map(len, batches))
    assert np.mean(sizes) == pytest.approx(8, abs=0.5)
    assert np.std(sizes) == pytest.approx(np.sqrt(8 * 0.92), abs=0.5)
    assert all(len(set(patients[batch])) == len(batch) for batch in batches), "one sample of each"
    assert set(np.concatenate(batches)) == set(range(300))


def test_weights_that_may_have_seen_the_patients_are_refused(cohort, tmp_path):
    private = {"epsilon": 10.0, "delta": 0.01, "max_norm": 1.0}
    plan = cohort.plan("private", privacy=private, **CHANGES)
    torch.save({"weights": {}}, tmp_path / "other.pt")
    with pytest.raises(InputError, match="may have seen the same patients"):
        train([*cohort.train_flags(plan, tmp_path), "--start", str(tmp_path / "other.pt")])


def test_batch_normalisation_is_refused(cohort, tmp_path):
    private = {"epsilon": 10.0, "delta": 0.01, "max_norm": 1.0}
    path = cohort.plan("mixed", privacy=private, **CHANGES)
    plan = yaml.safe_load(path.read_text())
    plan["settings"]["network"] = {"name": "encoder_unet"}
    path.write_text(yaml.safe_dump(plan))
    with pytest.raises(InputError, match="batch normalisation"):
        train(cohort.train_flags(path, tmp_path))


@pytest.mark.slow
def test_a_model_that_learned_by_heart_gives_its_patients_away(cohort, tmp_path):
    many = {"max_steps": 150, "validate_every_steps": 150, "checkpoint_every_steps": 150}
    network = {"channels": [16, 32], "dropout": 0.0}
    options = {"max_shift_vox": [0, 0, 0], "flip_axes": [], "network": network}
    plan = cohort.plan("by_heart", optimizer={"learning_rate": 0.01}, **CHANGES, **many, **options)
    train(cohort.train_flags(plan, tmp_path))
    infer([
        *("--plan", str(plan), "--models", str(tmp_path / "model.pt")),
        *("--splits", str(cohort.splits), "--shards", *cohort.shards),
        *("--resamples", "50", "--out-membership", str(tmp_path / "membership.csv")),
    ])  # fmt: skip
    (row,) = read_table(tmp_path / "membership.csv", "membership").to_dict("records")
    assert (row["num_known"], row["num_others"]) == (12, 4)
    assert row["value"] > 0.6
