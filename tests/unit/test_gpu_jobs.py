"""Scripts on the simulated GPU: training, resuming, predicting, scoring and explaining."""

import logging
import os
import shutil
import subprocess
import sys
from pathlib import Path

import check_gpu
import explain_predictions
import h5py
import infer_membership
import numpy as np
import pandas as pd
import predict_samples
import pytest
import torch
import train_model
from needs import ROOT
from simulated_gpu import simulated_gpu
from task_runs import EXPERIMENTS, SHORT, make_runs, train_resume_score
from terminations import sigterm_in_validation

from quorum.samples.shards import open_shards
from quorum.training import processes
from quorum.training.fit import EXIT_TEMPORARY
from quorum.training.store import StreamedStore, fits_memory, read_each

LOADINGS = ("memory", "workers")


def read_losses(folder: Path) -> list[float]:
    """Return the loss of each step of the run in a folder."""
    return pd.read_csv(folder / "history.csv")["loss"].tolist()


def make_on_gpu(_) -> torch.Tensor:
    """Return a tensor on the simulated GPU."""
    return torch.ones(2, device="meta")


def test_the_simulation_computes_and_keeps_cudas_rules():
    with simulated_gpu() as gpu:
        values = torch.tensor([1.0, 2.0], device=gpu)
        assert (values * values).cpu().tolist() == [1.0, 4.0]
        with pytest.raises(RuntimeError, match="same device"):
            values + torch.ones(2)
        with pytest.raises(RuntimeError, match="same device"):
            torch.ones(2)[values.long() - 1]
        with pytest.raises(TypeError, match="to numpy"):
            np.asarray(values)
        with pytest.raises(RuntimeError, match="forked subprocess"):
            next(read_each(make_on_gpu, [0], num_workers=1))


@pytest.mark.parametrize(
    ("gpu_mb", "job_mb", "num_processes", "fits"),
    [
        (80_000, 3_500, 1, False),
        (80_000, 64_000, 1, True),
        (80_000, 64_000, 4, False),
        (16_000, 64_000, 1, False),
    ],
)
def test_samples_must_fit_both_the_job_and_the_gpu(
    monkeypatch, gpu_mb, job_mb, num_processes, fits
):
    free_mb = {"cpu": 500_000, "cuda": gpu_mb}
    monkeypatch.setattr(processes, "memory_mb", lambda device: (free_mb[device],) * 2)
    limits = {"device": "cuda", "memory_mb": job_mb, "num_processes": num_processes}
    # These scans take 14 GB.
    assert fits_memory(500, (160, 160, 160), **limits) is fits


@pytest.fixture(scope="module")
def cpu_run(cohort, tmp_path_factory) -> Path:
    """The folder of a run that was trained and applied on the CPU."""
    folder = tmp_path_factory.mktemp("cpu")
    train_model.main(cohort.train_flags(cohort.plan(), folder))
    predict_samples.main(cohort.predict_flags(cohort.plan(), folder))
    return folder


@pytest.mark.parametrize(("gpu_mb", "loading"), [(16_000, "memory"), (1, "workers")])
def test_a_gpu_trains_and_predicts_like_the_cpu(cohort, cpu_run, tmp_path, caplog, gpu_mb, loading):
    caplog.set_level(logging.INFO)
    with simulated_gpu(gpu_mb):
        assert train_model.main(cohort.train_flags(cohort.plan(), tmp_path)) == 0
        predict_samples.main(cohort.predict_flags(cohort.plan(), tmp_path))
    assert "device: cuda (simulated GPU" in caplog.text
    assert f"loading: {loading}" in caplog.text
    assert read_losses(tmp_path) == pytest.approx(read_losses(cpu_run), rel=1e-3)
    with (
        h5py.File(tmp_path / "predictions.h5") as gpu,
        h5py.File(cpu_run / "predictions.h5") as cpu,
    ):
        np.testing.assert_allclose(gpu["probability"][()], cpu["probability"][()], atol=0.02)


@pytest.mark.slow
def test_a_whole_job_streams_its_samples_to_the_gpu(cohort, cpu_run, tmp_path):
    flags = [*cohort.train_flags(cohort.plan(), tmp_path), "--loading", "workers"]
    argv = [sys.executable, ROOT / "scripts" / "train_model.py", *flags]
    variables = os.environ | {"QUORUM_DEVICE": "cuda", "PYTHONPATH": str(ROOT / "tests/gpu_site")}
    result = subprocess.run(argv, env=variables, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    assert "device: cuda (simulated GPU" in result.stderr
    assert read_losses(tmp_path) == pytest.approx(read_losses(cpu_run), rel=1e-3)


@pytest.mark.slow
@pytest.mark.parametrize("loading", LOADINGS)
def test_a_job_that_is_ended_resumes_on_the_gpu(cohort, cpu_run, tmp_path, caplog, loading):
    caplog.set_level(logging.INFO)
    flags = [*cohort.train_flags(cohort.plan(), tmp_path), "--loading", loading]
    with simulated_gpu():
        with sigterm_in_validation(1):
            assert train_model.main(flags) == EXIT_TEMPORARY
        assert train_model.main(flags) == 0
    assert "resuming after step 3" in caplog.text
    assert read_losses(tmp_path) == pytest.approx(read_losses(cpu_run), rel=1e-3)


@pytest.mark.slow
def test_a_run_is_explained_on_a_machine_with_a_gpu(cohort, cpu_run, tmp_path, caplog):
    caplog.set_level(logging.INFO)
    predictions = shutil.copy(cpu_run / "predictions.h5", tmp_path)
    with h5py.File(predictions, "r+") as file:
        file.attrs["threshold"] = 0.0  # so short a training may segment nothing
    argv = ["--plan", cohort.plan(), "--model", cpu_run / "model.pt", "--predictions", predictions]
    argv += ["--splits", cohort.splits, "--shards", *cohort.shards, "--num-nodules", 1]
    argv += ["--methods", "grad_cam", "--patch-vox", 8, 8, 8, "--seed", 0]
    argv += ["--out-maps", tmp_path / "maps.h5"]
    for table in ("sanity", "tests", "evidence"):
        argv += [f"--out-{table}", tmp_path / f"{table}.csv"]
    with simulated_gpu():
        explain_predictions.main([str(word) for word in argv])
    assert "maps themselves are computed on the CPU" in caplog.text
    with h5py.File(tmp_path / "maps.h5") as file:
        assert len(file["map"]) == 1


def test_parts_of_a_streamed_store_keep_changed_arrays(cohort):
    store = StreamedStore(open_shards(cohort.shards), [0, 1])
    store.arrays["image"] = torch.zeros_like(store.arrays["image"])
    assert not store.part(1, 2).arrays["image"].any()


@pytest.fixture(scope="module")
def runs(tmp_path_factory) -> dict[str, dict]:
    """Every task with a few samples, by how they are loaded."""
    settings = SHORT | {"speed": {"precision": "fp32"}}
    return {
        "memory": make_runs(tmp_path_factory.mktemp("memory"), **settings),
        "workers": make_runs(tmp_path_factory.mktemp("workers"), is_streamed=True, **settings),
    }


@pytest.mark.slow
@pytest.mark.parametrize("name", EXPERIMENTS)
def test_a_task_trains_resumes_and_scores_in_memory_and_streamed(runs, name, tmp_path):
    losses = {}
    for loading in LOADINGS:
        task, store = runs[loading][name]
        if "features" not in name:  # probes need all patients
            store = store.part(0, 4)
        with simulated_gpu() as gpu:
            losses[loading], scores = train_resume_score(gpu.type, task, store, tmp_path / loading)
        assert len(scores) > 0
    assert len(losses["memory"]) == 2
    assert losses["workers"] == pytest.approx(losses["memory"], rel=1e-4)


@pytest.mark.slow
def test_the_check_for_gpus_compares_streamed_samples(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("task_runs.EXPERIMENTS", {"classification": "suspicion"})
    with simulated_gpu() as gpu:
        assert check_gpu.check_streaming(gpu.type, tmp_path) == []
    assert capsys.readouterr().out.count("streamed") == 1


@pytest.mark.slow
def test_membership_is_inferred_on_the_gpu(cohort, cpu_run, tmp_path):
    argv = ["--plan", cohort.plan(), "--models", cpu_run / "model.pt", "--splits", cohort.splits]
    argv += ["--shards", *cohort.shards, "--resamples", 10, "--seed", 0]
    argv = [str(word) for word in argv]
    infer_membership.main([*argv, "--out-membership", str(tmp_path / "cpu.csv")])
    with simulated_gpu():
        infer_membership.main([*argv, "--out-membership", str(tmp_path / "gpu.csv")])
    on_gpu = pd.read_csv(tmp_path / "gpu.csv")
    pd.testing.assert_frame_equal(on_gpu, pd.read_csv(tmp_path / "cpu.csv"), rtol=1e-3)
