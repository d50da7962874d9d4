"""A training is requeued before its time limit only if it has made progress."""

import time

import pytest

from quorum.jobs import slurm
from quorum.jobs.allocations import (
    requeueing_at_time_limit,
)


@pytest.mark.parametrize(
    ("step", "rank", "num_requeued"), [(20, "0", 1), (10, "0", 0), (20, "1", 0)]
)
def test_the_first_process_requeues_after_a_new_step(
    tmp_path, monkeypatch, step, rank, num_requeued
):
    requests = []
    monkeypatch.setattr(slurm, "time_left_s", lambda: 0.4)
    monkeypatch.setattr(slurm, "requeue", lambda: requests.append(True))
    monkeypatch.setenv("SLURM_PROCID", rank)
    (tmp_path / "step10-aa.pt").touch()
    with requeueing_at_time_limit(tmp_path):
        (tmp_path / f"step{step}-bb.pt").touch()
        time.sleep(0.8)
    assert len(requests) == num_requeued


@pytest.mark.parametrize(
    ("name", "left_s"), [("0a1b2c3d-0000-4000-8000-0123456789ab", 90_061), ("my_run.sh", None)]
)
def test_only_a_job_that_snakemake_submitted_is_timed(tmp_path, monkeypatch, name, left_s):
    (tmp_path / "squeue").write_text(f"#!/bin/sh\necho '1-01:01:01|{name}'\n")
    (tmp_path / "squeue").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(slurm, "OWN_JOB_ID", "12")
    assert slurm.time_left_s() == left_s
