"""Real processes share GPUs that are only numbers."""

import os
import subprocess
import sys

import pytest
from needs import ROOT

JOB = (
    "import sys; from quorum.learning.training.gpu_locks import claim_gpu; "
    "print(claim_gpu(int(sys.argv[1])), flush=True); sys.stdin.read()"
)


@pytest.fixture
def start_job(tmp_path):
    """A function that starts a job, which holds its GPU until it is killed."""
    jobs = []

    def start(num_gpus: int, visible: str = "") -> subprocess.Popen:
        variables = {
            "TMPDIR": str(tmp_path),
            "CUDA_VISIBLE_DEVICES": visible,
            "PYTHONPATH": str(ROOT / "scripts"),
        }
        argv = [sys.executable, "-c", JOB, str(num_gpus)]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        jobs.append(subprocess.Popen(argv, env=os.environ | variables, **pipes))
        return jobs[-1]

    yield start
    for job in jobs:
        with job:
            job.kill()


def gpu_of(job: subprocess.Popen) -> int:
    """Return the number of the GPU that a job says it got."""
    return int(job.stdout.readline())


def test_jobs_that_start_together_are_spread_evenly(start_job):
    jobs = [start_job(num_gpus=3) for _ in range(6)]
    assert sorted(gpu_of(job) for job in jobs) == [0, 0, 1, 1, 2, 2]


def test_a_killed_job_frees_its_gpu(start_job):
    assert gpu_of(start_job(num_gpus=3)) == 0
    second = start_job(num_gpus=3)
    assert gpu_of(second) == 1
    second.kill()
    second.wait()
    assert gpu_of(start_job(num_gpus=3)) == 1


def test_jobs_that_see_different_gpus_agree_on_which_is_which(start_job):
    """The first job's GPU 0 is the machine's GPU 1, so jobs that see all three avoid that one."""
    assert gpu_of(start_job(num_gpus=2, visible="1,2")) == 0
    assert [gpu_of(start_job(num_gpus=3)) for _ in range(2)] == [0, 2]
