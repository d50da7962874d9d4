"""Ready-made studies: their plans, their results folders, and their steps."""

import os
import re
from pathlib import Path

import pytest
import yaml
from needs import slow_except
from rule_steps import assert_steps_accept_their_flags
from steps_in_process import planned_commands
from workflow_copy import (
    FEW_STEPS,
    QUICK,
    TINY,
    call_steps,
    change,
    experiment_file,
    failed_logs,
    planned_jobs,
    quorum,
    report_text,
    reuse_annotations,
    shared_dry_run,
    snakemake,
    study_file,
)

from quorum.core.tables import read_table
from quorum.core.yaml_files import load_yaml
from quorum.data.samples.shards import open_shards
from quorum.jobs.call import study_paths
from quorum.learning.training.experiments import complete_experiment
from quorum.study_config import StudyConfig


def paths_to_provide(name: str) -> list[str]:
    """Return the folders and files below `data` that a study's settings name."""
    return re.findall(r"^ +\w+: (data/\S+)$", study_paths()[name].read_text(), re.M)


def provide_empty_data(project: Path) -> None:
    """Create all that studies expect below `data`, without content."""
    for name in study_paths():
        for path in paths_to_provide(name):
            (project / path).parent.mkdir(parents=True, exist_ok=True)
            if Path(path).suffix:
                (project / path).touch()
            else:
                (project / path).mkdir(exist_ok=True)


STUDIES_WITH_FILES = [name for name in study_paths() if paths_to_provide(name)]
# By study, the one to run first.
EARLIER_STUDIES = {
    "few_nodules": "synthetic_nodules",
    "from_pretrained": "pretrained",
    "pretrained": "pretrained_detector",
    "pretrained_lungs": "pretrained_detector",
}
# These have no data of their own, and their results are named after the user's folder.
FOLDER_STUDIES = ("full", "gpu", "cubes")
SELF_CONTAINED = [
    name
    for name in study_paths()
    if name not in (*STUDIES_WITH_FILES, *EARLIER_STUDIES, *FOLDER_STUDIES)
]


@pytest.mark.parametrize("name", slow_except(SELF_CONTAINED, "nlst501"))
def test_a_study_that_gets_its_own_data_plans_beside_the_default_run(name):
    dry_run = shared_dry_run(name)
    assert "write_report" in planned_jobs(dry_run)
    assert_steps_accept_their_flags(planned_commands(dry_run))


@pytest.mark.slow
@pytest.mark.parametrize("name", STUDIES_WITH_FILES)
def test_a_study_of_provided_files_plans_its_report(project, name):
    provide_empty_data(project)
    dry_run = snakemake(project, "-n", "-p", "--configfile", study_file(project, name))
    assert "write_report" in planned_jobs(dry_run)
    assert ("read_xml" in planned_jobs(dry_run)) == (name == "readers")
    assert_steps_accept_their_flags(planned_commands(dry_run))


@pytest.mark.parametrize("name", slow_except(["skin", "readers"], "skin"))
def test_a_study_without_its_files_says_where_to_get_them(project, name):
    result = snakemake(project, "-n", "--configfile", study_file(project, name))
    assert re.search("^error: .*data/.* at https://", result.stdout, re.M), result.stdout


@pytest.mark.parametrize("name", slow_except(list(EARLIER_STUDIES), "few_nodules"))
def test_a_study_names_the_one_to_run_first_and_plans_once_that_has_run(project, name):
    refused = quorum(project, "train", "--study", name)
    assert refused.returncode != 0
    assert f"first run `quorum train --study {EARLIER_STUDIES[name]}" in refused.stdout
    assert not (project / "results/studies" / name).exists()

    for path in re.findall(r"results/studies/\w+/\w+/[\w/.]+", study_paths()[name].read_text()):
        (project / path).mkdir(parents=True, exist_ok=True)
        project.joinpath(*Path(path).parts[:3], "write_report").mkdir(exist_ok=True)
    dry_run = snakemake(project, "-n", "-p", "--configfile", study_file(project, name))
    assert "write_report" in planned_jobs(dry_run)
    assert_steps_accept_their_flags(planned_commands(dry_run))


@pytest.mark.parametrize("name", sorted(study_paths().keys() - {"config", *FOLDER_STUDIES}))
def test_a_study_has_a_results_folder_of_its_own(name):
    assert load_yaml(study_paths()[name])["pathvars"]["results"] == f"results/studies/{name}"


@pytest.mark.parametrize("name", study_paths())
def test_a_studys_networks_fit_its_crops(name):
    """Settings that the planner chooses from the samples can't be checked without them."""
    study = StudyConfig.read(study_paths()[name])
    for experiment in map(study.experiment, study.experiments):
        if not experiment.settings.auto:
            complete_experiment(experiment)  # raises if the settings contradict each other


def test_from_pretrained_uses_only_patients_that_its_starting_weights_held_out():
    study = load_yaml(study_paths()["from_pretrained"])
    results = load_yaml(study_paths()["pretrained"])["pathvars"]["results"]
    assert study["select_nodules"]["held_out_in"] == f"{results}/split_patients/splits.csv"


@pytest.mark.slow
def test_samples_are_made_outside_the_clone_without_an_activated_environment(project, tmp_path):
    """The results are behind a symbolic link, and PATH has only the system's folders."""
    (tmp_path / "scratch").symlink_to(tmp_path / "disk")
    (tmp_path / "disk").mkdir()
    results = tmp_path / "scratch" / "results"
    reuse_annotations(project, results)
    settings = ("select_nodules={num_patients: 1}", "plan_shards={num_shards: 1}")
    flags = ("--cores", "2", "--config", f"pathvars={{results: {results}}}", *settings)
    result = snakemake(project, "samples", *flags, PATH=os.defpath)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    assert len(open_shards([results / "make_samples" / "shard00.h5"])) > 0
    assert not (project / "results").exists()


@pytest.mark.slow
def test_the_ensemble_of_a_studys_runs_is_scored_on_the_test_set_and_on_no_other_patient(project):
    config = project / "config/config.yaml"
    change(config, yaml.safe_load(TINY))
    changes = {
        "plan_shards": {"num_shards": 1},
        "split_patients": {"test_fraction": 0.25},
        "run_folds": [0, 1],
        "experiments": ["unet"],
        "judge_fifth_reader": {"opens_test_set": True},
    }
    change(config, QUICK | changes)
    results = project / "results"
    reuse_annotations(project)
    call_steps(project, with_report=True)

    splits = read_table(results / "split_patients/splits.csv", "splits")
    locked = set(splits.loc[splits["part"] == "test", "patient_id"])
    scores = read_table(results / "score_segmentations/unet/ensemble.csv", "scores")
    ranked = read_table(results / "score_ranking/unet/cases.csv", "ranked_cases")
    assert locked
    assert set(scores["patient_id"]) == set(ranked["patient_id"]) == locked
    assert ": risk and coverage" in report_text(results)


@pytest.mark.release
def test_digits_are_classified_about_as_well_as_by_scikit_learn_and_reported(project):
    """The classifiers have their full training, on one fold."""
    # Measured with scikit-learn's own estimators on the same digits, in five folds.
    known = {"perceptron": 0.934, "hidden_units": 0.978}
    change(study_file(project, "digits"), {"experiments": [*known, "dbm"], "run_folds": [0]})
    change(experiment_file(project, "dbm"), FEW_STEPS)
    call_steps(project, "--study", "digits", with_report=True)

    results = project / "results/studies/digits"
    for name, expected in known.items():
        path = results / "score_other_tasks" / name / "classifier_summary.csv"
        rows = read_table(path, "classifier_summary")
        pooled = rows[rows["fold"].isna() & (rows["class"] == "all")]
        (accuracy,) = pooled.loc[pooled["measure"] == "accuracy", "value"]
        # A fold has 360 digits: an accuracy of 0.95 has a standard error of 0.012. Allow four.
        assert accuracy > expected - 0.048, name
    assert "logic gates, but not XOR" in report_text(results)
