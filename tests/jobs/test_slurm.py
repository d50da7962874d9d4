"""Checks before a run's first job is submitted, and jobs that SLURM lost."""

import os
import types
from pathlib import Path

import pytest
from snakemake_interface_executor_plugins.settings import SharedFSUsage

from quorum.core.errors import InputError
from quorum.jobs import slurm
from quorum.jobs.hooks import check_test_set_is_logged
from quorum.jobs.study import Study

SHARED = SharedFSUsage.all()


@pytest.mark.parametrize(
    ("gres", "count"),
    [("gpu:2", 2), ("gpu:a100:4", 4), ("gpu", 1), ("", 0), ("shard:3", 0), ("gpu:1g.5gb:2", 2)],
)
def test_gpus_by_gres(gres, count):
    assert slurm.requested_gpus({"gres": gres}) == count
    assert slurm.requested_gpus({"gres": gres, "gpu": 8}) == 8


def workflow_of(executor: str, shared=SHARED):
    """Return what the checks read from Snakemake's workflow before the first submission."""
    return types.SimpleNamespace(
        executor_plugin=types.SimpleNamespace(name=executor),
        dag=types.SimpleNamespace(needrun_jobs=list),
        storage_settings=types.SimpleNamespace(shared_fs_usage=shared),
    )


def test_the_test_set_is_not_opened_where_the_access_would_not_be_logged():
    opening = Study.from_config({"compare_with_readers": {"opens_test_set": True}})
    without_shared_disk = workflow_of("kubernetes", shared=frozenset())
    with pytest.raises(InputError, match="this access to the test set would not be logged"):
        check_test_set_is_logged(without_shared_disk, opening)
    check_test_set_is_logged(without_shared_disk, Study.from_config({}))
    check_test_set_is_logged(workflow_of("local"), opening)


@pytest.fixture
def squeue(tmp_path, monkeypatch):
    """A squeue that knows two jobs of this folder and one of another."""
    lines = f"12|RUNNING|{Path.cwd()}\\n13_4|PENDING|{Path.cwd()}\\n99|RUNNING|/elsewhere"
    (tmp_path / "squeue").write_text(f"#!/bin/sh\nprintf '{lines}\\n'\n")
    (tmp_path / "squeue").chmod(0o755)
    (tmp_path / "sbatch").symlink_to("squeue")
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")


def test_jobs_of_an_earlier_run_are_refused_by_their_ids(squeue, monkeypatch, tmp_path):
    with pytest.raises(InputError, match=r"2 SLURM jobs .* scancel 12 13_4"):
        slurm.check_slurm(workflow_of("slurm"))
    # Neither a local run nor one in another folder is refused.
    slurm.check_slurm(workflow_of("local"))
    monkeypatch.chdir(tmp_path)
    slurm.check_slurm(workflow_of("slurm"))
