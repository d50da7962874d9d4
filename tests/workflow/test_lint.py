"""Checks of form that `make lint` can't make."""

from workflow_copy import ROOT, snakemake


def test_snakemakes_linter_passes_with_a_local_source(project):
    root = project / "files"
    root.mkdir()
    result = snakemake(project, "--lint", "--config", f"source={{kind: local, root: {root}}}")
    assert result.returncode == 0, result.stdout


def test_the_core_imports_no_extension():
    files = [*ROOT.glob("scripts/**/*.py"), *ROOT.glob("workflow/rules/**/*.smk")]
    packages = [path.name for path in ROOT.glob("workflow/extensions/*/quorum_*")]
    assert packages
    assert [path for path in files if any(name in path.read_text() for name in packages)] == []


def test_ci_keeps_a_test_of_the_ct_reader_its_page_and_every_extension():
    extensions = [readme.parent for readme in ROOT.glob("workflow/extensions/*/README.md")]
    for folder in [ROOT / "tests/screening", ROOT / "tests/browser", *extensions]:
        tests = "".join(path.read_text() for path in folder.rglob("test_*.py"))
        assert "pytest.mark.keep_in_ci" in tests, folder
