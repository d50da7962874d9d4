"""Checks of form that `make lint` can't make."""

import re
from collections import Counter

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


def test_ci_keeps_a_test_of_every_extension_and_of_the_ct_readers_page():
    extensions = [readme.parent for readme in ROOT.glob("workflow/extensions/*/README.md")]
    for folder in [*extensions, *ROOT.glob("workflow/extensions/*/tests/browser")]:
        tests = "".join(path.read_text() for path in folder.rglob("test_*.py"))
        assert "pytest.mark.keep_in_ci" in tests, folder


def test_no_two_public_classes_have_the_same_name():
    files = [*ROOT.glob("scripts/**/*.py"), *ROOT.glob("workflow/**/*.py")]
    sources = [path.read_text() for path in files if "tests" not in path.relative_to(ROOT).parts]
    names = Counter(re.findall(r"^class ([A-Z]\w*)", "\n".join(sources), re.M))
    assert names
    assert [name for name, count in names.items() if count > 1] == []
