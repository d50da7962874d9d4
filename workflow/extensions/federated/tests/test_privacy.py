"""Differential privacy, and what a model gives away without it."""

from types import SimpleNamespace
from unittest import mock

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import NUM_FOLDS, SITE, make_images, tiny_experiment, weights_of
from scipy import stats
from simulated_gpu import simulated_gpu

from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet
from quorum.jobs.call import SnakemakeCall
from quorum.learning.training.batches import BatchKey
from quorum.learning.training.records import load_record
from quorum.results.prediction.predict import WholeImageSegmenter
from quorum_federated import privacy
from quorum_federated.privacy import PrivateTrainer, SecureDPOptimizer, poisson_sampler
from scripts.infer_membership import infer_membership

PRIVATE = {
    "strategy": {"name": "private", "epsilon": 10.0, "delta": 0.01},
    "ema_decay": 0.0,
    "batch_size": 16,
}
AT_EACH_SITE = PRIVATE["strategy"] | {"name": "private_federated", "rounds": 2}


def attack(cohort, experiment, model) -> pd.DataFrame:
    """Run infer_membership on a model, and return its table `membership`."""
    out = model.with_name("membership.csv")
    infer_membership(
        experiment=experiment,
        models=[model],
        splits=cohort.splits,
        shards=cohort.shards,
        out_membership=out,
        config=BootstrapConfig(bootstrap_resamples=100),
    )
    return read_table(out, "membership")


@pytest.mark.slow
def test_a_private_run_trains_and_differs_each_time(cohort, tmp_path):
    experiment = cohort.write_experiment(**PRIVATE)

    def trained_weights(name):
        cohort.train(experiment, tmp_path / name)
        return torch.cat([weight.flatten() for weight in weights_of(tmp_path / name).values()])

    first = trained_weights("first")
    second = trained_weights("second")
    assert torch.isfinite(first).all()
    assert not torch.equal(first, second), "noise from a known seed would protect nobody"
    assert attack(cohort, experiment, tmp_path / "first" / "model.pt")["epsilon"].tolist() == [10]


@pytest.mark.slow
def test_each_site_adds_the_noise_for_its_own_patients_and_steps(cohort, tmp_path, monkeypatch):
    splits = read_table(cohort.splits, "splits")
    splits["site"] = np.where(splits["part"] == "fold2", "small", SITE)
    splits.to_csv(tmp_path / "splits.csv", index=False)
    accountant = mock.Mock(return_value=1.0)
    monkeypatch.setattr(privacy, "get_noise_multiplier", accountant)
    noisy_steps = mock.create_autospec(
        SecureDPOptimizer.add_noise, side_effect=SecureDPOptimizer.add_noise
    )
    monkeypatch.setattr(SecureDPOptimizer, "add_noise", noisy_steps)

    experiment = cohort.write_experiment(**PRIVATE | {"strategy": AT_EACH_SITE})
    cohort.train(experiment, tmp_path, splits=tmp_path / "splits.csv")
    sites = load_record(tmp_path / "record.json").training.strategy["sites"]
    accounted_steps = [call.kwargs["steps"] for call in accountant.call_args_list]
    assert accounted_steps == [site["num_steps"] for site in sites] == [6, 6]
    assert noisy_steps.call_count == 12


@pytest.mark.slow
def test_a_final_model_measures_nothing_on_its_training_patients(tmp_path, monkeypatch):
    volumes = make_images(tmp_path)
    changes = {"crop_vox": [8, 16, 16], "try_largest_component": ["liver"]}
    experiment = volumes.write_experiment(**PRIVATE, **changes)
    measured = mock.create_autospec(SampleSet.image, side_effect=SampleSet.image)
    monkeypatch.setattr(SampleSet, "image", measured)
    predicted = mock.create_autospec(
        WholeImageSegmenter.segment, side_effect=WholeImageSegmenter.segment
    )
    monkeypatch.setattr(WholeImageSegmenter, "segment", predicted)

    volumes.train(experiment, tmp_path, fold=NUM_FOLDS)
    assert load_record(tmp_path / "record.json").num_patients == NUM_FOLDS - 1
    for method in (measured, predicted):
        assert {call.args[1] for call in method.call_args_list} == {0}, "the validation fold"


def test_one_sample_changes_the_weights_by_a_bounded_amount():
    """Without noise, one sample moves the weights by at most lr * max_grad_norm / batch size."""
    network = torch.nn.Linear(3, 1)
    before = network.weight.detach().clone()
    optimizer = SecureDPOptimizer(
        torch.optim.SGD(network.parameters(), lr=1.0),
        noise_multiplier=0.0,
        max_grad_norm=1.0,
        expected_batch_size=2,
    )
    # Skip the constructor: `update` needs only the network and each sample's gradients.
    trainer = PrivateTrainer.__new__(PrivateTrainer)
    trainer.network = network
    trainer._sample_gradients = [
        [torch.full((1, 3), 1e6), torch.zeros(1)],
        [torch.zeros(1, 3), torch.zeros(1)],
    ]
    trainer.update(optimizer)
    # The huge gradient is clipped to the norm 1, and divided by the expected batch size of 2.
    assert float((network.weight.detach() - before).norm()) == pytest.approx(0.5, rel=1e-3)


def test_the_noise_is_normal_with_the_accounted_scale_and_follows_no_seed():
    def draw_noise():
        torch.manual_seed(0)
        weight = torch.nn.Parameter(torch.zeros(100_000))
        optimizer = SecureDPOptimizer(
            torch.optim.SGD([weight], lr=1.0),
            noise_multiplier=2.0,
            max_grad_norm=3.0,
            expected_batch_size=1,
        )
        weight.grad_sample = torch.zeros(1, len(weight))
        optimizer.step()
        return weight.detach().numpy()

    first = draw_noise()
    assert stats.kstest(first / (2.0 * 3.0), "norm").pvalue > 1e-9
    assert abs(np.corrcoef(first, draw_noise())[0, 1]) < 0.03


def test_poisson_batches_have_a_binomial_size_and_at_most_one_sample_per_patient():
    patients = np.arange(300) // 3  # 100 patients of three samples
    store = SimpleNamespace(columns={"patient": torch.from_numpy(patients)})
    batches = [poisson_sampler(store, 8, BatchKey(0, number)) for number in range(2000)]
    sizes = [len(batch) for batch in batches]
    assert np.mean(sizes) == pytest.approx(8, abs=0.5)
    # Binomial: each patient is in a batch with the probability 0.08.
    assert np.std(sizes) == pytest.approx(np.sqrt(8 * 0.92), abs=0.5)
    assert all(len(set(patients[batch])) == len(batch) for batch in batches), "one sample of each"
    assert set(np.concatenate(batches)) == set(range(300))


def test_weights_that_may_have_seen_the_patients_are_refused(cohort, tmp_path):
    """Private training may start only from published weights, never from a local file."""
    torch.save({"weights": {}}, tmp_path / "other.pt")
    with pytest.raises(InputError, match="may have seen the same patients"):
        tiny_experiment(**PRIVATE, start_from={"weights": str(tmp_path / "other.pt")})
    with pytest.raises(InputError, match="needs no such file"):
        cohort.train(cohort.write_experiment(**PRIVATE), tmp_path, start=tmp_path / "other.pt")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"task": {"favours_ground_glass": True}}, "favours_ground_glass"),
        ({"has_validation_fold": False}, "more than the weights"),
        ({"task": {"name": "rating"}}, "more than the weights"),
        ({"intensity_window": "auto"}, "outside the privacy budget"),
        ({"strategy": PRIVATE["strategy"] | {"delta": 0.5}}, "delta"),
        ({"clinical": ["age"]}, "their mean values"),
        ({"lesion_crop_share": 0.3}, "where other patients have lesions"),
        ({"strategy": AT_EACH_SITE | {"proximal": 0.1}}, "FedProx"),
        ({"strategy": AT_EACH_SITE, "has_validation_fold": False}, "more than the weights"),
    ],
)
def test_what_the_budget_does_not_cover_is_refused_before_training(changes, message):
    with pytest.raises(InputError, match=message):
        tiny_experiment(**PRIVATE | changes)


def test_batch_normalisation_is_refused(cohort, tmp_path):
    experiment = cohort.write_experiment(**PRIVATE, network={"name": "encoder_unet"})
    with pytest.raises(InputError, match="batch normalisation"):
        cohort.train(experiment, tmp_path)


@pytest.mark.slow
def test_membership_inference_succeeds_on_an_overfitted_model(cohort, tmp_path):
    """Nothing keeps the network from overfitting, so membership inference beats chance, 0.5."""
    experiment = cohort.write_experiment(
        network={"channels": [16, 32], "dropout": 0.0},
        optimizer={"learning_rate": 0.01},
        ema_decay=0.0,
        batch_size=16,
        max_steps=150,
        validate_every_steps=150,
        checkpoint_every_steps=150,
        max_shift_vox=[0, 0, 0],
        flip_axes=[],
    )
    (row,) = attack(cohort, experiment, cohort.train(experiment, tmp_path)).to_dict("records")
    # The nodules of the three training folds, and of the held-out one: four in each.
    assert (row["num_known"], row["num_others"]) == (12, 4)
    assert row["value"] > 0.6


@pytest.mark.slow
def test_membership_is_inferred_on_the_gpu(cohort, tmp_path):
    experiment = cohort.write_experiment()
    model = cohort.train(experiment, tmp_path)
    on_cpu = attack(cohort, experiment, model)
    with simulated_gpu():
        on_gpu = attack(cohort, experiment, model)
    pd.testing.assert_frame_equal(on_gpu, on_cpu, rtol=1e-3)


def test_a_voxel_size_that_is_chosen_from_the_images_is_refused():
    settings = [
        "make_samples={spacing_mm: null}",
        "train_model={strategy: {name: private, epsilon: 8}}",
    ]
    with pytest.raises(InputError, match="voxel size is taken from the data"):
        SnakemakeCall(("--config", *settings)).load_study().config.experiment("unet")
