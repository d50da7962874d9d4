"""A release of Snakemake that would repeat finished jobs is noticed before it does."""

import importlib.metadata
from pathlib import Path

import pytest

from quorum.core.errors import InputError
from quorum.jobs import snakemake_internals

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def future_snakemake(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path(".snakemake").mkdir()
    monkeypatch.setattr(importlib.metadata, "version", lambda name: "99.0")


def test_a_newer_snakemake_is_accepted_and_only_tried_once(monkeypatch):
    snakemake_internals.check_reruns()
    monkeypatch.delattr(snakemake_internals, "keeps_finished_jobs")
    snakemake_internals.check_reruns()


@pytest.mark.parametrize(
    "change",
    [
        "snakemake.rules.Rule._is_deriving_function = lambda *_: False",
        "workflow.dag_settings.max_checksum_file_size = 0",
    ],
)
def test_one_that_tracks_all_params_or_ignores_contents_is_stopped(change, tmp_path, monkeypatch):
    changed = tmp_path / "changed.smk"
    changed.write_text(f"import snakemake\n{change}\n{snakemake_internals._TRIAL.read_text()}")
    monkeypatch.setattr(snakemake_internals, "_TRIAL", changed)
    with pytest.raises(InputError, match=r"99\.0 repeated a finished job"):
        snakemake_internals.check_reruns()
