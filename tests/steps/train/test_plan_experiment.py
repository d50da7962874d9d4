"""plan_experiment: an experiment is complete and valid, or nothing is trained."""

import json
import re

from quorum.core.command_line import call_with_flags

import pytest
import yaml
from model_factory import TINY, tiny_experiment

from quorum.config.experiment import Experiment, experiment_paths
from quorum.config.training import TrainingConfig
from quorum.core.errors import InputError
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.training.experiments import complete_experiment
from quorum.study_config import StudyConfig
from scripts.train.plan_experiment import plan_experiment


def test_the_file_holds_all_settings_and_reads_back(tmp_path):
    out = tmp_path / "tiny.yaml"
    definition = {"name": "tiny", "consensus": 0.75, "settings": TINY, "changes": {"batch_size": 2}}
    call_with_flags(
        plan_experiment, ["--experiment", json.dumps(definition), "--out-experiment", out]
    )
    written = yaml.safe_load(out.read_text())
    assert written == Experiment.read(out).to_dict()
    assert written == Experiment.parse(definition, "the test").to_dict()
    assert set(written["settings"]) == set(TrainingConfig.model_fields)
    assert written["settings"]["task"] == {
        "name": "segmentation",
        "downsampling": [1, 1, 1],
        "favours_ground_glass": False,
        "favours_hard_shapes": False,
    }


@pytest.mark.parametrize(
    ("changes", "warning"),
    [
        ({"network": {"name": "segresnet"}}, "reduced 3D SegResNet.* channels 16 instead of 32"),
        ({"network": {"name": "segresnet", "channels": 32}}, None),
        ({"network": {"name": "segresnet"}, "method": "ball"}, None),
        ({"network": {"name": "dinov2_segmenter"}, "crop_vox": [1, 28, 28]}, "random weights"),
    ],
)
def test_a_network_that_is_less_than_its_papers_gets_a_warning(tmp_path, caplog, changes, warning):
    settings = {"training_crop_vox": None} | changes
    experiment = Experiment(name="mine", consensus="majority", settings=settings)
    plan_experiment(experiment=experiment, out_experiment=tmp_path / "mine.yaml")
    assert ("warning" in caplog.text) == bool(warning)
    assert re.search(warning or "", caplog.text)


def fingerprint_of(largest_vox, median_vox=None, **changes):
    median_vox = median_vox or largest_vox
    sizes = {"median_vox": median_vox, "large_vox": median_vox, "largest_vox": largest_vox}
    return Fingerprint(num_cases=20, spacing_mm=(1, 1, 1), window=(0, 255), **sizes, **changes)


def write_fingerprint(path, *sizes_vox):
    path.write_text(yaml.safe_dump(fingerprint_of(*sizes_vox).to_dict()))


@pytest.mark.parametrize(("diameter_mm", "warns"), [(3, True), (30, False)])
def test_a_coarse_head_that_may_lose_lesions_is_pointed_out(tmp_path, caplog, diameter_mm, warns):
    sizes = dict.fromkeys(("extent_mm", "thickness_mm", "offset", "offset_spread"), (3, 3, 3))
    lesions = {"num_per_case": 1, "small_diameter_mm": diameter_mm}
    tumour = {"name": "tumour", "num_cases": 9, "share_in_one_piece": 1, "lesions": lesions}
    fingerprint = fingerprint_of((64, 64, 64), structures=[tumour | sizes])
    (tmp_path / "data.json").write_text(fingerprint.model_dump_json())
    network = {"name": "compact_unet", "has_coarse_head": True}
    settings = TrainingConfig.parse({"budget": 1, "network": network}, "a test")
    plan_experiment(
        experiment=Experiment(name="unet", consensus="majority", settings=settings),
        fingerprint=tmp_path / "data.json",
        out_experiment=tmp_path / "unet.yaml",
    )
    assert ("may miss the small lesions of tumour" in caplog.text) == warns


def test_settings_given_as_auto_are_chosen_from_the_fingerprint(tmp_path):
    write_fingerprint(tmp_path / "fingerprint.yaml", [1, 64, 48])
    settings = TINY | {"crop_vox": "auto", "intensity_window": "auto"}
    plan_experiment(
        experiment=Experiment(name="flat", consensus="majority", settings=settings),
        fingerprint=tmp_path / "fingerprint.yaml",
        out_experiment=tmp_path / "flat.yaml",
    )
    chosen = Experiment.read(tmp_path / "flat.yaml").settings
    assert chosen.crop_vox == (1, 64, 48)
    assert chosen.intensity_window == (0, 255)
    assert chosen.network.dimensions == 2


@pytest.mark.slow
def test_every_experiment_of_the_repository_is_valid():
    names = list(experiment_paths())
    assert {"unet", "threshold", "ball"} <= set(names)
    for name in names:
        study = StudyConfig()
        samples = fingerprint_of((40, 80, 80), are_cubes=True)
        is_2d_only = 3 not in study.experiment(name).settings.network.supported_dimensions
        if is_2d_only or name.startswith("polyps_"):
            study = StudyConfig(train_model={"budget": 1})
            samples = fingerprint_of((1, 224, 224))
        experiment = study.experiment(name)
        recipe = experiment.recipe
        base = recipe and complete_experiment(study.experiment(recipe.experiment), samples)
        complete_experiment(experiment, samples, base)  # raises if it is invalid


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"network": {"name": "strided_une"}}, "'strided_unet'"),
        ({"network": {"chanels": [4, 8]}}, "'channels'"),
        ({"task": {"name": "segmentatoin"}}, "'segmentatoin' is unknown; expected 'segmentation'"),
        ({"task": {"name": "classification", "labels": "a"}}, "expected 'label'"),
        ({"strategy": {"name": "nothing"}}, "the strategy 'nothing' is unknown"),
        ({"losses": {"dise": 1.0}}, "'dice'"),
        ({"losses": {"dice": 0.0, "cross_entropy": 0.0}}, "no loss"),
        ({"max_step": 3}, "'max_steps'"),
        ({"target": "consensu"}, "consensus"),
        ({"method": "baal"}, "ball"),
        ({"optimizer": {"name": "adam"}}, "adamw"),
        ({"crop_vox": [15, 32, 32]}, "multiples of [2, 2, 2]"),
        ({"training_crop_vox": [16, 32, 34]}, "larger than"),
        ({"network": {"strides": [2, 2]}}, "one stride fewer"),
    ],
)
def test_invalid_settings_are_refused_in_one_line(changes, message):
    with pytest.raises(InputError, match=re.escape(message)) as caught:
        tiny_experiment(**changes)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("network", "crop_vox", "training_crop_vox", "message"),
    [
        ("maxpool_unet", [16, 16, 16], None, "one voxel on the deepest level"),
        ("swin_unetr", [64, 64, 64], [32, 32, 32], "one voxel on the deepest level"),
        ("unetr", [32, 64, 64], [16, 64, 64], "network.image_vox, [32, 64, 64]"),
    ],
)
def test_crops_that_a_network_cannot_use_are_refused(network, crop_vox, training_crop_vox, message):
    with pytest.raises(InputError, match=re.escape(message)) as caught:
        tiny_experiment(
            network={"name": network}, crop_vox=crop_vox, training_crop_vox=training_crop_vox
        )
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("network", "crop_vox"),
    [
        ({"name": "maxpool_unet"}, (16, 16, 32)),
        ({"name": "fcn"}, (32, 32, 32)),
        ({"name": "unetr"}, (16, 32, 32)),
    ],
)
def test_crops_at_the_limit_of_what_a_network_can_use_are_accepted(network, crop_vox):
    assert tiny_experiment(network=network, crop_vox=crop_vox).settings.crop_vox == crop_vox


@pytest.mark.parametrize("content", ["", "a: [", "name: x"])
def test_an_empty_broken_or_incomplete_file_is_refused_by_name(tmp_path, content):
    path = tmp_path / "experiment.yaml"
    path.write_text(content)
    with pytest.raises(InputError, match=r"experiment\.yaml"):
        Experiment.read(path)


def test_a_missing_file_is_refused(tmp_path):
    with pytest.raises(InputError, match="can't be read"):
        Experiment.read(tmp_path / "missing.yaml")
