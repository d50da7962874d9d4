"""Detection: heat maps and marks, whole scans in one pass, lungs, phantoms, and any chest CT."""

import pkgutil
import shutil
from types import SimpleNamespace
from unittest import mock

import numpy as np
import pandas as pd
import pytest
import torch
from dicom_factory import write_series
from model_factory import tiny_settings
from task_runs import make_scans

from quorum.core.errors import Dropped, InputError
from quorum.core.table_schemas import column_names
from quorum.core.tables import check_table, write_table
from quorum.datasets import lidc_scans, pasted_nodules, phantom_lungs
from quorum.images.geometry import Geometry
from quorum.images.image_files import write_volume
from quorum.images.lungs import fill_sides, find_lungs
from quorum.images.scans import ScanIndex
from quorum.networks import build_network
from quorum.prediction import find_nodules as finder
from quorum.report.inputs import Inputs
from quorum.report.sections.detection import differences, section
from quorum.sources.any_series import open_series
from quorum.tasks.detection.marks import blob_map, boxes_in, find_peaks, heat_of, stage_maps
from quorum.tasks.detection.measures import COORDINATES_MM, as_luna16, summarize
from quorum.tasks.detection.task import Task
from quorum.training.loop import Run
from quorum.training.processes import launch

SPACING_MM = (2.0, 2.0, 2.0)
# The centre of annotation 84 in pylidc.
OWN_NODULE_LPS_MM = (55.5, 85.6, -116.25)


@pytest.fixture(scope="module")
def phantom():
    """One phantom with nodules."""
    source = {"num_scans": 1, "num_nodules": 4, "seed": 0}
    return phantom_lungs.read_sample(source, phantom_lungs.list_samples(source).iloc[0].to_dict())


def test_one_pass_over_a_scan_gives_the_scores_of_each_position_alone():
    torch.manual_seed(0)
    network = build_network({"name": "centre_map", "channels": [8, 8]}, 1, 1)
    network(torch.randn(4, 1, 16, 16, 16))  # statistics for the normalisation
    network.eval()
    scan = torch.randn(1, 1, 71, 74, 77)
    (whole, _) = stage_maps(network, scan, 4)
    assert whole.shape == (71, 74, 77)
    for z, y, x in ((33, 36, 38), (36, 33, 40), (34, 39, 35)):
        # A window that contains everything this position sees.
        low = [place // 4 * 4 - 32 for place in (z, y, x)]
        window = scan[..., low[0] : low[0] + 68, low[1] : low[1] + 68, low[2] : low[2] + 68]
        alone = stage_maps(network, window, 4)[0, z - low[0], y - low[1], x - low[2]]
        assert alone == pytest.approx(whole[z, y, x], abs=1e-6)


@pytest.mark.parametrize("flip", [False, True])
def test_peaks_lie_where_nodules_are(flip):
    boxes = torch.tensor(
        [[[10, 12, 14, 13, 15, 17], [20.5, 4.8, 8.2, 24.5, 8.8, 12.2], [np.nan] * 6]]
    )
    start, flips = torch.tensor([[4, 0, 2]]), torch.tensor([[flip, False, False]])
    crop_vox = (24, 24, 24)
    heat = heat_of(boxes_in(boxes, start, flips, crop_vox), crop_vox)[0, :1].numpy().round(6)
    places, heights = find_peaks(heat, np.ones_like(heat[0], bool))
    expected = {(7.0, 13.0, 13.0), (18.0, 6.3, 7.7)}
    expected = {(23 - z if flip else z, y, x) for z, y, x in expected}
    for center in expected:
        assert np.abs(places - center).max(1).min() < 0.3
    assert len(places) == 2
    assert heights[0] == pytest.approx(1)


def test_a_phantom_has_lungs_and_nodules_where_it_says(phantom):
    image, lungs = phantom.image[0], phantom.readers[0] > 0
    assert phantom_lungs.measure({"num_nodules": 4, "seed": 0}, vars(phantom))[0] == image.shape
    assert 3e6 < lungs.sum() * 8 < 9e6  # mm3
    boxes = phantom.labels["nodules"]
    assert len(boxes) > 0
    for box in boxes:
        z, y, x = ((box[:3] + box[3:]) / 2).astype(int)
        assert lungs[z, y, x]
        assert image[z, y, x] > np.median(image[lungs]) + 150


def test_a_slice_whose_lung_is_a_diagonal_line_has_no_hull():
    lungs = np.eye(8, dtype=bool)[None]
    assert np.array_equal(fill_sides(lungs, 4), lungs)


def test_a_scan_without_lungs_is_one_sentence():
    with pytest.raises(InputError, match="no lungs were found"):
        find_lungs(np.full((40, 60, 60), 30, np.int16), SPACING_MM)


@pytest.mark.parametrize(("network", "num_steps", "learning_rate"), [
    ({"name": "centre_map", "channels": [8, 8], "second_channels": [8, 8]}, 40, 0.02),
    pytest.param({"name": "retinanet", "channels": [8, 16, 16], "width": 16}, 80, 0.005,
                 marks=pytest.mark.slow),
])  # fmt: skip
def test_a_detector_learns_to_find_balls_and_its_tables_say_so(
    tmp_path, network, num_steps, learning_rate
):
    store = make_scans(12)
    settings = tiny_settings(
        task={"name": "detection"}, max_steps=num_steps, validate_every_steps=num_steps,
        crop_vox=[16, 16, 16], flip_axes=["z", "y", "x"], batch_size=6, ema_decay=0.0,
        optimizer={"learning_rate": learning_rate},
    ) | {"network": {**network, "dimensions": 3}}  # fmt: skip
    task = Task({"settings": settings, "consensus": "majority"})
    samples = SimpleNamespace(columns=("nodules",), spacing_zyx_mm=SPACING_MM,
                              nodules=store.columns["nodules"].numpy())  # fmt: skip
    assert task.select(samples, [0, 1], "fold0") == [0, 1]
    run = Run(task, 0, stores=(store, store), fabric=launch(), folder=tmp_path)
    run.train()
    first, now = dict(task.build(0).named_parameters()), dict(run.network.named_parameters())
    assert [name for name in first if torch.equal(first[name], now[name])] == []  # all learn
    assert run.state.history[-1]["validation_cpm"] > 0.9
    predict = run.speed.predictor(run.average.module)
    model, _ = task.calibrate(predict, (store, store))
    scores = task.score(predict, store, model)
    scores = scores.assign(experiment="x", fold=0, seed=0, data_kind="phantom",
                           patient_id=scores["sample_id"])  # fmt: skip
    tables = task.summarize(scores, resamples=20, seed=0)
    for name, table in tables.items():
        check_table(table, name, name)
    found = tables["detections"].query("subject == 'nodule'")
    assert (found["outcome"] == "found").mean() > 0.9
    first = store.columns["nodules"][0, 0].numpy()
    center = (first[:3] + first[3:] - 1) / 2 * 2
    expected = np.add(center[::-1], [-40, -30, 100])
    np.testing.assert_allclose(found.iloc[0][COORDINATES_MM].astype(float), expected)


def test_detectors_are_compared_on_the_same_nodules():
    """The second one finds half of those that the first finds; one of them has no pair."""
    one = pd.DataFrame({"center_x_mm": range(40), "center_y_mm": 0.0, "center_z_mm": 0.0})
    one = one.assign(patient_id=[f"p{k % 20}" for k in range(40)], outcome="found", seed=0)
    one["sample_id"] = one["patient_id"]
    other = one.assign(experiment="b", outcome=["found", "missed"] * 20).iloc[1:]
    found = pd.concat([one.assign(experiment="a"), other])
    (row,) = differences(found, ["a", "b"], "patient_id")
    assert (row["experiment"], row["first"], row["num_nodules"]) == ("b", "a", 39)
    assert row["value"] == pytest.approx(-20 / 39)
    assert -0.8 < row["low"] < row["value"] < row["high"] < -0.2


def test_pasted_nodules_count_also_in_a_table_that_was_read():
    """There, a missing number of readers is neither below three nor not below it."""
    rows = pd.DataFrame({"num_readers": [None, 2, 4]}, dtype="Int64")
    _, nodules, doubtful, _ = as_luna16(rows.assign(sample_id="a", subject="nodule"), "network")
    assert (list(nodules.index), list(doubtful.index)) == ([0, 2], [1])


def test_radiologists_stand_beside_the_curve_and_doubtful_nodules_do_not_count():
    """Two scans with nodules of 4, 3, 2 and 1 readers, and of 4; the network marks all of them."""
    places = {"a": [(0, 4), (50, 3), (100, 2), (150, 1)], "b": [(0, 4)]}
    rows = [
        {"sample_id": scan, "subject": subject, "center_x_mm": float(x), "center_y_mm": 0.0,
         "center_z_mm": 0.0, "num_readers": n if subject == "nodule" else np.nan,
         "diameter_mm": 10.0, "texture": np.nan, "probability": 0.9}
        for scan, found in places.items() for x, n in found for subject in ("nodule", "network")
    ]  # fmt: skip
    scores = pd.DataFrame(rows).assign(experiment="x", data_kind="scan", fold=0, seed=0)
    tables = summarize(scores.assign(patient_id="p"), resamples=10, seed=0)
    for name, table in tables.items():
        check_table(table, name, name)
    outcomes = tables["detections"].groupby("outcome").size().to_dict()
    assert outcomes == {"found": 3, "hit": 3, "not_counted": 4}
    assert tables["detection_froc"]["sensitivity"].tolist() == [1.0] * 7
    beside = tables["detection_readers"].set_index("subject")
    # Of 4 x 2 + 4 + 2 nodules that two others marked, the readers left out marked 4 x 2 + 3.
    assert beside.loc["reader", "sensitivity"] == pytest.approx(11 / 14)
    assert beside.loc["reader", "false_positives_per_scan"] == 1 / 8
    assert beside.loc["network", "sensitivity"].tolist() == [1.0] * 7
    # The report draws them, unless nodules were pasted: hardly any scan is as it was read then.
    for kind, num_figures in [("scan", 2), ("pasted", 1)]:
        shown = {name: table.assign(data_kind=kind) for name, table in tables.items()}
        assert len(section(Inputs(settings={}, tables=shown)).figures) == num_figures


def test_on_the_test_set_every_fold_has_its_own_scan():
    """Each of five folds' models finds the first of two nodules; one of them, a false one too."""
    rows = [
        {"fold": fold, "subject": subject, "center_x_mm": float(x), "probability": p}
        for fold in range(5)
        for subject, x, p in [("nodule", 0, None), ("nodule", 50, None), ("network", 0, 0.8),
                              *[("network", 90, 0.9)] * (fold == 4)]
    ]  # fmt: skip
    scores = pd.DataFrame(rows).assign(
        experiment="x", data_kind="scan", seed=0, sample_id="a", patient_id="p", center_y_mm=0.0,
        center_z_mm=0.0, num_readers=4, diameter_mm=7.0, texture=np.nan,
    )  # fmt: skip
    tables = summarize(scores, resamples=0, seed=0)
    curve = tables["detection_froc"].set_index("false_positives_per_scan")
    # Of ten nodules in five scans; 0.2 false positives per scan.
    assert curve["sensitivity"].loc[0.25:].tolist() == [0.5] * 6
    assert curve.loc[1.0, ["num_scans", "num_nodules"]].tolist() == [1, 2]
    assert tables["detection_groups"][["num_nodules", "sensitivity"]].to_numpy().tolist() == [
        [2, 0.5]
    ]
    assert len(tables["submission"]) == 1


@pytest.mark.slow
def test_a_scan_of_lidc_that_can_not_be_used_is_dropped_with_its_reason(tmp_path):
    write_series(tmp_path / "scan", [0.0, 1.0, 5.0, 6.0])
    source = {"root": str(tmp_path), "lungs": "*"}
    (row,) = lidc_scans.list_samples(source).to_dict("records")
    for read in (lidc_scans.measure, lidc_scans.read_sample):
        with pytest.raises(Dropped, match="no usable scan"):
            read(source, row)


def test_a_downloaded_scan_that_check_images_excluded_stays_out(tmp_path):
    """Only that step knows the configured limits, and how many slices the index lists."""
    finding = {"series_uid": "1.2", "decision": "excluded", "reason": "incomplete: 4 of 9 files"}
    images = ScanIndex(findings=pd.DataFrame([finding | {"uncovered_nodules": []}]))
    with pytest.raises(Dropped) as dropped:
        lidc_scans.read_sample({}, {"path": str(tmp_path / "1.2")}, images)
    assert dropped.value.detail == finding["reason"]


@pytest.mark.slow
def test_a_whole_scan_of_lidc_has_luna16s_nodule(real_data):
    source = {"root": str(real_data / "lidc-dicom"), "lungs": "LIDC-IDRI-0001"}
    (row,) = lidc_scans.list_samples(source).to_dict("records")
    sample = lidc_scans.read_sample(source, row)
    (box,), (marked_by,), (texture,) = (sample.labels[name] for name in
                                        ("nodules", "marked_by", "texture"))  # fmt: skip
    luna16 = pd.read_csv(real_data / "luna16" / "annotations.csv")
    (expected,) = luna16[luna16["seriesuid"].str.endswith("720603192")].to_numpy()[:, 1:]
    center = sample.geometry.index_to_lps((box[:3] + box[3:] - 1) / 2)
    assert np.abs(center - expected[:3].astype(float)).max() < 0.5
    assert (box[3] - box[0]) * 2 == pytest.approx(expected[3], rel=0.02)
    assert (marked_by, texture) == (4, 4.75)
    assert sample.coverage[tuple(sample.geometry.lps_to_index(center).round().astype(int))]


@pytest.mark.slow
def test_nodules_are_found_in_a_volume_in_the_patients_coordinates(phantom, tmp_path, monkeypatch):
    """With the blob detector in place of a trained network."""

    def see_blobs(inputs):
        blobs = blob_map(inputs[0, 0].numpy() * 700 - 300, SPACING_MM)
        return torch.logit(torch.from_numpy(blobs))[None, None]

    write_volume(tmp_path / "scan.nii.gz", phantom.image[0], phantom.geometry, "PHANTOM")
    monkeypatch.setattr(finder, "ready_network", lambda model: (see_blobs, "cpu"))
    settings = tiny_settings(task={"name": "detection"}) | {"network": {"name": "centre_map"}}
    model = {"settings": settings, "spacing_mm": SPACING_MM, "stage_weights": None}
    scan = open_series(tmp_path / "scan.nii.gz")[0]
    marks = finder.find_nodules(model, scan, 0.0)
    assert len(finder.find_nodules(model, scan, marks["probability"][5])) == 6
    assert marks["probability"].is_monotonic_decreasing
    boxes = phantom.labels["nodules"]
    largest = boxes[(boxes[:, 3] - boxes[:, 0]).argmax()]
    center = phantom.geometry.index_to_lps((largest[:3] + largest[3:] - 1) / 2)
    apart_mm = np.linalg.norm(marks[COORDINATES_MM].head(5) - center, axis=1)
    assert apart_mm.min() < largest[3] - largest[0]  # its radius in mm


def test_a_mass_at_the_wall_is_inside_the_filled_lungs():
    z, y, x = np.ogrid[:40, :90, :120]
    lungs = ((abs(x - 60) - 28) / 22) ** 2 + ((y - 45) / 35) ** 2 + ((z - 20) / 30) ** 2 < 1
    mass = (x - 8) ** 2 + (y - 45) ** 2 + (z - 20) ** 2 < 15**2
    trachea = (x - 60) ** 2 + (y - 45) ** 2 + 0 * z < 2**2
    filled = fill_sides(lungs & ~mass | trachea, middle=60)
    assert filled[lungs].mean() > 0.97
    assert not filled[:, 20:70, 56:59].any(), "nothing between the lungs"


def test_scans_of_other_collections_bring_their_nodules_in_a_table(tmp_path):
    for name in "ab":
        (tmp_path / f"{name}.nii.gz").touch()
    (tmp_path / "nodules.csv").write_text(
        "file,x_mm,y_mm,z_mm,diameter_mm\na.nii.gz,10,20,30,8\nb.nii.gz,0,0,0,4\n"
    )
    grid = Geometry.regular((40, 40, 40), (2.0, 2.0, 2.0))
    found = lidc_scans.listed_nodules(tmp_path / "a.nii.gz", grid)
    assert found["nodules"].tolist() == [[13.5, 8.5, 3.5, 17.5, 12.5, 7.5]]
    assert np.isnan(found["marked_by"]).all()
    assert not len(lidc_scans.listed_nodules(tmp_path / "other" / "a.nii.gz", grid)["nodules"])
    (tmp_path / "b.nii.gz").unlink()
    with pytest.raises(InputError, match=r"lists b.nii.gz, which isn't beside it"):
        lidc_scans.listed_nodules(tmp_path / "a.nii.gz", grid)


def test_a_mark_counts_less_among_clutter_but_not_among_sure_nodules():
    def first_of(*others):
        maps = np.zeros((2, 1, 1, 600), np.float32)
        maps[0, ..., ::6][..., : len(others) + 1] = 0.5
        maps[1, ..., ::6][..., : len(others) + 1] = [0.7, *others]
        return find_peaks(maps, np.ones(maps.shape[1:], bool))[1][0, 1]

    assert 0.3 < first_of(*[0.49] * 40) < first_of(*[0.1] * 40) < 0.4
    assert first_of(*[0.01] * 40) > 0.8
    assert first_of(*[0.99] * 50, *[0.1] * 40) == first_of(*[0.1] * 40)
    assert first_of(*[0.99] * 99) == pytest.approx(0.7)


def test_real_nodules_are_pasted_into_real_lungs(real_data):
    source = {"kind": "pasted_nodules", "root": str(real_data), "volumes": "lidc-vois/volumes.csv"}
    source = {**pasted_nodules.KEYS, **source, "lungs": "lidc-dicom/*"}
    original, row, *_ = pasted_nodules.list_samples(source).to_dict("records")
    sample, spot = pasted_nodules.read_sample(source, row), (-70, 20, -150)
    unsure = {"unsure": {row["patient_id"]: [[*spot, 6]]}}
    scan = pasted_nodules.read_sample(source | unsure, original)
    untouched, at = scan.image, tuple(scan.geometry.lps_to_index(spot).round().astype(int))
    assert (sample.coverage[at], scan.coverage[at]) == (True, False), "it isn't learned"
    assert len(scan.labels["nodules"]) == 1, "a mark there is false"
    assert pasted_nodules.measure(source, row) == (sample.shape_vox, sample.spacing_mm)
    assert 3e6 < sample.readers.sum() * 8 < 6e6  # mm3
    is_pasted = np.isnan(sample.labels["marked_by"])
    # Some masses find no place.
    assert source["num_nodules"] - 3 <= is_pasted.sum() <= source["num_nodules"]
    assert is_pasted.tolist() == [True] * is_pasted.sum() + [False]
    changed = sample.image[0] != untouched[0]
    for box in sample.labels["nodules"][is_pasted]:
        z, y, x = ((box[:3] + box[3:]) / 2).astype(int)
        assert changed[z, y, x]
        assert sample.coverage[z, y, x]
    # The patient's own nodule isn't covered.
    own = sample.geometry.lps_to_index(OWN_NODULE_LPS_MM).round().astype(int)
    assert untouched[0][tuple(own)] > -300
    assert not sample.coverage[tuple(own)]


def test_an_unsure_spot_turns_with_its_lungs(real_data):
    source = {**pasted_nodules.KEYS, "root": str(real_data), "volumes": "lidc-vois/volumes.csv"}
    source |= {"lungs": "lidc-dicom/*1", "copies": 0, "varied": 1, "num_nodules": 0}
    row = pasted_nodules.list_samples(source).to_dict("records")[-1]
    unsure = {"unsure": {row["patient_id"]: [[*OWN_NODULE_LPS_MM, 6]]}}
    plain, masked = (pasted_nodules.read_sample(one, row) for one in (source, source | unsure))
    center = masked.labels["nodules"].reshape(2, 3).mean(0)
    assert np.argwhere(plain.coverage & ~masked.coverage).mean(0) == pytest.approx(center, abs=2)


@pytest.mark.parametrize("key", ["known", "unsure"])
def test_spots_of_a_mistyped_patient_are_refused(tmp_path, key):
    (tmp_path / "patient1").mkdir()
    source = {**pasted_nodules.KEYS, "root": str(tmp_path), key: {"patinet1": [[0, 0, 0, 6]]}}
    with pytest.raises(InputError, match="'patinet1' is unknown; expected 'patient1'"):
        pasted_nodules.list_samples(source)


def test_generated_nodules_are_pasted_beside_the_few_that_their_painter_knew(real_data, tmp_path):
    known = min((real_data / "lidc-vois/images").glob("LIDC-IDRI-0013*"))
    for part in ("images", "masks"):
        (tmp_path / part).mkdir()
        shutil.copy(known.parents[1] / part / known.name, tmp_path / part / "made.nii.gz")
    row = dict.fromkeys(column_names("painted_volumes"), 3.0)
    row |= dict.fromkeys(("subject", "experiment", "data_kind", "sample_id"), "a")
    row |= {"file": "images/made.nii.gz", "patient_id": known.name.split("_")[0]}
    write_table([row], tmp_path / "volumes.csv", "painted_volumes", {})
    source = {**pasted_nodules.KEYS, "root": str(real_data), "volumes": "lidc-vois/volumes.csv"}
    source |= {"lungs": "lidc-dicom/*1", "copies": 1, "generated": str(tmp_path)}
    rows = {
        row["nodules_from"]: row for row in pasted_nodules.list_samples(source).to_dict("records")
    }
    random, found = np.random.default_rng(0), {}
    for kind, row in rows.items():
        found[kind] = [path for path, _ in pasted_nodules.some_nodules(source, row, random)]
    assert found["few"] == [known]
    assert set(found["generated"]) == {known, tmp_path / "images/made.nii.gz"}
    assert len(found["all"]) == source["num_nodules"]
    sample = pasted_nodules.read_sample(source, rows["generated"])
    assert sample.labels["only_trained"]
    assert np.isnan(sample.labels["marked_by"]).sum() == 2


@pytest.mark.parametrize(
    ("lungs", "reader", "num_files"),
    [("lidc-dicom/*1", "dicom_pixels.read_stored", 133),
     ("chest-ct/*0028.nii.gz", "volume_files.read_voxels", 1)],
)  # fmt: skip
@pytest.mark.slow
def test_each_file_of_a_scan_is_decoded_once(real_data, monkeypatch, lungs, reader, num_files):
    """For the scan as it is and all its copies; in the varied one, its own nodule moves with it."""
    spy = mock.Mock(wraps=pkgutil.resolve_name(f"quorum.images.{reader}"))
    monkeypatch.setattr(f"quorum.images.{reader}", spy)
    source = {**pasted_nodules.KEYS, "root": str(real_data), "volumes": "lidc-vois/volumes.csv"}
    source |= {"lungs": lungs, "copies": 1, "varied": 1, "num_nodules": 2}
    pasted_nodules.lidc_scans.scan_of.cache_clear()
    for row in pasted_nodules.list_samples(source).to_dict("records"):
        sample = pasted_nodules.read_sample(source, row)
        assert sample.labels["only_trained"] == row["is_varied"]
        center = sample.labels["nodules"][-1].reshape(2, 3).mean(0).astype(int)
        assert sample.image[0][tuple(center)] > -100
    paths = [call.args[0] for call in spy.call_args_list if "lidc-vois" not in str(call.args[0])]
    assert len(paths) == len(set(paths)) == num_files


def test_one_mirror_image_without_the_peak_does_not_outvote_seven_sure_ones():
    scan, calls = torch.zeros(1, 1, 8, 8, 8), iter(range(8))
    scan[..., 3, 3, 3] = 1

    def predict(image):
        is_seen = (image.roll(2, -1) > 0) & (next(calls) > 0)
        return torch.cat([image, torch.where(is_seen, 7.0, -torch.inf)], 1)

    assert stage_maps(predict, scan, 4, "zyx")[1, 3, 3, 3] > 0.99
