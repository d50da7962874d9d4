"""2D images: they grow during DINOv2's training, and are predicted with a flip."""

import numpy as np
import onnxruntime
import pytest
import torch
from model_factory import assert_same_run, make_images, make_photographs
from terminations import sigterm_in_validation

from quorum.cli.export_onnx import export_onnx
from quorum.core.errors import Preempted
from quorum.learning.networks.dinov2_segmenter.model import Dinov2Segmenter
from quorum.learning.tasks.segmentation.task import WholeImageTask
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.describing import describe_segmenter
from quorum.results.prediction.ensembles import group_runs
from quorum.results.prediction.graphs.segmenter import SegmenterGraph

SHORT = {"max_shift_vox": [0, 2, 2], "intensity_window": [0, 255], "max_steps": 2}
SLICES = SHORT | {"crop_vox": [1, 32, 32], "flip_axes": ["x"]}


@pytest.fixture(scope="module")
def photographs(tmp_path_factory):
    """A cohort of 2D images, with a run of the experiment `tiny` in its folder `run`."""
    cohort = make_photographs(tmp_path_factory.mktemp("photographs"))
    cohort.train(cohort.write_experiment(**SLICES), cohort.folder / "run")
    return cohort


def asymmetry(model):
    """Return how much the probabilities for a mirrored crop differ from the mirrored ones."""
    graph = SegmenterGraph(model, describe_segmenter([model]))
    crops = 255 * torch.rand(1, model.run.num_channels, 1, 32, 32)
    with torch.no_grad():
        return float((graph(crops.flip(-1)).flip(-1) - graph(crops)).abs().max())


def test_a_2d_image_is_predicted_with_a_flip_also_in_the_exported_file(photographs, tmp_path):
    path = photographs.folder / "run/model.pt"
    assert asymmetry(load_model(path)) < 1e-6

    export_onnx(models=[path], out_folder=tmp_path)
    session = onnxruntime.InferenceSession(next(tmp_path.glob("*.onnx")))
    crops = 255 * np.random.default_rng(0).random((1, 3, 1, 32, 32), np.float32)
    plain, mirrored = (
        session.run(["output"], {session.get_inputs()[0].name: each})[0]
        for each in (crops, crops[..., ::-1].copy())
    )
    np.testing.assert_allclose(mirrored[..., ::-1], plain, atol=1e-6)


@pytest.mark.parametrize("flip_axes", [["x"], []])
def test_a_volume_is_predicted_with_a_flip_only_if_it_was_trained_with_one(tmp_path, flip_axes):
    volumes = make_images(tmp_path)
    experiment = volumes.write_experiment(**SLICES | {"flip_axes": flip_axes})
    path = volumes.train(experiment, tmp_path / "run")
    assert (asymmetry(load_model(path)) < 1e-6) == bool(flip_axes)


def test_a_study_can_turn_the_flip_off_for_new_images_too(photographs, tmp_path):
    photographs.predict(
        photographs.folder / "tiny.yaml",
        photographs.folder / "run",
        flips=False,
        out_predictions=tmp_path / "predict_samples/tiny/fold0_seed0.h5",
    )
    model = load_model(photographs.folder / "run/model.pt")
    (ensemble,) = group_runs([(tmp_path / "train_model/tiny/fold0_seed0/model.pt", model)])
    assert asymmetry(ensemble.models[0]) > 1e-4


def test_a_downsampling_segmenter_predicts_whole_crops_also_in_the_exported_file(
    photographs, tmp_path
):
    halved = SLICES | {"task": {"name": "segmentation", "downsampling": [1, 2, 2]}}
    path = photographs.train(photographs.write_experiment("halved", **halved), tmp_path / "run")
    model = load_model(path)
    graph = SegmenterGraph(model, describe_segmenter([model]))
    crops = 255 * torch.rand(1, 3, 1, 32, 32)
    with_swapped_neighbours = crops.unflatten(-1, (16, 2)).flip(-1).flatten(-2)
    with torch.no_grad():
        probabilities = graph(crops)
        torch.testing.assert_close(graph(with_swapped_neighbours), probabilities)
    assert probabilities.shape[-2:] == (32, 32)

    export_onnx(models=[path], out_folder=tmp_path / "onnx")
    session = onnxruntime.InferenceSession(next(tmp_path.glob("onnx/*.onnx")))
    (exported,) = session.run(["output"], {session.get_inputs()[0].name: crops.numpy()})
    np.testing.assert_allclose(exported, probabilities, atol=1e-4)


@pytest.mark.slow
def test_the_images_grow_and_a_resumed_run_is_exact(photographs, tmp_path, monkeypatch):
    sizes = []
    forward = Dinov2Segmenter.forward

    def note_size(network, image):
        if network.training:
            sizes.append(image.shape[-2:])
        return forward(network, image)

    monkeypatch.setattr(Dinov2Segmenter, "forward", note_size)
    network = {"name": "dinov2_segmenter", "num_blocks": 3, "initial_scale": 0.5}
    changes = {"crop_vox": [1, 56, 42], "max_steps": 10, "validate_every_steps": 5}
    changes["optimizer"] = {"name": "muon"}
    experiment = photographs.write_experiment("growing", network=network, **SHORT | changes)
    photographs.train(experiment, tmp_path / "calm")
    assert (sizes[0], sizes[6], sizes[9]) == ((28, 28), (42, 28), (56, 42))

    with sigterm_in_validation(1, WholeImageTask), pytest.raises(Preempted):
        photographs.train(experiment, tmp_path / "ended")
    photographs.train(experiment, tmp_path / "ended")
    assert_same_run(tmp_path / "calm", tmp_path / "ended")

    sizes.clear()
    photographs.train(experiment, tmp_path / "trial", find_batch_size=True)
    assert set(sizes) == {(56, 42)}, "a batch has to fit at the largest size"
