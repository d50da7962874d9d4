"""The start of a run on described machines: warnings, refusals, and one job per GPU."""

import os
import types
from unittest import mock

import pytest
from workflow_copy import ON_SIMULATED_GPU, ROOT, copy_project, quorum, snakemake

from quorum.core.errors import InputError
from quorum.jobs import gpus
from quorum.jobs.gpus import GpuReport, prepare_gpus

A100 = GpuReport(
    software="torch 2.13.0",
    is_cpu_build=False,
    has_hardware=True,
    num_gpus=2,
    problem=None,
    remedy="install another build",
)
V100 = A100.model_copy(update={"problem": "no kernels"})
CPU_BUILD = A100.model_copy(update={"problem": "built without CUDA", "is_cpu_build": True})
# Each job fails if another one is running.
TWO_JOBS = """\
from quorum.core.errors import one_line_errors
from quorum.jobs.events import record_run
from quorum.jobs.gpus import prepare_gpus

onstart:
    with one_line_errors():
        record_run(workflow, prepare_gpus(workflow))

rule all:
    input: "first.txt", "second.txt"

rule train_model:
    output: "{name}.txt"
    resources: gpu_jobs=1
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


def workflow_of(executor: str, rule: str = "train_model", **resources: int):
    """Return what `prepare_gpus` reads from the workflow of a run with one job."""
    from snakemake.resources import Resources

    job = types.SimpleNamespace(
        rule=types.SimpleNamespace(name=rule, resources=Resources.from_mapping(resources)),
        resources=resources,
    )
    return types.SimpleNamespace(
        executor_plugin=types.SimpleNamespace(name=executor),
        dag=types.SimpleNamespace(needrun_jobs=lambda: [job]),
        deployment_settings=types.SimpleNamespace(deployment_method=frozenset()),
        scheduler=types.SimpleNamespace(global_resources={}, resources={}),
    )


def test_torch_is_only_asked_if_a_network_may_meet_a_gpu(driver, monkeypatch):
    ask_torch = mock.Mock(return_value=A100)
    monkeypatch.setattr(gpus, "_ask_torch", ask_torch)
    prepare_gpus(workflow_of("local", gpu_jobs=1, gpu=0))
    assert ask_torch.call_count == 1

    prepare_gpus(workflow_of("local", "make_samples"))
    prepare_gpus(workflow_of("slurm", gpu_jobs=1, gpu=0))
    prepare_gpus(workflow_of("slurm", "train_nnunet", gpu_jobs=1, gpu=1))
    monkeypatch.setenv("PATH", "")
    prepare_gpus(workflow_of("local", gpu_jobs=1, gpu=0))
    monkeypatch.setenv("QUORUM_DEVICE", "cpu")
    prepare_gpus(workflow_of("slurm", gpu_jobs=1, gpu=1))
    assert ask_torch.call_count == 1, "none of these five runs needs to ask"


def test_an_unusable_gpu_is_a_warning_unless_a_job_demands_it(driver, monkeypatch):
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: V100)
    workflow = workflow_of("local", gpu_jobs=1, gpu=0)
    assert "on the CPU, because no kernels" in prepare_gpus(workflow)
    assert workflow.scheduler.resources == {}, "jobs on the CPU aren't limited"
    with pytest.raises(InputError, match="ask for a GPU, but no kernels"):
        prepare_gpus(workflow_of("local", gpu_jobs=1, gpu=1))


def test_on_slurm_a_cpu_build_is_refused_but_not_the_head_nodes_gpu(driver, monkeypatch):
    workflow = workflow_of("slurm", gpu_jobs=1, gpu=1)
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: V100)
    assert prepare_gpus(workflow) is None
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: CPU_BUILD)
    with pytest.raises(InputError, match="ask for a GPU, but built without CUDA"):
        prepare_gpus(workflow)


def test_the_limit_is_the_number_of_gpus_unless_the_user_has_set_one(driver, monkeypatch):
    monkeypatch.setattr(gpus, "_ask_torch", lambda device: A100)
    workflow = workflow_of("local", gpu_jobs=1)
    assert prepare_gpus(workflow) is None
    assert workflow.scheduler.global_resources == {"gpu_jobs": 2}
    workflow.scheduler.global_resources["gpu_jobs"] = 5
    prepare_gpus(workflow)
    assert workflow.scheduler.global_resources == {"gpu_jobs": 5}


@pytest.mark.slow
def test_with_one_gpu_jobs_take_turns_although_cores_are_free(tmp_path):
    (tmp_path / "Snakefile").write_text(TWO_JOBS)
    import_folders = os.pathsep.join([str(ROOT / "scripts"), ON_SIMULATED_GPU["PYTHONPATH"]])
    variables = ON_SIMULATED_GPU | {"PYTHONPATH": import_folders}
    result = snakemake(tmp_path, "--cores", "2", **variables)
    assert result.returncode == 0, result.stdout
    shared = snakemake(tmp_path, "-F", "--cores", "2", "--resources", "gpu_jobs=2", **variables)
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
