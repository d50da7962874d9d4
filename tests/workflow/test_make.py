"""The Makefile's behaviour; the installation itself is tested on a fresh checkout."""

import os
import re
import shutil
import sys
import time

import pytest
from pip_install import describe_progress, run_with_progress
from workflow_copy import ROOT, call


@pytest.fixture
def folder(tmp_path):
    """A folder with the Makefile and the lists of packages."""
    for part in (
        "Makefile",
        "envs/requirements-read.txt",
        "envs/requirements.txt",
        "envs/requirements-nnunet.txt",
        "envs/constraints.txt",
    ):
        (tmp_path / part).parent.mkdir(exist_ok=True)
        (tmp_path / part).write_text((ROOT / part).read_text())
    return tmp_path


def fake_environment(folder):
    """Create an environment that logs each call of its Python."""
    binary = folder / ".venv" / "bin" / "python"
    binary.parent.mkdir(parents=True)
    binary.write_text(f'#!/bin/sh\necho "$@" >> {folder}/calls.txt\n')
    binary.chmod(0o755)


def calls(folder) -> list[str]:
    """Return the calls of the fake Python."""
    path = folder / "calls.txt"
    return path.read_text().splitlines() if path.exists() else []


def test_an_installation_gets_the_pinned_packages_then_quorum_then_the_viewer(folder):
    fake_environment(folder)
    assert call(folder, "make", "env").returncode == 0
    requirements, highdicom, package, fetch = calls(folder)
    assert "-r envs/requirements.txt -c envs/constraints.txt" in requirements
    assert "--no-deps highdicom -c envs/constraints.txt" in highdicom
    assert package.endswith("-e .")
    assert fetch == "-m quorum fetch"


def test_the_environment_is_installed_once_and_again_when_a_pin_changes(folder):
    fake_environment(folder)
    assert call(folder, "make", "env").returncode == 0
    installation = calls(folder)
    assert installation
    assert call(folder, "make", "env").returncode == 0
    assert calls(folder) == installation
    # To make, a file with a later time has changed.
    later = time.time() + 5
    os.utime(folder / "envs" / "constraints.txt", (later, later))
    assert call(folder, "make", "env").returncode == 0
    assert len(calls(folder)) == 2 * len(installation)


def test_another_build_of_torch_is_installed_first_and_is_never_replaced(folder):
    fake_environment(folder)
    with open(folder / ".venv/bin/python", "a") as script:
        script.write('case "$*" in *"pip list"*) echo torch==2.7.1+cu118;; esac\n')
    assert call(folder, "make", "env").returncode == 0
    (folder / "calls.txt").unlink()

    assert call(folder, "make", "env", "TORCH=torch==2.7.1 --find-links wheels").returncode == 0
    removal, torch, _, requirements, *_ = installation = calls(folder)
    assert removal.endswith("uninstall -qq --yes torch")
    assert torch.endswith("pip_install.py torch==2.7.1 --find-links wheels")
    assert requirements.endswith("-c .venv/constraints.txt")
    pins, tested = (
        set((folder / name / "constraints.txt").read_text().splitlines())
        for name in (".venv", "envs")
    )
    assert pins - tested == {"torch==2.7.1+cu118"}
    assert [pin.partition("==")[0] for pin in tested - pins] == ["torch"]

    # Later commands need no TORCH, and ignore the variable that other projects' guides export.
    assert call(folder, "make", "env", TORCH="2.1.0").returncode == 0
    assert calls(folder) == installation
    commands = call(folder, "make", "--dry-run", "env-nnunet").stdout
    assert "pip_install.py torch==2.7.1 --find-links wheels" in commands


def test_only_the_target_system_packages_installs_system_packages():
    targets = set(re.findall(r"^([a-z-]+):.*##", (ROOT / "Makefile").read_text(), re.M))

    def commands_of(*goals: str) -> str:
        result = call(ROOT, "make", "--dry-run", "--always-make", *goals)
        assert result.returncode == 0, result.stdout
        return result.stdout

    assert "apt-get update" in commands_of("system-packages")
    assert "apt-get update" not in commands_of(*targets - {"system-packages"})


def test_the_quick_tests_install_no_linter_site_builder_or_mlflow():
    commands = call(ROOT, "make", "--dry-run", "--always-make", "test").stdout
    lists = re.findall(r"-r (envs/\S+)", commands)
    assert "envs/requirements-test.txt" in lists
    packages = "".join((ROOT / path).read_text() for path in lists)
    assert not re.search("^(ruff|mypy|snakefmt|mkdocs|mlflow)", packages, re.MULTILINE)


def test_a_failed_installation_is_not_marked_as_installed(folder):
    fake_environment(folder)
    binary = folder / ".venv" / "bin" / "python"
    binary.write_text("#!/bin/sh\nexit 1\n")
    assert call(folder, "make", "env").returncode != 0
    assert not (folder / ".venv" / ".installed").exists()


@pytest.mark.parametrize(
    ("program", "phrase"),
    [
        ("exit 1", "older than 3.14"),
        ('case "$*" in *ensurepip*) exit 1;; *) exit 0;; esac', "python3-venv"),
    ],
)
def test_an_unsuitable_python_is_a_one_line_error(folder, program, phrase):
    """The fake Python fails either the check of its version, or only that for ensurepip."""
    python = folder / "python"
    python.write_text(f"#!/bin/sh\n{program}\n")
    python.chmod(0o755)
    result = call(folder, "make", "env", f"PYTHON={python}")
    assert result.returncode != 0
    errors = [line for line in result.stdout.splitlines() if line.startswith("error: ")]
    assert len(errors) == 1, result.stdout
    assert phrase in errors[0]
    assert "to fix it" in errors[0]


def test_make_run_passes_args_to_quorum_train(folder):
    fake_environment(folder)
    assert (
        call(folder, "make", "run", "ARGS=--configfile config/studies/nodules.yaml").returncode == 0
    )
    assert calls(folder)[-1] == "-m quorum train --configfile config/studies/nodules.yaml"


def test_clean_works_before_anything_is_installed(folder):
    assert call(folder, "make", "clean").returncode == 0


def test_help_names_every_command(folder):
    result = call(folder, "make", "help")
    for target in re.findall(r"^([a-z-]+):.*##", (folder / "Makefile").read_text(), re.M):
        assert target in result.stdout


def test_an_installation_shows_its_progress_while_pip_is_silent_and_then_pips_error(capsys):
    pip = (
        "import sys, time\n"
        "print('  Downloading torch-2.13.0-cp311-none-any.whl (526.6 MB)', flush=True)\n"
        "time.sleep(1)\n"
        "sys.exit('ERROR: No space left on device')"
    )
    assert run_with_progress([sys.executable, "-c", pip], every_s=0.05) == 1
    printed = capsys.readouterr()
    assert printed.out.count("downloading: torch (526.6 MB)") > 1
    assert "No space left on device" in printed.err


def test_the_progress_counts_the_installed_packages():
    assert "2 of 3" in describe_progress("Installing collected packages: a, b, c\n", 2)


@pytest.mark.parametrize("failing", ["lint", "test", "test-integration"])
def test_ci_ends_with_the_first_target_that_fails(tmp_path, failing):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    targets = ["system-packages", "dev-env", "lint", "test", "test-integration"]
    recipe = f"echo $@ >> calls.txt; [ $@ != {failing} ]"
    (tmp_path / "Makefile").write_text(f"{' '.join(targets)}:\n\t{recipe}\n")
    assert call(tmp_path, ".ci/run").returncode != 0
    assert calls(tmp_path) == targets[: targets.index(failing) + 1]
