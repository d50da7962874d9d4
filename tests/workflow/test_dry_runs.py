"""Every configuration plans its complete DAG, without a profile."""

import re

import pytest
from rule_steps import parse_command
from steps_in_process import planned_commands
from workflow_copy import planned_jobs, snakemake

RULES_OF_EVERY_SOURCE = {
    "make_samples",
    "build_consensus",
    "check_images",
    "train_model",
    "score_segmentations",
    "write_report",
}


def test_the_default_plans_the_phantom_source(project):
    result = snakemake(project, "-n")
    rules = {job.split(":")[0] for job in planned_jobs(result)}
    assert RULES_OF_EVERY_SOURCE | {"simulate_images"} <= rules
    assert not rules & {"find_images", "explain_predictions"}
    assert "score_other_tasks" not in rules
    assert not (project / "results").exists()


def test_a_study_of_scans_plans_a_local_copy_instead_of_its_download(project, tmp_path):
    flags = (
        "-n",
        "--configfile",
        "config/studies/lidc_first.yaml",
        "--config",
        f"source={{kind: local, root: {tmp_path}}}",
    )
    rules = {job.split(":")[0] for job in planned_jobs(snakemake(project, *flags))}
    assert RULES_OF_EVERY_SOURCE | {"find_images"} <= rules
    assert not rules & {"simulate_images", "download_images"}


def test_a_classifier_is_scored_and_explained_and_segments_nothing(project):
    flags = ("-n", "write_report", "--config", "experiments=[unet, suspicion]")
    jobs = planned_jobs(snakemake(project, *flags))
    rules = {job.split(":")[0] for job in jobs if "suspicion" in job}
    assert rules == {"plan_experiment", "train_model", "score_other_tasks", "explain_predictions"}


def test_a_segmenter_is_explained_if_any_setting_of_the_heat_maps_is_given(project):
    flags = ("-n", "--config", "explain_predictions={num_samples: 2}")
    jobs = planned_jobs(snakemake(project, *flags))
    assert [job for job in jobs if job.startswith("explain_predictions:unet")]


def test_weights_from_the_hub_are_downloaded_before_the_training(project):
    model = "results/train_model/suspicion_imagenet/fold0_seed0/model.pt"
    plan = snakemake(project, "-n", "--printshellcmds", model).stdout
    assert "rule download_weights" in plan
    assert "--weights timm/resnet18.a1_in1k --sha256 80c49d" in plan
    assert "--start results/download_weights/suspicion_imagenet.weights" in plan


def test_the_planned_network_is_scored_on_the_test_set_before_a_baseline(project):
    """Only the baseline `ball` is requested. Ensembles are what is scored on the test set."""
    result = snakemake(project, "-n", "results/score_segmentations/ball/ensemble.csv")
    scored = re.findall(r"output: results/score_segmentations/(.*?)\.csv", result.stdout)
    assert scored == ["unet/ensemble", "ball/ensemble"]


def arguments_of(rule: str, project, *flags) -> list[dict]:
    """Return the arguments with which each planned job of a rule would call its step."""
    commands = planned_commands(snakemake(project, "-n", "-p", *flags))
    return [parse_command(command) for command in commands if command.rule == rule]


def test_the_final_model_holds_out_no_fold(project):
    settings = ("experiments=[unet]", "final_models=[unet]", "run_folds=[0]")
    trainings = arguments_of("train_model", project, "--config", *settings)
    # The folds are numbered 0 to 4, so the final model's fold 5 has no patient.
    assert {(job["fold"], job["num_folds"]) for job in trainings} == {(0, 5), (5, 5)}


def test_the_ensemble_has_the_models_of_all_folds_and_seeds(project):
    target = "results/predict_samples/unet/ensemble.h5"
    settings = ("run_folds=[0, 1]", "seeds=[0, 1]")
    (prediction,) = arguments_of("predict_samples", project, target, "--config", *settings)
    runs = {path.parent.name for path in prediction["models"]}
    assert runs == {"fold0_seed0", "fold0_seed1", "fold1_seed0", "fold1_seed1"}


@pytest.mark.slow
def test_all_of_lidc_plans_a_job_per_shard_and_a_training_per_fold_and_seed(project, tmp_path):
    flags = ("-n", "--configfile", "config/studies/lidc.yaml", "--config")
    result = snakemake(project, *flags, f"source={{kind: local, root: {tmp_path}}}")
    # config/studies/lidc.yaml has 32 shards.
    assert len([job for job in planned_jobs(result) if job.startswith("make_samples:")]) == 32
    assert re.search(r"^train_model +15$", result.stdout, re.M), "1 network, 5 folds, 3 seeds"
    assert re.search(r"^fit_baseline +30$", result.stdout, re.M), "2 baselines"


def test_list_rules_names_the_main_rules(project):
    result = snakemake(project, "--list-rules")
    assert result.returncode == 0, result.stdout
    for rule in ("make_samples", "write_report"):
        assert rule in result.stdout
