"""What users of Snakemake expect of any workflow."""

import os
import shutil
from pathlib import Path

import pytest
from needs import require
from workflow_copy import ROOT, TINY, failed_logs, planned_jobs, snakemake, tiny

IMPORTING_SNAKEFILE = """\
module quorum:
    snakefile:
        "{snakefile}"
    config:
        {{"pathvars": {{"results": "from_quorum"}}, "select_nodules": {{"num_patients": 8}}}}


use rule * from quorum as quorum_*


rule count_patients:
    input:
        rules.quorum_split_patients.output.splits,
    output:
        "num_lines.txt",
    shell:
        "wc -l < {{input}} > {{output}}"
"""


def test_with_the_flag_directory_results_are_written_there_and_not_to_the_clone(project, tmp_path):
    elsewhere = tmp_path / "my work"
    target = "results/freeze_plan/plan.json"
    result = snakemake(project, "--cores", "1", "--directory", elsewhere, target)
    assert result.returncode == 0, result.stdout + failed_logs(elsewhere)
    assert (elsewhere / target).is_file()
    assert not (project / "results").exists()
    assert "write_report" in planned_jobs(snakemake(project, "-n", "--directory", elsewhere))


def test_another_workflow_can_plan_it_as_a_module(tmp_path):
    (tmp_path / "Snakefile").write_text(IMPORTING_SNAKEFILE.format(snakefile=ROOT / "Snakefile"))
    result = snakemake(tmp_path, "-n", "quorum_all")
    assert {"quorum_train_model:unet", "quorum_write_report"} <= planned_jobs(result)
    assert "log: from_quorum/logs/write_report" in result.stdout


def test_optional_results_join_the_dag_on_request_and_not_because_their_files_exist(project):
    before = planned_jobs(snakemake(project, "-n"))
    (project / "results/reproduce_papers").mkdir(parents=True)
    (project / "results/reproduce_papers/results.csv").touch()
    (project / "results/score_radiomics").mkdir()
    result = snakemake(project, "-n")
    assert planned_jobs(result) == before
    assert "results/score_radiomics" not in result.stdout
    asked = snakemake(project, "-n", "--config", "write_report={extras: [radiomics]}")
    assert "results/score_radiomics" in asked.stdout


@pytest.mark.release
def test_the_first_study_runs_in_the_environment_that_conda_builds(project, tmp_path):
    """With few patients and steps. SNAKEMAKE_CONDA_PREFIX keeps the environment for next time."""
    require(shutil.which("conda") is not None, "conda is not installed")
    prefix = Path(os.environ.get("SNAKEMAKE_CONDA_PREFIX", tmp_path / "envs"))
    (project / "config/tiny.yaml").write_text(TINY)
    # Snakemake's own Python has the same packages, so the training has to say which one runs it.
    script = project / "scripts/train/train_model.py"
    script.write_text("import sys; print(sys.prefix)\n" + script.read_text())

    flags = ["--sdm", "conda", "--conda-prefix", prefix]
    result = tiny(project, *flags)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    assert str(prefix) in (project / "results/logs/train_model/unet/fold0_seed0.log").read_text()
    assert (project / "results/write_report/index.html").is_file()

    # An extension's script finds its package only if Snakemake keeps PYTHONPATH.
    flags.append("--conda-not-block-search-path-envvars")
    result = tiny(project, *flags, "--", "results/learn_gates/gates.csv")
    assert result.returncode == 0, result.stdout + failed_logs(project)
