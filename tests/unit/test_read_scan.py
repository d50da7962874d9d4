"""read_scan: same outlines as predict_samples on the same crop, for every format; its report."""

import json
import shutil
from pathlib import Path

import h5py
import numpy as np
import pandas as pd
import predict_samples
import pytest
import read_scan
import score_series
import SimpleITK as sitk
import torch
import train_model
import yaml
from dicom_factory import edit, write_series
from model_factory import make_cohort, tiny_settings
from scipy import ndimage
from export_inputs import check_valid

from quorum.core.errors import InputError
from quorum.core.model_files import read_model
from quorum.core.tables import read_table
from quorum.datasets.lidc.ratings import SCALES
from quorum.evaluation.guidelines import add_guidelines, read_guidelines
from quorum.evaluation.scores import reference_masks
from quorum.images.geometry import Geometry
from quorum.images.scans import read_grid
from quorum.prediction.caveats import KNOWN_MISSES
from quorum.prediction.findings import measure, outline
from quorum.prediction.growth import coarse_image, growth_of, register
from quorum.prediction.lungs import lungs_of
from quorum.prediction.regions import point_region, predict_region
from quorum.samples.consensus import dice
from quorum.samples.user_masks import read_readers
from quorum.samples.shards import open_shards
from quorum.sources.any_series import open_series

CROP = (16, 32, 32)


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A tiny network trained as if on real images, its predictions, and the first nodule's cube."""
    folder = tmp_path_factory.mktemp("series")
    cohort = make_cohort(folder, data_kind="scan")
    plan, out = cohort.plan("tiny"), folder / "run"
    train_model.main(cohort.train_flags(plan, out))
    flags = cohort.predict_flags(plan, out, offsets=(0,))
    flags[flags.index("--flips") + 1] = "False"
    predict_samples.main(flags)
    return cohort, out


@pytest.fixture(scope="module")
def nodule(run):
    """One predicted nodule: its cube, click (whole voxels) and probability."""
    cohort, out = run
    cubes = open_shards(cohort.shards)
    with h5py.File(out / "predictions.h5") as file:
        row = 0
        name = file["sample_id"].asstr()[row]
        click, share = file["click_zyx_vox"][row, 0], file["probability"][row, 0]
        box = file["inside_crop"][row, 0]
    index = list(cubes.sample_id).index(name)
    return cubes, index, np.floor(click + 0.5).astype(int), share, box


def write_cube(path, cubes, index, flips=(1, 1, 1)):
    """Write a cube's image as a volume, with some axes reversed; return the path."""
    origin, spacing = np.array(cubes.origin_lps_mm[index], float), cubes.spacing_mm
    array = cubes.image(index)[0][:: flips[0], :: flips[1], :: flips[2]]
    sides = np.array(array.shape[::-1]) - 1
    signs = np.array(flips[::-1])
    image = sitk.GetImageFromArray(np.ascontiguousarray(array))
    image.SetSpacing((spacing,) * 3)
    image.SetOrigin(np.where(signs < 0, origin + sides * spacing, origin))
    image.SetDirection(np.diag(signs).astype(float).ravel())
    sitk.WriteImage(image, str(path))
    return path


def point_of(cubes, index, zyx) -> list:
    """Return a voxel's position in LPS, as text."""
    place = cubes.origin_lps_mm[index] + np.array(zyx[::-1]) * cubes.spacing_mm
    return [str(v) for v in place]


def predict(run, image, out, *words):
    """Run the script without flips; return the table of findings."""
    read_scan.main([
        "--outline-model", str(run[1] / "model.pt"), "--image", str(image), "--no-flips",
        "--out-folder", str(out), *words,
    ])  # fmt: skip
    return read_table(out / "findings.csv", "scan_findings")


def volume(path):
    """Return a written volume as an array and an image."""
    image = sitk.ReadImage(str(path))
    return sitk.GetArrayFromImage(image), image


@pytest.mark.parametrize("flips", [(1, 1, 1), (1, -1, -1), (-1, 1, 1)])
def test_a_point_gives_what_predict_samples_gives_on_the_same_crop(run, nodule, tmp_path, flips):
    cubes, index, click, share, box = nodule
    path = write_cube(tmp_path / "scan.nii.gz", cubes, index, flips)
    model, (scan, about) = read_model(run[1] / "model.pt"), open_series(path)
    point = [float(value) for value in point_of(cubes, index, click)]
    region = point_region(scan, point, model=model, name="point1")
    found = predict_region(model, scan, region, has_flips=False, overlap=0.25)
    ours = found["probability"]
    assert ours.shape == CROP
    window = tuple(slice(a, b) for a, b in zip(box[:3], box[3:], strict=True))
    assert np.array_equal(box[:3], click - np.array(CROP) // 2)
    # Stored as float16, with values below 0.001 as 0.
    assert np.abs(ours - share[window].astype(np.float32)).max() < 2e-3
    assert np.array_equal(found["image"], cubes.image(index)[0][window])
    corner = [float(v) for v in point_of(cubes, index, box[:3])]
    assert np.allclose(region.geometry.index_to_lps((0, 0, 0)), corner, atol=1e-4)
    assert about["data_kind"] == "scan"


def draw_dense(_model, scan, region, **_options):
    """Outline soft tissue within 45 mm of the middle of the left lung, in place of a network."""
    image, _ = read_grid(scan, region.geometry)
    middle = region.geometry.lps_to_index((70, 0, 0)).reshape(3, 1, 1, 1)
    apart_mm = np.linalg.norm(np.indices(image.shape) - middle, axis=0)
    mask = (image > -400) & (apart_mm * region.geometry.spacing_mm[0] < 45)
    return {"image": image, "mask": mask, "probability": mask.astype(np.float32), "tight": mask}


def test_a_mass_larger_than_the_crop_is_outlined_whole(run, tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.prediction.findings.predict_region", draw_dense)
    scan, _ = open_series(chest(tmp_path / "chest.nii.gz", radius_mm=26))
    model = read_model(run[1] / "model.pt")
    *_, (found,) = outline(model, scan, point_region(scan, (80, 5, 12), model=model, name="a"))
    assert not found.row["is_truncated"]
    assert found.row["center_lps_mm"] == pytest.approx([70, 0, 0], abs=1)
    assert found.row["diameter_mm"] == pytest.approx(52, abs=2)


@pytest.mark.slow
def test_a_whole_scan_is_covered_voxel_by_voxel(run, nodule, tmp_path):
    cubes, index, *_ = nodule
    path = write_cube(tmp_path / "scan.nrrd", cubes, index)
    found = predict(run, path, tmp_path / "out", "--whole-scan")
    hu, image = volume(tmp_path / "out" / "regions" / "scan.image.nii.gz")
    assert np.array_equal(hu, cubes.image(index)[0])
    assert np.allclose(image.GetOrigin(), cubes.origin_lps_mm[index], atol=1e-4)
    share, _ = volume(tmp_path / "out" / "regions" / "scan.probability.nii.gz")
    assert share.shape == cubes.shape_vox
    assert 0 <= share.min() < share.max() <= 1
    mask, _ = volume(tmp_path / "out" / "regions" / "scan.mask.nii.gz")
    sizes = np.sort(np.bincount(ndimage.label(mask)[0].ravel())[1:])[::-1]
    assert found["volume_mm3"].tolist() == sizes[:20].tolist()
    made_by = json.loads((tmp_path / "out" / "findings.csv-metadata.json").read_text())["made_by"]
    assert made_by["script"] == "read_scan"


def test_a_boxs_answer_stays_inside_the_box(run, nodule, tmp_path):
    cubes, index, *_ = nodule
    path = write_cube(tmp_path / "scan.nii.gz", cubes, index)
    low = cubes.origin_lps_mm[index] + np.array([10, 12, 4])
    high = low + np.array([20, 8, 6])
    words = [str(v) for v in (*low, *high)]
    predict(run, path, tmp_path / "out", "--box-lps-mm", *words)
    share, image = volume(tmp_path / "out" / "regions" / "box1.probability.nii.gz")
    assert share.shape == CROP
    where = np.argwhere(share > 0)
    assert len(where)
    for zyx in (where.min(0), where.max(0)):
        lps = np.array(image.TransformIndexToPhysicalPoint([int(v) for v in zyx[::-1]]))
        assert (lps > low - 0.51).all()
        assert (lps < high + 0.51).all()


def test_dicom_slices_are_read_in_any_order_with_their_rescale(run, tmp_path):
    folder = tmp_path / "series"
    write_series(folder / "deep", [2.5 * k for k in range(9)])
    (folder / "notes.txt").write_text("no image")
    scan, about = open_series(folder)
    assert about["data_kind"] == "scan"
    assert about["decision"] == "accepted"
    assert scan.raster.geometry.shape[0] == 9
    assert len(scan.rows) == 9
    place = scan.raster.geometry.index_to_lps((4, 3, 3))
    found = predict(run, folder, tmp_path / "out", "--point-lps-mm", *[str(v) for v in place])
    assert (tmp_path / "out" / "regions" / "point1.mask.nii.gz").is_file()
    assert set(found["region"]) <= {"point1"}


def bad_words(name: str, folder, cubes, index):
    """Return the flags with one mistake."""
    path = write_cube(folder / "scan.nii.gz", cubes, index)
    far = ["--point-lps-mm", "900", "0", "0"]
    here = ["--point-lps-mm", *point_of(cubes, index, (10, 20, 20))]
    write_series(folder / "one", [0.0, 1.0, 2.0])
    write_series(folder / "two", [0.0, 1.0, 2.0])
    write_series(folder / "two" / "other", [0.0, 1.0, 2.0], SeriesInstanceUID="1.2.3.4")
    for number, path2 in enumerate(sorted((folder / "two" / "other").glob("*.dcm"))):
        edit(path2, SOPInstanceUID=f"1.2.3.4.{number + 1}")
    write_series(folder / "tilted", [0.0, 1.0, 2.0],
                 ImageOrientationPatient=[1, 0, 0, 0, 0, -1])  # fmt: skip
    (folder / "empty").mkdir()
    (folder / "short.nii.gz").write_bytes(path.read_bytes()[:500])
    return {
        "outside": [path, *far],
        "no number": [path, "--point-lps-mm", "nan", "0", "0"],
        "no place": [path],
        "empty box": [path, "--box-lps-mm", "1", "0", "0", "0", "1", "1"],
        "no folder": [folder / "missing", *here],
        "no slice": [folder / "empty", *here],
        "two series": [folder / "two", *here],
        "unknown series": [folder / "one", "--series-uid", "9.9", *here],
        "not axial": [folder / "tilted", *here],
        "cut short": [folder / "short.nii.gz", *here],
        "overlap": [path, *here, "--overlap", "1"],
    }[name]


@pytest.mark.parametrize(
    ("name", "phrase"),
    [
        ("outside", "outside the scan"),
        ("no number", "outside the scan"),
        ("no place", "no region was given"),
        ("empty box", "is empty"),
        ("no folder", "neither a folder, a volume nor an archive"),
        ("no slice", "contains no CT slice"),
        ("two series", "contains 2 series"),
        ("unknown series", "contains no series 9.9"),
        ("not axial", "can't be used"),
        ("cut short", "can't be read"),
        ("overlap", "overlap"),
    ],
)
def test_bad_input_is_one_sentence_and_leaves_nothing(run, nodule, tmp_path, name, phrase):
    cubes, index, *_ = nodule
    image, *words = bad_words(name, tmp_path, cubes, index)
    with pytest.raises(InputError, match=phrase):
        predict(run, image, tmp_path / "out", *words)
    assert not (tmp_path / "out").exists()


def changed_model(run, path, **changes):
    """Write the model with some settings or fields changed."""
    model = read_model(run[1] / "model.pt")
    settings = {**model["settings"], **changes.pop("settings", {})}
    torch.save({**model, "settings": settings, **changes}, path)
    return path


@pytest.mark.parametrize(
    ("changes", "phrase"),
    [
        ({"data_kind": "phantom"}, "phantom"),
        ({"settings": {"method": "threshold"}}, "is the baseline threshold"),
        ({"settings": {"inputs": "position"}}, "uses position"),
    ],
)
def test_a_model_that_does_not_fit_is_refused(run, nodule, tmp_path, changes, phrase):
    cubes, index, *_ = nodule
    path = write_cube(tmp_path / "scan.nii.gz", cubes, index)
    folder = tmp_path / "run"
    folder.mkdir()
    changed_model(run, folder / "model.pt", **changes)
    with pytest.raises(InputError, match=phrase):
        predict((None, folder), path, tmp_path / "out", "--whole-scan")


def test_models_in_the_results_are_used_only_if_that_folder_is_named(
    run, nodule, tmp_path, monkeypatch
):
    monkeypatch.setattr("quorum.prediction.trained.READER", tmp_path / "no reader")
    cubes, index, click, *_ = nodule
    path = write_cube(tmp_path / "scan.nii.gz", cubes, index)
    results = tmp_path / "results"
    place = ["--point-lps-mm", *point_of(cubes, index, click)]
    words = ["--image", str(path), "--results", str(results), "--no-flips", *place]
    with pytest.raises(InputError, match=r"no network in .* has learned from patients"):
        read_scan.main([*words, "--models", str(results), "--out-folder", str(tmp_path / "none")])
    folder = results / "studies" / "mine" / "train_model" / "tiny" / "fold0_seed0"
    shutil.copytree(run[1], folder)
    other = results / "train_model" / "tiny" / "fold1_seed0"
    other.mkdir(parents=True)
    changed_model(run, other / "model.pt", settings={"inputs": "position"})
    shutil.copy(run[1] / "record.json", other)
    with pytest.raises(InputError, match="the pretrained models"):
        read_scan.main([*words, "--out-folder", str(tmp_path / "none")])
    read_scan.main([*words, "--models", str(results), "--out-folder", str(tmp_path / "out")])
    made_by = json.loads((tmp_path / "out" / "findings.csv-metadata.json").read_text())["made_by"]
    assert "outline_model:model.pt" in made_by["input_sha256"]


@pytest.mark.slow
def test_a_real_series_is_read_and_predicted_in_place(run, real_data, tmp_path):
    """LIDC-IDRI-0001: GE, 133 slices 2.5 mm apart, a nodule in the left lower lobe."""
    folder = real_data / "lidc-dicom"
    scan, about = open_series(folder)
    assert about["decision"] == "accepted"
    assert scan.raster.geometry.shape == (133, 512, 512)
    assert scan.raster.geometry.spacing_mm == pytest.approx((2.5, 0.703125, 0.703125))
    point = (57.945, 85.292, -115.0)
    words = ["--point-lps-mm", *map(str, point)]
    found = predict(run, folder, tmp_path / "out", *words)
    assert found["rank"].tolist() == [1]
    check_valid(tmp_path / "out", 2)  # finding-1.seg.dcm and finding.sr.dcm
    hu, image = volume(tmp_path / "out" / "regions" / "point1.image.nii.gz")
    x, y, z = image.TransformPhysicalPointToIndex(point)
    assert (z, y, x) == tuple(side // 2 for side in CROP)
    # Soft tissue at the nodule's centre, and some lung in the crop.
    assert -100 < hu[z - 1 : z + 2, y - 1 : y + 2, x - 1 : x + 2].mean() < 150
    assert np.percentile(hu, 2) < -700


def test_an_answer_is_scored_against_the_users_own_masks(run, nodule, tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.prediction.findings.SCALES", ())  # so both have one grid
    cubes, index, click, *_ = nodule
    path = write_cube(tmp_path / "scan.nii.gz", cubes, index)
    predict(run, path, tmp_path / "out", "--point-lps-mm", *point_of(cubes, index, click))
    (row,) = read_table(tmp_path / "out" / "regions" / "regions.csv", "predicted_regions").to_dict(
        "records"
    )
    assert row["point_lps_mm"] == pytest.approx([float(v) for v in point_of(cubes, index, click)])
    readers, masks = cubes.readers(index)[0], []
    for k in range(int(cubes.num_readers[index])):
        image = sitk.ReadImage(str(path))
        mask = sitk.GetImageFromArray(readers >> k & 1)
        mask.CopyInformation(image)
        masks.append(str(tmp_path / f"reader{k + 1}.nii.gz"))
        sitk.WriteImage(mask, masks[-1])
    score_series.main([
        "--predictions", str(tmp_path / "out" / "regions"), "--masks", *masks,
        "--out-scores", str(tmp_path / "scores.csv"),
    ])  # fmt: skip
    table = read_table(tmp_path / "scores.csv", "external_scores")
    answer = volume(tmp_path / "out" / "regions" / "point1.mask.nii.gz")[0] > 0
    # The region may be larger than the scan.
    starts = [64 + c - s // 2 for c, s in zip(click, answer.shape, strict=True)]
    window = tuple(slice(a, a + s) for a, s in zip(starts, answer.shape, strict=True))
    reference = reference_masks(np.pad(readers, 64)[window], len(masks))["consensus"]
    ours = table[(table["subject"] == "model") & (table["reference"] == "consensus")]
    assert ours["dice"].tolist() == pytest.approx([dice(answer, reference)], abs=0.01)
    assert set(table["experiment"]) == {"tiny"}


def test_readers_masks_a_twentieth_of_a_millimetre_apart_are_refused(tmp_path):
    paths = [tmp_path / "a.nii.gz", tmp_path / "b.nii.gz"]
    for path, shift_mm in zip(paths, (0.0, 0.05), strict=True):
        mask = sitk.GetImageFromArray(np.ones((4, 4, 4), np.uint8))
        mask.SetOrigin((shift_mm, 0.0, 0.0))
        sitk.WriteImage(mask, path)
    with pytest.raises(InputError, match=r"0\.05 voxels away .* on the series' grid"):
        read_readers(paths)


def chest(path, *, has_lungs=True, spacing_mm=5.0, radius_mm=10, shift_mm=0.0):
    """Write a body of 300 x 210 mm with two lungs, and a nodule of 20 mm in the left one."""
    z, y, x = np.ogrid[-20:21, -30:31, -35:36]
    z, y, x = z * spacing_mm, y * 5.0, x * 5.0
    hu = np.where((x / 150) ** 2 + (y / 105) ** 2 + 0 * z < 1, 40, -1000)
    if has_lungs:
        lungs = ((abs(x) - 70) / 50) ** 2 + (y / 75) ** 2 + (z / 90) ** 2 < 1
        hu = np.where(lungs, -850, hu)
        hu = np.where((x - 70) ** 2 + y**2 + z**2 < radius_mm**2, 30, hu)
    image = sitk.GetImageFromArray(hu.astype(np.int16))
    image.SetSpacing((5.0, 5.0, spacing_mm))
    image.SetOrigin((-175.0 + shift_mm, -150.0, -20 * spacing_mm))
    sitk.WriteImage(image, str(path))
    return path


def test_the_page_says_what_the_table_says_and_what_limits_it(run, tmp_path):
    path = chest(tmp_path / "chest.nii.gz")
    words = ["--box-lps-mm", "55", "-15", "-15", "85", "15", "15", "--max-findings", "3"]
    found = predict(run, path, tmp_path / "out", *words)
    assert 0 < len(found) <= 3
    assert set(found["side"]) == {"left"}
    page = (tmp_path / "out" / "report.html").read_text()
    assert "Not a medical device" in page
    assert "Thick slices, 5 mm apart" in page
    assert "texture isn’t known" in page
    for row in found.to_dict("records"):
        assert f"(mean {row['diameter_mm']:.1f} mm" in page
        assert f"Lung-RADS {row['lung_rads']}" in page


@pytest.mark.parametrize("marks", [[], [(70.0, 0, 0, 0.9)]])
def test_no_report_excludes_cancer(run, tmp_path, monkeypatch, capsys, marks):
    detector = changed_model(
        run, tmp_path / "detector.pt", settings={"task": {"name": "detection"}}
    )
    table = pd.DataFrame(marks, columns=["x", "y", "z", "probability"])
    monkeypatch.setattr("quorum.prediction.find_nodules.find_nodules", lambda *_: table)
    monkeypatch.setattr("quorum.prediction.findings.predict_region", draw_cube)
    path = chest(tmp_path / "chest.nii.gz")
    predict(run, path, tmp_path / "out", "--detection-model", str(detector))
    page = (tmp_path / "out" / "report.html").read_text()
    impression = page.partition('id="impression"')[2].partition("</p>")[0]
    assert KNOWN_MISSES in impression
    assert ("for that finding alone" if marks else "No finding is listed") in impression
    assert "routine follow-up" not in impression
    assert KNOWN_MISSES in capsys.readouterr().out


def test_a_rating_model_describes_the_findings(run, nodule, tmp_path):
    cohort, _ = run
    network = {"name": "class_map", "channels": [4, 8], "strides": [2, 2], "dropout": 0.0,
               "block": "plain"}  # fmt: skip
    settings = tiny_settings(
        task={"name": "rating"}, crop_vox=[16, 24, 24], has_validation_fold=False, flip_axes=["x"]
    )
    plan = {"name": "rating", "consensus": "majority", "settings": settings | {"network": network}}
    path = cohort.folder / "rating.yaml"
    path.write_text(yaml.safe_dump(plan))
    train_model.main(cohort.train_flags(path, tmp_path / "rating"))
    cubes, index, click, *_ = nodule
    image = write_cube(tmp_path / "scan.nii.gz", cubes, index)
    words = ["--rating-model", str(tmp_path / "rating" / "model.pt")]
    words += ["--point-lps-mm", *point_of(cubes, index, click)]
    (row,) = predict(run, image, tmp_path / "out", *words).to_dict("records")
    for name, scale in SCALES.items():
        assert 1 <= row[f"rating_{name}"] <= scale[-1]
        assert 0 <= row[f"rating_{name}_spread"] <= scale[-1] / 2
    assert 0 <= row["share_suspecting"] <= 1
    limits = {"ground glass": (1, 2.5), "part-solid": (2.5, 3.5), "solid": (3.5, 5)}
    low, high = limits[row["texture"]]
    assert low <= row["rating_texture"] <= high
    splits = pd.read_csv(cohort.splits).set_index("patient_id")["part"]
    patients = dict(zip(cubes.sample_id, cubes.patient_id, strict=True))
    held_out = ("fold0", "test")
    learned = {name for name, patient in patients.items() if splits[patient] not in held_out}
    assert len(row["similar_nodules"]) == 3
    assert set(row["similar_nodules"]) <= learned, "none of the held-out fold or the test set"
    page = (tmp_path / "out" / "report.html").read_text()
    assert f"Suspicion of malignancy {row['rating_malignancy']:.1f} ±" in page
    said = row["similar_suspicion"][0].replace(",", ", ")
    assert f"{row['similar_nodules'][0]} ({said})" in page


def draw_cube(_model, _scan, region, **_options):
    """Outline a cube of 9 voxels at the click, or everything at mark4, in place of a network."""
    mask = np.full(region.geometry.shape, region.name == "mark4")
    mask[tuple(slice(int(at) - 4, int(at) + 5) for at in region.point_zyx_vox)] = True
    return {"image": np.zeros(mask.shape, np.int16), "mask": mask,
            "probability": mask.astype(np.float32), "tight": mask}  # fmt: skip


def test_no_mark_of_a_detector_is_lost(run, tmp_path, monkeypatch):
    detector = changed_model(
        run, tmp_path / "detector.pt", settings={"task": {"name": "detection"}}
    )
    # The second lies in the same nodule as the first; nothing whole is outlined at the last one.
    marks = [(70.0, 0, 0, 0.9), (72.0, 1, 0, 0.8), (-70.0, 0, 0, 0.7), (-70.0, 40, 0, 0.6)]
    marks = pd.DataFrame(marks, columns=["x", "y", "z", "probability"])
    monkeypatch.setattr("quorum.prediction.find_nodules.find_nodules", lambda *_: marks)

    monkeypatch.setattr("quorum.prediction.findings.predict_region", draw_cube)
    path = chest(tmp_path / "chest.nii.gz")
    found = predict(run, path, tmp_path / "out", "--detection-model", str(detector))
    assert found["marks"].tolist() == [["mark1", "mark2"], ["mark3"], ["mark4"]]
    assert found["probability"].tolist() == [0.9, 0.7, 0.6]
    assert found["side"].tolist() == ["left", "right", "right"]
    assert found["is_outlined"].tolist() == [True, True, False]
    assert found["volume_mm3"].tolist()[:2] == [9.0**3] * 2
    assert found["volume_mm3"].isna().tolist() == [False, False, True]
    assert found["center_lps_mm"][2] == pytest.approx([-70, 40, 0], abs=0.01)
    page = (tmp_path / "out" / "report.html").read_text()
    assert "Right lung: marked with a probability of 0.60" in page
    assert "no whole nodule could be outlined there" in page
    assert "Marks with a probability below 0.2 aren’t listed" in page


def test_an_archive_of_a_series_is_read_like_its_folder(tmp_path):
    write_series(tmp_path / "series", [2.5 * k for k in range(4)])
    folder, _ = open_series(tmp_path / "series")
    for kind in ("zip", "xztar"):
        packed = shutil.make_archive(str(tmp_path / kind), kind, tmp_path / "series")
        scan, _ = open_series(packed)
        ours, theirs = (one.raster.geometry for one in (scan, folder))
        assert ours.shape == theirs.shape
        assert np.array_equal(ours.index_to_lps((1, 2, 3)), theirs.index_to_lps((1, 2, 3)))
    (tmp_path / "bad.zip").write_bytes(Path(packed).read_bytes()[:300])
    with pytest.raises(InputError, match="expected a complete zip or tar archive"):
        open_series(tmp_path / "bad.zip")


def test_a_folder_with_other_files_is_never_replaced(run, nodule, tmp_path):
    cubes, index, *_ = nodule
    path, out = write_cube(tmp_path / "scan.nii.gz", cubes, index), tmp_path / "thesis"
    out.mkdir()
    (out / "thesis.txt").write_text("years of work")
    place = ["--point-lps-mm", *point_of(cubes, index, (10, 20, 20))]
    with pytest.raises(InputError, match="holds other files"):
        predict(run, path, out, *place)
    assert (out / "thesis.txt").read_text() == "years of work"


@pytest.mark.slow
def test_a_nodule_is_found_again_in_an_earlier_scan(run, tmp_path, monkeypatch):
    def draw(_model, scan, region, **_options):
        image, _ = read_grid(scan, region.geometry)
        places = np.indices(image.shape) - np.reshape(region.point_zyx_vox, (3, 1, 1, 1))
        mask = (image > -300) & ((places**2).sum(0) < 15**2)
        return {"image": image, "mask": mask, "probability": mask.astype(np.float32), "tight": mask}

    monkeypatch.setattr("quorum.prediction.findings.predict_region", draw)
    now = chest(tmp_path / "now.nii.gz", radius_mm=13)
    # The patient lay 40 mm further to the left.
    before = chest(tmp_path / "before.nii.gz", shift_mm=40.0)
    words = ["--point-lps-mm", "70", "0", "0", "--previous", str(before)]
    (row,) = predict(run, now, tmp_path / "out", *words).to_dict("records")
    other = predict(run, before, tmp_path / "other", "--point-lps-mm", "110", "0", "0")
    assert row["previous_volume_mm3"] == pytest.approx(other["volume_mm3"][0], rel=0.05)
    assert row["growth"] == pytest.approx(row["volume_mm3"] / row["previous_volume_mm3"] - 1)
    assert "beyond the error of measurement" in (tmp_path / "out" / "report.html").read_text()


@pytest.mark.slow
def test_a_place_outside_the_earlier_scan_is_not_called_new(run, tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.prediction.findings.predict_region", draw_cube)
    now = chest(tmp_path / "now.nii.gz")
    whole = sitk.ReadImage(str(now))
    sitk.WriteImage(whole[:, :, :18], str(tmp_path / "before.nii.gz"))  # up to 10 mm below
    words = ["--point-lps-mm", "70", "0", "50", "--previous", str(tmp_path / "before.nii.gz")]
    (row,) = predict(run, now, tmp_path / "out", *words).to_dict("records")
    assert row["in_earlier"] == "outside the scan"
    page = (tmp_path / "out" / "report.html").read_text()
    assert "The earlier scan doesn’t reach this place" in page
    assert "may be new" not in page


def test_growth_has_a_doubling_time_only_beyond_the_error_of_measurement():
    assert growth_of(100, 200, 90)["doubling_time_days"] == pytest.approx(90)
    assert growth_of(100, 400, 90)["doubling_time_days"] == pytest.approx(45)
    assert growth_of(100, 120, 90)["doubling_time_days"] is None
    assert growth_of(100, 200, None) == {
        "previous_volume_mm3": 100, "growth": 1, "doubling_time_days": None
    }  # fmt: skip


@pytest.mark.slow
def test_a_real_scan_warped_by_up_to_20_mm_is_registered_within_2_mm(real_data):
    scan, _ = open_series(real_data / "lidc-dicom")
    before, lungs = coarse_image(scan), lungs_of(scan)
    shape = (*before.GetSize()[::-1], 3)
    field = np.random.default_rng(0).standard_normal(shape)
    field = ndimage.gaussian_filter(field, (12, 12, 12, 0))
    field *= 20 / np.linalg.norm(field, axis=-1).max()
    warp = sitk.GetImageFromArray(field, isVector=True)
    warp.CopyInformation(before)
    warp = sitk.DisplacementFieldTransform(warp)
    now = sitk.Resample(before, before, warp, sitk.sitkLinear, -1000.0)
    found = register(now, before, (0, 0, 0))
    places = np.argwhere(lungs.mask)[::5000]
    points = [lungs.geometry.index_to_lps(place).tolist() for place in places]
    true = np.array([warp.TransformPoint(point) for point in points])
    errors = np.linalg.norm([found.TransformPoint(point) for point in points] - true, axis=1)
    assert np.linalg.norm(points - true, axis=1).mean() > 4
    assert errors.mean() < 2


def test_a_scan_without_lungs_is_refused(run, tmp_path):
    path = chest(tmp_path / "head.nii.gz", has_lungs=False)
    with pytest.raises(InputError, match="no lungs were found"):
        predict(run, path, tmp_path / "out", "--whole-scan")


def test_a_click_works_without_lungs_and_the_report_warns(run, tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.prediction.findings.predict_region", draw_cube)
    path = chest(tmp_path / "head.nii.gz", has_lungs=False)
    found = predict(run, path, tmp_path / "out", "--point-lps-mm", "70", "0", "0")
    assert found["is_outlined"].tolist() == [True]
    assert "<li>No lungs found" in (tmp_path / "out" / "report.html").read_text()


def test_a_ball_has_its_diameter_volume_and_solid_part():
    z, y, x = np.ogrid[-12:13, -12:13, -12:13]
    distance = np.sqrt(z**2 + y**2 + (x / 1.25) ** 2)
    image = np.where(distance < 4, 0, -600).astype(np.int16)
    found = measure(distance < 8, image, Geometry.regular((25, 25, 25), (1.0,) * 3))
    assert found["long_axis_mm"] == pytest.approx(20, rel=0.03)
    assert found["short_axis_mm"] == pytest.approx(16, rel=0.03)
    assert found["solid_diameter_mm"] == pytest.approx(9, rel=0.05)
    assert found["volume_mm3"] == pytest.approx(np.pi / 6 * 16 * 16 * 20, rel=0.03)
    assert found["center_lps_mm"] == [12, 12, 12]


def test_two_specks_apart_are_no_large_solid_part():
    """Each has 3 mm, from one's far end to the other's it is 18 mm."""
    image = np.full((9, 30, 30), -600, np.int16)
    image[3:6, 14:17, 5:8] = image[3:6, 14:17, 20:23] = 0
    mask = np.zeros(image.shape, bool)
    mask[1:8, 5:26, 3:25] = True
    found = measure(mask, image, Geometry.regular(mask.shape, (1.0,) * 3))
    assert found["solid_diameter_mm"] == pytest.approx(3, abs=0.5)
    rows = [found | {"texture": "part-solid"}]
    add_guidelines(rows, read_guidelines(), 1)
    assert rows[0]["lung_rads"] == "3"


@pytest.mark.parametrize(
    ("texture", "diameter_mm", "solid_mm", "count", "category", "follow_up"),
    [
        ("solid", 5.4, 5, 1, "2", "no routine follow-up"),
        # One guideline compares tenths of millimetres, the other whole ones.
        ("solid", 5.94, 5, 1, "2", "CT at 6 to 12 months"),
        ("solid", 5.96, 5, 1, "3", "CT at 6 to 12 months"),
        (None, 8.4, 8, 1, "2 or 4A or 4B", "CT at 3 to 6 months; if it persists"),
        (None, 5, 5, 1, "2", "no routine follow-up"),
        ("solid", 8.5, 8, 1, "4A", "consider CT at 3 months"),
        ("solid", 15, 15, 2, "4B", "CT at 3 to 6 months"),
        ("part-solid", 12, 5, 1, "3", "CT at 3 to 6 months; if it persists"),
        ("part-solid", 12, 8, 1, "4B", "CT at 3 to 6 months"),
        ("ground glass", 12, 0, 1, "2", "CT at 6 to 12 months; if it persists"),
        ("ground glass", 31, 0, 2, "3", "CT at 3 to 6 months"),
        ("ground glass", 5, 0, 2, "2", "CT at 3 to 6 months; if stable"),
    ],
)
def test_guidelines_as_published(texture, diameter_mm, solid_mm, count, category, follow_up):
    row = {"texture": texture, "diameter_mm": diameter_mm, "solid_diameter_mm": solid_mm}
    rows = [dict(row) for _ in range(count)]
    add_guidelines(rows, read_guidelines(), count)
    assert rows[0]["lung_rads"] == category
    assert rows[0]["fleischner"].startswith(follow_up)
    assert rows[0]["lung_rads_rule"].startswith("Lung-RADS v2022: ")
