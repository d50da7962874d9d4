"""Heat maps of new images: their files, and their scores beside a fixed point."""

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import torch
from model_factory import tiny_run_spec
from PIL import Image

from quorum.cli.evaluate import evaluate
from quorum.cli.predict import predict
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.images.legend import Channel, Legend
from quorum.inference.heat_map_scores import score_heat_map, with_fixed_point
from quorum.inference.heat_maps import join_windows
from quorum.learning.networks.blocks.dinov2 import NUM_FEATURES, Dinov2
from quorum.learning.networks.dinov2_probe import NUM_PATCH_FEATURES, Dinov2ProbeConfig
from quorum.learning.tasks.classification.calibration import ClassificationCalibration, MapVerdict
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import create_task
from quorum.results.export.ensembles import export_ensemble
from quorum.results.prediction.ensembles import load_ensembles

SIDE_PX = 56
FINDINGS = ["bright", "dark"]


@pytest.fixture
def save_probe(tmp_path, monkeypatch):
    """Return what saves a probe of bright and dark spots. Each feature is a patch's brightness."""

    def brightness(_, image):
        return torch.nn.functional.avg_pool2d(image[:, :1], 14).expand(-1, NUM_FEATURES, -1, -1)

    monkeypatch.setattr(Dinov2, "forward", brightness)

    def save(depth, map_verdicts=()):
        network = {"name": "dinov2_probe", "num_patches": [4, 4], "dimensions": min(depth + 1, 3)}
        run = tiny_run_spec(
            crop_vox=(depth, SIDE_PX, SIDE_PX),
            intensity_window=(0, 255) if depth == 1 else (-1000, 400),
            task={"name": "classification", "label": FINDINGS},
            network=network,
        )
        channel = Channel("grey", "8-bit") if depth == 1 else Channel("CT", "HU")
        legend = Legend((channel,), has_spacing=depth > 1)
        run = run.replace(data_kind="scan", legend=legend, classes=FINDINGS)
        weights = create_task(run).build_network(0).state_dict()
        signs = torch.tensor([[1.0], [-1.0]]).expand(-1, NUM_PATCH_FEATURES)
        weights["lesions.detector.weight"] = signs / NUM_PATCH_FEATURES
        calibration = ClassificationCalibration(
            class_weights=[1, 1], thresholds=[0.5, 0.5], map_verdicts=map_verdicts
        )
        TrainedModel(run, weights, calibration).save(tmp_path / "model/model.pt")
        return tmp_path / "model/model.pt"

    return save


def spot(row, column, shape=(SIDE_PX, SIDE_PX)):
    mask = np.zeros(shape, bool)
    mask[14 * row : 14 * (row + 1), 14 * column : 14 * (column + 1)] = True
    return mask


def grey_image(bright, dark):
    return (128 + 100 * bright - 100 * dark).astype(np.uint8)


def test_each_finding_gets_its_numbers_and_a_picture_also_from_onnx(save_probe, tmp_path):
    model = save_probe(depth=1)
    spots = {"bright": spot(1, 2), "dark": spot(2, 0)}
    Image.fromarray(grey_image(**spots)).save(tmp_path / "x.png")
    exported = export_ensemble(load_ensembles([model])[0], tmp_path / "onnx")
    by_model = []
    for location in (model, exported):
        out = tmp_path / f"out_{location.stem}"
        predict(images=tmp_path / "x.png", models=[location], out_folder=out, heat_maps=True)
        maps = {name: np.array(Image.open(out / f"heat_maps/x_{name}.tif")) for name in spots}
        assert all(spots[name].flat[heat.argmax()] for name, heat in maps.items())
        assert Image.open(out / "heat_maps/x_dark.png").size == (SIDE_PX, SIDE_PX)
        by_model.append(list(maps.values()))
    np.testing.assert_allclose(*by_model, atol=1e-4)


def test_a_long_volume_is_mapped_to_its_end(save_probe, tmp_path):
    hu = np.full((9, SIDE_PX, SIDE_PX), -500, np.int16)
    hu[8, spot(1, 2)] = 400
    sitk.WriteImage(sitk.GetImageFromArray(hu), tmp_path / "x.nii.gz")
    out = tmp_path / "out"
    predict(images=tmp_path / "x.nii.gz", models=[save_probe(4)], out_folder=out, heat_maps=True)
    heat = sitk.GetArrayFromImage(sitk.ReadImage(out / "heat_maps/x_bright.nii.gz"))
    assert heat.shape == hu.shape
    assert hu.flat[heat.argmax()] == 400


@pytest.mark.parametrize("is_exported", [False, True])
def test_a_map_that_has_found_nothing_is_not_written(save_probe, tmp_path, caplog, is_exported):
    verdicts = [MapVerdict(is_shown=False, auroc=0.61), MapVerdict(is_shown=True, auroc=0.9)]
    model = save_probe(depth=1, map_verdicts=verdicts)
    if is_exported:
        model = export_ensemble(load_ensembles([model])[0], tmp_path / "onnx")
    Image.fromarray(grey_image(spot(1, 2), spot(2, 0))).save(tmp_path / "x.png")
    out = tmp_path / "out"
    predict(images=tmp_path / "x.png", models=[model], out_folder=out, heat_maps=True)
    assert [path.name for path in out.glob("heat_maps/*.tif")] == ["x_dark.tif"]
    assert len(read_table(out / "classes.csv", "classified_images")) == 2
    for text in (caplog.text, *(page.read_text() for page in out.rglob("index.html"))):
        if "heat map" in text:
            assert "no heat map of bright" in text
    assert "AUROC 0.61" in caplog.text


def test_evaluate_scores_each_finding_where_it_has_a_mask(save_probe, tmp_path):
    folder = tmp_path / "test"
    for name in ("images", "masks"):
        (folder / name).mkdir(parents=True)
    places = [(0, 0), (0, 3), (3, 1), (2, 2)]
    for number, place in enumerate(places):
        noise = np.random.default_rng(number).integers(9, size=(SIDE_PX, SIDE_PX), dtype=np.uint8)
        image = grey_image(bright=spot(*place), dark=0) + noise
        Image.fromarray(image).save(folder / f"images/c{number}.png")
        # The last mask is elsewhere than its spot.
        mask = spot(*place) if number < 3 else spot(1, 1)
        Image.fromarray(np.uint8(255) * mask).save(folder / f"masks/c{number}.png")
    names = [f"c{number}.png" for number in range(4)]
    labels = pd.DataFrame({"image": names, "bright": 1, "dark": [0, 0, 0, 1]})
    labels.to_csv(folder / "labels.csv", index=False)
    (folder / "quorum.yaml").write_text("findings: [bright, dark]\n")
    out = tmp_path / "out"
    evaluate(folder=folder, models=[save_probe(depth=1)], out_folder=out, has_new_patients=True)

    scores = read_table(out / "heat_map_scores.csv", "evaluated_heat_maps")
    assert scores.query("map == 'bright'")["pointing"].tolist() == [True, True, True, False]
    assert scores.query("map == 'dark'")["image"].tolist() == ["c3"]
    summary = pd.read_csv(out / "summary.csv", index_col=["of", "measure"])["value"]
    assert (summary["bright", "pointing"], summary["bright", "fixed_point_pointing"]) == (0.75, 0)
    assert "Do the heat maps find the lesions?" in (out / "index.html").read_text()


def test_the_fixed_point_is_where_the_other_patients_lesions_are():
    masks = np.zeros((5, 20, 40, 40), bool)
    masks[:3, 2:8, 5:15, 5:15] = True
    masks[3:, 12:18, 25:35, 25:35] = True
    rows = [score_heat_map(mask.astype(np.float32), mask) for mask in masks]
    scores = with_fixed_point(pd.DataFrame(rows).assign(map="lesion", patient_id=[*"abcdd"]))
    assert scores["heat_map_dice"].tolist() == [1] * 5
    assert not scores["fixed_point_pointing"][3:].any()
    scores = with_fixed_point(pd.DataFrame(rows[:4]).assign(map="lesion", patient_id=[*"abcd"]))
    assert scores["fixed_point_pointing"].tolist() == [True, True, True, False]


def test_a_coarse_map_becomes_smooth_and_keeps_its_peak_in_place():
    coarse = np.zeros((1, 5, 5), np.float32)
    coarse[0, 1, 3] = 1
    heat = join_windows([coarse], np.zeros((1, 3), int), (1, 45, 45), (1, 45, 45))[0]
    assert np.unravel_index(heat.argmax(), heat.shape) == (13, 31)
    assert np.abs(np.diff(heat)).max() < 0.2


def test_a_network_whose_maps_miss_the_lesions_gives_none(save_probe, tmp_path, monkeypatch):
    monkeypatch.setattr(Dinov2ProbeConfig, "has_heat_maps", False)
    Image.fromarray(grey_image(spot(0, 0), 0)).save(tmp_path / "x.png")
    with pytest.raises(InputError, match="gives no heat maps"):
        predict(
            images=tmp_path / "x.png",
            models=[save_probe(1)],
            out_folder=tmp_path / "out",
            heat_maps=True,
        )
