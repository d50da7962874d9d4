"""Linters report no errors."""

import sys
from pathlib import Path

import pytest
from workflow_copy import ROOT, call, snakemake


@pytest.mark.slow
def test_snakemakes_own_linter(project):
    result = snakemake(project, "--lint")
    assert result.returncode == 0, result.stdout
    assert "good condition" in result.stdout


def test_snakemakes_linter_passes_with_a_local_source(project):
    root = project / "files"
    root.mkdir()
    result = snakemake(project, "--lint", "--config", f"source={{kind: local, root: {root}}}")
    assert result.returncode == 0, result.stdout


def test_snakefmt():
    result = call(ROOT, sys.executable, "-m", "snakefmt", "--check", "Snakefile", "workflow")
    assert result.returncode == 0, result.stdout


def test_the_javascript_is_formatted_linted_and_typed():
    result = call(ROOT, sys.executable, "tests/lint_js.py")
    assert result.returncode == 0, result.stdout[-4000:]


def test_ruff():
    result = call(ROOT, sys.executable, "-m", "ruff", "check", "--no-cache", ".")
    assert result.returncode == 0, result.stdout[-4000:]


def test_ruff_format():
    result = call(ROOT, sys.executable, "-m", "ruff", "format", "--no-cache", "--check", ".")
    assert result.returncode == 0, result.stdout[-4000:]


def test_strict_types():
    result = call(ROOT, sys.executable, "-m", "mypy")
    assert result.returncode == 0, result.stdout[-4000:]


def test_imports_respect_the_packages_layers():
    lint_imports = Path(sys.executable).with_name("lint-imports")
    result = call(ROOT, lint_imports, "--no-cache", PYTHONPATH=str(ROOT / "scripts"))
    assert result.returncode == 0, result.stdout[-4000:]


def test_the_core_imports_no_extension():
    files = [*ROOT.glob("scripts/**/*.py"), *ROOT.glob("workflow/rules/*.smk")]
    packages = [path.name for path in ROOT.glob("workflow/extensions/*/quorum_*")]
    assert packages
    assert [path for path in files if any(name in path.read_text() for name in packages)] == []
