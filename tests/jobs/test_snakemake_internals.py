"""Snakemake still does what Quorum needs of it without a promise. Run these before an upgrade."""

import importlib.metadata
import os
import subprocess
import sys

import pytest
from needs import ROOT
from packaging.requirements import Requirement

from quorum.jobs.events import EVENT, JobStarted
from quorum.jobs.hooks import load_study
from quorum.jobs.snakemake_internals import TESTED_VERSIONS, is_for_new_code, short_reason

# Each rule has one part that differs between the two runs: EDIT.
SNAKEFILE = """
from quorum.jobs.snakemake_internals import *

print("site:", default_resources(workflow))

rule all:
    input: "download", "command", "server", "setting", "code"

rule download:
    output: "download"
    shell: DownloadCommand("echo EDIT > {output}")

rule command:
    output: "command"
    shell: "echo EDIT > {output}"

rule server:
    output: "server"
    params: untracked(lambda wildcards: "EDIT")
    shell: "echo {params} > {output}"

rule setting:
    output: "setting"
    params: lambda wildcards: "EDIT"
    shell: "echo {params} > {output}"

rule code:
    output: "code"
    params: CODE_LABEL + "EDIT"
    shell: "touch {output}"
"""


def run(folder, edit: str, *flags: str) -> str:
    (folder / "Snakefile").write_text(SNAKEFILE.replace("EDIT", edit))
    argv = [sys.executable, "-m", "snakemake", "--cores=1", "--scheduler=greedy", *flags]
    variables = os.environ | {"PYTHONPATH": str(ROOT / "scripts")}
    result = subprocess.run(argv, cwd=folder, env=variables, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture(scope="module")
def after_edit(tmp_path_factory) -> tuple[dict[str, str], str]:
    """After a run and an edit: why each rule would run again, and what the dry run prints."""
    folder = tmp_path_factory.mktemp("internals")
    run(folder, "old")
    events = folder / "events.jsonl"
    flags = ["--dry-run", "--logger=quorum", f"--logger-quorum-path={events}"]
    printed = run(folder, "new", *flags, "--default-resources", "gpu_partition=a100")
    jobs = map(EVENT.validate_json, events.read_bytes().splitlines())
    return {job.rule: job.reason for job in jobs if isinstance(job, JobStarted)}, printed


def test_an_edited_command_repeats_its_rule_unless_it_downloads(after_edit):
    reasons, _ = after_edit
    assert "command" in reasons
    assert "download" not in reasons


def test_a_changed_param_repeats_its_rule_unless_it_is_untracked(after_edit):
    reasons, _ = after_edit
    assert "setting" in reasons
    assert "server" not in reasons


def test_the_reasons_tell_new_code_from_new_settings(after_edit):
    reasons, _ = after_edit
    assert {rule for rule in reasons if is_for_new_code(reasons[rule])} == {"command", "code"}
    assert short_reason(reasons["setting"]) == "params have changed since last execution"


def test_the_snakefile_sees_the_default_resources(after_edit):
    _, printed = after_edit
    (line,) = [line for line in printed.splitlines() if line.startswith("site:")]
    assert "'gpu_partition=a100'" in line


def test_an_untested_snakemake_is_refused(monkeypatch):
    monkeypatch.setattr(importlib.metadata, "version", lambda name: "9.99.0")
    with pytest.raises(SystemExit, match=r"9\.99\.0.*pip install snakemake=="):
        load_study({})


def test_pip_installs_only_a_tested_snakemake():
    lines = (ROOT / "envs" / "requirements.txt").read_text().splitlines()
    (line,) = [line for line in lines if line.startswith("snakemake=")]
    assert str(Requirement(line).specifier).removeprefix("==") in TESTED_VERSIONS
