"""Code for GPUs without one: torch's device `meta` refuses the same mixes of devices.

Its tensors have no values: wherever a number is asked for, it is 1.
"""

import os
import subprocess
import sys

import check_gpu
import pytest
import torch
from needs import ROOT
from task_runs import EXPERIMENTS, make_runs, run_on
from test_network_catalogue import CROP, ENCODING, network_of
from torch.fx.experimental import _config

from quorum.core.plugs import NETWORKS
from quorum.training.batches import Steps


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    """Every task with its samples."""
    # torch draws noise on real devices only.
    return make_runs(tmp_path_factory.mktemp("runs"), intensity={"noise_hu": 0.0})


@pytest.fixture(autouse=True)
def numbers(monkeypatch):
    """Let tensors without values have some where Python needs them, as on a GPU."""
    for name, kind in (("__float__", float), ("__bool__", bool), ("item", float)):
        real = getattr(torch.Tensor, name)

        def answer(self, real=real, kind=kind):
            return kind(1) if self.is_meta else real(self)

        monkeypatch.setattr(torch.Tensor, name, answer)
    real = torch.Tensor.tolist
    ones = lambda self: real(torch.ones(self.shape) if self.is_meta else self)  # noqa: E731
    monkeypatch.setattr(torch.Tensor, "tolist", ones)
    with _config.patch(meta_nonzero_assume_all_nonzero=True):
        yield


@pytest.mark.parametrize("name", NETWORKS.files())
@pytest.mark.slow
def test_a_network_stays_on_its_device(name):
    with torch.device("meta"):
        network, num_inputs = network_of(name)
    image = torch.zeros(2, num_inputs, *CROP, device="meta")
    if name in ENCODING:
        network.own_loss(image, 0.5).backward()
    else:
        answer = network(image)
        (answer[0] if isinstance(answer, tuple) else answer).sum().backward()


@pytest.mark.parametrize("name", EXPERIMENTS)
def test_a_task_computes_its_loss_backward_pass_and_update_on_its_device(runs, name):
    run = run_on("meta", *runs[name])
    run.do_step(*Steps(run.task, run.stores[0], run.seed)[0])


@pytest.mark.slow
def test_the_check_for_gpus_runs_with_a_cpu_in_its_place(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(check_gpu, "NUM_TIMED", 1)
    monkeypatch.setattr(check_gpu, "FAST", check_gpu.PLAIN)
    assert check_gpu.check("cpu", tmp_path, side=64) == []
    assert capsys.readouterr().out.count("of the peak") == len(EXPERIMENTS)


@pytest.mark.slow
def test_without_a_gpu_its_check_is_one_line():
    words = [sys.executable, ROOT / "tests" / "check_gpu.py"]
    hidden = {**os.environ, "CUDA_VISIBLE_DEVICES": "", "PYTHONPATH": str(ROOT / "scripts")}
    result = subprocess.run(words, env=hidden, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stdout) == (1, "")
    assert result.stderr.startswith("error: this machine has no GPU")
    assert len(result.stderr.splitlines()) == 1
