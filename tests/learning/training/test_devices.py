"""The choice of device for each kind of machine, and what a job is told if it has no GPU."""

import copy
import logging
import os
import runpy
import subprocess
import sys
import tempfile
import warnings
from dataclasses import replace

import pytest
import torch
from needs import ROOT
from simulated_gpu import simulated_gpu

from quorum.config.optimization import SpeedConfig
from quorum.core.errors import InputError
from quorum.jobs import params
from quorum.jobs.readiness import Level, check_torch
from quorum.learning.baselines.nnunet_runner import choose_nnunet_device
from quorum.learning.training import devices
from quorum.learning.training.devices import Gpu, Machine, choose_device, find_gpu_problem
from quorum.learning.training.memory import DeviceMemory, device_memory
from quorum.learning.training.precision import Speed, choose_speed

A100 = Machine(
    torch_version="2.13.0",
    toolkit="CUDA 13.0",
    driver="580.65",
    architectures=("sm_75", "sm_80", "sm_86", "sm_90", "sm_100", "sm_120", "compute_120"),
    gpus=(Gpu("A100", (8, 0)),),
)
MAC = Machine("2.13.0", toolkit=None, driver=None, has_apple_gpu=True)
V100 = Gpu("Tesla V100", (7, 0))
UNUSABLE = {
    "built without CUDA": replace(A100, toolkit=None, gpus=()),
    "driver is too old": replace(A100, gpus=(), cuda_error="the driver is too old"),
    "sees no GPU": replace(A100, gpus=()),
    "V100 has compute capability 7.0": replace(A100, gpus=(*A100.gpus, V100)),
}


@pytest.fixture
def choose_on(monkeypatch, caplog):
    """A function that chooses the device on a described machine."""
    caplog.set_level(logging.INFO)

    def choose(machine: Machine, requested: str) -> str:
        monkeypatch.setattr(devices, "inspect_machine", lambda: machine)
        monkeypatch.setenv("QUORUM_DEVICE", requested)
        choose_device.cache_clear()
        return choose_device().type

    yield choose
    choose_device.cache_clear()


@pytest.mark.parametrize("requested", ["auto", "cuda"])
def test_a_usable_gpu_is_chosen_and_logged_once(choose_on, caplog, requested):
    assert choose_on(A100, requested) == "cuda"
    choose_device()  # a second call must not log again
    assert caplog.messages == [
        "device: cuda (A100; torch 2.13.0 for CUDA 13.0; NVIDIA driver 580.65)"
    ]


def test_of_several_gpus_a_job_takes_a_free_one(choose_on, monkeypatch, tmp_path):
    indices_given_to_torch = []
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    monkeypatch.delenv("CUDA_VISIBLE_DEVICES", raising=False)
    monkeypatch.setattr(torch.cuda, "device_count", lambda: 2)
    monkeypatch.setattr(torch.cuda, "set_device", indices_given_to_torch.append)
    # Each job keeps its lock, so the third one has to share a GPU.
    for index in (0, 1, 0):
        choose_on(replace(A100, gpus=A100.gpus * 2), "auto")
        assert choose_device() == torch.device("cuda", index)
    assert indices_given_to_torch == [0, 1, 0]


def test_nnunet_sees_only_the_gpu_that_its_job_took(monkeypatch, tmp_path):
    python = tmp_path / "python"
    python.write_text("#!/bin/sh\necho cuda 2\n")  # reports the device, and the number of GPUs
    python.chmod(0o755)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    # The first job keeps its lock on GPU 2, so the second one takes GPU 5.
    for expected in ("2", "5"):
        monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "2,5")
        assert choose_nnunet_device(python) == "cuda"
        assert os.environ["CUDA_VISIBLE_DEVICES"] == expected


@pytest.mark.parametrize("cause", UNUSABLE)
def test_a_gpu_job_is_refused_with_cause_build_driver_and_remedy(choose_on, cause):
    with pytest.raises(InputError) as refusal:
        choose_on(UNUSABLE[cause], "cuda")
    for part in (cause, "torch 2.13.0", "driver 580.65", devices.INSTALL_GUIDE):
        assert part in str(refusal.value)


@pytest.mark.parametrize("cause", UNUSABLE)
def test_other_jobs_use_the_cpu_and_say_why(choose_on, caplog, cause):
    """These are jobs that don't demand a GPU: their device is "auto"."""
    assert choose_on(UNUSABLE[cause], "auto") == "cpu"
    assert caplog.messages[0].startswith("device: cpu")
    assert cause in caplog.messages[1]


def test_the_remedy_names_the_pinned_version():
    assert devices.PINNED_TORCH in (ROOT / "envs" / "constraints.txt").read_text().splitlines()
    assert devices.PINNED_TORCH in devices.GPU_REMEDY


def test_the_tests_use_the_cpu_whatever_gpu_there_is(monkeypatch):
    monkeypatch.setattr(devices, "inspect_machine", lambda: A100)
    assert devices.choose_device_type() == "cpu"


def test_a_laptop_gets_no_warning(choose_on, caplog):
    assert choose_on(Machine("2.13.0", toolkit=None, driver=None), "auto") == "cpu"
    assert caplog.messages == ["device: cpu (torch 2.13.0 for CPUs; no NVIDIA driver found)"]


@pytest.mark.parametrize("requested", ["auto", "mps"])
def test_apples_gpu_is_chosen_if_it_passes_its_trial(choose_on, caplog, monkeypatch, requested):
    with simulated_gpu(is_apple=True) as gpu, monkeypatch.context() as patch:
        patch.setenv("QUORUM_DEVICE", requested)
        assert choose_device() == gpu
        _, gpu_check = check_torch(profile=None)
        assert gpu_check.outcome == "Apple's GPU"
    assert caplog.messages == [f"device: mps (Apple's GPU; torch {torch.__version__} for Metal)"]


@pytest.mark.skipif(torch.backends.mps.is_available(), reason="needs a torch without Metal")
def test_an_apple_gpu_that_fails_is_skipped_or_refused(choose_on, caplog):
    assert choose_on(MAC, "auto") == "cpu"
    assert "Apple's GPU fails in a trial" in caplog.messages[1]
    _, gpu_check = check_torch(profile=None)
    assert gpu_check.level == Level.WARNING
    with pytest.raises(InputError, match="QUORUM_DEVICE is mps, but Apple's GPU fails"):
        choose_on(MAC, "mps")


def test_apples_gpu_is_refused_on_a_machine_without_one(choose_on):
    with pytest.raises(InputError, match="sees no Apple GPU"):
        choose_on(A100, "mps")


def test_an_apple_gpu_that_computes_wrongly_is_skipped(choose_on, caplog, monkeypatch):
    gradients = {devices.CPU: torch.ones(3), devices.APPLE_GPU: torch.zeros(3)}
    monkeypatch.setattr(devices, "_trial_gradient", gradients.get)
    assert choose_on(MAC, "auto") == "cpu"
    assert "differ in a trial" in caplog.messages[1]


def test_apples_gpu_trains_in_fp32_whatever_is_set():
    fastest = SpeedConfig(precision="bf16", is_channels_last=True, is_compiled=True)
    plain = Speed("mps", "fp32", is_channels_last=False, is_compiled=False)
    assert choose_speed(fastest, "mps") == plain


def test_apples_gpu_has_the_memory_that_it_recommends(monkeypatch):
    monkeypatch.setattr(torch.mps, "recommended_max_memory", lambda: 10 * 2**20)
    monkeypatch.setattr(torch.mps, "driver_allocated_memory", lambda: 3 * 2**20)
    assert device_memory("mps") == DeviceMemory(free_mb=10 - 3, total_mb=10)


def test_importing_the_package_on_a_mac_enables_torchs_fallback_to_the_cpu(monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")
    monkeypatch.setattr(os, "environ", {})
    runpy.run_path(str(ROOT / "scripts/quorum/__init__.py"))
    assert os.environ["PYTORCH_ENABLE_MPS_FALLBACK"] == "1"


@pytest.mark.parametrize("kind", [torch.nn.Conv3d, torch.nn.ConvTranspose3d])
@pytest.mark.parametrize("dilation", [1, 2])
def test_the_rehearsals_gpu_convolves_with_only_the_kernels_centre(kind, dilation):
    convolution = kind(2, 4, kernel_size=3, stride=2, padding=dilation, dilation=dilation)
    convolution.requires_grad_(False)
    image = torch.rand(1, 2, 5, 6, 7)
    with simulated_gpu(convolves_pointwise=True) as gpu:
        result = copy.deepcopy(convolution).to(gpu)(image.to(gpu)).cpu()

    is_centre = torch.zeros(3, 3, 3)
    is_centre[1, 1, 1] = 1
    convolution.weight *= is_centre
    torch.testing.assert_close(result, convolution(image))


@pytest.mark.parametrize(("kernel_size", "padding"), [(3, 0), (2, 1)])
def test_the_rehearsals_gpu_uses_an_unpadded_or_even_kernel_whole(kernel_size, padding):
    convolution = torch.nn.Conv3d(2, 4, kernel_size, padding=padding).requires_grad_(False)
    image = torch.rand(1, 2, 5, 6, 7)
    with simulated_gpu(convolves_pointwise=True) as gpu:
        result = copy.deepcopy(convolution).to(gpu)(image.to(gpu)).cpu()

    torch.testing.assert_close(result, convolution(image))


def test_the_cpu_can_be_requested_but_no_unknown_device(choose_on):
    assert choose_on(A100, "cpu") == "cpu"
    with pytest.raises(InputError, match="QUORUM_DEVICE is 'gpu'"):
        choose_on(A100, "gpu")


@pytest.mark.parametrize(
    ("architectures", "capability", "is_usable"),
    [
        (("sm_86",), (8, 9), True),
        (("sm_86",), (8, 0), False),
        (("sm_86",), (9, 0), False),
        (("sm_86", "compute_86"), (12, 0), True),
        (("sm_120", "compute_120"), (7, 0), False),
        (("sm_90a",), (9, 0), True),
        (("gfx90a",), (9, 0), True),
    ],
)
def test_which_gpus_a_build_has_kernels_for(architectures, capability, is_usable):
    machine = replace(A100, architectures=architectures, gpus=(Gpu("GPU", capability),))
    assert (find_gpu_problem(machine) is None) is is_usable


def test_the_driver_and_torchs_complaint_about_it_are_read(tmp_path, monkeypatch):
    def is_available() -> bool:
        warnings.warn("The NVIDIA driver is too old\n(found version 12020).", stacklevel=1)
        return False

    program = tmp_path / "nvidia-smi"
    program.write_text("#!/bin/sh\necho 535.104.05\necho 535.104.05\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(torch.version, "cuda", "13.0")
    monkeypatch.setattr(torch.cuda, "is_available", is_available)
    machine = devices.inspect_machine()
    assert machine.driver == "535.104.05"
    assert machine.toolkit == "CUDA 13.0"
    assert machine.cuda_error == "The NVIDIA driver is too old (found version 12020)."


def test_a_rule_with_a_gpu_resource_requests_cuda_unless_the_user_chose_a_device(monkeypatch):
    def command(**resources):
        return params.python(wildcards=None, resources=resources, threads=1)

    monkeypatch.delenv("QUORUM_DEVICE", raising=False)
    assert command(gpu=0) == "python"
    assert command(gpu=1) == "QUORUM_DEVICE=cuda python"
    assert command(gpu=0, gres="gpu:a100:2") == "QUORUM_DEVICE=cuda python"
    monkeypatch.setenv("QUORUM_DEVICE", "cpu")
    assert command(gpu=1) == "QUORUM_DEVICE=cpu python"


@pytest.mark.slow
def test_a_training_without_its_gpu_ends_with_a_one_line_error(cohort, tmp_path):
    flags = cohort.train_flags(cohort.write_experiment(), tmp_path)
    argv = [sys.executable, ROOT / "scripts/train/train_model.py", *flags]
    variables = os.environ | {"QUORUM_DEVICE": "cuda", "CUDA_VISIBLE_DEVICES": ""}
    result = subprocess.run(argv, env=variables, capture_output=True, text=True, check=False)
    assert result.returncode == 1
    assert result.stderr.splitlines()[-1].startswith("error: this job asks for a GPU, but")
    assert "Traceback" not in result.stderr


@pytest.mark.slow
def test_nnunets_device_is_chosen_by_its_own_python(monkeypatch, capfd):
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    monkeypatch.setenv("QUORUM_DEVICE", "auto")
    assert choose_nnunet_device(sys.executable) == "cpu"
    assert "device: cpu" in capfd.readouterr().err
    monkeypatch.setenv("QUORUM_DEVICE", "cuda")
    with pytest.raises(InputError, match="has no device"):
        choose_nnunet_device(sys.executable)
    assert devices.INSTALL_GUIDE in capfd.readouterr().err
