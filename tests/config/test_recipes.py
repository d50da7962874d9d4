"""The default recipe, what overrides it, and what it must leave alone."""

from pathlib import Path

import pytest

from quorum.config.optimization import OptimizerConfig
from quorum.config.training import TrainingConfig
from quorum.core.paths import PROJECT
from quorum.core.yaml_files import load_yaml
from quorum.results.papers.paper import find_paper, paper_paths
from quorum.study_config import StudyConfig


def settings_of(experiment: str, **train_model: object) -> TrainingConfig:
    """Return an experiment's resolved settings in a study with this block `train_model`."""
    return StudyConfig.parse({"train_model": train_model}, "test").experiment(experiment).settings


def test_the_default_is_the_compact_unet_with_muon_on_the_crop_that_it_is_used_on():
    settings = settings_of("unet")
    assert (settings.network.name, settings.optimizer.name) == ("compact_unet", "muon")
    assert settings.train_crop_vox == settings.crop_vox


def test_the_flagship_trains_with_the_recipe_that_was_measured_on_the_cubes():
    lidc = StudyConfig.read(PROJECT / "config/studies/lidc.yaml")
    nodules = StudyConfig.read(PROJECT / "config/studies/nodules.yaml")
    assert lidc.experiment("unet") == nodules.experiment("unet")
    assert lidc.make_samples == nodules.make_samples


def test_what_a_study_sets_wins_over_the_recipe():
    settings = settings_of("unet", optimizer={"learning_rate": 0.5}, crop_vox="auto")
    assert (settings.optimizer.name, settings.optimizer.learning_rate) == ("muon", 0.5)
    assert settings.auto == ("crop_vox",)


def test_another_optimizer_starts_from_its_own_defaults():
    assert settings_of("unet", optimizer={"name": "sgd"}).optimizer == OptimizerConfig(name="sgd")


@pytest.mark.parametrize("experiment", ["vnet", "threshold", "pretrained_masses"])
def test_other_networks_baselines_and_tasks_do_not_get_the_recipe(experiment):
    assert settings_of(experiment).intensity == TrainingConfig().intensity


def test_no_default_changes_what_a_paper_trains():
    resolved = {}
    # A comparison trains whatever a first run does. The next test covers recipe2021_cubes.
    names = paper_paths().keys() - {"recipe2021_cubes"}
    papers = [paper for paper in map(find_paper, names) if paper.kind != "comparison"]
    for path in filter(None, (paper.study for paper in papers)):
        study = StudyConfig.read(PROJECT / path)
        grid = {"spacing_mm": list(study.make_samples.spacing_mm)}
        for name in study.experiment_names():
            settings = study.experiment(name).settings
            # Quorum's default, beside a paper's network, is whatever the planner chooses.
            if settings.method == "network" and "network" not in settings.auto:
                resolved[f"{Path(path).stem}/{name}"] = grid | settings.to_dict()
    assert resolved == load_yaml(Path(__file__).with_name("paper_settings.yaml"))


def test_the_original_recipe_differs_on_a_cpu_only_in_its_schedule():
    short = StudyConfig.read(PROJECT / "config/studies/recipe2021_cubes.yaml")
    original = short.experiment("recipe2021_short").settings.replace(batch_size=8, max_steps=20000)
    assert original == settings_of("recipe2021")


def test_only_a_smaller_network_than_the_original_recipes_is_called_reduced():
    network = settings_of("recipe2021").network
    assert network.display_name() == "3D U-Net"
    assert network.replace(channels=(16, 32, 64, 128)).display_name() == "reduced 3D U-Net"


def test_the_published_run_of_the_original_recipe_is_only_shorter():
    shorter = settings_of("recipe2021_cpu")
    assert shorter.replace(max_steps=20000, validate_every_steps=500) == settings_of("recipe2021")
