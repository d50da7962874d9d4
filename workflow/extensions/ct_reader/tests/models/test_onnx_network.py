"""ONNX files from anyone, and the device that they run on."""

import subprocess
import sys

import onnx
import onnxruntime
import pytest

from quorum.core.errors import InputError
from quorum_ct_reader.models.metadata import RatingMetadata, SegmentationMetadata
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.paths import PRETRAINED

RATER = PRETRAINED / "rating.onnx"


def test_a_truncated_file_is_refused(tmp_path):
    (tmp_path / "rating.onnx").write_bytes(RATER.read_bytes()[:1000])
    with pytest.raises(InputError, match="can't be read"):
        Network(tmp_path / "rating.onnx", RatingMetadata)


def test_a_file_without_metadata_is_refused(tmp_path):
    model = onnx.load(RATER)
    del model.metadata_props[:]
    onnx.save(model, tmp_path / "rating.onnx")
    with pytest.raises(InputError, match="wasn't exported by Quorum"):
        Network(tmp_path / "rating.onnx", RatingMetadata)


def test_a_model_in_another_role_is_refused():
    with pytest.raises(InputError, match="expected a model for segmentation"):
        Network(RATER, SegmentationMetadata)


@pytest.mark.parametrize(("device", "provider"), [("auto", "CUDA"), ("cpu", "CPU")])
def test_an_installed_gpu_comes_first_unless_the_cpu_is_asked_for(monkeypatch, device, provider):
    session = onnxruntime.InferenceSession(RATER, providers=["CPUExecutionProvider"])
    asked = []

    def open_session(_path, _options, providers):
        asked.extend(name for name, _ in providers)
        return session

    monkeypatch.setenv("QUORUM_DEVICE", device)
    monkeypatch.setattr(onnxruntime, "get_available_providers", lambda: ["CUDAExecutionProvider"])
    monkeypatch.setattr(onnxruntime, "InferenceSession", open_session)
    Network(RATER, RatingMetadata)
    assert asked[0] == f"{provider}ExecutionProvider"


def test_a_job_that_demands_a_gpu_does_not_run_on_the_cpu(monkeypatch):
    monkeypatch.setenv("QUORUM_DEVICE", "cuda")
    monkeypatch.setattr(onnxruntime, "get_available_providers", lambda: ["CPUExecutionProvider"])
    with pytest.raises(InputError, match="onnxruntime-gpu"):
        Network(RATER, RatingMetadata)


def test_onnx_runtime_collects_no_telemetry(root, tmp_path):
    """With telemetry, it stores a device's ID and the events to send in the home folder."""
    code = "from quorum_ct_reader.models.loading import load_models; load_models()"
    environment = {"HOME": str(tmp_path)}
    environment["PYTHONPATH"] = str(root / "workflow/extensions/ct_reader")
    subprocess.run([sys.executable, "-c", code], cwd=root / "scripts", env=environment, check=True)
    assert not list(tmp_path.rglob("*onnxruntime*"))
