"""Nothing in the working directory is imported or run: it may be a download."""

import subprocess
import sys

from quorum.core.command_line import as_command

import pytest
from workflow_copy import ROOT, call

from quorum.cli import main
from quorum.config.experiment import replacing_files
from quorum.learning.training.monitoring import git_state

PAYLOAD = "open('ran', 'a').write(__name__)"
MODULES = (
    "snakemake",
    "yaml",
    "argparse",
    "sitecustomize",
    "conftest",
    "snakemake_logger_plugin_x",
)


def test_a_dry_run_runs_none_of_its_modules_profiles_or_rules(tmp_path):
    files = {f"{module}.py": PAYLOAD for module in MODULES}
    for name in ("Snakefile", "workflow/Snakefile", "workflow/extensions/x/rules.smk"):
        files[name] = "open('ran', 'a')"
    for name in ("profiles/default", "default", "config"):
        files[f"{name}/config.yaml"] = "__use_yte__: true\ncores: ?open('ran', 'a').write('x')"
    files["workflow/extensions/x/README.md"] = ""
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    argv = (sys.executable, "-m", "quorum", "train", "results/list_series/series.csv", "-n")
    result = call(tmp_path, *argv, PYTHONPATH=str(ROOT / "scripts"), PYTHONSAFEPATH="")
    assert not (tmp_path / "ran").exists()
    assert result.returncode == 0, result.stdout


def test_a_commands_descendants_import_nothing_from_it(tmp_path, monkeypatch):
    """Cluster jobs, the probes of torch and nnU-Net, and spawned workers start with -m or -c."""
    monkeypatch.delenv("PYTHONSAFEPATH", raising=False)
    (tmp_path / "json.py").write_text(PAYLOAD)
    argv = ["sh", "-c", f"'{sys.executable}' -c 'import json'"]
    with as_command():
        subprocess.run(argv, cwd=tmp_path, check=True)
    assert not (tmp_path / "ran").exists()
    subprocess.run(argv, cwd=tmp_path, check=True)
    assert (tmp_path / "ran").exists(), "after the command, Python is as it was"


@pytest.mark.parametrize("command", ["train", "plan", "doctor"])
@pytest.mark.parametrize("directory", [".", "other"])
def test_packages_that_snakemake_would_import_are_refused(
    command, directory, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / directory / ".snakemake/pip-deployments").mkdir(parents=True)
    with pytest.raises(SystemExit):
        main([command, "--directory", directory])
    assert "Snakemake would run the Python packages" in capsys.readouterr().err


def test_its_git_configuration_is_not_run_for_an_environment_inside_it(tmp_path):
    subprocess.run(["git", "init", "-q"], cwd=tmp_path, check=True)
    subprocess.run(["git", "config", "core.fsmonitor", "touch ran"], cwd=tmp_path, check=True)
    (tmp_path / ".venv").mkdir()
    assert git_state(tmp_path / ".venv") is None
    assert not (tmp_path / "ran").exists()


def test_its_experiments_that_replace_ours_are_known(tmp_path, monkeypatch):
    monkeypatch.chdir(ROOT)
    assert replacing_files() == []
    monkeypatch.chdir(tmp_path)
    (tmp_path / "config/experiments").mkdir(parents=True)
    for name in ("unet", "own"):
        (tmp_path / f"config/experiments/{name}.yaml").touch()
    assert [path.name for path in replacing_files()] == ["unet.yaml"]
