"""quorum predict and quorum evaluate with a model of cubes, which segments at given points."""

import dataclasses

import numpy as np
import pandas as pd
import pytest
import SimpleITK as sitk
import torch

from quorum.cli.evaluate import evaluate
from quorum.cli.predict import predict
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.images.legend import HU, Channel, Legend, Structure
from quorum.learning.training.model_files import TrainedModel, load_model, pretrained_path

SHAPE_ZYX = (30, 70, 90)
SPACING_XYZ_MM = (0.8, 0.8, 2.0)
ORIGIN_LPS_MM = (-10.0, 20.0, 100.0)
LARGE = (8.0, 48.0, 130.0)
SMALL = (42.0, 48.0, 126.0)
HEALTHY = (8.0, 31.0, 130.0)
"""Its crop shows the edge of the large lesion."""
RADIUS_MM = {LARGE: 7, SMALL: 5}
HEADER = "image,x_lps_mm,y_lps_mm,z_lps_mm"


class DarkVoxels(torch.nn.Module):
    """Segments what is darker than the middle of the intensity window."""

    def __init__(self):
        super().__init__()
        self.slope = torch.nn.Parameter(torch.tensor(-50.0))

    def forward(self, image):
        return self.slope * image


@pytest.fixture
def model(tmp_path, monkeypatch):
    monkeypatch.setattr(TrainedModel, "load_network", lambda *_: DarkVoxels())
    trained = load_model(pretrained_path("segmentation"))
    structure = Structure("metastasis", (2,), 2, is_lesion=True)
    run = trained.run.with_settings(intensity_window=(-30, 170), crop_vox=(24, 24, 24))
    run = run.replace(legend=Legend((Channel("CT", HU, has_fat=False),), (structure,)))
    dataclasses.replace(trained, run=run).save(tmp_path / "model.pt")
    return tmp_path / "model.pt"


def balls(*centers_lps_mm):
    voxels_mm = np.moveaxis(np.indices(SHAPE_ZYX)[::-1], 0, -1) * SPACING_XYZ_MM + ORIGIN_LPS_MM
    mask = np.zeros(SHAPE_ZYX, np.uint8)
    for center in centers_lps_mm:
        mask[np.linalg.norm(voxels_mm - center, axis=-1) <= RADIUS_MM[center]] = 1
    return mask


def write(values, path, orientation="LPS"):
    image = sitk.GetImageFromArray(values)
    image.SetSpacing(SPACING_XYZ_MM)
    image.SetOrigin(ORIGIN_LPS_MM)
    path.parent.mkdir(parents=True, exist_ok=True)
    sitk.WriteImage(sitk.DICOMOrient(image, orientation), path)


def write_liver(path, orientation="LPS", seed=0):
    noise = np.random.default_rng(seed).integers(-5, 5, SHAPE_ZYX)
    values_hu = 100 - 60 * balls(LARGE, SMALL) + noise
    values_hu[:, -3:] = -1000
    write(values_hu.astype(np.int16), path, orientation)


def row(image, point):
    return ",".join([image, *map(str, point)])


def test_each_point_of_a_table_gives_a_lesion_on_its_scans_grid_or_a_reason(
    model, tmp_path, capsys, caplog
):
    scans = tmp_path / "scans"
    for name, orientation in {"a": "LPS", "b": "PIR", "c": "LPS", "d": "LPS"}.items():
        write_liver(scans / f"{name}.nii.gz", orientation)
    points = [SMALL, LARGE, np.add(LARGE, 2), HEALTHY, (0, 0, 0)]
    rows = [row("a", point) for point in points]
    rows += [row("b.nii.gz", LARGE), row("c", (0, 0, 0)), row("e", LARGE), "a,1,2,"]
    (scans / "points.csv").write_text("\n".join([HEADER, *rows]))
    out = tmp_path / "out"
    predict(images=scans, models=[model], points=scans / "points.csv", out_folder=out, threads=1)

    objects = read_table(out / "objects.csv", "predicted_objects")
    assert objects["image"].tolist() == ["a", "a", "b"]
    assert set(objects["structure"]) == {"metastasis"}
    np.testing.assert_allclose(objects["center_lps_mm"].tolist(), [LARGE, SMALL, LARGE], atol=0.6)
    assert objects["volume_ml"].tolist() == pytest.approx([1.44, 0.52, 1.44], rel=0.15)
    outcomes = read_table(out / "points.csv", "predicted_points").query("image == 'a'")
    assert outcomes["object"].fillna(0).tolist() == [2, 1, 1, 0, 0]
    assert outcomes["outcome"].tolist()[3:] == ["nothing segmented", "outside the scan"]
    reasons = read_table(out / "cases.csv", "predicted_cases").set_index("image")["reason"]
    assert reasons.dropna().to_dict() == {"c": "points outside the scan", "d": "no points"}

    mask = sitk.ReadImage(out / "masks/b.nii.gz")
    assert mask.GetDirection() == sitk.ReadImage(scans / "b.nii.gz").GetDirection()
    assert [mask[mask.TransformPhysicalPointToIndex(point)] for point in (LARGE, SMALL)] == [2, 0]
    said = "".join(capsys.readouterr()) + caplog.text
    assert all(text in said for text in ("doesn't detect", "line 9 (e)", "line 10 (a)"))
    assert "nodule" not in (said + (out / "index.html").read_text()).lower()
    assert not (out / "ratings.csv").exists()


def test_points_are_required_and_their_coordinates_are_never_guessed(model, tmp_path):
    write_liver(tmp_path / "a.nii.gz")
    table = tmp_path / "points.csv"
    flags = {"images": tmp_path / "a.nii.gz", "models": [model], "out_folder": tmp_path / "out"}
    with pytest.raises(InputError, match="doesn't detect"):
        predict(**flags, threads=1)
    table.write_text(f"image,x,y,z\n{row('a', LARGE)}")
    with pytest.raises(InputError, match="in LPS, in RAS or in voxels"):
        predict(**flags, points=table, threads=1)

    table.write_text("Scan;x_ras_mm;y_ras_mm;z_ras_mm\na;-8,0;-48;130")
    predict(**flags, points=table, threads=1)
    (center,) = read_table(tmp_path / "out/objects.csv", "predicted_objects")["center_lps_mm"]
    assert center == pytest.approx(LARGE, abs=0.6)
    with pytest.raises(InputError, match="same clinical data and points"):
        predict(**flags, point_lps_mm=[SMALL], threads=1)


def test_a_file_name_that_several_scans_have_gets_a_question(model, tmp_path):
    for patient in "ab":
        write_liver(tmp_path / "scans" / patient / "ct.nii.gz")
    table = tmp_path / "points.csv"
    table.write_text(f"{HEADER}\n{row('ct.nii.gz', LARGE)}")
    with pytest.raises(InputError, match="which may be"):
        predict(images=tmp_path / "scans", models=[model], points=table, out_folder=tmp_path / "o")


def test_an_external_test_scores_each_lesion_that_every_reader_marked(model, tmp_path, capsys):
    folder = tmp_path / "folder"
    marks = {
        "p1": [(LARGE, SMALL), (LARGE, SMALL)],
        "p2": [(LARGE, SMALL), (SMALL,)],
        "p3": [(), ()],
    }
    for seed, (name, by_reader) in enumerate(marks.items()):
        write_liver(folder / f"images/{name}.nii.gz", "PIR", seed)
        for reader, centers in zip(("ann", "bob"), by_reader, strict=True):
            write(balls(*centers), folder / f"masks_{reader}/{name}.nii.gz", "PIR")
    out = tmp_path / "out"
    evaluate(folder=folder, models=[model], out_folder=out, threads=1, has_new_patients=True)

    scores = read_table(out / "structure_scores.csv", "evaluated_structures")
    assert scores["image"].tolist() == ["p1", "p1", "p2"]
    assert scores["dice"].min() > 0.85
    dice = pd.read_csv(out / "summary.csv").query("measure == 'dice'").set_index("reference")
    others = pd.read_csv(out / "fifth_reader.csv").set_index("endpoint").loc["others"]
    assert others["num_cases"] == 3
    assert dice.loc["others", "value"] == pytest.approx(others["model"], abs=1e-4)
    assert dice.loc["consensus", "value"] == pytest.approx(scores["dice"].mean(), abs=1e-4)
    said = capsys.readouterr().out
    assert "1 lesion left out (not marked by every reader), in p2" in said
    assert "2 of 3 cases are scored" in said
    assert "t detect" in said
    assert "t detect" in (out / "index.html").read_text()


def test_one_reader_can_test_a_model_that_asked_for_two(model, tmp_path, capsys, monkeypatch):
    monkeypatch.setattr("quorum.results.evaluation.ensemble_cards._min_readers", lambda _: 2)
    folder, out = tmp_path / "folder", tmp_path / "out"
    write_liver(folder / "images/p1.nii.gz")
    write(balls(LARGE, SMALL), folder / "masks/p1.nii.gz")
    evaluate(folder=folder, models=[model], out_folder=out, threads=1, has_new_patients=True)
    assert len(read_table(out / "structure_scores.csv", "evaluated_structures")) == 2
    assert "all of them marked are scored: p1" in capsys.readouterr().out


def test_a_lesion_that_exceeds_the_crop_gets_no_size(model, tmp_path, monkeypatch):
    monkeypatch.setitem(RADIUS_MM, LARGE, 14)
    write_liver(tmp_path / "scans/a.nii.gz")
    (points := tmp_path / "points.csv").write_text(
        f"{HEADER}\n{row('a', LARGE)}\n{row('a', SMALL)}"
    )
    out = tmp_path / "out"
    predict(images=tmp_path / "scans", models=[model], points=points, out_folder=out, threads=1)
    objects = read_table(out / "objects.csv", "predicted_objects")
    assert objects["is_truncated"].tolist() == [True, False]
    assert objects["volume_ml"].isna().tolist() == [True, False]
    assert "edge of the model's crop" in objects["image_warnings"][0]
