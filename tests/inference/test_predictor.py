"""A model to take away: one ONNX file, applied in Python or by the command, without torch."""

import json
import re
import shlex
import shutil
import subprocess
import sys
import tracemalloc
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import nibabel
import nrrd
import numpy as np
import onnx
import pandas as pd
import pydicom
import pytest
import scipy
import SimpleITK as sitk
import torch
from dicom_factory import write_series
from failing_disk import assert_survives_failing_writes, content_of
from model_factory import tiny_run_spec
from simulated_gpu import simulated_gpu
from workflow_copy import ROOT

import quorum
from quorum.cases.case import MaskSource
from quorum.cases.label_files import read_labels
from quorum.cases.reading import open_scans, read_grid
from quorum.cases.writing import NewMask
from quorum.cli.evaluate import evaluate
from quorum.cli.predict import predict
from quorum.core.array_backend import NUMPY
from quorum.core.errors import InputError
from quorum.core.onnx_sessions import open_session
from quorum.core.tables import read_table
from quorum.images.geometry import Geometry
from quorum.images.legend import Channel, Legend, Structure
from quorum.images.mask import Mask
from quorum.inference import onnx_file
from quorum.inference.classes import ClassifierEnsemble
from quorum.inference.crops import NetworkImage
from quorum.inference.domain import Intensities, TrainingDomain
from quorum.inference.in_memory import from_array
from quorum.inference.listing import list_images
from quorum.inference.masks import MaskFiles, SegmentedImage
from quorum.inference.networks import Networks
from quorum.inference.predictor import Predictor
from quorum.inference.records import RECORDS_NAME
from quorum.inference.segmenting import Segmenter
from quorum.learning.tasks.segmentation.calibration import WholeImageCalibration
from quorum.learning.training.batches import fixed_spec
from quorum.learning.training.crops import center_crops, crop_batch
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import MemoryStore
from quorum.learning.training.task import create_task
from quorum.results.export.ensembles import export_ensemble
from quorum.results.prediction.describing import describe_runs
from quorum.results.prediction.ensembles import load_ensembles
from quorum.results.prediction.torch_backend import TorchBackend

SPACING_MM = (2.5, 0.8, 1.2)
HU = np.kron(
    np.random.default_rng(0).integers(-1000, 400, (3, 5, 4), np.int16), np.ones((4, 5, 5), np.int16)
)
LEGEND = Legend(
    (Channel("CT", "HU"),),
    (Structure("left", (3,), 3), Structure("right", (7,), 7)),
    readers=("Dr Secret",),
    has_spacing=True,
)
RUN = tiny_run_spec(crop_vox=(8, 16, 16), target="consensus", activation="softmax").replace(
    structures=["left", "right"], data_kind="scan", spacing_zyx_mm=(2, 1, 1), legend=LEGEND
)


def save_runs(folder, run, num_folds, **calibration):
    for fold in range(num_folds):
        weights = create_task(run).build_network(seed=fold).state_dict()
        *_, last_weight, last_bias = weights.values()
        last_weight.mul_(10)
        last_bias.zero_()
        model = TrainedModel(
            run.replace(fold=fold), weights, WholeImageCalibration(thresholds=None, **calibration)
        )
        model.save(folder / f"train_model/tiny/fold{fold}_seed0/model.pt")
    return folder


@pytest.fixture(scope="module")
def results(tmp_path_factory):
    """Return a study with two folds. Their weights are random, and give all three labels."""
    return save_runs(tmp_path_factory.mktemp("results"), RUN, num_folds=2)


@pytest.fixture(scope="module")
def exported(results):
    (ensemble,) = load_ensembles([results])
    return export_ensemble(ensemble, results / "onnx").rename(results / "heart.onnx")


@pytest.fixture(scope="module")
def predictor(exported):
    return quorum.load_predictor(exported, threads=1)


@pytest.fixture(scope="module")
def expected(predictor):
    return predictor.predict(HU, SPACING_MM)


def as_itk(hu=HU):
    image = sitk.GetImageFromArray(hu)
    image.SetSpacing(SPACING_MM[::-1])
    return image


def read(path):
    return sitk.GetArrayFromImage(sitk.ReadImage(path))


def test_the_file_gives_what_torch_gives(results, expected):
    in_torch = quorum.load_predictor(results).predict(HU, SPACING_MM)
    assert set(np.unique(expected.labels)) == {0, 3, 7}
    assert (expected.labels == in_torch.labels).mean() > 0.999
    np.testing.assert_allclose(expected.probabilities, in_torch.probabilities, atol=1e-4)
    background = 1 - expected.probabilities.sum(0, keepdims=True)
    most_probable = np.concatenate([background, expected.probabilities]).argmax(0)
    assert (np.take([0, 3, 7], most_probable) == expected.labels).mean() > 0.999


@pytest.mark.parametrize("kind", [None, "instances"], ids=["lesions", "instances"])
def test_the_file_gives_the_objects_that_torch_gives(tmp_path, kind):
    lesions = tuple(replace(each, is_lesion=True) for each in LEGEND.structures)
    run = RUN.replace(legend=replace(LEGEND, structures=lesions, object_kind=kind))
    save_runs(tmp_path, run, 1, core_rule={"min_probability": 0.5, "min_size_vox": 2})
    file = export_ensemble(load_ensembles([tmp_path])[0], tmp_path / "onnx")
    of_file, of_torch = (
        quorum.load_predictor(location, threads=1).predict(HU, SPACING_MM).objects
        for location in (file, tmp_path)
    )
    assert len(of_file) > 2
    pd.testing.assert_frame_equal(of_file, of_torch, atol=1e-4)


def test_a_crop_is_that_of_training():
    coverage = np.zeros(HU.shape, bool)
    coverage[1:7, 3:, :15] = True
    arrays = {"image": torch.from_numpy(HU)[None, None], "coverage": torch.tensor(coverage[None])}
    store = MemoryStore(["a"], arrays, {"coverage_box": torch.tensor([[1, 3, 0, 7, 25, 15]])})
    start = (-2, 1, 9)
    trained_on = crop_batch(store, fixed_spec([0], [start]), (8, 16, 16), RUN.settings).inputs
    crop = NetworkImage(HU[None], coverage).crop(start, (8, 16, 16))
    np.testing.assert_allclose(
        np.interp(crop, RUN.settings.intensity_window, (-1, 1)), trained_on[0], atol=1e-6
    )


@pytest.mark.parametrize("backend", [NUMPY, TorchBackend()], ids=["numpy", "torch"])
def test_a_crop_repeats_the_nearest_covered_voxel_wherever_it_is(backend):
    coverage = np.zeros(HU.shape, bool)
    coverage[1:7, 3:, :15] = True
    values = np.arange(HU.size, dtype=np.uint16).reshape(HU.shape)
    padded = np.pad(values[1:7, 3:, :15], 40, mode="edge")
    starts = np.random.default_rng(0).integers(-20, 30, (50, 3))
    image = NetworkImage(values[None], coverage).on_device(backend)
    crops = backend.to_numpy(image.crops(starts.tolist(), (8, 5, 16), constants=[np.nan]))
    for crop, start in zip(crops, starts + 40 - (1, 3, 0), strict=True):
        assert np.array_equal(crop[0], padded[*map(slice, start, np.add(start, (8, 5, 16)))])
        assert np.isnan(crop[1]).all()


def test_an_exported_model_gives_each_channel_its_window_as_in_training(tmp_path):
    legend = replace(LEGEND, channels=(Channel("CT", "HU"), Channel("PET", "SUV", 10)))
    windows = [(-160, 240), (5, 50)]
    run = RUN.replace(num_channels=2, legend=legend).with_settings(
        intensity_window=windows, flip_axes=[]
    )
    (ensemble,) = load_ensembles([save_runs(tmp_path, run, num_folds=1)])
    session = open_session(export_ensemble(ensemble, tmp_path / "onnx").read_bytes(), threads=1)
    crop = np.stack([HU, (HU + 1000) / 20])[None, :, :8, :16, :16].astype(np.float32)
    scaled = [np.interp(crop[:, number], windows[number], (-1, 1)) for number in range(2)]
    logits = ensemble.models[0].load_network()(torch.tensor(np.stack(scaled, 1)).float())
    # The background's logit is 0.
    expected = torch.cat([torch.zeros_like(logits[:, :1]), logits], 1).softmax(1)[:, 1:]
    (exported,) = session.run(["output"], {"image": crop})
    np.testing.assert_allclose(exported, expected.detach(), atol=1e-4)


@pytest.mark.parametrize("shape", [(8, 16, 16), (5, 9, 12), (6, 15, 3)])
def test_a_classifier_sees_the_same_crop_in_the_report_and_in_prediction(shape):
    hu = np.random.default_rng(0).integers(-1000, 400, (1, *shape), np.int16)
    coverage = np.ones(shape, bool)
    arrays = {"image": torch.from_numpy(hu)[None], "coverage": torch.from_numpy(coverage)[None]}
    store = MemoryStore(["a"], arrays, {"coverage_box": torch.tensor([[0, 0, 0, *shape]])})
    (scored,) = center_crops(store, RUN.settings)

    networks = Mock(backend=Networks.backend)
    networks.predict.return_value = [np.zeros((1, 1))]
    model = Mock(
        crop_vox=RUN.settings.crop_vox,
        classes=["a"],
        thresholds=[[0.5]],
        is_exclusive=False,
        negative_class=None,
        has_lesion_maps=False,
    )
    ClassifierEnsemble(model, networks).classify(Mock(prepared=NetworkImage(hu, coverage)), ())
    (crops,) = networks.predict.call_args.args
    scaled = np.interp(crops, RUN.settings.intensity_window, (-1, 1))
    np.testing.assert_allclose(scaled, scored.inputs, atol=1e-6)


def test_the_probabilities_of_many_structures_are_not_held_twice(predictor, monkeypatch):
    result = predictor.predict(HU, SPACING_MM)
    monkeypatch.setattr(type(result), "names", ("left",) * 50)
    monkeypatch.setattr(SegmentedImage, "probability", lambda *_: np.ones(HU.shape, np.float32))
    tracemalloc.start()
    num_bytes = result.probabilities.nbytes
    _, peak_bytes = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert peak_bytes < 1.2 * num_bytes


def test_a_spacing_that_contradicts_the_files_is_refused(predictor, tmp_path):
    sitk.WriteImage(as_itk(), tmp_path / "a.nii.gz")
    predictor.predict(tmp_path / "a.nii.gz", SPACING_MM)
    with pytest.raises(InputError, match=r"own spacing, \[2.5, 0.8, 1.2\]"):
        predictor.predict(tmp_path / "a.nii.gz", (3, 3, 3))


def test_loading_a_predictor_leaves_pydicoms_warnings_to_the_caller(exported):
    with pytest.warns(UserWarning, match="Invalid value for VR UI"):  # noqa: PT031
        quorum.load_predictor(exported, threads=1)
        pydicom.uid.UID("1.02.abc")


@pytest.mark.filterwarnings("ignore:::pydicom")
def test_a_malformed_series_is_warned_of_in_the_result_and_the_table(exported, tmp_path, caplog):
    faults = {"SpecificCharacterSet": "ISO IR 100", "StudyInstanceUID": "1.02.abc"}
    write_series(tmp_path / "ct", range(len(HU)), HU, **faults)
    result = quorum.load_predictor(exported, threads=1).predict(tmp_path / "ct")
    result.write(tmp_path / "written", "ct")
    assert "written as NIfTI" not in caplog.text
    assert "written as NIfTI" in result.warnings[-1]

    out = tmp_path / "out"
    predict(images=tmp_path / "ct", models=[exported], out_folder=out, threads=1, max_cases=0)
    assert "written as NIfTI" in read_table(out / "cases.csv", "predicted_cases")["warnings"][0]


def test_every_kind_of_input_gets_the_result_with_its_own_axes(
    predictor, expected, tmp_path, capfd
):
    sagittal = sitk.DICOMOrient(as_itk(), "PIR")
    labels = sitk.GetArrayFromImage(sitk.DICOMOrient(as_itk(expected.labels), "PIR"))
    path = tmp_path / "a.nii.gz"
    sitk.WriteImage(sagittal, path)
    with ThreadPoolExecutor(3) as pool:
        of_path, of_itk, of_nibabel = pool.map(
            predictor.predict, [path, sagittal, nibabel.load(path)]
        )
    for own_labels in (of_path.labels, of_itk.labels, of_nibabel.labels.T):
        assert (own_labels == labels).mean() > 0.999
    np.testing.assert_allclose(of_nibabel.probabilities[1].T, of_path.probabilities[1], atol=1e-4)
    assert not of_itk.warnings
    assert "(z, y, x), running towards the head" in expected.warnings[0]
    assert list(tmp_path.iterdir()) == [path]
    assert capfd.readouterr() == ("", "")

    mask, left, _ = of_nibabel.write(tmp_path / "out", "a", probabilities=True)
    assert np.allclose(nibabel.load(mask).affine, nibabel.load(path).affine, atol=1e-4)
    assert np.array_equal(nibabel.load(mask).dataobj, of_nibabel.labels)
    assert np.array_equal(nibabel.load(left).dataobj, of_nibabel.probabilities[0])


@pytest.mark.parametrize(
    ("image", "spacing_mm", "phrase"),
    [
        (HU, None, "no spacing"),
        (HU, (1, 0, 1), "sizes above 0"),
        (np.stack([HU, HU + 1]), SPACING_MM, "channels is 2"),
        (HU[None, None], SPACING_MM, "has the shape"),
        (HU > 0, SPACING_MM, "real numbers"),
        (HU.tolist(), SPACING_MM, "is a list"),
        ("missing.nii.gz", None, "doesn't exist"),
    ],
)
def test_an_unsuitable_input_is_refused(predictor, image, spacing_mm, phrase):
    with pytest.raises(InputError, match=phrase):
        predictor.predict(image, spacing_mm)


def test_the_file_is_plain_onnx_and_names_no_reader_or_path(exported, results, predictor):
    onnx.checker.check_model(exported)
    for secret in ("Dr Secret", str(results), str(ROOT), "site-packages"):
        assert secret.encode() not in exported.read_bytes()
    (card,) = predictor.cards
    assert card.versions["quorum"] == quorum.__version__


def cut_short(proto):
    return proto.SerializeToString()[:-2000]


def flip_a_weight(proto):
    weight = max(proto.graph.initializer, key=lambda tensor: len(tensor.raw_data))
    weight.raw_data = bytes([weight.raw_data[0] ^ 1]) + weight.raw_data[1:]
    return proto.SerializeToString()


def signed(proto, card=(), version=2, **changes):
    """Return a file's content with a right checksum, which anyone can compute."""
    metadata = json.loads(proto.metadata_props[0].value)
    metadata["version"] = version
    metadata["segmenter"] |= changes
    metadata["card"].update(card)
    text = json.dumps(metadata)
    checksum = onnx_file.checksum(proto.graph.SerializeToString(), text.encode())
    onnx.helper.set_model_props(proto, {"quorum_model": text, "quorum_sha256": checksum})
    return proto.SerializeToString()


def add_a_loop(proto):
    body = onnx.helper.make_graph([], "forever", [], [])
    proto.graph.node.append(onnx.helper.make_node("Loop", ["", ""], [], body=body))
    return signed(proto)


def read_another_file(proto):
    onnx.external_data_helper.set_external_data(proto.graph.initializer[0], "secret.txt")
    return signed(proto)


def call_python(proto):
    proto.graph.node.append(onnx.helper.make_node("PyOp", [], [], domain="ai.onnx.contrib"))
    return signed(proto)


@pytest.mark.parametrize(
    ("damage", "phrase"),
    [
        (cut_short, "can't be read"),
        (flip_a_weight, "damaged or changed"),
        (add_a_loop, "has a loop"),
        (read_another_file, "in another file"),
        (call_python, "outside ONNX's standard"),
        (lambda proto: signed(proto, crop_vox=[9999] * 3), "too large"),
        (lambda proto: signed(proto, thresholds=[[0.5]]), "one threshold per output"),
        (lambda proto: signed(proto, num_runs=3), "lacks the output"),
        (lambda proto: signed(proto, legend={"background": [1 << 70]}), "32 bits"),
        (lambda proto: signed(proto, {"versions": {"quorum": "1.4.0"}}, version=1), "before 2.0"),
    ],
)
def test_a_damaged_or_hostile_file_gets_one_line(exported, tmp_path, damage, phrase):
    (tmp_path / "bad.onnx").write_bytes(damage(onnx.load(exported)))
    with pytest.raises(InputError, match=phrase) as error:
        quorum.load_predictor(tmp_path / "bad.onnx", threads=1).predict(HU, SPACING_MM)
    assert "\n" not in str(error.value)


def test_the_graph_that_is_checked_is_the_one_that_runs(exported):
    """ONNX Runtime takes a file with ORTM at byte 4 for its own format, with another graph."""
    # To Protocol Buffers, this is `ir_version` and an unknown field of 8 bytes.
    start = b"\x08\x00\x09\x00ORTM\0\0\0"
    session = open_session(start + exported.read_bytes(), threads=1)
    assert session.get_outputs()[0].name == onnx_file.MEAN_OUTPUT


def test_a_distant_removal_is_reported_and_ranks_its_image_first(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(
        TrainedModel, "load_network", lambda *_: lambda x: 20 * torch.cat([x, -x], 1)
    )
    calibration = WholeImageCalibration(thresholds=None, largest_component=["left"])
    model = tmp_path / "model.pt"
    TrainedModel(RUN, {"unused": torch.zeros(1)}, calibration).save(model)
    (tmp_path / "images").mkdir()
    hu = np.full((8, 16, 16), -1000, np.int16)
    for name, box in {"one": np.s_[1:4, 2:6, 2:6], "two": np.s_[5:7, 12:15, 12:15]}.items():
        hu[box] = 400
        image = sitk.GetImageFromArray(hu)
        image.SetSpacing((1, 1, 2))
        sitk.WriteImage(image, tmp_path / f"images/{name}.nii.gz")
    out = tmp_path / "out"
    predict(images=tmp_path / "images", models=[model], out_folder=out, threads=1)

    result = quorum.load_predictor(model).predict(image)
    assert result.mask("left").sum() == 48
    assert (result.probabilities[0] > 0.5).sum() == 48 + 18
    (warning,) = result.warnings
    assert "removed 0.036 ml of left" in warning
    sizes = read_table(out / "structures.csv", "segmented_images")
    assert sizes["removed_voxels"].tolist() == [0, 0, 18, 0]
    cases = read_table(out / "cases.csv", "predicted_cases")
    assert (cases["image"][0], cases["warnings"][0]) == ("two", warning)
    assert warning in (out / "index.html").read_text(encoding="utf-8")
    assert warning in capsys.readouterr().out


def test_an_interrupted_folder_resumes_with_what_is_missing_or_changed(
    exported, expected, tmp_path, monkeypatch
):
    images = tmp_path / "images"
    images.mkdir()
    for name in "abcd":
        sitk.WriteImage(as_itk(HU[::-1] if name == "b" else HU), images / f"{name}.nii.gz")
    (images / "bad.nii.gz").write_bytes(b"damaged")
    (images / "link.nii.gz").symlink_to("nowhere")
    segment = Segmenter.segment
    calls = []

    def interrupt_the_fourth(*args, **kwargs):
        calls.append(1)
        if len(calls) == 4:
            raise KeyboardInterrupt
        return segment(*args, **kwargs)

    monkeypatch.setattr(Segmenter, "segment", interrupt_the_fourth)
    out = tmp_path / "out"
    options = {"models": [exported], "out_folder": out, "probabilities": True, "max_cases": 1}
    with pytest.raises(KeyboardInterrupt):
        predict(images=images, threads=1, **options)
    assert not list(out.glob("[!.]*"))
    sitk.WriteImage(as_itk(), images / "b.nii.gz")
    next(out.glob(".*/checkpoints/*/files/masks/c.nii.gz")).write_bytes(b"")

    predict(images=images, threads=1, **options)
    assert len(calls) == 4 + 3, "only a was kept"
    for name in "abcd":
        assert (read(out / f"masks/{name}.nii.gz") == expected.labels).mean() > 0.999
        probability = read(out / f"probabilities/{name}/right.nii.gz")
        np.testing.assert_allclose(probability, expected.probabilities[1], atol=1e-3)
    assert len(read_table(out / "structures.csv", "segmented_images")) == 4 * 2
    excluded = read_table(out / "cases.csv", "predicted_cases").dropna(subset="reason")
    assert excluded["image"].tolist() == ["bad", "link"]
    assert "<svg" in (out / "index.html").read_text(encoding="utf-8")
    assert sorted(tmp_path.iterdir()) == [images, out]


@pytest.fixture
def run(exported, tmp_path):
    """A function that predicts `in/a.nii`, `in/b.nii` or all of `in` into `out`."""
    (tmp_path / "in").mkdir()
    sitk.WriteImage(as_itk(), tmp_path / "in/a.nii")
    sitk.WriteImage(as_itk(HU[::-1]), tmp_path / "in/b.nii")

    def run(name="", **options):
        defaults = {"models": [exported], "out_folder": tmp_path / "out", "threads": 1}
        predict(images=tmp_path / "in" / name, **defaults | options)

    return run


def test_the_uncertainty_is_written_and_shown_and_slicer_gets_the_masks(run, expected, tmp_path):
    run("a.nii", out_folder=tmp_path / "plain")
    run("a.nii", uncertainty=True, slicer=True)
    out = tmp_path / "out"
    probabilities = expected.probabilities.astype(float)
    entropies = scipy.stats.entropy([probabilities, 1 - probabilities], base=2)
    written = sitk.ReadImage(out / "uncertainty/a.nii.gz")
    np.testing.assert_allclose(sitk.GetArrayFromImage(written), entropies.max(0), atol=2e-3)
    assert written.GetSpacing() == pytest.approx(SPACING_MM[::-1])
    assert not (out / "probabilities").exists()
    pages = [(folder / "index.html").read_text() for folder in (out, tmp_path / "plain")]
    assert ["uncertainty" in page for page in pages] == [True, False]
    pictures = [set(re.findall(r"data:image/[^\"]+;base64,[^\"]+", page)) for page in pages]
    assert len(pictures[0] - pictures[1]) == 3

    labels, header = nrrd.read(str(out / "slicer/a.seg.nrrd"))
    assert np.array_equal(labels.T, read(out / "masks/a.nii.gz"))
    assert (header["Segment1_Name"], header["Segment1_LabelValue"]) == ("right", "7")
    named = read_labels(MaskSource(str(out / "masks/a.nii.gz"))).segments
    assert named == (("left", 0, 3), ("right", 0, 7))


def test_each_instance_is_a_segment_for_slicer(run, tmp_path):
    lesions = tuple(replace(each, is_lesion=True) for each in LEGEND.structures)
    spec = RUN.replace(legend=replace(LEGEND, structures=lesions, object_kind="instances"))
    save_runs(tmp_path, spec, 1, core_rule={"min_probability": 0.5, "min_size_vox": 2})
    run("a.nii", models=[tmp_path], slicer=True, uncertainty=True)
    file = read_labels(MaskSource(str(tmp_path / "out/slicer/a.seg.nrrd")))
    objects = read_table(tmp_path / "out/objects.csv", "predicted_objects").query("not is_dropped")
    assert len(objects) > 1
    sizes = [(file.layers[layer] == value).sum() for _, layer, value in file.segments]
    assert sizes == objects["num_voxels"].tolist()
    assert [name.split()[0] for name, *_ in file.segments] == objects["structure"].tolist()


def test_the_folder_that_is_suggested_for_several_experiments_works(tmp_path):
    study = tmp_path / "studies/my folder"
    for name in ("first", "second"):
        save_runs(study, RUN.replace(experiment=RUN.experiment.replace(name=name)), 1)
        (study / "train_model/tiny").rename(study / "train_model" / name)
    with pytest.raises(InputError, match="2 experiments") as error:
        load_ensembles([study])
    suggested = shlex.split(error.value.fix)[-1]
    assert suggested == str(study / "train_model/second")
    assert [each.name for each in load_ensembles([Path(suggested)])] == ["second"]


def test_a_loop_gives_the_folder_of_one_command_and_repeats_no_work(run, tmp_path, monkeypatch):
    run(out_folder=tmp_path / "at_once")
    run("b.nii")
    first_mask = (tmp_path / "out/masks/b.nii.gz").stat()
    run("a.nii", threads=2)
    assert (tmp_path / "out/cases.csv").read_text() == (tmp_path / "at_once/cases.csv").read_text()
    monkeypatch.delattr(Segmenter, "segment")
    run()
    assert (tmp_path / "out/masks/b.nii.gz").stat().st_mtime_ns == first_mask.st_mtime_ns
    assert content_of(tmp_path / "out") == content_of(tmp_path / "at_once")


@pytest.mark.parametrize("change", ["--probabilities", "other models", "another image", "unknown"])
def test_what_cannot_be_added_changes_nothing_without_overwrite(run, results, tmp_path, change):
    run()
    options = {"probabilities": change == "--probabilities"}
    if change == "other models":
        options["models"] = [next(results.rglob("model.pt"))]
    if change == "another image":
        shutil.copy2(tmp_path / "in/b.nii", tmp_path / "in/a.nii")
    if change == "unknown":
        (tmp_path / "out" / RECORDS_NAME).unlink()
    before = content_of(tmp_path / "out")
    with pytest.raises(InputError, match=f"(with|for|of) {change}.*--overwrite"):
        run("a.nii", **options)
    assert content_of(tmp_path / "out") == before
    run("a.nii", overwrite=True, **options)
    assert list(content_of(tmp_path / "out/masks")) == ["a.nii.gz"]
    assert read_table(tmp_path / "out/cases.csv", "predicted_cases")["image"].tolist() == ["a"]


def test_a_corrected_mask_stays_and_a_deleted_one_is_made_again(run, exported, tmp_path):
    run()
    masks = tmp_path / "out/masks"
    (masks / "a.nii.gz").write_text("corrected")
    before = content_of(masks)
    (masks / "b.nii.gz").unlink()
    run(models=[shutil.copyfile(exported, tmp_path / "same_model.onnx")])
    with pytest.raises(InputError, match=r"a\.nii\.gz was edited"):
        run(overwrite=True)
    assert content_of(masks) == before


def test_an_image_that_comes_again_under_another_name_gets_a_warning(run, tmp_path, caplog):
    run("a.nii")
    (tmp_path / "in/a.nii").rename(tmp_path / "in/c.nii")
    run("c.nii")
    assert "c = a" in caplog.text


def test_a_repaired_image_is_no_longer_listed_as_excluded(run, tmp_path):
    (tmp_path / "in/c.nii").symlink_to("../later.nii")
    run()
    sitk.WriteImage(as_itk(), tmp_path / "later.nii")
    run("c.nii")
    assert set(read_table(tmp_path / "out/cases.csv", "predicted_cases")["image"]) == set("abc")


def test_after_failing_writes_a_repeated_prediction_gives_the_usual_result(run, tmp_path):
    assert_survives_failing_writes(lambda: run(probabilities=True), tmp_path / "out")


@pytest.mark.slow
def test_after_failing_writes_an_external_test_gives_the_usual_result(exported, expected, tmp_path):
    sitk.WriteImage(as_itk(), tmp_path / "ct.nii")
    sitk.WriteImage(as_itk(expected.labels), tmp_path / "ct_mask.nii")
    (tmp_path / "quorum.yaml").write_text("structures: {left: 3, right: 7}")
    flags = {"folder": tmp_path, "models": [exported], "out_folder": tmp_path / "out", "threads": 1}
    assert_survives_failing_writes(
        lambda: evaluate(**flags, has_new_patients=True), tmp_path / "out"
    )


def test_an_image_whose_forms_give_other_sizes_is_left_out_until_one_is_trusted(run, tmp_path):
    affine = nibabel.load(tmp_path / "in/a.nii").affine
    image = nibabel.Nifti1Image(HU.T, None)
    image.header.set_qform(affine @ np.diag([2, 2, 2, 1]), 1)
    image.header.set_sform(affine, 2)
    nibabel.save(image, tmp_path / "in/forms.nii")
    run()
    assert "trusts_sform: true" in (tmp_path / "out/cases.csv").read_text()
    assert not (tmp_path / "out/masks/forms.nii.gz").exists()
    (tmp_path / "in/quorum.yaml").write_text("trusts_sform: true")
    run()
    assert (tmp_path / "out/masks/forms.nii.gz").exists()


def test_such_an_image_is_also_refused_from_memory(predictor, tmp_path):
    image = nibabel.Nifti1Image(HU.T, None)
    image.header.set_qform(np.diag([2, 2, 4, 1]), 1)
    image.header.set_sform(np.diag([1, 1, 2, 1]), 2)
    nibabel.save(image, path := tmp_path / "forms.nii")
    for given in (path, nibabel.load(path), sitk.ReadImage(path)):
        with pytest.raises(InputError, match="trusts_sform: true"):
            predictor.predict(given)


def test_disagreeing_forms_get_a_warning_and_the_outputs_keep_both(
    run, predictor, expected, tmp_path
):
    path = tmp_path / "in/forms.nii"
    image = nibabel.Nifti1Image(HU.T, None)
    image.header.set_qform(nibabel.load(tmp_path / "in/a.nii").affine, 1)
    image.header.set_sform(np.eye(4), 1)
    nibabel.save(image, path)
    run(path.name, probabilities=True)
    assert "qform and sform disagree" in (tmp_path / "out/cases.csv").read_text()
    assert (read(tmp_path / "out/masks/forms.nii.gz") == expected.labels).mean() > 0.999
    for name in ("masks/forms", "probabilities/forms/left"):
        header = nibabel.load(tmp_path / f"out/{name}.nii.gz").header
        np.testing.assert_equal(header.get_qform(coded=True), image.header.get_qform(coded=True))
        np.testing.assert_equal(header.get_sform(coded=True), (np.eye(4), 1))
    for given in (path, nibabel.load(path)):
        assert "qform and sform disagree" in predictor.predict(given).warnings[0]


@pytest.mark.slow
def test_the_command_predicts_a_series_without_importing_what_only_training_installs(
    exported, tmp_path
):
    uids = {"StudyInstanceUID": "2.25.7", "FrameOfReferenceUID": "2.25.8"}
    write_series(tmp_path / "ct", range(len(HU)), HU, **uids)
    code = f"""
import sys
sys.path.insert(0, {str(ROOT / "scripts")!r})
from quorum.cli import main
main(["predict", "ct", "--probabilities", "--models", {str(exported)!r}, "--threads", "1"])
assert not {{"torch", "monai", "h5py", "onnx", "sklearn", "skimage"}} & sys.modules.keys()
"""
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, check=True)
    for name in ("dicom/ct.dcm", "masks/ct.nii.gz", "probabilities/ct/left.nii.gz"):
        assert (tmp_path / "predictions" / name).is_file()


@pytest.mark.slow
def test_an_external_test_needs_nothing_that_only_training_installs(exported, expected, tmp_path):
    (tmp_path / "other").mkdir()
    sitk.WriteImage(as_itk(), tmp_path / "other/ct.nii.gz")
    sitk.WriteImage(as_itk(expected.labels), tmp_path / "other/ct_mask.nii.gz")
    (tmp_path / "other/quorum.yaml").write_text("structures: {Left: 3, Right: 7}")
    code = f"""
import sys
sys.path.insert(0, {str(ROOT / "scripts")!r})
from quorum.cli import main
main(["evaluate", "other", "--has-new-patients", "--models", {str(exported)!r}, "--threads", "1"])
assert not {{"torch", "monai", "h5py", "onnx", "sklearn", "statsmodels"}} & sys.modules.keys()
"""
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, check=True)
    scores = read_table(tmp_path / "external/structure_scores.csv", "evaluated_structures")
    assert scores["dice"].tolist() == pytest.approx([1, 1], abs=0.01)
    assert "rests on your statement" in (tmp_path / "external/index.html").read_text()


def test_an_ensemble_predicts_on_a_gpu_in_batches_that_fit_its_memory(results, expected):
    batch_sizes = []
    for free_mb in (500, 16_000):
        with simulated_gpu(free_mb):
            predictor = quorum.load_predictor(results)
            batch_sizes.append(predictor.segmenter.networks.batch_size)
    assert batch_sizes[0] < batch_sizes[1]
    with simulated_gpu():
        assert (predictor.predict(HU, SPACING_MM).labels == expected.labels).mean() > 0.999


def test_models_with_another_order_of_channels_are_not_applied_together():
    def ensemble(*names):
        legend = Legend(tuple(Channel(name, "relative") for name in names))
        return SimpleNamespace(models=[describe_runs([RUN.replace(legend=legend, num_channels=2)])])

    Predictor([ensemble("T1", "T2"), ensemble("t1", "t2")])
    with pytest.raises(InputError, match="takes T1, T2, but tiny takes T2, T1"):
        Predictor([ensemble("T1", "T2"), ensemble("T2", "T1")])


def test_an_array_whose_channels_may_be_first_or_last_is_refused():
    with pytest.raises(InputError, match="first or its last axis"):
        from_array(np.zeros((16, 20, 16)), None, num_channels=16)


def test_an_array_with_one_channel_last_is_a_2d_image():
    in_memory = from_array(HU[0, :, :, None], None, num_channels=1)
    assert in_memory.axes.is_2d
    assert np.array_equal(in_memory.values, HU[None, :1])


def test_an_ensemble_knows_the_images_of_all_its_runs():
    def run_of(size, median):
        grid = Geometry.regular((size,) * 3, (1, 1, 1))
        domain = TrainingDomain.of([grid], [[Intensities(0, median, 1000)]], LEGEND)
        return RUN.replace(domain=domain)

    domain = describe_runs([run_of(10, 500), run_of(50, 200)]).domain
    assert (domain.min_extent_mm, domain.max_extent_mm) == ((10, 10, 10), (50, 50, 50))
    assert domain.channels[0].median == (200, 500)


def test_without_highdicom_a_series_gets_nifti_and_the_remedy(tmp_path, monkeypatch, caplog):
    write_series(tmp_path / "ct", range(len(HU)), HU)
    (case,) = list_images(tmp_path / "ct", describe_runs([RUN]))
    scans = open_scans(case, tmp_path / "ct")
    grid = read_grid(case, scans).geometry
    mask = NewMask.of(LEGEND.structures[0], Mask.of(HU > 0))
    monkeypatch.setitem(sys.modules, "highdicom", None)
    MaskFiles("ct", grid, ".nii.gz", scans[0], "seg").write(tmp_path, LEGEND, [mask])
    assert np.array_equal(read(tmp_path / "masks/ct.nii.gz"), 3 * (HU > 0))
    assert "pip install --no-deps highdicom" in caplog.text
