"""`quorum clean` removes files that no rule declares; outputs of rules stay."""

from pathlib import Path

import pytest

from quorum.cli import workflow
from quorum.core.errors import InputError

KEPT = (
    "make_samples/shard00.h5",
    "list_series/series.csv",
    "list_series/series.csv-metadata.json",
)
UNDECLARED = (
    ".checkpoints/unet/fold0_seed0/step10.pt",
    "download_images/.partial/1.2.3/a.dcm",
    "make_samples/.shard01.h5.123.tmp.h5",
    "write_report/.assets.99.tmp/a.js",
    "split_patients/splits.csv-metadata.json",
)


@pytest.fixture
def results(tmp_path, monkeypatch):
    """A results folder with outputs of rules and leftovers of a killed run."""
    monkeypatch.chdir(tmp_path)
    for name in (*KEPT, *UNDECLARED):
        path = tmp_path / "results" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text('{"made_by": {}}')
    return tmp_path / "results"


def files_in(folder) -> set[str]:
    """Return the files below a folder."""
    return {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()}


def test_only_undeclared_files_are_removed(results):
    workflow.clean()
    assert files_in(results) == set(KEPT)
    assert not (results / ".checkpoints").exists()
    assert not (results / "download_images" / ".partial").exists()


def test_other_programs_files_stay(results):
    theirs = {"dataset-metadata.json", ".thesis.tmp"}
    for name in theirs:
        (results / name).write_text("{}")
    workflow.clean()
    assert files_in(results) == set(KEPT) | theirs


def test_nothing_is_removed_during_a_run(results, monkeypatch):
    def refuse(folder):
        raise InputError("Snakemake is at work", "one run", "wait")

    monkeypatch.setattr(workflow, "require_idle", refuse)
    with pytest.raises(InputError):
        workflow.clean()
    assert files_in(results) == {*KEPT, *UNDECLARED}


def test_a_missing_results_folder_is_fine(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    workflow.clean(results=Path("nowhere"))
    assert list(tmp_path.iterdir()) == []


def test_a_link_is_removed_and_not_what_it_points_to(results, tmp_path):
    target = tmp_path / "elsewhere"
    target.mkdir()
    (target / "precious").write_text("x")
    (results / ".partial").symlink_to(target)
    workflow.clean()
    assert (target / "precious").exists()
    assert not (results / ".partial").is_symlink()
