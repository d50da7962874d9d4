"""quorum export onnx: the one way from a trained model to the CT reader."""

import dataclasses
import json
import os

import onnxruntime
import pytest
from failing_disk import assert_survives_failing_writes

from quorum.cli.export_onnx import export_onnx
from quorum.core.errors import InputError
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.model_files import load_model, pretrained_path
from quorum.learning.training.task import create_task
from quorum_ct_reader.graphs.chest_reader import ScreeningGraph
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.paths import PRETRAINED


@pytest.fixture(scope="module")
def segmenter():
    """The pretrained segmenter, with a smaller network and crop that are quicker to export."""
    model = load_model(pretrained_path("segmentation"))
    network = {"name": "compact_unet", "channels": [4, 8]}
    run = model.run.with_settings(network=network, crop_vox=[16, 16, 16])
    weights = create_task(run).build_network(seed=0).state_dict()
    return dataclasses.replace(model, run=run, weights=weights)


def save(model, folder, **changes):
    """Save a changed copy of a model as `model.pt` in a folder, and return that path."""
    dataclasses.replace(model, **changes).save(folder / "model.pt")
    return folder / "model.pt"


def test_the_newest_fitting_model_replaces_the_pretrained_one(segmenter, tmp_path):
    run = segmenter.run
    runs = [run.replace(seed=1), run.replace(seed=2), run.with_settings(inputs="coverage")]
    for time_s, changed_run in enumerate(runs):
        os.utime(save(segmenter, tmp_path / f"run{time_s}", run=changed_run), (time_s, time_s))
    with pytest.raises(InputError, match="quorum export onnx"):
        load_models(tmp_path)

    export_onnx(models=[tmp_path], out_folder=tmp_path / "out")
    models = load_models(tmp_path / "out")
    assert models.segmentation.metadata.seed == 2
    assert models.detection.path.parent == PRETRAINED


def test_a_model_of_phantoms_stays_alone_and_reads_no_patient(segmenter, tmp_path):
    path = save(segmenter, tmp_path, run=segmenter.run.replace(data_kind="phantom"))
    export_onnx(models=[path], out_folder=tmp_path)
    models = load_models(tmp_path)
    assert models.networks == [models.segmentation]
    with pytest.raises(InputError, match="trained on phantom data"):
        models.check_data_kind("scan")


@pytest.mark.parametrize(
    ("settings", "phrase"),
    [
        ({"method": "threshold"}, "is a baseline"),
        ({"inputs": "coverage"}, "uses coverage"),
    ],
)
def test_a_model_that_does_not_fit_is_refused_by_name(segmenter, tmp_path, settings, phrase):
    run = segmenter.run.with_settings(**settings)
    path = save(segmenter, tmp_path, run=run, numbers={"diameter_mm": 8.0})
    with pytest.raises(InputError, match=f"{run.experiment.name} {phrase}"):
        export_onnx(models=[path], out_folder=tmp_path)


def test_a_model_with_a_crf_is_exported_but_not_for_the_ct_reader(segmenter, tmp_path):
    with_crf = segmenter.calibration.plain.replace(postprocess="crf")
    calibration = segmenter.calibration.replace(plain=with_crf, flipped=None)
    run = segmenter.run.with_settings(postprocess=["crf"])
    path = save(segmenter, tmp_path, run=run, calibration=calibration)
    export_onnx(models=[path], out_folder=tmp_path)
    (exported,) = tmp_path.glob("*.onnx")
    metadata = onnxruntime.InferenceSession(exported).get_modelmeta().custom_metadata_map
    (rule,) = json.loads(metadata["quorum_model"])["point_segmenter"]["rules"]
    assert rule["postprocess"] == "crf"


def test_a_graph_that_has_frozen_a_value_is_refused(tmp_path, monkeypatch):
    """A trace takes the result of `item` for a constant."""
    monkeypatch.setattr(ScreeningGraph, "forward", lambda _, image: image * image.ravel()[0].item())
    with pytest.raises(InputError, match="other results than PyTorch"):
        export_onnx(models=[pretrained_path("segmentation")], out_folder=tmp_path)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("has_coarse_head", [False, True])
def test_a_model_for_whole_images_becomes_one_file(segmenter, tmp_path, has_coarse_head):
    network = {"name": "compact_unet", "channels": [4, 8], "has_coarse_head": has_coarse_head}
    run = segmenter.run.with_settings(network=network).replace(structures=("spleen",))
    weights = create_task(run).build_network(seed=0).state_dict()
    calibration = WholeImageCalibration(thresholds=(0.4,))
    path = save(segmenter, tmp_path, run=run, weights=weights, calibration=calibration)
    export_onnx(models=[path], out_folder=tmp_path)
    assert len(list(tmp_path.glob("*.onnx"))) == 1
    with pytest.raises(InputError, match="holds no network for nodules"):
        load_models(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["centre_map", "retinanet"])
def test_the_other_detectors_are_exported_too(name, tmp_path):
    detector = load_model(pretrained_path("detection"))
    run = detector.run.with_settings(task={"name": "detection"}, network={"name": name})
    weights = create_task(run).build_network(seed=0).state_dict()
    export_onnx(models=[save(detector, tmp_path, run=run, weights=weights)], out_folder=tmp_path)
    assert load_models(tmp_path).detection.path.parent == tmp_path


@pytest.mark.slow
def test_after_failing_writes_a_repeated_command_gives_the_usual_result(segmenter, tmp_path):
    out = tmp_path / "out"
    path = save(segmenter, tmp_path)
    assert_survives_failing_writes(lambda: export_onnx(models=[path], out_folder=out), out)


def test_a_file_that_quorum_did_not_write_is_not_replaced(segmenter, tmp_path):
    (tmp_path / "segmentation.onnx").write_text("a colleague's")
    with pytest.raises(InputError, match="would be replaced"):
        export_onnx(models=[save(segmenter, tmp_path)], out_folder=tmp_path)
    assert (tmp_path / "segmentation.onnx").read_text() == "a colleague's"
