"""What a network learns, given the study's consensus; and the targets of version 3.0."""

import pytest

from quorum.config.experiment import Experiment
from quorum.learning.planning.fingerprint import Fingerprint
from quorum.learning.training.experiments import complete_experiment
from quorum.study_config import StudyConfig

SIZES = dict.fromkeys(("median_vox", "large_vox", "largest_vox"), (16, 32, 32))
DATA = Fingerprint(num_cases=9, spacing_mm=(1, 1, 1), window=(0, 1), num_structures=1, **SIZES)


def planned(name: str, consensus: str | float, **train_model: object) -> Experiment:
    study = StudyConfig.parse({"consensus": consensus, "train_model": train_model}, "a study")
    return complete_experiment(study.experiment(name), DATA)


@pytest.mark.parametrize("train_model", [{}, {"budget": 1}], ids=["recipe", "planner"])
@pytest.mark.parametrize("consensus", ["majority", "staple", "shape", 0.75, "reader2"])
def test_soft_is_only_chosen_for_the_majority(consensus, train_model):
    experiment = planned("unet", consensus, **train_model)
    assert experiment.settings.target == ("soft" if consensus == "majority" else "consensus")
    assert not experiment.target_note


def test_the_original_recipe_learns_the_consensus():
    assert planned("recipe2021", "staple", target="soft").settings.target == "consensus"


@pytest.mark.parametrize("train_model", [{}, {"budget": 1}], ids=["recipe", "planner"])
def test_a_stated_soft_target_stays_and_the_plan_says_what_is_scored(train_model):
    plan = planned("unet", "reader2", target="soft", **train_model).to_dict()
    assert plan["settings"]["target"] == "soft"
    assert "`target: soft`" in plan["target_note"]
    assert "`reader2`" in plan["target_note"]


@pytest.mark.parametrize("target", ["majority", "staple", "reader1"])
def test_a_file_of_version_3_0_is_read_and_keeps_what_its_model_learned(target):
    stored = planned("recipe2021", "staple").to_dict()
    del stored["target_note"], stored["schema_version"]
    stored["settings"]["target"] = target
    experiment = Experiment.parse(stored, "a model")
    assert experiment.settings == planned("recipe2021", "staple").settings
    assert (target in experiment.target_note) == (target != "staple")
    assert Experiment.parse(experiment.to_dict(), "a copy") == experiment
