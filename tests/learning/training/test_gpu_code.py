"""Code for GPUs without one: torch's device `meta` refuses the same mixes of devices.

Its tensors have no values: wherever a number is asked for, it is 1.
"""

import os
import subprocess
import sys
from unittest import mock

import check_gpu
import pytest
import torch
from needs import ROOT
from task_runs import EXPERIMENTS, do_steps, make_runs, trainer_on
from torch.fx.experimental import _config


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    """Every task with its samples."""
    # torch draws noise on real devices only.
    return make_runs(tmp_path_factory.mktemp("runs"), shard_size=2, intensity={"noise_std": 0.0})


@pytest.fixture(autouse=True)
def ones_for_missing_values(monkeypatch):
    """Make meta tensors, which have no values, answer as if they held ones, like real tensors."""

    def with_ones(method):
        return lambda tensor: method(torch.ones(tensor.shape) if tensor.is_meta else tensor)

    for name in ("__float__", "__bool__", "item", "tolist"):
        monkeypatch.setattr(torch.Tensor, name, with_ones(getattr(torch.Tensor, name)))
    # The fused optimizer has no kernel for such tensors. The simulated GPU's tests run it.
    monkeypatch.setattr(torch, "_fused_adamw_", mock.Mock())
    fused_devices = "torch.optim.optimizer._get_fused_kernels_supported_devices"
    allowing_fused = mock.patch(fused_devices, return_value=["cpu", "meta"])
    with _config.patch(meta_nonzero_assume_all_nonzero=True), allowing_fused:
        yield


@pytest.mark.parametrize("name", EXPERIMENTS)
def test_a_task_computes_its_loss_backward_pass_and_update_on_its_device(runs, name):
    """A tensor that a task leaves on the CPU makes torch raise an error, as it would on a GPU."""
    trainer = trainer_on("meta", *runs[name])
    do_steps(trainer, count=1)
    assert {weight.device.type for weight in trainer.network.parameters()} == {"meta"}


@pytest.mark.slow
def test_the_check_for_gpus_runs_with_a_cpu_in_its_place(tmp_path, monkeypatch, capsys):
    # To be quick on a CPU, time only one step, with small batches in fp32.
    monkeypatch.setattr(check_gpu, "NUM_TIMED", 1)
    monkeypatch.setattr(check_gpu, "FAST", check_gpu.PLAIN)
    assert check_gpu.check("cpu", tmp_path, side=64) == [], "the check lists no failure"
    # It prints one line on the speed of each experiment.
    assert capsys.readouterr().out.count("of the peak") == len(EXPERIMENTS)


@pytest.mark.slow
def test_without_a_gpu_the_check_for_gpus_ends_with_a_one_line_error():
    argv = [sys.executable, ROOT / "tests" / "check_gpu.py"]
    python_path = os.pathsep.join(
        str(ROOT / folder) for folder in (".", "scripts", "tests/helpers")
    )
    variables = os.environ | {"CUDA_VISIBLE_DEVICES": "", "PYTHONPATH": python_path}
    result = subprocess.run(argv, env=variables, capture_output=True, text=True, check=False)
    assert result.returncode == 1
    assert result.stdout == ""
    assert result.stderr.startswith("error: this machine has no GPU")
    assert len(result.stderr.splitlines()) == 1
