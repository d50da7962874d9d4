"""Snakemake's flags that force or touch jobs: the real rules, with substitutes for steps."""

import shutil
import subprocess
import sys

import pytest
from substitute_steps import rules_run, substitute_steps
from workflow_copy import environment_of, failed_logs, planned_jobs, quorum, snakemake

from quorum.core.store import SAVED_MODELS, ResultStore

pytestmark = pytest.mark.slow

MODELS = [f"results/train_model/unet/fold{fold}_seed0/model.pt" for fold in (0, 1)]
STUDY = ["--config", "source={kind: idc}", "plan_shards={num_shards: 1}", "run_folds=[0, 1]"]


@pytest.fixture
def trained(project):
    substitute_steps(project)
    run(project, *MODELS)
    assert "download_images" in rules_run(project)
    return project


def run(project, *flags) -> None:
    result = snakemake(project, *flags, "--cores", "2", *STUDY)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)


def forced_folds(project) -> list[int]:
    """Return the folds that would train although a saved model is equal, and forget them."""
    store = ResultStore(project / "results" / SAVED_MODELS)
    folds = [fold for fold in (0, 1) if store.is_forced(f"unet/fold{fold}_seed0")]
    for fold in folds:
        store.set_forced(f"unet/fold{fold}_seed0", False)
    return folds


def test_only_the_trainings_that_the_user_forces_are_forced(trained):
    for flags, folds in [
        ([*MODELS, "--forcerun", "train_model"], [0, 1]),
        ([MODELS[1], "--force"], [1]),
        ([MODELS[0], "--forceall"], [0]),
        ([*MODELS, "--forcerun", "split_patients"], []),
        ([*MODELS, "--forceall", "-n"], []),
    ]:
        run(trained, *flags)
        assert forced_folds(trained) == folds, flags


def test_after_an_interruption_only_the_trainings_that_had_begun_stay_forced(trained):
    # The substitutes leave both runs marked, as if neither had finished.
    run(trained, *MODELS, "--forcerun", "train_model")
    (trained / MODELS[1]).unlink()
    # Both are due, since an earlier step was interrupted too.
    run(trained, *MODELS, "--forcerun", "split_patients")
    assert forced_folds(trained) == [1]


def test_no_result_is_trusted_without_its_record(trained):
    other = "results/train_model/segresnet/fold0_seed0/model.pt"
    run(trained, other)
    shutil.rmtree(trained / ".snakemake")
    run(trained, *MODELS)
    assert {"list_series", "plan_experiment", "train_model"} <= set(rules_run(trained))
    assert forced_folds(trained) == []

    # That holds too for an experiment that wasn't part of that call.
    plan = snakemake(trained, other, *MODELS, "-n", *STUDY)
    assert planned_jobs(plan) == {"plan_experiment:segresnet", "train_model:segresnet"}


def test_records_of_another_folder_at_the_same_path_are_not_trusted(trained):
    first = (trained / "results").rename(trained / "first")
    run(trained, *MODELS)
    shutil.rmtree(trained / "results")
    first.rename(trained / "results")
    assert "train_model:unet" in planned_jobs(snakemake(trained, *MODELS, "-n", *STUDY))


def test_a_rule_to_stop_at_stands_for_its_variants_too(project):
    def plan(*flags):
        return planned_jobs(
            quorum(project, "train", "-n", *flags, "--config", "experiments=[ball]")
        )

    assert "fit_baseline:ball" in plan("--until", "train_model")
    assert "predict_baseline:ball" not in plan("--omit-from", "train_model")


@pytest.mark.parametrize(("flags", "is_kept"), [((), False), (("--notemp",), True)])
def test_notemp_keeps_the_downloaded_scans(project, flags, is_kept):
    substitute_steps(project)
    run(project, "samples", *flags)
    assert any(project.glob("results/download_images/shard*/")) == is_kept


@pytest.mark.parametrize(
    ("triggers", "is_warned"), [(["mtime"], True), (["mtime", "params"], False)]
)
def test_rerun_triggers_that_miss_changed_data_get_a_warning(project, triggers, is_warned):
    plan = snakemake(project, "samples", "-n", "--rerun-triggers", *triggers)
    assert plan.stdout.count("warning: without `params` in --rerun-triggers") == is_warned


def test_a_graph_has_the_standard_output_to_itself(project):
    argv = [sys.executable, "-m", "quorum", "train", "samples", "--dag"]
    variables = environment_of({"PYTHONPATH": str(project / "scripts")})
    graph = subprocess.check_output(argv, cwd=project, env=variables, text=True)
    assert graph.startswith("digraph")
    assert graph.rstrip().endswith("}")


@pytest.mark.parametrize("rule", ["export_encoder", "export_pretrained"])
def test_an_export_without_a_model_is_refused_before_the_first_job(project, rule):
    refused = snakemake(project, rule, "-n")
    assert refused.returncode
    assert f"error: {rule} was asked for" in refused.stdout
    assert "Traceback" not in refused.stdout
