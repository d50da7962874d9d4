"""Clinical data and images, on synthetic nodules for which neither is enough alone."""

import h5py
import numpy as np
import pytest
import torch
from model_factory import make_cohort
from network_factory import build

from quorum.chest.rating_scales import RATINGS
from quorum.config.evaluation import BootstrapConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.samples.shards import open_shards
from quorum.learning.networks.blocks.added_inputs import add_clinical_branch
from quorum.learning.training.added_inputs import add_clinical, encode_clinical, fit_clinical
from quorum.learning.training.model_files import load_model
from quorum.learning.training.run_spec import CategoricalColumn, NumericColumn
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.left_out import InputAblation
from scripts.evaluate.score_other_tasks import score_other_tasks


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    """Synthetic nodules, suspicious if they are large and the patient is old.

    Every patient has a large and a small one; every fold has an old and a young patient.
    """
    radii_mm = [3.0, 7.5] * 6
    is_large = np.array(radii_mm) > 5
    cohort = make_cohort(tmp_path_factory.mktemp("clinical"), radii_mm=radii_mm)
    for number, path in enumerate(cohort.shards):
        patient_numbers = 6 * number + np.arange(12) // 2
        is_old = patient_numbers < 5  # fold k has the patients k and k + 5
        with h5py.File(path, "r+") as file:
            file["age"] = np.where(is_old, 75.0, 35.0)
            file["sex"] = np.array(["f", "m", ""] * 4, h5py.string_dtype())
            ratings = file["ratings"][()]
            ratings[:, RATINGS.index("malignancy")] = np.where(is_large & is_old, 5, 1)[:, None]
            file["ratings"][...] = ratings
    return cohort


def test_clinical_columns_are_encoded_with_the_statistics_of_the_training_samples(cohort):
    """Channels: image present, age known, age in spreads from the mean, female, male.

    Both training samples are 75 years old, so the spread is 1, and 35 years become -40.
    """
    samples = open_shards(cohort.shards)
    clinical = fit_clinical(samples, ["age", "sex"], indices=[1, 3])
    assert clinical == {
        "age": NumericColumn(mean=75.0, spread=1.0),
        "sex": CategoricalColumn(values=("f", "m")),
    }
    samples.columns["age"][0] = np.nan
    add_clinical(samples, clinical)
    channels = samples.columns["clinical"]
    assert channels[0].tolist() == [1, 0, 0, 1, 0], "the age is unknown"
    assert channels[1].tolist() == [1, 1, 0, 0, 1]
    assert channels[2].tolist() == [1, 1, 0, 0, 0], "the sex is unknown"
    assert channels[-1].tolist() == [1, 1, -40, 0, 0]


def test_the_spellings_of_a_category_are_one_and_a_missing_value_is_none(cohort):
    samples = open_shards(cohort.shards)
    samples.columns["sex"] = np.array(["f", "f", "F", "m", "NA", "M"])
    clinical = fit_clinical(samples, ["sex"], indices=range(5))
    assert clinical == {"sex": CategoricalColumn(values=("f", "m"))}
    channels = encode_clinical(samples.columns, clinical)[:, 1:]
    assert channels.tolist() == [[1, 0]] * 3 + [[0, 1], [0, 0], [0, 1]]


def test_an_unknown_clinical_column_is_refused(cohort):
    samples = open_shards(cohort.shards)
    with pytest.raises(InputError, match="single values 'agee' is unknown; expected 'age'"):
        fit_clinical(samples, ["agee"], indices=[1])


@pytest.mark.parametrize("name", ["class_map", "alexnet"])
def test_a_clinical_branch_keeps_the_names_of_the_networks_weights(name):
    network = build(name, num_inputs=2, num_outputs=3)
    weight_names = list(network.state_dict())
    network = add_clinical_branch(network, widths=[1, 2], num_outputs=3, first_channel=1)
    assert list(network.state_dict())[: len(weight_names)] == weight_names


@pytest.mark.parametrize("name", ["class_map", "alexnet"])
def test_an_image_that_is_flagged_as_absent_does_not_affect_the_output(name):
    torch.manual_seed(0)
    network = build(name, num_inputs=2, num_outputs=3)
    network = add_clinical_branch(network, widths=[1, 2], num_outputs=3, first_channel=1).eval()

    # Channels: 0 the image, 1 whether it is there, 2 whether a clinical number is known, 3 that
    # number, and 4 a mask, which counts as a part of the image.
    inputs = torch.randn(1, 5, 32, 32, 32)
    inputs[:, 1:4] = torch.tensor([1.0, 1.0, 0.5])[:, None, None, None]
    other_image = inputs.clone()
    other_image[:, 0] = 0.3
    other_image[:, 4] = 0.1
    assert not torch.allclose(network(inputs), network(other_image))
    # Flag both images as absent.
    inputs[:, 1] = 0
    other_image[:, 1] = 0
    assert torch.equal(network(inputs), network(other_image))


@pytest.mark.slow
def test_leaving_out_the_image_or_the_age_raises_the_loss(cohort, tmp_path):
    experiment = cohort.write_experiment(
        task={"name": "classification", "label": "median_without_3"},
        network={"name": "class_map", "channels": [4, 8], "strides": [2, 2]},
        clinical=["age", "sex"],
        crop_vox=[16, 24, 24],
        batch_size=8,
        max_steps=80,
        validate_every_steps=20,
        optimizer={"learning_rate": 0.01},
        ema_decay=0.0,
    )
    model = cohort.train(experiment, tmp_path)
    assert set(load_model(model, "classification").run.clinical) == {"age", "sex"}
    score_other_tasks(
        experiment=experiment,
        models=[model],
        splits=cohort.splits,
        shards=cohort.shards,
        out_tables=tmp_path / "tables",
        config=BootstrapConfig(bootstrap_resamples=100),
    )
    left_out = read_table(tmp_path / "tables" / "left_out.csv", "left_out")
    assert set(left_out["data_kind"]) == {"phantom"}
    section = InputAblation(ReportInputs(tables={"left_out": left_out})).build()
    # Two measures, with nothing or one of the three inputs left out.
    assert len(section.tables[0].rows) == 8
    loss = left_out[left_out["measure"] == "loss"].set_index("left_out")["value"]
    assert list(loss.index) == ["nothing", "image", "age", "sex"]
    assert loss["nothing"] < 0.5 * min(loss["image"], loss["age"])
