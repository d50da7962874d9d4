"""Fixtures for the tests on SLURM: a one-node cluster, and the tiny pipeline's run on it."""

import time
from pathlib import Path

import pytest
from needs import require
from slurm_cluster import MARK, missing_reason, start_cluster
from slurm_runs import fresh_project, submit
from workflow_copy import failed_logs


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A running cluster of one node with a declared GPU."""
    reason = missing_reason()
    require(not reason, reason)
    with start_cluster(tmp_path_factory.mktemp(MARK)) as running:
        yield running


@pytest.fixture(scope="module")
def slurm_run(cluster, tmp_path_factory) -> Path:
    """A copy of the project in which the tiny configuration has run on the cluster; read-only."""
    folder = fresh_project(tmp_path_factory.mktemp("slurm_run") / "project")
    started = time.monotonic()
    # As in the local run: the weights' last digits depend on the number of threads.
    result = submit(folder, "--set-threads", "train_model=1")
    assert result.returncode == 0, result.stdout[-6000:] + failed_logs(folder)
    (folder / "output.txt").write_text(result.stdout)
    (folder / "wall_s.txt").write_text(f"{time.monotonic() - started:.1f}\n")
    return folder
