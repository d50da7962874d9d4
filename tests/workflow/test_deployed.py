"""A workflow that `snakedeploy` has set up runs like a clone, or says why it can't."""

import json
import os
import re
import shutil
import sys
from pathlib import Path

import pytest
from PIL import Image
from workflow_copy import ROOT, call, change, planned_jobs, snakemake

import quorum
from quorum.jobs import environment
from quorum.jobs.call import SnakemakeCall, study_paths

URL = "https://github.com/example/quorum"
# As snakedeploy 0.17 writes it.
SNAKEFILE = """\
configfile: "config/config.yaml"

module quorum:
    snakefile:
        github("example/quorum", path="Snakefile", tag="release")
    config:
        config

use rule * from quorum
"""
SAVING_SETTINGS = """
with open("settings.json", "w") as file:
    file.write(quorum.STUDY.config.model_dump_json())
"""
EDITS = {
    "pathvars": {"results": "edited"},
    "consensus": "staple",
    "make_samples": {"spacing_mm": [3, 3, 3]},
    "train_model": {"max_steps": 77},
}
HIPPOCAMPUS = ("--configfile", "config/studies/hippocampus.yaml")


@pytest.fixture(scope="module")
def repository(tmp_path_factory) -> Path:
    """A Git repository with all that Snakemake fetches, including uncommitted changes."""
    folder = tmp_path_factory.mktemp("repository")
    fetched = ["Snakefile", "envs", "workflow/rules", "workflow/report/captions"]
    commands = [
        ["init"],
        [f"--work-tree={ROOT}", "add", *fetched, "scripts/quorum/__init__.py"],
        ["-c", "user.name=Test", "-c", "user.email=test@example.org", "commit", "-m", "Release"],
        ["tag", "release"],
    ]
    for command in commands:
        result = call(folder, "git", *command)
        assert result.returncode == 0, result.stdout
    return folder


@pytest.fixture
def deployed(repository, tmp_path, monkeypatch) -> Path:
    """A deployed workflow with an edited default study. Git finds `URL` without a network."""
    for folder in ("config", "profiles"):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    change(tmp_path / "config/config.yaml", EDITS)
    (tmp_path / "workflow").mkdir()
    write_snakefile(tmp_path, SNAKEFILE + SAVING_SETTINGS)
    monkeypatch.setenv("XDG_CACHE_HOME", str(repository / "cache"))
    monkeypatch.setenv("GIT_CONFIG_COUNT", "1")
    monkeypatch.setenv("GIT_CONFIG_KEY_0", f"url.{repository}.insteadOf")
    monkeypatch.setenv("GIT_CONFIG_VALUE_0", URL)
    monkeypatch.delenv("GITHUB_TOKEN", raising=False)
    monkeypatch.chdir(tmp_path)
    # In a clone with the same edits.
    monkeypatch.setattr("quorum.jobs.call.DEFAULT_STUDY", tmp_path / "config/config.yaml")
    return tmp_path


def write_snakefile(folder: Path, text: str):
    (folder / "workflow/Snakefile").write_text(text)


def error_of(folder: Path, *flags) -> str:
    result = snakemake(folder, "-n", *flags)
    assert result.returncode
    assert "Traceback" not in result.stdout
    return result.stdout.splitlines()[-1]


def assert_settings_of_a_clone(folder: Path, *flags) -> dict:
    result = snakemake(folder, "--list-rules", *flags)
    assert result.returncode == 0, result.stdout
    settings = json.loads((folder / "settings.json").read_text())
    assert settings == SnakemakeCall.build(flags).load_study().config.model_dump(mode="json")
    return settings


def test_the_edited_file_is_the_default_study_and_yields_to_the_command_line(deployed):
    settings = assert_settings_of_a_clone(deployed, "--config", "consensus=majority")
    assert (settings["train_model"]["max_steps"], settings["consensus"]) == (77, "majority")


def test_another_study_gets_nothing_of_the_default_one(deployed):
    settings = assert_settings_of_a_clone(deployed, *HIPPOCAMPUS)
    assert settings["make_samples"]["shape_vox"] is None


@pytest.mark.parametrize(
    "flags", [("--configfile", "own.yaml"), ("--config", "source={kind: folder, root: data}")]
)
def test_a_folder_gets_nothing_of_the_default_study(deployed, flags):
    for kind in ("images", "masks"):
        (deployed / "data" / kind).mkdir(parents=True)
        for number in range(3):
            Image.new("L", (8, 8), 1).save(deployed / "data" / kind / f"{number}.png")
    (deployed / "own.yaml").write_text("source: {kind: folder, root: data}")
    settings = assert_settings_of_a_clone(deployed, *flags)
    assert settings["pathvars"]["results"].startswith("results/studies/data")


@pytest.mark.release
@pytest.mark.parametrize("study", sorted(study_paths().keys() - {"config"}))
def test_every_bundled_study_has_the_settings_or_the_error_of_a_clone(deployed, study):
    flags = ("--configfile", str(study_paths()[study]))
    in_clone = snakemake(deployed, "--list-rules", "--snakefile", ROOT / "Snakefile", *flags)
    if in_clone.returncode:
        # The study needs files that the user must provide.
        assert error_of(deployed, *flags) == in_clone.stdout.splitlines()[-1]
    else:
        assert_settings_of_a_clone(deployed, *flags)


def test_a_papers_study_is_planned_with_its_own_settings(deployed):
    flags = ("-n", "-p", "reproduce_papers", "--config", "papers=[recipe2021]")
    result = snakemake(deployed, *flags)
    assert "run_paper:recipe2021" in planned_jobs(result)
    assert re.search(r"^recipe2021_train_model +5$", result.stdout, re.M)


def test_a_run_claims_its_results_and_has_snakemakes_report(deployed):
    for flags in ([], ["--report", "report.html"]):
        result = snakemake(deployed, "freeze_plan", "--cores", "1", *flags)
        assert result.returncode == 0, result.stdout
    assert "PHANTOM DATA" in (deployed / "report.html").read_text()
    assert "edited contains results of" in error_of(deployed, "--config", "source={kind: idc}")


def test_the_snakefile_can_change_a_rule(deployed):
    override = "use rule train_model from quorum with:\n    priority: 77\n"
    write_snakefile(deployed, SNAKEFILE + override)
    result = snakemake(deployed, "-n", *HIPPOCAMPUS)
    assert "write_report" in planned_jobs(result)
    assert "priority: 77" in result.stdout


def test_a_snakefile_that_mixes_studies_is_told_the_line_to_delete(deployed):
    line = 'configfile: "config/config.yaml"'
    snakefile = SNAKEFILE.replace("module quorum", 'config["seeds"] = [3]\nmodule quorum')
    write_snakefile(deployed, snakefile)
    assert f"delete the line `{line}`" in error_of(deployed, *HIPPOCAMPUS)

    write_snakefile(deployed, snakefile.replace(line, "") + SAVING_SETTINGS)
    assert snakemake(deployed, "--list-rules", *HIPPOCAMPUS).returncode == 0
    settings = json.loads((deployed / "settings.json").read_text())
    assert (settings["seeds"], settings["make_samples"]["shape_vox"]) == ([3], None)


def test_an_edit_that_would_have_no_effect_stops_the_run(deployed):
    change(deployed / "config/folder.yaml", {"seeds": [3]})
    assert error_of(deployed).startswith("error: config/folder.yaml differs")


@pytest.mark.parametrize(
    ("preamble", "installed"),
    [
        ("import sys; sys.modules['quorum'] = None", "no Quorum"),
        ("import quorum; quorum.__version__ = '1.0.0'", "Quorum 1.0.0"),
    ],
)
def test_without_the_right_package_one_line_says_how_to_install_it(deployed, preamble, installed):
    write_snakefile(deployed, f"{preamble}\n{SNAKEFILE}")
    error = error_of(deployed)
    assert f"has {installed}; expected Quorum {quorum.__version__}" in error
    assert error.endswith(f'pip install "quorum[train] @ git+{URL}@release"')


def test_jobs_in_condas_environment_import_an_installed_package_alone(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(environment, "_IS_CLONE", False)
    monkeypatch.setenv("QUORUM_PYTHONPATH", "")
    for _ in range(2):
        environment.link_installed_package()
    folder = os.environ["QUORUM_PYTHONPATH"]
    assert os.listdir(folder) == ["quorum"]
    result = call(tmp_path, sys.executable, "-S", "-c", "import quorum", PYTHONPATH=folder)
    assert result.returncode == 0, result.stdout
