"""A model.pt from elsewhere is read, or refused in one line."""

import dataclasses
import math
import os

import pytest
import torch
from model_factory import tiny_experiment, tiny_task

from quorum.core.errors import InputError
from quorum.images.legend import Channel, Legend
from quorum.images.orientation import STANDARD_PLANES
from quorum.learning.tasks.segmentation.calibration import (
    NoduleCalibration,
    OperatingPoint,
    WholeImageCalibration,
)
from quorum.learning.training.model_files import (
    PRETRAINED_TASKS,
    TrainedModel,
    load_model,
    load_models,
    pretrained_path,
)
from quorum.results.export.chest_models import require_suitable

SETTINGS = "run/experiment/settings"
BIAS = "weights/model.0.conv.unit0.conv.bias"


@pytest.fixture(scope="module")
def model() -> TrainedModel:
    """A network that segments nodules, without training."""
    task = tiny_task()
    calibration = NoduleCalibration(
        temperature=1.0, plain=OperatingPoint(threshold=0.5, validation_dice=0.7)
    )
    run = task.run.replace(data_kind="scan")
    return TrainedModel(run, task.build_network(seed=0).state_dict(), calibration)


@pytest.fixture
def path(model, tmp_path):
    model.save(tmp_path / "model.pt")
    return tmp_path / "model.pt"


def tamper(path, key_path: str, value) -> None:
    """Put another value at a path such as `run/seed` in a model's file; None removes it."""
    content = torch.load(path, weights_only=True)
    *outer_keys, key = key_path.split("/")
    block = content
    for outer_key in outer_keys:
        block = block[outer_key]
    if value is None:
        del block[key]
    else:
        block[key] = value
    torch.save(content, path)


def load_for_reading(path) -> None:
    """Load a model's file and its network, as reading a scan does."""
    model = load_model(path)
    require_suitable(model)
    model.load_network()


@pytest.mark.parametrize(
    ("legend", "reason"),
    [
        (Legend(channels=(Channel("PET", "SUV"),)), "physical unit"),
        (Legend(planes=(STANDARD_PLANES["sagittal"],)), "aren't axial"),
    ],
)
def test_a_model_whose_images_the_ct_reader_would_misread_is_refused(model, legend, reason):
    changed = dataclasses.replace(model, run=model.run.replace(legend=legend))
    with pytest.raises(InputError, match=reason):
        require_suitable(changed)


def test_a_model_is_read_as_it_was_saved(model, path):
    load_for_reading(path)  # it must not raise
    loaded = load_model(path, task="segmentation")
    assert loaded.run.to_dict() == model.run.to_dict()
    assert loaded.calibration_as(NoduleCalibration) == model.calibration
    torch.testing.assert_close(loaded.weights, dict(model.weights), rtol=0, atol=0)


@pytest.mark.parametrize("task", PRETRAINED_TASKS)
def test_the_pretrained_models_load(task):
    model = load_model(pretrained_path(task), task)
    assert not model.load_network().training
    assert model.patients


@pytest.mark.parametrize(
    ("key_path", "value"),
    [
        ("run/experiment/name", None),
        (SETTINGS, None),
        ("weights", None),
        ("run/spacing_zyx_mm", None),
        ("run/structures", None),
        (f"{SETTINGS}/crop_vox", None),
        (SETTINGS, [1, 2]),
        (f"{SETTINGS}/crop_vox", "large"),
        (f"{SETTINGS}/task/name", "../../task"),
        (f"{SETTINGS}/network/name", "unknown"),
        (f"{SETTINGS}/network/channels", ["a", -1]),
        (f"{SETTINGS}/network/channels", [10**6, 10**6]),  # terabytes
        ("run/spacing_zyx_mm", [0, 0, 0]),
        ("run/spacing_zyx_mm", [1e-5] * 3),
        ("run/spacing_zyx_mm", [1.0, math.inf, 1.0]),
        ("run/num_channels", 10**9),
        ("calibration/plain/threshold", math.nan),
        ("schema_version", 6),  # of no release
        (BIAS, torch.tensor([0.0, 1.0, math.nan, 1.0])),
        (BIAS, torch.zeros(3)),
        (BIAS, "many"),
        ("numbers", torch.zeros(3, 3)),
    ],
)
def test_whatever_is_wrong_is_refused_in_one_line(path, key_path, value):
    tamper(path, key_path, value)
    with pytest.raises(InputError) as error:
        load_for_reading(path)
    assert "\n" not in str(error.value)


def test_a_model_of_a_missing_extension_asks_for_that_extension(path):
    tamper(path, f"{SETTINGS}/network/name", "my_own_network")
    with pytest.raises(InputError, match="set the environment variable QUORUM_EXTENSIONS"):
        load_model(path)


def test_a_missing_a_garbled_and_a_foreign_file_are_refused(tmp_path):
    path = tmp_path / "model.pt"
    with pytest.raises(InputError, match="can't be read"):
        load_model(path)
    path.write_bytes(b"nothing")
    with pytest.raises(InputError, match="can't be read"):
        load_model(path)
    torch.save({"weights": torch.tensor(math.pi)}, path)
    with pytest.raises(InputError, match="no model"):
        load_model(path)


def test_a_model_file_that_holds_code_is_refused_and_runs_none(path, tmp_path):
    class Code:
        """Creates a folder when it is unpickled."""

        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "trace"),)

    tamper(path, "weights", Code())
    with pytest.raises(InputError, match="can't be read"):
        load_model(path)
    assert not (tmp_path / "trace").exists()


def test_a_model_is_refused_for_another_task_or_kind_of_calibration(model, path):
    with pytest.raises(InputError, match="is a model for segmentation"):
        load_model(path, task="rating")
    with pytest.raises(InputError, match="which has a WholeImageCalibration"):
        model.calibration_as(WholeImageCalibration)


def test_models_must_match_the_experiment_and_the_data_and_be_given_once(path):
    assert len(load_models([path], tiny_experiment(), "scan")) == 1
    with pytest.raises(InputError, match="differences: max_steps"):
        load_models([path], tiny_experiment(max_steps=7), "scan")
    with pytest.raises(InputError, match="both simulated"):
        load_models([path], tiny_experiment(), "phantom")
    with pytest.raises(InputError, match="given twice"):
        load_models([path, path], tiny_experiment(), "scan")
