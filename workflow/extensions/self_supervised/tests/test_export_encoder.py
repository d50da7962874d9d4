"""The best encoder's weights can be started from, and its card says what it saw."""

import torch
import yaml
from model_factory import make_cohort, tiny_settings

from quorum.core.files import sha256_text
from quorum.core.tables import write_table
from quorum.learning.training.model_files import load_model
from quorum.learning.training.transfer import inspect_start, load_pretrained
from quorum_self_supervised.tasks.features import GAIN, LEARNED
from scripts.export_encoder import export_encoder


def train_encoder(cohort, name, auroc):
    """Train a tiny encoder, and make up its table `probe_summary`; return the folder of both."""
    experiment = cohort.write_experiment(
        name,
        task={"name": "rating_features", "num_labels": [None]},
        network={"name": "masked", "channels": [4, 8], "strides": [2, 2], "block": "plain"},
        crop_vox=[16, 24, 24],
        has_validation_fold=False,
        max_steps=2,
    )
    folder = cohort.folder / name
    cohort.train(experiment, folder)

    shared = {
        "experiment": name,
        "data_kind": "phantom",
        "measure": "auroc_like_volume",
        "num_labels": 5,
        "num_samples": 9,
        "num_patients": 9,
    }
    rows = [
        {**shared, "features": LEARNED, "value": auroc},
        {**shared, "features": GAIN, "value": 0.1, "low": -0.1, "high": 0.3},
    ]
    write_table(rows, folder / "probe_summary.csv", "probe_summary")
    return folder


def test_the_best_encoder_is_exported_with_its_card(tmp_path):
    cohort = make_cohort(tmp_path)
    worse = train_encoder(cohort, "worse", auroc=0.6)
    better = train_encoder(cohort, "better", auroc=0.7)
    export_encoder(
        summaries=[worse, better],
        models=[worse / "model.pt", better / "model.pt"],
        splits=cohort.splits,
        out_weights=tmp_path / "encoder.pt",
        out_card=tmp_path / "encoder.md",
    )

    card = (tmp_path / "encoder.md").read_text(encoding="utf-8")
    assert_card_describes_the_better_encoder(card)

    example = yaml.safe_load(card.split("```yaml")[1].split("```")[0])
    settings = tiny_settings(**example)
    assert_settings_load_the_weights_of(settings, better / "model.pt")
    assert_weights_list_their_patients(settings)
    # The probes are not exported, since they were fitted with patients' labels.
    assert load_model(tmp_path / "encoder.pt").calibration.probes == ()


def assert_card_describes_the_better_encoder(card):
    assert "# Encoder better" in card
    # Four of the cohort's five folds, with two patients each and two nodules per patient.
    assert "16 samples of 8 patients (phantom data)" in card
    assert "never saw fold0 and test" in card
    assert "No gain is clearly above 0" in card  # its interval is -0.1 to 0.3


def assert_settings_load_the_weights_of(settings, model_path):
    network = settings.network.build(1, 1)
    load_pretrained(network, settings)
    trained = load_model(model_path).weights
    assert torch.equal(network.features[0].conv.weight, trained["features.0.conv.weight"])


def assert_weights_list_their_patients(settings):
    """With this list, a run that would be scored on those patients can be refused."""
    seen = inspect_start(settings).patients
    assert len(seen) == 8
    assert sha256_text("TEST-0001") in seen
