"""Clinical data and images, on synthetic nodules for which neither is enough alone."""

import h5py
import numpy as np
import pytest
import torch
import yaml
from model_factory import make_cohort, tiny_settings
from score_experiment import main as score
from train_model import main as train

from quorum.core.errors import InputError
from quorum.core.model_files import read_model
from quorum.core.tables import read_table
from quorum.datasets.lidc.ratings import RATINGS
from quorum.networks import build_network
from quorum.networks.blocks.joined import join_columns
from quorum.report.inputs import Inputs
from quorum.report.sections.left_out import section
from quorum.samples.shards import open_shards
from quorum.training.added_inputs import add_clinical, describe_columns


@pytest.fixture(scope="module")
def generated(tmp_path_factory):
    """Synthetic nodules, suspicious if they are large and the patient is old.

    Every patient has a large and a small one; every fold has an old and a young patient.
    """
    radii = [3.0, 7.5] * 6
    cohort = make_cohort(tmp_path_factory.mktemp("generated"), radii_mm=radii)
    for number, path in enumerate(cohort.shards):
        with h5py.File(path, "r+") as file:
            is_old = 6 * number + np.arange(12) // 2 < 5
            file["age"] = np.where(is_old, 75.0, 35.0)
            file["sex"] = np.array(["f", "m", ""] * 4, h5py.string_dtype())
            ratings = file["ratings"][()]
            is_large = np.array(radii) > 5
            ratings[:, RATINGS.index("malignancy")] = np.where(is_large & is_old, 5, 1)[:, None]
            file["ratings"][...] = ratings
    return cohort


def test_columns_become_channels_as_the_training_samples_have_them(generated):
    samples = open_shards(generated.shards)
    described = describe_columns(samples, ["age", "sex"], [1, 3])
    assert described == {"age": {"mean": 75.0, "spread": 1.0}, "sex": {"values": ["f", "m"]}}
    samples.columns["age"][0] = np.nan
    add_clinical(samples, described)
    expected = [[1, 0, 0, 1, 0], [1, 1, 0, 0, 1], [1, 1, 0, 0, 0]]  # unknown: one age, one sex
    assert samples.clinical[:3].tolist() == expected
    assert samples.clinical[-1].tolist() == [1, 1, -40, 0, 0]
    with pytest.raises(InputError, match="single values 'agee' is unknown; expected 'age'"):
        describe_columns(samples, ["agee"], [1])


@pytest.mark.parametrize("name", ["class_map", "alexnet"])
def test_a_part_that_is_left_out_changes_nothing_any_more(name):
    torch.manual_seed(0)
    network = build_network({"name": name}, 2, 3)
    names = list(network.state_dict())
    network = join_columns(network, [1, 2], 3, first=1).eval()
    assert list(network.state_dict())[: len(names)] == names
    inputs = torch.randn(1, 5, 32, 32, 32)
    inputs[:, 1:4] = torch.tensor([1.0, 1.0, 0.5])[:, None, None, None]
    other = inputs.clone()
    other[:, 0] = 0.3
    other[:, 4] = 0.1
    assert not torch.allclose(network(inputs), network(other))
    inputs[:, 1], other[:, 1] = 0, 0
    assert torch.equal(network(inputs), network(other))


@pytest.mark.slow
def test_without_either_part_the_scores_are_worse(generated, tmp_path):
    settings = tiny_settings(
        task={"name": "classification", "label": "median_without_3"}, crop_vox=[16, 24, 24],
        clinical=["age", "sex"], batch_size=8, max_steps=80, validate_every_steps=20,
        optimizer={"learning_rate": 0.01}, ema_decay=0.0,
    )  # fmt: skip
    settings["network"] = {"name": "class_map", "channels": [4, 8], "strides": [2, 2]}
    plan = tmp_path / "plan.yaml"
    plan.write_text(yaml.safe_dump({"name": "both", "consensus": "majority", "settings": settings}))
    assert train(generated.train_flags(plan, tmp_path)) == 0
    assert set(read_model(tmp_path / "model.pt", "classification")["clinical"]) == {"age", "sex"}
    score([
        *("--plan", str(plan), "--models", str(tmp_path / "model.pt")),
        *("--splits", str(generated.splits), "--shards", *generated.shards),
        *("--resamples", "50", "--seed", "0", "--out-tables", str(tmp_path / "tables")),
    ])  # fmt: skip
    found = read_table(tmp_path / "tables" / "left_out.csv", "left_out")
    assert set(found["data_kind"]) == {"phantom"}
    assert len(section(Inputs(settings={}, tables={"left_out": found})).tables[0].rows) == 8
    loss = found[found["measure"] == "loss"].set_index("left_out")["value"]
    assert list(loss.index) == ["nothing", "image", "age", "sex"]
    assert loss["nothing"] < 0.5 * min(loss["image"], loss["age"])
