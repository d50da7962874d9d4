"""What users of Snakemake expect of any workflow."""

import os
import re
import shutil
import venv
from pathlib import Path

import pytest
from needs import require
from workflow_copy import ROOT, TINY, call, failed_logs, planned_jobs, snakemake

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


def test_a_modules_prefix_applies_to_every_path_in_its_commands(tmp_path):
    snakefile = IMPORTING_SNAKEFILE.format(snakefile=ROOT / "Snakefile")
    (tmp_path / "Snakefile").write_text(snakefile.replace("config:", "prefix: 'seg'\n    config:"))
    printed = snakemake(tmp_path, "-n", "-p", "quorum_all").stdout
    assert "seg/from_quorum/split_patients/assignments.json" in printed
    assert "seg/from_quorum/.checkpoints" in printed
    assert set(re.findall(r"([\w/]*)from_quorum", printed)) == {"seg/"}


def test_a_modules_report_is_written_and_labels_phantoms(tmp_path):
    (tmp_path / "Snakefile").write_text(IMPORTING_SNAKEFILE.format(snakefile=ROOT / "Snakefile"))
    for flags in ([], ["--report", "report.html"]):
        result = snakemake(tmp_path, "quorum_freeze_plan", "--cores", "1", *flags)
        assert result.returncode == 0, result.stdout
    assert "PHANTOM DATA" in (tmp_path / "report.html").read_text()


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


def test_a_dry_run_needs_only_snakemakes_packages_and_pandas(project):
    """The test below does this in real environments."""
    snakefile = project / "Snakefile"
    blocked = ["rich", "scipy", "tyro", "tqdm", "PIL", "h5py", "pydicom", "SimpleITK", "truststore"]
    blocking = f"import sys\nsys.modules.update(dict.fromkeys({blocked}))\n"
    snakefile.write_text(blocking + snakefile.read_text())
    result = snakemake(project, "-n", "--configfile", "config/studies/lidc.yaml")
    assert "write_report" in planned_jobs(result)


@pytest.fixture(scope="module", params=["snakemake==9.22.0", "snakemake<10"])
def own_snakemake(request, tmp_path_factory) -> Path:
    """The oldest allowed Snakemake or the newest, in an environment with only pandas besides."""
    folder = tmp_path_factory.mktemp("own_snakemake")
    venv.create(folder, with_pip=True, symlinks=True)
    result = call(folder, "bin/pip", "install", request.param, "pandas")
    assert result.returncode == 0, result.stdout
    return folder / "bin/snakemake"


@pytest.mark.release
def test_a_users_snakemake_plans_the_studies_and_says_what_jobs_lack(project, own_snakemake):
    for study in ("nodules", "lidc"):
        result = call(project, own_snakemake, "-n", "--configfile", f"config/studies/{study}.yaml")
        assert "write_report" in planned_jobs(result)
    (project / "outer.smk").write_text(IMPORTING_SNAKEFILE.format(snakefile="Snakefile"))
    as_module = call(project, own_snakemake, "quorum_all", "-n", "--snakefile", "outer.smk")
    assert "quorum_write_report" in planned_jobs(as_module)
    last_line = call(project, own_snakemake, "--cores", "1").stdout.splitlines()[-1]
    assert re.fullmatch("error: .*--sdm conda.*pip install.*", last_line)
    assert not (project / "results").exists()


@pytest.mark.release
def test_the_first_study_runs_in_the_environment_that_conda_builds(
    project, own_snakemake, tmp_path_factory
):
    """With few patients and steps. SNAKEMAKE_CONDA_PREFIX keeps the environment for next time."""
    require(shutil.which("conda") is not None, "conda is not installed")
    prefix = os.environ.get("SNAKEMAKE_CONDA_PREFIX", tmp_path_factory.getbasetemp() / "envs")
    (project / "config/tiny.yaml").write_text(TINY)
    # The tests' own Python is on the PATH too, so the training has to say which one runs it.
    script = project / "scripts/train/train_model.py"
    script.write_text("import sys; print(sys.prefix)\n" + script.read_text())

    flags = [
        "--cores=2",
        "--sdm=conda",
        f"--conda-prefix={prefix}",
        "--configfile=config/tiny.yaml",
    ]
    of_an_extension = "results/learn_gates/gates.csv"
    result = call(project, own_snakemake, "all", of_an_extension, *flags)
    assert result.returncode == 0, result.stdout[-3000:] + failed_logs(project)
    assert str(prefix) in (project / "results/logs/train_model/unet/fold0_seed0.log").read_text()
    assert (project / "results/write_report/index.html").is_file()
