"""Encoders that learn without labels: their pretext tasks, probes, and use as a start."""

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import make_cohort, tiny_run_spec, tiny_settings, tiny_task
from network_factory import build
from scored_runs import CROP, make_sized_cohort, train_runs

from quorum.config.experiment import Experiment
from quorum.core.errors import InputError
from quorum.core.files import sha256_text
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.learning.training.model_files import TrainedModel, load_models
from quorum.learning.training.transfer import load_pretrained
from quorum.results.prediction.loading import load_predictor

SMALL = {"channels": [4, 8], "strides": [2, 2], "dimensions": 3}
MASKED = {"name": "masked", **SMALL}
PLAIN_BLOCKS = {"block": "plain", "dropout": 0.0}
ENCODERS = {
    "masked": MASKED,
    "nothing hidden": MASKED | {"hidden": 0.0},
    "contrastive": {"name": "contrastive", **SMALL},
    "recurrent": {"name": "recurrent", "slice_step": 2, **SMALL},
}


def cloudy_images(count):
    """Return images of 16 voxels a side with smooth random patterns, each with its own contrast."""
    generator = torch.Generator().manual_seed(0)
    coarse = torch.rand((count, 1, 4, 4, 4), generator=generator) * 2 - 1
    contrast = torch.linspace(0.1, 1, count).reshape(-1, 1, 1, 1, 1)
    return torch.nn.functional.interpolate(coarse, size=[16] * 3, mode="trilinear") * contrast


def pretrain(encoder, images, num_steps=60):
    """Train an encoder by its own loss, and return the loss of each step."""
    optimizer = torch.optim.Adam(encoder.parameters(), 0.01)
    losses = []
    for step in range(num_steps):
        loss = encoder.self_supervised_loss(images, step / num_steps)
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
        losses.append(loss.item())
    return losses


def assert_network_starts_from_encoder(name, encoder, path) -> None:
    """Fail unless the network `name` takes over the weights that the encoder saved in `path`."""
    block = {"name": name, **SMALL, **PLAIN_BLOCKS}
    settings = tiny_settings(network=block, start_from={"weights": str(path)})
    started = settings.network.build(num_inputs=2, num_outputs=1)
    mask_weights = started.features[0].conv.weight[:, 1].clone()
    load_pretrained(started, settings, num_image_channels=1)
    assert torch.equal(started.features[0].conv.weight[:, 1], mask_weights)
    for layer in range(2):
        pretrained = encoder.features[layer].conv.weight
        loaded = started.features[layer].conv.weight[:, : pretrained.shape[1]]
        # A 2D kernel is spread over z, so that its slices add up to it.
        is_2d = pretrained.ndim < loaded.ndim
        torch.testing.assert_close(loaded.sum(2) if is_2d else loaded, pretrained)


@pytest.mark.parametrize("network", ENCODERS.values(), ids=ENCODERS)
def test_an_encoder_learns_its_pretext_task_and_others_start_from_it(network, tmp_path):
    encoder = tiny_task(task={"name": "features"}, network=network).build_network(seed=0)
    images = cloudy_images(12)
    losses = pretrain(encoder, images)
    assert np.mean(losses[-5:]) < 0.8 * np.mean(losses[:5])
    code, reconstruction = encoder(images)
    assert code.shape == (len(images), SMALL["channels"][-1])
    assert reconstruction.shape == (len(images), 8**3)  # a thumbnail of 8 voxels a side

    path = tmp_path / "model.pt"
    torch.save({"weights": encoder.state_dict()}, path)
    for name in ("class_map", "encoder_unet"):
        assert_network_starts_from_encoder(name, encoder, path)


def test_any_network_can_start_from_an_encoder_of_other_patients(tmp_path):
    cohort = make_cohort(tmp_path)
    splits = read_table(cohort.splits, "splits")
    encoder_run = tiny_run_spec(task={"name": "features"}, network=MASKED)
    encoder_weights = build(**MASKED).state_dict()
    encoder_path = tmp_path / "encoder.pt"
    experiment = cohort.write_experiment("started", start_from={"weights": str(encoder_path)})

    def train_after_encoder_saw(part):
        patients = tuple(map(sha256_text, splits.loc[splits["part"] == part, "patient_id"]))
        TrainedModel(encoder_run, encoder_weights, patients=patients).save(encoder_path)
        return cohort.train(experiment, tmp_path / "run")

    for held_out_part in ("fold0", "test"):
        with pytest.raises(InputError, match="learned from"):
            train_after_encoder_saw(held_out_part)
    path = train_after_encoder_saw("fold2")

    (model,) = load_models([path], Experiment.read(experiment), "phantom", "segmentation")
    before = encoder_weights["features.1.conv.weight"].flatten()
    # The encoder is added beside the network, and its weights get that prefix.
    after = model.weights["beside.features.1.conv.weight"].flatten()
    # Training has changed the weights, but they still resemble those of the encoder.
    assert not torch.equal(after, before)
    assert torch.corrcoef(torch.stack([after, before]))[0, 1] > 0.9
    crop_vox = model.settings.crop_vox
    assert load_predictor(model).predict(torch.zeros(1, 1, *crop_vox)).shape[2:] == crop_vox


def test_a_masked_encoder_does_not_see_what_is_hidden():
    torch.manual_seed(0)
    encoder = build(**MASKED, hidden=0.999999).eval()
    image = cloudy_images(2)
    seen, loss = encoder.pretext_task(image)
    seen_of_negative, loss_of_negative = encoder.pretext_task(-image)
    assert torch.equal(seen, seen_of_negative), "with everything hidden, all images look the same"
    assert torch.stack([loss, loss_of_negative]).isfinite().all()


def test_images_without_a_label_are_learned_from_but_not_probed(tmp_path):
    samples = open_shards(make_cohort(tmp_path).shards)
    samples.columns["class"] = np.array(["", "a", "b"] * 8)
    task = tiny_task(task={"name": "features", "label": "class"})
    everyone = list(range(len(samples)))
    assert task.select(samples, everyone, "fold0") == everyone
    # `select` adds the order in which probes take the patients; it is nan for those left out.
    is_probed = np.isfinite(samples.columns["patient_order"]).all(1)
    assert np.array_equal(is_probed, samples.columns["class"] != "")


def test_images_without_any_labels_are_learned_from(tmp_path):
    cohort = make_cohort(tmp_path)
    runs = train_runs(cohort, tmp_path, "encoder", task={"name": "features"}, network=MASKED)
    assert runs.score(tmp_path / "tables")["probe_summary"].empty


def assert_probed_on_pairs_of_similar_volume(probes: pd.DataFrame) -> None:
    assert set(probes["measure"]) == {"auroc_like_volume"}
    assert set(probes["features"]) == {"learned", "untrained", "pixels", "learned - untrained"}
    assert probes["num_labels"].nunique() == 2, "with half of the labels, and with all"
    assert probes["value"].isna().all(), "suspicion depends on size, so no pair has similar volumes"


@pytest.mark.keep_in_ci
def test_an_encoder_is_probed_for_suspicion_and_a_rating_network_starts_from_it(tmp_path):
    cohort = make_sized_cohort(tmp_path)
    shared = {"crop_vox": CROP, "batch_size": 4, "has_validation_fold": False}
    task = {"name": "rating_features", "num_labels": [0.5, None], "min_readers": 1}
    runs = train_runs(cohort, tmp_path, "encoder", task=task, network=MASKED, **shared)
    assert_probed_on_pairs_of_similar_volume(runs.score(tmp_path / "tables")["probe_summary"])

    # A network that starts from this run still belongs to its own experiment.
    experiment = cohort.write_experiment(
        "started",
        task={"name": "rating"},
        network={"name": "class_map", **SMALL, **PLAIN_BLOCKS},
        start_from={"weights": "experiment:encoder"},
        **shared,
    )
    path = cohort.train(experiment, tmp_path / "started", start=runs.models[0])
    # `load_models` would refuse a model of another experiment.
    assert load_models([path], Experiment.read(experiment), "phantom", "rating")


def test_a_probe_orders_nodules_of_one_size_by_suspicion():
    """One feature is only the size. The probe must still learn the suspicion beyond size."""
    generator = np.random.default_rng(0)
    log_volume = generator.normal(6, 1, 200)
    hint = generator.normal(size=200)
    noise = generator.normal(size=200)
    suspicion = np.clip(np.round(3 + (log_volume - 6) + hint), 1, 5)
    features = np.stack([log_volume, hint, noise], axis=1)
    task = tiny_task(task={"name": "rating_features"})
    # The first 100 nodules fit the probe, and the others score it.
    probe = task.fit_probe(features[:100], np.stack([suspicion, log_volume], axis=1)[:100])

    names = [f"n{number}" for number in range(200)]
    nodules = pd.DataFrame({"sample_id": names, "patient_id": names, "median": suspicion})
    nodules = nodules.assign(volume_mm3=np.exp(log_volume), num_readers=4, probe=0, num_labels=100)
    nodules = nodules.assign(experiment="a", data_kind="phantom", fold=0, seed=0)
    # Substitutes with known AUROCs: the probe near 1, noise near 0.5, and the reverse order 0.
    predictions = {
        "learned": features @ probe.weights[0] + probe.biases,
        "untrained": noise,
        "pixels": -suspicion,
    }
    scores = pd.concat(
        nodules.assign(draw=draw, features=kind, predicted=values)[100:]
        for draw in range(2)
        for kind, values in predictions.items()
    )
    summary = task.summarize(scores, resamples=200, seed=0)["probe_summary"].set_index("features")
    assert summary.loc["learned", "value"] > 0.95
    assert summary.loc["pixels", "value"] < 0.05
    assert summary.loc["learned - untrained", "low"] > 0.2
