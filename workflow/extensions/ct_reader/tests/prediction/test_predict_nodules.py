"""quorum predict with models for nodules: boxes, masks, ratings and classes in a chest CT."""

import dataclasses

import numpy as np
import onnxruntime
import pandas as pd
import pydicom
import pytest
import SimpleITK as sitk
import torch
from chest_factory import NODULE_LPS_MM, write_chest
from model_factory import made_store, tiny_run_spec

from quorum.chest.positions import sample_positions
from quorum.cli.export_onnx import export_onnx
from quorum.cli.predict import predict
from quorum.core.tables import read_table
from quorum.images.geometry import Geometry, cube_geometry
from quorum.inference.crf import crf_probability
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.tasks.segmentation.nodules import to_probability
from quorum.learning.training.added_inputs import encode_clinical
from quorum.learning.training.crops import center_crops
from quorum.learning.training.model_files import TrainedModel, load_model, pretrained_path
from quorum.learning.training.run_spec import NumericColumn
from quorum.learning.training.task import create_task
from quorum_ct_reader.prediction.chest_networks import ChestRun, EnsembleNetwork

pytestmark = pytest.mark.slow


def save_two_folds(model, results):
    """Save a model as fold 0, and with its last bias raised as fold 1."""
    last_bias = [name for name in model.weights if name.endswith("bias")][-1]
    for fold in range(2):
        weights = model.weights | {last_bias: model.weights[last_bias] + 0.5 * fold}
        copy = dataclasses.replace(model, run=model.run.replace(fold=fold), weights=weights)
        copy.save(results / model.run.experiment.name / f"fold{fold}/model.pt")


def untrained_classifier():
    run = tiny_run_spec(task={"name": "classification"}, network={"name": "class_map"})
    run = run.replace(data_kind="scan", classes=["suspicious"])
    calibration = ClassificationCalibration(class_weights=[1], thresholds=[0.5])
    return TrainedModel(run, create_task(run).build_network(seed=0).state_dict(), calibration)


def test_a_clicked_nodule_is_segmented_rated_and_classified_on_its_own_grid(tmp_path):
    results = tmp_path / "results"
    save_two_folds(untrained_classifier(), results)
    for task in ("segmentation", "rating"):
        save_two_folds(load_model(pretrained_path(task)), results)
    path = write_chest(tmp_path / "chest.nii.gz")
    sagittal = sitk.DICOMOrient(sitk.ReadImage(path), "PIR")
    sitk.WriteImage(sagittal, path)
    out = tmp_path / "out"
    predict(
        images=path,
        models=[results],
        out_folder=out,
        heat_maps=True,
        point_lps_mm=[NODULE_LPS_MM],
        threads=1,
    )

    (box,) = read_table(out / "boxes.csv", "predicted_boxes").itertuples()
    assert box.box_lps_mm == pytest.approx([60, -10, -10, 80, 10, 10], abs=4)
    assert 0.8 < box.dice_between_runs < 1
    mask = sitk.ReadImage(out / "masks/chest.nii.gz")
    assert mask.GetDirection() == pytest.approx(sagittal.GetDirection())
    shapes = sitk.LabelShapeStatisticsImageFilter()
    shapes.Execute(mask)
    assert shapes.GetCentroid(1) == pytest.approx(NODULE_LPS_MM, abs=2)
    ratings = read_table(out / "ratings.csv", "predicted_ratings").set_index("rating")
    assert len(ratings) == 9
    suspicion = ratings.loc["malignancy"]
    assert suspicion["lowest"] < suspicion["mean"] < suspicion["highest"]
    assert read_table(out / "classes.csv", "classified_images")["finding"].tolist() == [1]
    assert (out / "heat_maps/chest_finding1_suspicious.nii.gz").is_file()

    export_onnx(models=[results], out_folder=tmp_path / "onnx")
    assert len(list(tmp_path.glob("onnx/*_ensemble.onnx"))) == 3


def test_a_chest_without_findings_gets_an_empty_mask_and_a_photograph_a_reason(tmp_path):
    model = load_model(pretrained_path("detection"))
    calibration = model.calibration.replace(intercept=-100)
    dataclasses.replace(model, calibration=calibration).save(tmp_path / "model.pt")
    images = tmp_path / "images"
    images.mkdir()
    write_chest(images / "chest.nii.gz")
    sitk.WriteImage(sitk.Image(8, 8, sitk.sitkUInt8), images / "photograph.png")
    out = tmp_path / "out"
    predict(images=images, models=[tmp_path / "model.pt"], out_folder=out, threads=1)
    assert read_table(out / "boxes.csv", "predicted_boxes").empty
    assert not sitk.GetArrayFromImage(sitk.ReadImage(out / "masks/chest.nii.gz")).any()
    assert read_table(out / "cases.csv", "predicted_cases")["reason"][1] == "no usable chest CT"


def test_detectors_put_a_box_around_a_real_nodule(real_data, tmp_path):
    results = tmp_path / "results"
    save_two_folds(load_model(pretrained_path("detection")), results)
    out = tmp_path / "out"
    predict(
        images=real_data / "lidc-dicom/LIDC-IDRI-0001", models=[results], out_folder=out, threads=1
    )
    boxes = read_table(out / "boxes.csv", "predicted_boxes")
    low, high = np.reshape(boxes["box_lps_mm"][0], (2, 3))
    assert (low + high) / 2 == pytest.approx([56, 86, -116], abs=5), "where the readers drew it"
    segments = pydicom.dcmread(out / "dicom/LIDC-IDRI-0001.dcm").SegmentSequence
    assert len(segments) == boxes["diameter_mm"].count()

    export_onnx(models=[results], out_folder=tmp_path / "onnx")
    (path,) = tmp_path.glob("onnx/*_ensemble.onnx")
    image = np.zeros((1, 1, 32, 48, 64), np.float32)
    (heat,) = onnxruntime.InferenceSession(path).run(None, {"image": image})
    assert heat.shape[-1] == 2 * heat.shape[-3], "it takes lungs of any size"


def with_position_and_age(model, **settings):
    """Return an untrained model that also takes these inputs."""
    run = model.run.with_settings(inputs="position", clinical=["age"], **settings)
    run = run.replace(clinical={"age": NumericColumn(mean=60, spread=10)})
    weights = create_task(run).build_network(seed=0).state_dict()
    return dataclasses.replace(model, run=run, weights=weights)


def test_position_clinical_data_and_crf_are_applied_as_in_evaluation(tmp_path):
    model = load_model(pretrained_path("segmentation"))
    with_crf = model.calibration.plain.replace(postprocess="crf", is_flipped=True)
    calibration = model.calibration.replace(plain=with_crf, flipped=None)
    run = tiny_run_spec().replace(data_kind="scan")
    model = dataclasses.replace(model, run=run, calibration=calibration)
    model = with_position_and_age(model, flip_axes=["x"], postprocess=["crf"])
    image = np.random.default_rng(0).integers(-1000, 400, (1, *run.settings.crop_vox), np.int16)
    center_lps_mm = (80, -40, -50)
    clinical = {"age": np.array([85.0])}

    store = made_store(np.zeros_like(image), image)
    store.columns["clinical"] = torch.from_numpy(encode_clinical(clinical, model.run.clinical))
    slices = pd.DataFrame({"series_uid": "a", "z_mm": [-200, 0]})
    position = sample_positions(center_lps_mm, ["a"], slices=slices, spacing_mm=1)
    store.columns["position"] = torch.from_numpy(position)
    flips = [(False, False, False), (False, False, True)]
    inputs = torch.cat([next(center_crops(store, model.settings, flip=f)).inputs for f in flips])
    with torch.no_grad():
        plain, mirrored = to_probability(model.load_network()(inputs), calibration.temperature)
    expected = crf_probability((plain + mirrored.flip(-1)).numpy() / 2, inputs[0, 0].numpy())

    run = ChestRun.of(tmp_path, model)
    scan = Geometry.regular((101, 200, 200), (2, 2, 2), (-200, -200, -200))
    crop = cube_geometry(scan, center_lps_mm, shape=image.shape[1:], spacing_mm=1)
    network = EnsembleNetwork([run], type(run.metadata), clinical).at(crop, scan)
    np.testing.assert_allclose(network.predict(image), expected, atol=1e-4)

    model.save(tmp_path / "model.pt")
    export_onnx(models=[tmp_path], out_folder=tmp_path)
    added = [np.full(image.shape, value) for value in (0.5, -0.2, 0.4, 85)]
    session = onnxruntime.InferenceSession(tmp_path / "tiny_ensemble.onnx")
    (output,) = session.run(None, {"image": np.stack([image, *added], 1).astype(np.float32)})
    np.testing.assert_allclose(output[0, 0], (plain + mirrored.flip(-1)) / 2, atol=1e-4)


def test_each_scans_clinical_data_reach_the_ratings_and_classes_of_its_nodules(tmp_path):
    results = tmp_path / "results"
    classifier = untrained_classifier()
    with_position_and_age(classifier).save(results / "classes/model.pt")
    rater = load_model(pretrained_path("rating"))
    with_position_and_age(rater, network={"name": "class_map"}).save(results / "rating/model.pt")
    images = tmp_path / "images"
    images.mkdir()
    write_chest(images / "chest.nii.gz")
    for age in ("30", "90"):
        (images / "patients.csv").write_text(f"image,age\nchest.nii.gz,{age}\n")
        out = tmp_path / age
        predict(
            images=images, models=[results], out_folder=out, point_lps_mm=[NODULE_LPS_MM], threads=1
        )
    for name, column in {"ratings.csv": "mean", "classes.csv": "probability"}.items():
        young, old = (pd.read_csv(tmp_path / age / name)[column] for age in ("30", "90"))
        assert (young - old).abs().max() > 0.01

    export_onnx(models=[results], out_folder=tmp_path / "onnx")
    assert len(list(tmp_path.glob("onnx/*_ensemble.onnx"))) == 2
