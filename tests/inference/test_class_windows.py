"""A classifier sees all of an image that is larger than its crop, in a study and in prediction."""

from types import SimpleNamespace

import numpy as np
import pytest
import SimpleITK as sitk
import torch
from model_factory import tiny_run_spec
from network_factory import build

import quorum
from quorum.cli.predict import predict
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.images.legend import Channel, Legend
from quorum.inference.class_windows import WindowPooling, window_starts
from quorum.inference.domain import TrainingDomain
from quorum.learning.networks.dinov2_probe.model import merge_windows
from quorum.learning.tasks.classification.calibration import ClassificationCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.store import MemoryStore
from quorum.learning.training.task import create_task
from quorum.results.export.ensembles import export_ensemble
from quorum.results.prediction.ensembles import load_ensembles

CROP_VOX = (8, 16, 16)
LEGEND = Legend((Channel("CT", "HU"),), has_spacing=True)


class SpotFinder(torch.nn.Module):
    """Its logit is high if any voxel is bright."""

    def class_map(self, inputs):
        return 10 * inputs

    def forward(self, inputs):
        return self.class_map(inputs).amax((2, 3, 4))


def scan(spot_z=None):
    hu = np.full((40, 16, 30), -1000, np.int16)
    hu[:, -1] = -990
    if spot_z is not None:
        hu[spot_z : spot_z + 2, 4:8, 25:29] = 400
    return hu


def classifier_run(**task):
    settings = {"name": "classification", "label": "class", **task}
    run = tiny_run_spec(crop_vox=CROP_VOX, intensity_window=(-1000, 400), task=settings)
    return run.replace(data_kind="scan", legend=LEGEND)


@pytest.fixture
def save_model(tmp_path, monkeypatch):
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: SpotFinder())

    def save(negative, positive, **task):
        calibration = ClassificationCalibration(
            class_weights=[1], thresholds=[0.5], negative_class=negative
        )
        run = classifier_run(**task).replace(classes=[positive])
        TrainedModel(run, {"unused": torch.zeros(1)}, calibration).save(tmp_path / "m/model.pt")
        return tmp_path / "m/model.pt"

    return save


@pytest.mark.parametrize("shape", [(8, 16, 16), (3, 9, 16), (9, 17, 5), (41, 16, 100)])
def test_the_windows_cover_every_voxel(shape):
    starts = window_starts(shape, (0, 0, 0, *shape), CROP_VOX)
    is_seen = np.zeros(shape, bool)
    for start in starts:
        is_seen[*map(slice, start.clip(min=0), start + CROP_VOX)] = True
    assert is_seen.all()
    assert (len(starts) == 1) == np.less_equal(shape, CROP_VOX).all()


def test_no_window_lies_where_the_image_has_no_data():
    assert window_starts((40, 16, 16), (30, 0, 0, 38, 16, 16), CROP_VOX).tolist() == [[30, 0, 0]]


@pytest.mark.parametrize(
    ("pooling", "by_window", "expected"),
    [
        ((["tumour"], "healthy", False, None), [[0.1], [0.9], [0.2]], [0.9]),
        ((["1"], "0", False, None), [[0.1], [0.9], [0.2]], [0.9]),
        ((["b"], "a", False, "b"), [[0.1], [0.9], [0.2]], [0.9]),
        ((["T2"], "T1", False, None), [[0.6], [0.9]], [0.75]),
        ((["mass", "No Finding"], None, False, None), [[0.1, 0.9], [0.8, 0.3]], [0.8, 0.3]),
        (
            (["cyst", "normal", "stone"], None, True, None),
            [[0, 1, 0], [0, 0.1, 0.9]],
            [0, 0.1, 0.9],
        ),
        ((["benign", "malignant", "normal"], None, True, None), np.eye(3), [0, 1, 0]),
        ((["mild", "moderate", "severe"], None, True, None), np.eye(3)[[0, 0, 1]], [0, 1, 0]),
        (
            (["arm", "hip", "leg"], None, True, None),
            [[0.8, 0.2, 0], [0.6, 0.2, 0.2]],
            [0.7, 0.2, 0.1],
        ),
    ],
)
def test_the_worst_window_decides_if_the_names_show_which_that_is(pooling, by_window, expected):
    pooled = WindowPooling(*pooling).pool(np.array(by_window, float))
    np.testing.assert_allclose(pooled, expected, atol=1e-9)


def test_a_tumour_at_the_end_of_a_long_scan_is_found_and_gets_the_heat(save_model, tmp_path):
    model = save_model("healthy", "tumour")
    (tmp_path / "new").mkdir()
    for name, hu in {"sick": scan(spot_z=1), "well": scan()}.items():
        sitk.WriteImage(sitk.GetImageFromArray(hu), tmp_path / f"new/{name}.nii.gz")
    exported = export_ensemble(load_ensembles([model])[0], tmp_path / "onnx")
    for location in (model, exported):
        out = tmp_path / location.stem
        predict(
            images=tmp_path / "new", models=[location], out_folder=out, heat_maps=True, threads=1
        )
        called = read_table(out / "classes.csv", "classified_images").query("is_called")
        assert called["class"].tolist() == ["tumour", "healthy"]
        assert called["num_windows"].tolist() == [9 * 3] * 2
        heat = sitk.GetArrayFromImage(sitk.ReadImage(out / "heat_maps/sick_tumour.nii.gz"))
        assert np.array_equal(heat > 0.5, scan(spot_z=1) > 0)


def test_how_an_image_is_unlike_the_training_images_is_in_the_rows_of_its_numbers(tmp_path):
    domain = TrainingDomain(
        min_extent_mm=CROP_VOX, max_extent_mm=CROP_VOX, max_tilt_deg=0, channels=()
    )
    network = {"name": "class_map", "channels": [4, 8], "strides": [2, 2]}
    run = classifier_run().with_settings(network=network).replace(classes=["tumour"], domain=domain)
    weights = create_task(run).build_network(seed=0).state_dict()
    calibration = ClassificationCalibration(class_weights=[1], thresholds=[0.5])
    TrainedModel(run, weights, calibration).save(model := tmp_path / "model.pt")
    sitk.WriteImage(sitk.GetImageFromArray(scan()), image := tmp_path / "long.nii.gz")
    predict(images=image, models=[model], out_folder=tmp_path / "out", threads=1)
    quorum.load_predictor(model).predict(image).write(tmp_path / "api", "long")
    for path in (tmp_path / "out/classes.csv", tmp_path / "api/classes/long.csv"):
        (warnings,) = read_table(path, "classified_images")["image_warnings"]
        assert "measures 40 mm across its slices" in warnings


def test_windows_that_contradict_each_other_give_no_class_unless_one_class_prevails(save_model):
    predictor = quorum.load_predictor(save_model("clean", "spotted"))
    assert predictor.predict(scan(), (1, 1, 1)).classes == ("clean",)
    with pytest.raises(InputError, match="positive_class: spotted"):
        predictor.predict(scan(spot_z=37), (1, 1, 1))
    predictor = quorum.load_predictor(save_model("clean", "spotted", positive_class="spotted"))
    assert predictor.predict(scan(spot_z=37), (1, 1, 1)).classes == ("spotted",)


@pytest.mark.parametrize("is_whole", [True, False])
def test_a_study_scores_a_whole_image_in_windows_and_a_cube_by_its_centre(is_whole):
    task = create_task(classifier_run())
    columns = {"class": np.array(["tumour", "healthy"])}
    samples = SimpleNamespace(columns=columns, legend=LEGEND, is_whole=is_whole)
    samples.positive_class = lambda column, classes: "tumour"
    task.select(samples, [0, 1], "fold0")
    images = torch.from_numpy(np.stack([scan(spot_z=1), scan()]))
    store = MemoryStore(
        ["sick", "well"],
        {"image": images[:, None], "coverage": torch.ones_like(images)},
        {
            "coverage_box": torch.tensor([[0, 0, 0, *scan().shape]] * 2),
            "target": torch.from_numpy(columns["target"]),
        },
    )
    calibration = ClassificationCalibration(class_weights=[1], thresholds=[0.5])
    assert task.score(SpotFinder(), store, calibration)["is_called"].tolist() == [is_whole, False]
    assert task.validate(SpotFinder(), store)["auroc"] == (1 if is_whole else 0.5)


@torch.no_grad()
def test_a_linear_probe_learns_from_the_features_of_the_whole_image():
    network = build("dinov2_probe", num_patches=[2, 2]).eval()
    volume = torch.rand(1, 1, 4, 28, 28)
    merged = merge_windows(network.pooled_features(torch.cat(volume.chunk(2, 2))))
    torch.testing.assert_close(merged, network.pooled_features(volume)[0], atol=1e-4, rtol=1e-4)
