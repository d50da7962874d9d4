"""Steps on the simulated GPU: training, resuming, predicting, scoring and explaining."""

import contextlib
import logging
import shutil
from pathlib import Path
from unittest import mock

import check_gpu
import h5py
import numpy as np
import pytest
import torch
import yaml
from model_factory import history_of, tiny_experiment
from network_factory import BUNDLED_NETWORKS
from scored_runs import explain, predicting_positive, train_classifier
from simulated_gpu import simulated_gpu
from task_runs import EXPERIMENTS, SHORT, make_runs, train_resume_score
from terminations import sigterm_in_validation

from quorum.config.evaluation import ExplanationConfig
from quorum.config.experiment import Choice, ExperimentPlan
from quorum.core.errors import InputError, Preempted
from quorum.core.tables import read_table
from quorum.learning.training import devices, fit
from quorum.learning.training.devices import CPU
from quorum.learning.training.hardware import Hardware
from quorum.learning.training.workers import map_in_workers
from quorum.results.prediction.explanations.heat_maps import check_sanity
from scripts.evaluate.explain_predictions import explain_predictions

pytestmark = pytest.mark.integration

LOADINGS = ("memory", "workers")
METHODS = ("grad_cam", "cam", "occlusion")


def assert_same_losses(out: Path, expected_out: Path) -> None:
    expected = history_of(expected_out)["loss"].tolist()
    assert history_of(out)["loss"].tolist() == pytest.approx(expected, rel=1e-3)


def test_choosing_a_gpu_turns_off_tf32(monkeypatch):
    monkeypatch.setattr(torch.backends.cudnn, "allow_tf32", True)
    with simulated_gpu():
        devices.choose_device()
    assert not torch.backends.cudnn.allow_tf32
    assert not torch.backends.cuda.matmul.allow_tf32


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
        with pytest.raises(TypeError, match="float64"):
            values.double()
        with pytest.raises(RuntimeError, match="forked subprocess"):
            next(map_in_workers(make_on_gpu, [0], num_workers=1))


@pytest.fixture(scope="module")
def experiment(cohort) -> Path:
    return cohort.write_experiment()


@pytest.fixture(scope="module")
def cpu_run(cohort, experiment, tmp_path_factory) -> Path:
    """The folder of a run that was trained on the CPU."""
    folder = tmp_path_factory.mktemp("cpu")
    cohort.train(experiment, folder)
    return folder


@pytest.fixture(scope="module")
def cpu_predictions(cohort, experiment, cpu_run) -> Path:
    cohort.predict(experiment, cpu_run)
    return cpu_run / "predictions.h5"


@pytest.mark.parametrize(("gpu_mb", "are_on_gpu"), [(16_000, True), (1, False)])
def test_a_gpu_trains_and_predicts_like_the_cpu(
    cohort, experiment, cpu_run, cpu_predictions, tmp_path, caplog, gpu_mb, are_on_gpu
):
    """The samples don't fit into a GPU of 1 MB, so they stay in the host's memory."""
    caplog.set_level(logging.INFO)
    opening = mock.patch.object(fit, "open_stores", wraps=fit.open_stores)
    with simulated_gpu(gpu_mb), opening as open_stores:
        cohort.train(experiment, tmp_path)
        cohort.predict(experiment, tmp_path)
    assert "device: cuda (simulated GPU" in caplog.text
    assert "loading: memory" in caplog.text
    assert open_stores.call_args.kwargs["may_stack"] == are_on_gpu
    assert_same_losses(tmp_path, cpu_run)
    with h5py.File(tmp_path / "predictions.h5") as gpu, h5py.File(cpu_predictions) as cpu:
        np.testing.assert_allclose(gpu["probability"][()], cpu["probability"][()], atol=0.02)


def planned_for(memory_gb: float, path: Path) -> Path:
    """Write an experiment of one step in 16 bits, whose plan expects to need this much memory."""
    experiment = tiny_experiment(max_steps=1, speed={"precision": "bf16"})
    planned = experiment.replace(plan=ExperimentPlan(choices=(), memory_gb=memory_gb))
    path.write_text(yaml.safe_dump(planned.to_dict()))
    return path


def test_a_gpu_that_is_too_small_for_the_plan_is_refused_with_the_setting(cohort, tmp_path):
    experiment = planned_for(7.9, tmp_path / "planned.yaml")
    refusal = pytest.raises(InputError, match=r"7\.9 GB.* 6\.4 GB.*\{gpu_memory_gb: 6\}")
    with simulated_gpu(total_mb=6144), refusal:
        cohort.train(experiment, tmp_path)


def test_the_planners_own_batch_is_refused_if_it_exceeds_the_gpu(cohort, tmp_path):
    experiment = tiny_experiment(max_steps=1, speed={"precision": "bf16"})
    plan = ExperimentPlan(
        choices=(Choice(values={"batch_size": 2}, reason="the fewest"),), memory_gb=12.6
    )
    (tmp_path / "planned.yaml").write_text(yaml.safe_dump(experiment.replace(plan=plan).to_dict()))
    refusal = pytest.raises(InputError, match=r"12\.6 GB.* 8\.6 GB.*reduce train_model\.crop_vox")
    with simulated_gpu(total_mb=8192), refusal:
        cohort.train(tmp_path / "planned.yaml", tmp_path)


def test_a_plan_that_runs_out_of_gpu_memory_names_a_smaller_one(cohort, tmp_path):
    experiment = tiny_experiment(max_steps=1, speed={"precision": "bf16"})
    choice = Choice(values={"crop_vox": [16, 32, 32], "batch_size": 2}, reason="they fit")
    content = experiment.replace(plan=ExperimentPlan(choices=(choice,), memory_gb=7.9)).to_dict()
    content["settings"]["budget"] = 50_000
    (tmp_path / "planned.yaml").write_text(yaml.safe_dump(content))
    failing = mock.patch.object(fit.Trainer, "start_step", side_effect=torch.OutOfMemoryError)
    with simulated_gpu(total_mb=8192), failing, pytest.raises(InputError) as caught:
        cohort.train(tmp_path / "planned.yaml", tmp_path)
    assert caught.value.fix == "add --config 'train_model={gpu_memory_gb: 5}'"


@pytest.mark.parametrize(("planned_gb", "are_on_gpu"), [(7.0, True), (7.9, False)])
def test_samples_on_the_gpu_leave_the_plan_its_memory(cohort, tmp_path, planned_gb, are_on_gpu):
    """7.9 GB are 7534 MiB."""
    experiment = planned_for(planned_gb, tmp_path / "planned.yaml")
    opening = mock.patch.object(fit, "open_stores", side_effect=InterruptedError)
    with simulated_gpu(7534), opening as open_stores, pytest.raises(InterruptedError):
        cohort.train(experiment, tmp_path)
    assert open_stores.call_args.kwargs["may_stack"] == are_on_gpu


def train_on_a_mac(cohort, folder: Path) -> str:
    """Train the compact U-Net, whose layout is channels-last; return the device that it used."""
    network = {"name": "compact_unet", "channels": [8, 8]}
    experiment = cohort.write_experiment("compact", network=network, max_steps=1)
    # Validating and calibrating would take longer than the step, and show nothing more.
    validating = mock.patch.object(fit.Trainer, "validate")
    finishing = mock.patch.object(fit, "finish_training", side_effect=InterruptedError)
    with simulated_gpu(is_apple=True), validating, finishing as finish:
        with contextlib.suppress(InterruptedError):
            cohort.train(experiment, folder)
        (trainer,) = finish.call_args.args
    assert trainer.state.step == 1
    return "cpu" if trainer.device == CPU else "gpu"


def test_apples_gpu_trains_a_network_with_batch_normalisation(cohort, tmp_path):
    assert train_on_a_mac(cohort, tmp_path) == "gpu"


def test_a_step_that_fails_on_apples_gpu_moves_the_run_to_the_cpu(
    cohort, tmp_path, monkeypatch, caplog
):
    monkeypatch.setattr(devices, "_make_batch_norm_contiguous", lambda *_: None)
    assert train_on_a_mac(cohort, tmp_path) == "cpu"
    assert "warning: no GPU is used, because Apple's GPU fails in a step" in caplog.text
    monkeypatch.setenv("QUORUM_DEVICE", "mps")
    with pytest.raises(InputError, match="QUORUM_DEVICE is mps, but Apple's GPU fails"):
        train_on_a_mac(cohort, tmp_path / "requested")


def test_wrong_gradients_on_apples_gpu_move_the_run_to_the_cpu(
    cohort, tmp_path, monkeypatch, caplog
):
    def triple_gradient(module, inputs):
        if isinstance(module, torch.nn.BatchNorm3d) and inputs[0].device != CPU:
            maps = inputs[0].contiguous()
            return maps + 2 * (maps - maps.detach())
        return None

    monkeypatch.setattr(devices, "_make_batch_norm_contiguous", triple_gradient)
    assert train_on_a_mac(cohort, tmp_path) == "cpu"
    assert "Apple's GPU and the CPU differ in the gradient" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("loading", LOADINGS)
def test_a_job_that_is_ended_resumes_on_the_gpu(
    cohort, experiment, cpu_run, tmp_path, caplog, loading
):
    caplog.set_level(logging.INFO)
    hardware = Hardware(loading=loading)
    with simulated_gpu():
        with sigterm_in_validation(1), pytest.raises(Preempted):
            cohort.train(experiment, tmp_path, hardware=hardware)
        cohort.train(experiment, tmp_path, hardware=hardware)
    assert "resuming after step 3" in caplog.text  # the step of the first validation
    assert_same_losses(tmp_path, cpu_run)


@pytest.fixture
def explained_on(monkeypatch) -> list[torch.device]:
    """The device of each crop that explain_predictions has explained."""
    used = []

    def check_and_note(network, untrained, inputs, *args, **kwargs):
        used.append(inputs.device)
        return check_sanity(network, untrained, inputs, *args, **kwargs)

    monkeypatch.setattr("quorum.results.prediction.explaining.check_sanity", check_and_note)
    return used


def assert_same_maps(folder: Path, expected_folder: Path) -> None:
    with h5py.File(folder / "maps.h5") as file, h5py.File(expected_folder / "maps.h5") as expected:
        assert expected["map"][()].any()
        np.testing.assert_allclose(file["map"][()], expected["map"][()], atol=0.02)


@pytest.mark.slow
def test_a_segmenter_is_explained_on_the_gpu_as_on_the_cpu(
    cohort, experiment, cpu_run, cpu_predictions, tmp_path, explained_on
):
    predictions = Path(shutil.copy(cpu_predictions, tmp_path))
    with h5py.File(predictions, "r+") as file:
        file.attrs["threshold"] = 0.0  # so short a training may segment nothing

    def explain_into(folder: Path) -> None:
        explain_predictions(
            experiment=experiment,
            model=cpu_run / "model.pt",
            predictions=predictions,
            splits=cohort.splits,
            shards=cohort.shards,
            out_maps=folder / "maps.h5",
            out_sanity=folder / "sanity.csv",
            out_tests=folder / "tests.csv",
            out_evidence=folder / "evidence.csv",
            config=ExplanationConfig(num_samples=1, methods=METHODS, patch_vox=(8, 8, 8)),
        )

    explain_into(tmp_path / "cpu")
    with simulated_gpu() as gpu:
        explain_into(tmp_path / "gpu")
    assert explained_on == [CPU, gpu]
    assert_same_maps(tmp_path / "gpu", tmp_path / "cpu")


@pytest.mark.slow
def test_a_classifier_is_explained_and_its_maps_are_tested_on_the_gpu(tmp_path, explained_on):
    classifier = train_classifier(tmp_path)
    model = predicting_positive(classifier.models[0], tmp_path / "model.pt")
    explain(classifier, model, tmp_path / "cpu", METHODS)
    with simulated_gpu() as gpu:
        explain(classifier, model, tmp_path / "gpu", METHODS)
    assert explained_on == [CPU, CPU, gpu, gpu]
    assert_same_maps(tmp_path / "gpu", tmp_path / "cpu")
    assert len(read_table(tmp_path / "gpu" / "tests.csv", "explanation_tests")) > 0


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
            store = store.part(first=0, stop=4)
        with simulated_gpu() as gpu:
            losses[loading], scores = train_resume_score(gpu.type, task, store, tmp_path / loading)
        assert len(scores) > 0
    assert len(losses["memory"]) == SHORT["max_steps"]
    assert losses["workers"] == pytest.approx(losses["memory"], rel=1e-4)


@pytest.mark.slow
def test_the_check_for_gpus_compares_streamed_samples(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("task_runs.EXPERIMENTS", {"classification": "suspicion"})
    with simulated_gpu() as gpu:
        assert check_gpu.check_streaming(gpu.type, tmp_path) == []
    assert capsys.readouterr().out.count("streamed") == 1


@pytest.mark.slow
@pytest.mark.parametrize("name", BUNDLED_NETWORKS)
def test_a_network_trains_on_the_gpu_and_has_the_cpus_output(name):
    with simulated_gpu() as gpu:
        assert check_gpu.is_like_on_cpu(name, gpu.type)
