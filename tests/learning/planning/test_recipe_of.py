"""`recipe_of`: what an experiment inherits, and what is planned anew."""

import functools
from pathlib import Path

import pytest
import yaml

from quorum.core.errors import InputError
from quorum.core.files import write_text
from quorum.core.yaml_files import differing_keys
from quorum.jobs.study import Study
from quorum.learning.planning.costs import count_cost
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.training.experiments import complete_experiment
from quorum.study_config import StudyConfig

SEGRESNET = {"network": {"name": "segresnet"}}
STEPS = {"max_steps", "schedule.warmup_steps", "validate_every_steps"}
cached_cost = functools.cache(count_cost)


@pytest.fixture(autouse=True)
def empty_folder_and_cached_costs(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("quorum.learning.planning.draft.count_cost", cached_cost)


def define(name, **content):
    write_text(Path(f"config/experiments/{name}.yaml"), yaml.safe_dump(content))


def plan(name, budget=1, shape_vox=(32, 48, 32)):
    sizes = dict.fromkeys(("median_vox", "large_vox", "largest_vox"), shape_vox)
    data = Fingerprint(
        spacing_mm=(1, 1, 1), structures=[], num_cases=200, window=(0, 9), num_structures=1, **sizes
    )
    experiment = StudyConfig(train_model={"budget": budget}).experiment(name)
    base = experiment.recipe and plan(experiment.recipe.experiment, budget, shape_vox)
    return complete_experiment(experiment, data, base)


def differences(first, second, **options):
    values = [plan(name, **options).settings.effective_values() for name in (first, second)]
    return {key for key in differing_keys(*values) if not key.startswith("network.")}


@pytest.mark.parametrize("budget", [None, 1, 50_000])
def test_another_network_gets_the_same_recipe(budget):
    define("mine", recipe_of="unet", **SEGRESNET)
    assert differences("unet", "segresnet", budget=budget)
    assert differences("unet", "mine", budget=budget) == set()
    assert plan("mine", budget).settings.network.name == "segresnet"


def test_a_networks_tuned_defaults_dont_replace_the_recipe():
    define("mine", recipe_of="segresnet", network={"name": "compact_unet"})
    assert differences("segresnet", "mine", budget=None) == set()


@pytest.mark.parametrize(
    ("own", "changed"),
    [
        ({"batch_size": 7}, {"batch_size"}),
        ({"max_steps": 50}, STEPS),
        ({"budget": 3}, STEPS),
        ({"crop_vox": [16, 16, 16]}, {"crop_vox", "training_crop_vox", "max_shift_vox"}),
        (
            {"optimizer": {"name": "sgd"}},
            {"optimizer.name", "optimizer.learning_rate", "optimizer.weight_decay"},
        ),
    ],
)
def test_an_own_setting_changes_only_itself_and_what_follows_from_it(own, changed):
    define("mine", recipe_of="unet", **own)
    define("second", recipe_of="mine")
    assert differences("unet", "mine") == changed
    assert differences("mine", "second") == set()
    assert plan("mine").settings.network == plan("unet").settings.network


def test_an_own_budget_also_replaces_fixed_steps():
    define("short", max_steps=7)
    define("mine", recipe_of="short", budget=1)
    assert plan("mine").settings.max_steps > 100


def test_another_network_predicts_on_the_crop_that_it_trains_on():
    define("mine", recipe_of="unet", **SEGRESNET)
    unet, mine = (plan(name, shape_vox=(128, 128, 128)).settings for name in ("unet", "mine"))
    assert mine.crop_vox == mine.train_crop_vox == unet.train_crop_vox != unet.crop_vox


@pytest.mark.parametrize(
    ("own", "weights"),
    [({}, "my.pt"), (SEGRESNET, None), ({"network": {"channels": [8, 8, 8]}}, None)],
)
def test_given_weights_are_only_inherited_if_they_fit(own, weights):
    define("tuned", start_from={"weights": "my.pt"})
    define("mine", recipe_of="tuned", **own)
    assert plan("mine").settings.start_from.weights == weights


@pytest.mark.slow
def test_planned_weights_are_only_inherited_if_they_fit():
    define("thawed", recipe_of="unet", network={"name": "dinov2_segmenter", "num_frozen_blocks": 0})
    define("other", recipe_of="unet", **SEGRESNET)
    unet, thawed, other = (
        plan(name, shape_vox=(1, 112, 112)).settings for name in ("unet", "thawed", "other")
    )
    assert unet.start_from.sha256
    assert thawed.start_from == unet.start_from
    assert other.start_from.weights is None


@pytest.mark.parametrize(
    ("base", "message"), [("mine", "mine -> mine"), ("ball", "recipe of ball"), ("unnet", "unet")]
)
def test_an_unusable_recipe_is_refused_before_the_run(base, message):
    define("mine", recipe_of=base)
    with pytest.raises(InputError, match=message):
        StudyConfig().experiment("mine")


@pytest.mark.parametrize(("base", "inherited"), [("ours", {"a.Loss"}), ("unet", set())])
def test_a_file_that_replaces_a_bundled_recipe_causes_no_import(base, inherited):
    define(base, losses={"term": {"class_path": "a.Loss", "inputs": "logits"}})
    define("mine", recipe_of=base, network={"class_path": "b.Net"})
    assert Study.from_config({"experiments": ["mine"]}).named_classes() == {"b.Net", *inherited}


def test_another_network_sees_the_images_at_the_recipes_resolution():
    define("mine", recipe_of="segresnet", network={"name": "unetr"})
    settings = plan("mine", shape_vox=(1, 154, 182)).settings
    assert settings.task.downsampling == (1, 2, 2)
    assert settings.network.image_vox == settings.task.input_vox(settings.crop_vox)
