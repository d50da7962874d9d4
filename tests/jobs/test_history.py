"""Without `.snakemake`, one setting keeps the results whose recorded settings still match."""

import shutil
from pathlib import Path

import pytest
from workflow_copy import ROOT, planned_jobs, snakemake

from quorum.core.errors import InputError
from quorum.data.samples.source import DATASETS
from quorum.jobs.history import require_history
from quorum.jobs.results_folder import claim_results

PHANTOM = DATASETS.parse({"kind": "phantom"})
# The job `killed` writes its output, and then kills Snakemake.
SNAKEFILE = """
from pathlib import Path
from quorum.data.samples.source import DATASETS
from quorum.jobs.history import copy_history, require_history
from quorum.jobs.results_folder import claim_results

RESULTS = Path(config.get("results", "results"))
require_history(RESULTS, may_restore=config.get("keep_results", False))

onstart:
    claim_results(RESULTS, DATASETS.parse({"kind": "phantom"}))
    copy_history(workflow, [RESULTS])

rule all:
    input: RESULTS / "same.txt", RESULTS / "changed.txt", RESULTS / "killed.txt"

rule killed:
    output: RESULTS / "killed.txt"
    shell: "touch {output}; kill -9 $PPID"

rule make:
    output: RESULTS / "{name,same|changed}.txt"
    priority: 1
    params: setting=lambda wildcards: config.get(wildcards.name), folder=f"{RESULTS}/.checkpoints"
    shell: "touch {output}"
"""


@pytest.fixture
def results(tmp_path, monkeypatch) -> Path:
    monkeypatch.chdir(tmp_path)
    Path(".snakemake").mkdir()
    return Path("results")


@pytest.mark.slow
def test_only_changed_and_unfinished_jobs_are_repeated_in_a_renamed_folder(results, tmp_path):
    Path("Snakefile").write_text(SNAKEFILE)
    variables = {"PYTHONPATH": str(ROOT / "scripts")}
    snakemake(tmp_path, "--cores", "1", "--scheduler", "greedy", **variables)
    shutil.rmtree(".snakemake")
    renamed = results.rename("renamed")
    with pytest.raises(InputError, match="--config keep_results=true"):
        require_history(renamed, may_restore=False)

    flags = ("--config", "keep_results=true", "results=renamed", "changed=1")
    dry_run = snakemake(tmp_path, "-n", "--rerun-incomplete", *flags, **variables)
    assert planned_jobs(dry_run) == {"make:changed", "killed"}
    assert (renamed / "killed.txt").exists()
    require_history(renamed, may_restore=False)  # accepted from now on


def test_results_without_a_copy_of_the_history_need_snakemakes_folder(results, tmp_path):
    claim_results(results, PHANTOM)
    aside = Path(".snakemake").rename("aside")
    with pytest.raises(InputError, match=r"restore \.snakemake"):
        require_history(results, may_restore=True)
    aside.rename(".snakemake")
    require_history(results, may_restore=False)  # accepted now
