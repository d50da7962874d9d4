"""quorum read: the masks of predict_samples in any scan, and what its table and report say."""

import dataclasses
import errno
import functools
import json
import shutil
from pathlib import Path

from quorum.core.command_line import parse_flags

import numpy as np
import pytest
import SimpleITK as sitk
from chest_factory import NODULE_LPS_MM, crop_volume, write_chest
from dicom_factory import write_series
from export_inputs import check_valid
from failing_disk import assert_survives_failing_writes
from model_factory import make_cohort
from scipy import ndimage

import quorum
from quorum.chest.rating_scales import CATEGORIES, SCALE_ENDS
from quorum.chest.series.opening import open_series
from quorum.core.errors import InputError
from quorum.core.onnx_sessions import open_session
from quorum.core.tables import read_table
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.images.image_files import write_volume
from quorum.images.scans import read_grid
from quorum.learning.training.model_files import load_model
from quorum.results.prediction.prediction_files import Predictions
from quorum_ct_reader.candidates.nodules import NoduleCandidate
from quorum_ct_reader.caveats import KNOWN_MISSES
from quorum_ct_reader.export.screening_models import export_screening_model
from quorum_ct_reader.follow_up import timeline
from quorum_ct_reader.follow_up.growth import Change, NoduleComparer
from quorum_ct_reader.lungs.extent import Lungs, lungs_of
from quorum_ct_reader.masks.regions import point_region
from quorum_ct_reader.masks.segmenter import RegionPrediction, RegionSegmenter
from quorum_ct_reader.measurements.size import measured
from quorum_ct_reader.models import loading
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.paths import PRETRAINED
from quorum_ct_reader.read_scan import read_scan
from quorum_ct_reader.settings import ReadingConfig

CROP = (16, 32, 32)
CONFIG = ReadingConfig()
# The pretrained detector takes long to open.
open_once = functools.cache(open_session)


@pytest.fixture(scope="module")
def cohort(tmp_path_factory):
    return make_cohort(tmp_path_factory.mktemp("cohort"), data_kind="scan")


@pytest.fixture(scope="module")
def trained(cohort) -> Path:
    """A tiny network, trained as if on real images."""
    return cohort.train(cohort.write_experiment("tiny"), cohort.folder / "run")


@pytest.fixture(scope="module")
def exported(trained) -> Path:
    return export_screening_model(load_model(trained), trained.parent)


@pytest.fixture
def models(exported, tmp_path_factory, monkeypatch) -> Path:
    """A folder with only the tiny network. No pretrained models join it."""
    folder = tmp_path_factory.mktemp("models")
    shutil.copy(exported, folder)
    monkeypatch.setattr("quorum_ct_reader.models.loading.PRETRAINED", folder)
    return folder


@dataclasses.dataclass
class Nodule:
    """A held-out nodule, with what predict_samples made of it."""

    samples: SampleSet
    index: int
    click_vox: np.ndarray
    crop_start: np.ndarray
    probability: np.ndarray

    @property
    def image(self):
        return self.samples.image(self.index)[0]

    @property
    def geometry(self):
        return self.samples.geometry(self.index)

    @property
    def click_lps_mm(self):
        return tuple(self.geometry.index_to_lps(self.click_vox).tolist())

    def write_scan(self, path, flips=(False, False, False)):
        """Write its cube as a volume, with some axes reversed."""
        image = np.flip(self.image, tuple(np.flatnonzero(flips)))
        write_volume(path, np.ascontiguousarray(image), self.geometry.flipped(flips))
        return path


@pytest.fixture(scope="module")
def nodule(cohort, trained) -> Nodule:
    """The first nodule of the cohort's predictions, with its click and its probability map."""
    path = cohort.predict(cohort.folder / "tiny.yaml", trained.parent, offsets=(0,))
    predictions = Predictions(path)
    sample_id = predictions.sample_id[0]
    samples = open_shards(cohort.shards)
    return Nodule(
        samples,
        index=samples.index_of[sample_id],
        click_vox=np.floor(predictions.read("click_zyx_vox", sample_id, 0) + 0.5).astype(int),
        crop_start=predictions.read("inside_crop", sample_id, 0)[:3],
        probability=predictions.probability(sample_id, 0),
    )


@pytest.fixture
def cube(nodule, tmp_path) -> Path:
    """The path of that nodule's cube, written as a scan."""
    return nodule.write_scan(tmp_path / "scan.nii.gz")


@pytest.fixture(scope="module")
def lungs_of_chest(tmp_path_factory) -> Lungs:
    return lungs_of(open_series(write_chest(tmp_path_factory.mktemp("chest") / "chest.nii")))


@pytest.fixture
def chest(lungs_of_chest, tmp_path, monkeypatch) -> Path:
    """The path of the usual chest. Its lungs aren't searched for again."""
    monkeypatch.setattr("quorum_ct_reader.reading.lungs_of", lambda *_, **__: lungs_of_chest)
    return write_chest(tmp_path / "chest.nii.gz")


@pytest.fixture
def out(tmp_path) -> Path:
    return tmp_path / "out"


@pytest.fixture
def no_report(monkeypatch) -> None:
    """Save the time for report.html, in a test that doesn't look at it."""
    monkeypatch.setattr("quorum_ct_reader.outputs.folder.write_report", lambda *_: None)


@pytest.fixture
def read(models, out):
    """A function that runs the step with the tiny network, and returns the table of findings."""

    def read(image, **arguments):
        defaults = {"models": models, "out_folder": out, "config": CONFIG, "threads": 1}
        arguments = defaults | arguments
        read_scan(image=image, **arguments)
        return read_table(arguments["out_folder"] / "details.csv", "scan_findings")

    return read


def report_in(folder) -> str:
    """Return the HTML of the report in a reading's folder."""
    return (folder / "report.html").read_text(encoding="utf-8")


def provenance_in(folder) -> dict[str, object]:
    return json.loads((folder / "findings.csv-metadata.json").read_text())["made_by"]


def region_volume(folder, name):
    """Return a written volume as an array and as an image."""
    image = sitk.ReadImage(folder / "regions" / f"{name}.nii.gz")
    return sitk.GetArrayFromImage(image), image


def replace_network(monkeypatch, draw):
    """Replace the segmenter's network by `draw(image_hu, region)`, which returns a mask."""

    def predict(_segmenter, scan, region, _lungs=None):
        image = read_grid(scan, region.geometry).image
        mask = draw(image, region)
        return RegionPrediction(region, image, mask.astype(np.float32), mask, mask)

    monkeypatch.setattr(RegionSegmenter, "predict", predict)


def replace_detector(monkeypatch, candidates):
    """Add a detector to the fixture `models` that finds these candidates in any scan."""
    monkeypatch.setattr("quorum_ct_reader.reading.find_nodules", lambda *_: candidates)
    shutil.copy(PRETRAINED / "detection.onnx", loading.PRETRAINED)
    monkeypatch.setattr("quorum.inference.onnx_file.open_session", open_once)


def draw_cube(image_hu, region):
    """Return a mask (z, y, x): a cube of 9 voxels a side at the click.

    A region named "candidate4" is filled completely, to stand for a failed segmentation.
    """
    mask = np.full(image_hu.shape, region.name == "candidate4")
    mask[*map(slice, region.point_zyx_vox - 4, region.point_zyx_vox + 5)] = True
    return mask


def distances_vox(region, point_vox):
    """Return each voxel's distance from a point (z, y, x) of a region: (z, y, x) [voxels]."""
    offsets = np.indices(region.geometry.shape) - np.reshape(point_vox, (3, 1, 1, 1))
    return np.linalg.norm(offsets, axis=0)


@pytest.mark.parametrize(
    "flips", [(False, False, False), (False, True, True), (True, False, False)]
)
def test_a_point_gives_what_predict_samples_gives_on_the_same_crop(models, nodule, tmp_path, flips):
    scan = open_series(nodule.write_scan(tmp_path / "scan.nii.gz", flips))
    segmenter = RegionSegmenter(load_models(models).segmentation)
    region = point_region(scan, nodule.click_lps_mm, segmenter.metadata, name="point1")
    prediction = segmenter.predict(scan, region)

    assert scan.data_kind == "scan"
    assert prediction.probability.shape == CROP
    assert np.array_equal(nodule.crop_start, nodule.click_vox - np.array(CROP) // 2)
    crop = tuple(map(slice, nodule.crop_start, nodule.crop_start + CROP))
    # predict_samples stores its probabilities as float16, with values below 0.001 as 0.
    assert np.abs(prediction.probability - nodule.probability[crop]).max() < 2e-3
    assert np.array_equal(prediction.image, nodule.image[crop])
    corner_lps_mm = nodule.geometry.index_to_lps(nodule.crop_start)
    assert np.allclose(region.geometry.index_to_lps((0, 0, 0)), corner_lps_mm, atol=1e-4)


def test_the_library_returns_typed_findings_and_writes_nothing(models, tmp_path, monkeypatch):
    """`draw_cube` segments 9 x 9 x 9 voxels of 1 mm."""
    chest = write_chest(tmp_path / "chest.nii.gz")
    replace_network(monkeypatch, draw_cube)
    monkeypatch.chdir(tmp_path)
    reading = quorum.read_scan(chest.name, models=models, points_lps_mm=[NODULE_LPS_MM])
    assert list(tmp_path.iterdir()) == [chest]

    (finding,) = reading.findings
    assert (finding.rank, finding.side, finding.probability) == (1, "left", None)
    assert finding.center_lps_mm == pytest.approx(NODULE_LPS_MM)
    assert finding.segmentation.measurements.volume_mm3 == 9**3
    assert finding.ratings is None
    assert reading.known_misses == KNOWN_MISSES
    assert reading.limitations[0].startswith("Thick slices")  # those of `chest` are 5 mm apart
    (row,) = reading.table().to_dict("records")
    assert row.keys() == finding.row.keys(), "a measurement has no column in the schema"
    assert row["volume_mm3"] == 9**3
    assert row["lung_rads"] == finding.recommendations["lung_rads"].answer


def test_clicks_can_be_repeated_on_the_command_line():
    flags = "--image scan --point-lps-mm 1 -2 3 --point-lps-mm 4 5 -6.5 --min-probability 0.02"
    arguments = parse_flags(read_scan, flags.split())
    assert list(arguments["point_lps_mm"]) == [(1, -2, 3), (4, 5, -6.5)]
    assert arguments["config"].min_probability == 0.02


def test_a_mass_larger_than_the_crop_is_segmented_whole(models, tmp_path, monkeypatch):
    def draw_soft_tissue(image_hu, region):
        nodule_vox = region.geometry.lps_to_index(NODULE_LPS_MM)
        distances_mm = distances_vox(region, nodule_vox) * region.geometry.spacing_mm[0]
        return (image_hu > -400) & (distances_mm < 45)

    replace_network(monkeypatch, draw_soft_tissue)
    scan = open_series(write_chest(tmp_path / "chest.nii.gz", radius_mm=26))
    segmenter = RegionSegmenter(load_models(models).segmentation)
    off_center_lps_mm = (80, 5, 12)
    region = point_region(scan, off_center_lps_mm, segmenter.metadata, name="a")
    _, (mass,) = segmenter.segment(scan, region)
    assert not mass.is_truncated
    assert mass.center_lps_mm == pytest.approx(NODULE_LPS_MM, abs=1)
    assert measured(mass, scan).measurements.diameter_mm == pytest.approx(2 * 26, abs=2)


def test_a_clicked_lesion_that_fits_into_no_crop_gets_no_size_or_category(
    read, chest, out, monkeypatch, capsys
):
    replace_network(monkeypatch, lambda image_hu, _: np.ones(image_hu.shape, bool))
    findings = read(chest, point_lps_mm=[NODULE_LPS_MM])
    assert findings["is_truncated"].tolist() == [True]
    numbers = ["diameter_mm", "volume_mm3", "lung_rads", "fleischner", "brock_risk_high"]
    assert findings[numbers].isna().all(axis=None)
    assert "goes beyond the region" in report_in(out)
    assert "isn't measured" in capsys.readouterr().out


@pytest.mark.parametrize(("max_x_mm", "is_cut"), [(82, False), (71, True)])
def test_a_nodule_is_measured_only_if_its_box_holds_it(
    models, chest, monkeypatch, max_x_mm, is_cut
):
    """The nodule has a diameter of 12 mm, and its centre at x = 70 mm."""
    monkeypatch.setattr(Network, "predict", lambda _, image: np.float32(image[0] > -400))
    write_chest(chest, radius_mm=6)
    box = (58, -12, -12, max_x_mm, 12, 12)
    (finding,) = quorum.read_scan(chest, models=models, boxes_lps_mm=[box]).findings
    assert finding.is_truncated == is_cut
    assert finding.row["diameter_mm"] == (None if is_cut else pytest.approx(12, abs=1.5))
    assert (finding.row["lung_rads"] is None) == is_cut


@pytest.mark.slow
def test_a_whole_scan_is_predicted_on_its_grid_and_its_components_are_listed(
    read, nodule, tmp_path, out
):
    findings = read(nodule.write_scan(tmp_path / "scan.nrrd"), whole_scan=True)
    hu, image = region_volume(out, "scan.image")
    assert np.array_equal(hu, nodule.image)
    assert np.allclose(image.GetOrigin(), nodule.geometry.origin_lps_mm, atol=1e-4)
    probability, _ = region_volume(out, "scan.probability")
    assert probability.shape == nodule.image.shape
    assert 0 <= probability.min() < probability.max() <= 1
    mask, _ = region_volume(out, "scan.mask")
    labels, _ = ndimage.label(mask)
    _background, *sizes = np.bincount(labels.ravel())
    sizes.sort(reverse=True)
    # Voxels are 1 mm³, and only the 20 largest components are listed.
    is_whole = ~findings["is_truncated"].to_numpy(bool)
    assert findings["volume_mm3"][is_whole].tolist() == np.array(sizes[:20])[is_whole].tolist()
    assert findings["volume_mm3"][~is_whole].isna().all()
    assert provenance_in(out)["script"] == "read_scan"


@pytest.mark.usefixtures("no_report")
def test_a_boxs_prediction_stays_inside_the_box(read, nodule, cube, out, monkeypatch):
    # Measuring the tiny network's many specks would take most of the time.
    monkeypatch.setattr(RegionPrediction, "nodules", lambda _: [])
    low = nodule.geometry.origin_lps_mm + np.array([10, 12, 4])
    high = low + np.array([20, 8, 6])
    read(cube, box_lps_mm=[(*low, *high)])
    probability, image = region_volume(out, "box1.probability")
    assert probability.shape == CROP
    voxels = np.argwhere(probability > 0)
    assert len(voxels)
    for corner in (voxels.min(0), voxels.max(0)):
        corner_lps_mm = image.TransformIndexToPhysicalPoint(corner[::-1].tolist())
        # The box is rounded to whole voxels of 1 mm.
        assert (corner_lps_mm > low - 0.51).all()
        assert (corner_lps_mm < high + 0.51).all()


@pytest.mark.usefixtures("no_report")
def test_dicom_slices_are_read_from_any_subfolder(read, tmp_path, out):
    folder = tmp_path / "series"
    write_series(folder / "deep", 2.5 * np.arange(9))
    (folder / "notes.txt").write_text("no image")
    scan = open_series(folder)
    assert (scan.data_kind, scan.repairs) == ("scan", None)
    assert scan.geometry.shape[0] == len(scan.rows) == 9
    findings = read(folder, point_lps_mm=[tuple(scan.geometry.index_to_lps((4, 3, 3)))])
    assert (out / "regions" / "point1.mask.nii.gz").is_file()
    assert set(findings["region"]) <= {"point1"}


def test_an_archive_of_a_series_is_read_like_its_folder(tmp_path):
    folder = tmp_path / "series"
    write_series(folder, 2.5 * np.arange(4))
    expected = open_series(folder).geometry
    for kind in ("zip", "xztar"):
        archive = Path(shutil.make_archive(tmp_path / kind, kind, folder))
        geometry = open_series(archive).geometry
        assert geometry.shape == expected.shape
        assert np.array_equal(geometry.index_to_lps((1, 2, 3)), expected.index_to_lps((1, 2, 3)))


def test_a_truncated_archive_is_refused(tmp_path):
    folder = tmp_path / "series"
    write_series(folder, 2.5 * np.arange(4))
    archive = Path(shutil.make_archive(tmp_path / "whole", "xztar", folder))
    (tmp_path / "bad.zip").write_bytes(archive.read_bytes()[:300])
    with pytest.raises(InputError, match="expected a complete zip or tar archive"):
        open_series(tmp_path / "bad.zip")


@pytest.mark.parametrize(
    ("arguments", "phrase"),
    [
        ({"point_lps_mm": [(900, 0, 0)]}, "outside the scan"),
        ({"point_lps_mm": [(np.nan, 0, 0)]}, "outside the scan"),
        ({}, "you gave no region"),
        ({"box_lps_mm": [(1, 0, 0, 0, 1, 1)]}, "is empty"),
    ],
)
def test_a_bad_region_is_refused_and_nothing_is_written(read, cube, out, arguments, phrase):
    with pytest.raises(InputError, match=phrase):
        read(cube, **arguments)
    assert not out.exists()


@pytest.fixture(scope="module")
def bad_scans(nodule, tmp_path_factory) -> Path:
    """A folder of what can't be read: a coronal series, nothing, a cut volume.

    The folder "one" has a single series, for a test that asks for another.
    """
    folder = tmp_path_factory.mktemp("bad_scans")
    positions_mm = [0.0, 1.0, 2.0]
    write_series(folder / "one", positions_mm)
    write_series(folder / "coronal", positions_mm, ImageOrientationPatient=[1, 0, 0, 0, 0, -1])
    (folder / "empty").mkdir()
    short = nodule.write_scan(folder / "short.nii.gz")
    short.write_bytes(short.read_bytes()[:500])
    return folder


@pytest.mark.parametrize(
    ("name", "series_uid", "phrase"),
    [
        ("missing", "", "doesn't exist"),
        ("empty", "", "contains no CT slice"),
        ("one", "9.9", "contains no series 9.9"),
        ("coronal", "", "have the same position"),
        ("short.nii.gz", "", "can't be read"),
    ],
)
def test_a_bad_scan_is_refused_and_nothing_is_written(
    read, bad_scans, out, name, series_uid, phrase
):
    with pytest.raises(InputError, match=phrase):
        read(bad_scans / name, series_uid=series_uid, whole_scan=True)
    assert not out.exists()


@pytest.mark.usefixtures("no_report")
def test_the_table_records_which_models_were_used(read, nodule, cube, out):
    read(cube, point_lps_mm=[nodule.click_lps_mm])
    assert "segmentation_model:segmentation.onnx" in provenance_in(out)["input_sha256"]


@pytest.mark.slow
def test_a_real_series_is_read_and_its_crop_is_centred_on_the_click(
    read, real_data, out, monkeypatch
):
    """LIDC-IDRI-0001: GE, 133 slices 2.5 mm apart, a nodule in the left lower lobe."""
    folder = real_data / "lidc-dicom" / "LIDC-IDRI-0001"
    scan = open_series(folder)
    assert scan.repairs is None
    assert scan.geometry.shape == (133, 512, 512)
    assert scan.geometry.spacing_mm == pytest.approx((2.5, 0.703125, 0.703125))

    # The nodule exceeds the tiny network's crop, and an enlarged one would be centred on its mask.
    monkeypatch.setattr("quorum_ct_reader.masks.segmenter.CROP_ENLARGEMENTS", ())
    point = (57.945, 85.292, -115.0)
    assert read(folder, point_lps_mm=[point])["is_truncated"].tolist() == [True]
    hu, image = region_volume(out, "point1.image")
    x, y, z = image.TransformPhysicalPointToIndex(point)
    assert (z, y, x) == tuple(side // 2 for side in CROP)
    # Soft tissue at the nodule's centre, and some lung in the crop.
    assert -100 < hu[z - 1 : z + 2, y - 1 : y + 2, x - 1 : x + 2].mean() < 150
    assert np.percentile(hu, 2) < -700

    replace_network(monkeypatch, draw_cube)
    read(folder, point_lps_mm=[point])
    check_valid(out, num_files=2)  # a DICOM SEG and an SR


def test_the_report_repeats_the_tables_findings_and_states_its_limitations(
    read, chest, out, monkeypatch
):
    # The tiny network marks hundreds of specks. Only the largest are worth measuring.
    all_nodules = RegionPrediction.nodules
    monkeypatch.setattr(RegionPrediction, "nodules", lambda self: all_nodules(self)[:10])
    box = (55, -15, -15, 85, 15, 15)  # two corners, 15 mm to each side of the nodule
    findings = read(chest, box_lps_mm=[box], config=CONFIG.replace(max_findings=3))
    assert 0 < len(findings) <= 3
    assert set(findings["side"]) == {"left"}
    report = report_in(out)
    assert "Not a medical device" in report
    assert "Thick slices, 5 mm apart" in report
    assert "texture isn’t known" in report
    for finding in findings.itertuples():
        assert f"(mean {finding.diameter_mm:.1f} mm" in report
        assert f"Lung-RADS {finding.lung_rads}" in report


@pytest.mark.parametrize(
    ("candidates", "phrase"),
    [
        ([], "No finding is listed"),
        ([NoduleCandidate(NODULE_LPS_MM, 0.9)], "for that finding alone"),
    ],
)
def test_report_and_console_warn_of_known_misses_with_or_without_findings(
    read, chest, out, monkeypatch, capsys, candidates, phrase
):
    replace_network(monkeypatch, draw_cube)
    replace_detector(monkeypatch, candidates)
    read(chest)
    impression = report_in(out).partition('id="impression"')[2].partition("</p>")[0]
    assert KNOWN_MISSES in impression
    assert phrase in impression
    assert "routine follow-up" not in impression
    assert KNOWN_MISSES in capsys.readouterr().out


def test_a_rating_model_describes_the_findings(read, models, cohort, nodule, cube, out, tmp_path):
    experiment = cohort.write_experiment(
        "rating",
        task={"name": "rating"},
        network={"name": "class_map", "channels": [4, 8], "strides": [2, 2], "block": "plain"},
        crop_vox=[16, 24, 24],
        has_validation_fold=False,
        flip_axes=["x"],
    )
    rater = cohort.train(experiment, tmp_path / "rating")
    export_screening_model(load_model(rater), models)
    findings = read(cube, point_lps_mm=[nodule.click_lps_mm])
    (row,) = findings.to_dict("records")
    report = report_in(out)
    assert_ratings_are_on_their_scales(row)
    assert_categories_are_given_as_words(row, report)
    assert f"Suspicion of malignancy {row['rating_malignancy']:.1f} ±" in report
    assert_similar_nodules_are_from_training(row, cohort, nodule.samples)
    # The ids of training nodules are in the table, but not in the report.
    assert row["similar_nodules"][0] not in report


def assert_ratings_are_on_their_scales(row):
    for name in SCALE_ENDS:
        assert 1 <= row[f"rating_{name}"] <= 5
        assert 0 <= row[f"rating_{name}_spread"] <= 2.5
    assert 0 <= row["share_suspecting"] <= 1
    ranges = {"ground glass": (1, 2.5), "part-solid": (2.5, 3.5), "solid": (3.5, 5)}
    low, high = ranges[row["texture"]]
    assert low <= row["rating_texture"] <= high


def assert_categories_are_given_as_words(row, report):
    for name, words in CATEGORIES.items():
        assert row[name] in words
        assert f"<td>{row[name]}</td>" in report
        assert f"rating_{name}" not in row


def assert_similar_nodules_are_from_training(row, cohort, samples):
    trained = read_table(cohort.splits, "splits").query("part not in ('fold0', 'test')")
    is_trained = np.isin(samples.patient_id, trained["patient_id"].tolist())
    assert len(row["similar_nodules"]) == 3
    assert set(row["similar_nodules"]) <= set(samples.sample_id[is_trained])


def test_no_candidate_of_a_detector_is_lost(read, chest, out, monkeypatch):
    """Not even with `max_findings=1`. `draw_cube` segments 9 x 9 x 9 voxels of 1 mm."""
    replace_network(monkeypatch, draw_cube)
    candidates = [
        NoduleCandidate((70, 0, 0), 0.9),
        NoduleCandidate((72, 1, 0), 0.8),  # in the same nodule
        NoduleCandidate((-70, 0, 0), 0.7),
        NoduleCandidate(
            (-70, 40, 0), 0.6
        ),  # `draw_cube` fills its whole crop, so no nodule is whole
    ]
    replace_detector(monkeypatch, candidates)
    findings = read(chest, config=CONFIG.replace(max_findings=1))
    assert findings["candidates"].tolist() == [
        ["candidate1", "candidate2"],
        ["candidate3"],
        ["candidate4"],
    ]
    assert findings["probability"].tolist() == [0.9, 0.7, 0.6]
    assert findings["side"].tolist() == ["left", "right", "right"]
    assert findings["is_segmented"].tolist() == [True, True, False]
    assert findings["volume_mm3"].tolist()[:2] == [9.0**3] * 2
    assert findings["volume_mm3"].isna().tolist() == [False, False, True]
    assert findings["center_lps_mm"][2] == pytest.approx([-70, 40, 0], abs=0.01)
    report = report_in(out)
    assert "Right lung: a candidate with a detection probability of 0.60" in report
    assert "no whole nodule could be segmented there" in report
    threshold = load_models(threads=1).detection.metadata.min_probability
    assert f"Candidates with a detection probability below {threshold:.2g} aren’t listed" in report


@pytest.mark.parametrize("num_candidates", [99, 100])
def test_the_limit_of_candidates_is_reported(read, chest, out, monkeypatch, num_candidates):
    replace_network(monkeypatch, draw_cube)
    replace_detector(monkeypatch, [NoduleCandidate((70, 0, 0), 0.9)] * num_candidates)
    read(chest)
    assert ("<li>The detector reached its limit" in report_in(out)) == (num_candidates == 100)


@pytest.mark.usefixtures("no_report")
def test_a_candidate_without_a_mask_is_not_counted_as_a_nodule(read, chest, monkeypatch):
    replace_network(monkeypatch, draw_cube)

    def first_finding(*candidates):
        replace_detector(monkeypatch, candidates)
        return read(chest).iloc[0]

    alone = first_finding(NoduleCandidate((70, 0, 0), 0.9))
    # `draw_cube` gives the fourth no whole nodule.
    with_candidate = first_finding(
        *[NoduleCandidate((70, 0, 0), 0.9)] * 3, NoduleCandidate((-70, 40, 0), 0.6)
    )
    assert "the only nodule" in with_candidate["fleischner_rule"]
    assert with_candidate["brock_risk_high"] == alone["brock_risk_high"]


@pytest.mark.usefixtures("no_report")
def test_each_scan_gets_a_folder_of_its_own(models, nodule, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("a/1.3.6.1.111", "a/1.3.6.1.222", "b/1.3.6.1.222"):
        Path(name).parent.mkdir(exist_ok=True)
        read_scan(
            image=nodule.write_scan(tmp_path / f"{name}.nii.gz"),
            point_lps_mm=[nodule.click_lps_mm],
            models=models,
            config=CONFIG,
            threads=1,
        )
    folders = {path.parent.name for path in tmp_path.glob("results/read_scan/*/findings.csv")}
    assert folders == {"1.3.6.1.111", "1.3.6.1.222", "1.3.6.1.222-2"}


def test_other_files_in_the_folder_stay(read, nodule, cube, out):
    out.mkdir()
    (out / "thesis.txt").write_text("years of work")
    read(cube, point_lps_mm=[nodule.click_lps_mm])
    assert (out / "thesis.txt").read_text() == "years of work"


@pytest.mark.slow
def test_a_nodule_is_found_again_in_an_earlier_scan(read, out, tmp_path, monkeypatch):
    """Earlier, the nodule was smaller, and the patient lay 40 mm further along x."""

    def draw_dense_near_click(image_hu, region):
        return (image_hu > -300) & (distances_vox(region, region.point_zyx_vox) < 15)

    replace_network(monkeypatch, draw_dense_near_click)
    now = write_chest(tmp_path / "now.nii.gz", radius_mm=13)
    before = write_chest(tmp_path / "before.nii.gz", shift_mm=40.0)
    (row,) = read(now, previous=[before], point_lps_mm=[NODULE_LPS_MM]).to_dict("records")
    shifted_lps_mm = (NODULE_LPS_MM[0] + 40, *NODULE_LPS_MM[1:])
    earlier = read(before, point_lps_mm=[shifted_lps_mm], out_folder=tmp_path / "earlier")
    assert row["previous_volume_mm3"] == pytest.approx(earlier["volume_mm3"][0], rel=0.05)
    assert row["growth"] == pytest.approx(row["volume_mm3"] / row["previous_volume_mm3"] - 1)
    assert "beyond the error of measurement" in report_in(out)


@pytest.mark.slow
def test_a_position_outside_the_earlier_scan_is_not_reported_as_new(read, chest, out, monkeypatch):
    """The click is 50 mm above the nodule, where the earlier scan has no slices."""
    replace_network(monkeypatch, draw_cube)
    lower_part = crop_volume(write_chest(chest.with_name("before.nii.gz")), z=slice(18))
    findings = read(chest, previous=[lower_part], point_lps_mm=[(70, 0, 50)])
    assert findings["in_earlier"].tolist() == ["outside the scan"]
    assert "The earlier scan doesn’t reach this location" in report_in(out)
    assert "may be new" not in report_in(out)


def test_a_scan_without_lungs_is_refused(read, tmp_path):
    with pytest.raises(InputError, match="no lungs were found"):
        read(write_chest(tmp_path / "abdomen.nii.gz", lungs=()), whole_scan=True)


@pytest.mark.parametrize(
    ("lungs", "warning"), [((), "No lungs found"), (["left"], "Little or no aerated lung")]
)
def test_a_click_works_with_doubtful_lungs_and_the_report_warns(
    read, out, tmp_path, monkeypatch, lungs, warning
):
    replace_network(monkeypatch, draw_cube)
    scan = write_chest(tmp_path / "scan.nii.gz", lungs=lungs)
    assert read(scan, point_lps_mm=[NODULE_LPS_MM])["is_segmented"].tolist() == [True]
    assert f"<li>{warning}" in report_in(out)


def fail_with(error: Exception):
    """Return a function that raises this error, whatever its arguments."""

    def fail(*_):
        raise error

    return fail


@pytest.mark.parametrize(
    ("writer", "missing"), [("write_report", "report.html"), ("write_volume", "regions")]
)
def test_if_one_output_fails_the_others_are_still_written(
    read, chest, out, monkeypatch, caplog, capsys, writer, missing
):
    replace_network(monkeypatch, draw_cube)
    monkeypatch.setattr(f"quorum_ct_reader.outputs.folder.{writer}", fail_with(ValueError("a bug")))
    assert len(read(chest, point_lps_mm=[NODULE_LPS_MM])) == 1
    written = {name for name in ("report.html", "regions") if (out / name).exists()}
    assert written == {"report.html", "regions"} - {missing}
    assert f"{missing} can't be made" in caplog.text
    # A square of 9 mm has the moments of a circle of 10.4 mm.
    assert "1. nodule of 11.7 mm, left side, Lung-RADS" in capsys.readouterr().out


def test_a_full_disk_leaves_no_outputs(read, chest, out, monkeypatch):
    disk_full = OSError(errno.ENOSPC, "No space left on device")
    monkeypatch.setattr("quorum_ct_reader.outputs.folder.write_report", fail_with(disk_full))
    with pytest.raises(InputError, match="the disk filled up"):
        read(chest, point_lps_mm=[NODULE_LPS_MM])
    assert not out.exists()


def test_if_a_picture_fails_the_report_is_still_written(read, chest, out, monkeypatch, caplog):
    replace_network(monkeypatch, draw_cube)
    monkeypatch.setattr(
        "quorum_ct_reader.outputs.key_images._outline", fail_with(ValueError("a bug"))
    )
    read(chest, point_lps_mm=[NODULE_LPS_MM])
    assert "for that finding alone" in report_in(out)
    assert "no picture of finding 1" in caplog.text


def test_a_lesion_of_40_mm_is_called_a_mass_and_gets_no_brock_risk(read, chest, out, monkeypatch):
    def draw_ball_of_40_mm(_image_hu, region):
        return distances_vox(region, region.point_zyx_vox) * region.geometry.spacing_mm[0] < 20

    replace_network(monkeypatch, draw_ball_of_40_mm)
    findings = read(write_chest(chest, radius_mm=20), point_lps_mm=[NODULE_LPS_MM])
    assert findings["kind"].tolist() == ["mass"]
    assert findings["brock_risk_high"].isna().all()
    caption = report_in(out).partition("<figcaption>")[2].partition("</figcaption>")[0]
    assert "mass," in caption
    assert "Brock" not in caption
    assert "so no risk is given" in report_in(out)


@pytest.mark.slow
def test_a_new_nodule_is_ranked_before_an_unchanged_one(read, chest, out, monkeypatch):
    """Both are below 6 mm. The one on the right, at x < 0, is less probable but new.

    It was "absent" in the earlier scan. The other is "unclear" there, so it shows no change.
    """

    def compare(_comparer, _earlier, later, days):
        return Change("absent" if later.center_lps_mm[0] < 0 else "unclear", days)

    def draw_cube_of_4_mm(image_hu, region):
        mask = np.zeros(image_hu.shape, bool)
        mask[*map(slice, region.point_zyx_vox - 2, region.point_zyx_vox + 2)] = True
        return mask

    replace_network(monkeypatch, draw_cube_of_4_mm)
    monkeypatch.setattr(NoduleComparer, "compare", compare)
    monkeypatch.setattr(timeline, "locate_nodule", lambda nodule, *_: nodule.center_lps_mm)
    candidates = [NoduleCandidate((70, 0, 0), 0.9), NoduleCandidate((-70, 0, 0), 0.5)]
    replace_detector(monkeypatch, candidates)
    findings = read(chest, previous=[chest])
    assert findings["side"].tolist() == ["right", "left"]
    listed_rows = read_table(out / "timeline.csv", "nodule_timeline").dropna(subset="rank")
    assert listed_rows["side"].tolist() == ["right", "left"]
    assert listed_rows["rank"].tolist() == listed_rows["nodule"].tolist() == [1, 2]
    assert "Finding 1 is new." in report_in(out)
    assert "Finding 2 couldn’t be compared" in report_in(out)


@pytest.mark.usefixtures("no_report")
def test_the_main_table_is_rounded_and_keeps_a_candidate_without_a_mask(
    read, chest, out, monkeypatch
):
    replace_network(monkeypatch, draw_cube)
    candidates = [NoduleCandidate((70.04, 0, 0), 0.774591)] * 3 + [
        NoduleCandidate((-70, 40, 0), 0.6)
    ]
    replace_detector(monkeypatch, candidates)
    details = read(chest)
    main = read_table(out / "findings.csv", "main_findings")
    assert details["probability"].tolist() == [0.774591, 0.6]
    assert main["probability"].tolist() == [0.77, 0.6]
    assert main["center_lps_mm"][0] == [70, 0, 0]
    assert main["diameter_mm"].equals(details["diameter_mm"].round(1))
    assert main["limitations"].equals(details["limitations"])


@pytest.mark.usefixtures("no_report")
def test_the_card_of_the_pretrained_models_is_not_cited_for_others(read, chest, capsys):
    read(chest, point_lps_mm=[NODULE_LPS_MM])
    assert "model card" not in capsys.readouterr().out


@pytest.mark.slow
def test_after_failing_writes_a_repeated_command_gives_the_usual_result(read, nodule, cube, out):
    assert_survives_failing_writes(lambda: read(cube, point_lps_mm=[nodule.click_lps_mm]), out)
