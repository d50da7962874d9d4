"""The start of a run on described machines: warnings, refusals, and one job per GPU."""

import os
import shutil
from unittest import mock

import pytest
from workflow_copy import ON_SIMULATED_GPU, ROOT, copy_project, quorum, snakemake

from quorum.core.errors import InputError
from quorum.jobs import gpus
from quorum.jobs.call import SnakemakeCall
from quorum.jobs.events import JobStarted
from quorum.jobs.gpus import GpuReport

A100 = GpuReport(
    software="torch 2.13.0",
    is_cpu_build=False,
    has_hardware=True,
    problem=None,
    remedy="install another build",
)
V100 = A100.model_copy(update={"problem": "no kernels"})
CPU_BUILD = A100.model_copy(update={"problem": "built without CUDA", "is_cpu_build": True})
# Each job fails if another one is running.
TWO_JOBS = """\
from quorum.jobs.gpus import count_gpus
from quorum.jobs.params import share_among

rule all:
    input: "first.txt", "second.txt"

rule train_model:
    output: "{name}.txt"
    resources: gpu_share=share_among(count_gpus())
    shell: "mkdir busy && sleep 1 && rmdir busy && touch {output}"
"""


@pytest.fixture
def driver(tmp_path, monkeypatch):
    """NVIDIA's driver is installed, and the user has chosen no device."""
    program = tmp_path / "nvidia-smi"
    program.write_text("#!/bin/sh\necho 535.104\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.delenv("QUORUM_DEVICE", raising=False)


def check(executor: str, rule: str = "train_model", **resources: int) -> str | None:
    """Check the GPUs for a run with one job."""
    return gpus.check_gpus(
        [JobStarted(time_s=0, job_id=0, rule=rule, resources=resources)], executor
    )


def test_torch_is_only_asked_if_a_network_may_meet_a_gpu(driver, monkeypatch):
    ask_torch = mock.Mock(return_value=A100)
    monkeypatch.setattr(gpus, "_ask_torch", ask_torch)
    check("local", gpu_share=0, gpu=0)
    assert ask_torch.call_count == 1

    check("local", "make_samples")
    check("slurm", gpu_share=0, gpu=0)
    check("slurm", "train_nnunet", gpu_share=0, gpu=1)
    monkeypatch.setenv("PATH", "")
    check("local", gpu_share=0, gpu=0)
    monkeypatch.setenv("QUORUM_DEVICE", "cpu")
    check("slurm", gpu_share=0, gpu=1)
    assert ask_torch.call_count == 1, "none of these five runs needs to ask"


def test_an_unusable_gpu_is_a_warning_unless_a_job_demands_it(driver, monkeypatch):
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: V100)
    assert "on the CPU, because no kernels" in check("local", gpu_share=0, gpu=0)
    with pytest.raises(InputError, match="ask for a GPU, but no kernels"):
        check("local", gpu_share=0, gpu=1)


def test_on_slurm_a_cpu_build_is_refused_but_not_the_head_nodes_gpu(driver, monkeypatch):
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: V100)
    assert check("slurm", gpu_share=0, gpu=1) is None
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: CPU_BUILD)
    with pytest.raises(InputError, match="ask for a GPU, but built without CUDA"):
        check("slurm", gpu_share=0, gpu=1)


@pytest.mark.parametrize(
    ("variables", "num_gpus"),
    [
        ({}, 2),
        ({"CUDA_VISIBLE_DEVICES": "1"}, 1),
        ({"CUDA_VISIBLE_DEVICES": ""}, 0),
        ({"QUORUM_DEVICE": "cpu"}, 0),
    ],
)
def test_only_gpus_that_jobs_may_use_are_counted(
    driver, tmp_path, monkeypatch, variables, num_gpus
):
    (tmp_path / "nvidia-smi").write_text("#!/bin/sh\necho GPU 0: A100\necho GPU 1: A100\n")
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    with mock.patch.dict(os.environ, variables):
        assert gpus.count_gpus() == num_gpus


@pytest.mark.parametrize(
    ("lines", "memory_gb"),
    [(["81920, Default", "16384, Default"], 17.2), (["81920, Exclusive_Process"], 0), ([], 0)],
)
def test_only_gpus_that_allow_several_processes_are_shared(monkeypatch, lines, memory_gb):
    monkeypatch.setattr(gpus, "_ask_driver", lambda _: lines)
    assert gpus.shareable_memory_gb.__wrapped__() == pytest.approx(memory_gb, abs=0.1)


def test_a_users_resources_keep_the_limits_and_a_cluster_has_none_on_gpus():
    local = SnakemakeCall.build(["--resources", "mem_mb=9"]).argv()
    assert {"mem_mb=9", "gpu_share=1000", "image_share=1000"} <= set(local)
    cluster = SnakemakeCall.build(["--executor", "slurm"]).argv()
    assert "image_share=1000" in cluster
    assert "gpu_share=1000" not in cluster


@pytest.mark.slow
def test_with_one_gpu_jobs_take_turns_although_cores_are_free(tmp_path):
    shutil.copytree(ROOT / "profiles", tmp_path / "profiles")
    (tmp_path / "Snakefile").write_text(TWO_JOBS)
    import_folders = os.pathsep.join([str(ROOT / "scripts"), ON_SIMULATED_GPU["PYTHONPATH"]])
    variables = ON_SIMULATED_GPU | {"PYTHONPATH": import_folders}
    result = snakemake(tmp_path, "--cores", "2", "--jobs", "2", **variables)
    assert result.returncode == 0, result.stdout
    shared = snakemake(tmp_path, "-F", "--cores", "2", "--resources", "gpu_share=2000", **variables)
    assert "File exists" in shared.stdout


@pytest.mark.slow
def test_the_console_says_at_the_start_that_the_gpu_is_not_used(driver, tmp_path):
    project = copy_project(tmp_path / "project")
    (project / "Snakefile").write_text(TWO_JOBS)
    result = quorum(project, "train", "--cores", "1", CUDA_VISIBLE_DEVICES="")
    assert result.returncode == 0, result.stdout
    assert result.stdout.startswith("warning: networks run on the CPU, because")
    assert result.stdout.count("warning:") == 1
    assert "NVIDIA driver 535.104" in result.stdout
