"""What the restoration of scans at low dose is judged by."""

from unittest import mock

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import tiny_task
from report_inputs import settings_for
from scored_runs import train_rater
from task_runs import make_scans

from quorum.core.errors import InputError
from quorum.core.table_schemas import column_names
from quorum.core.tables import write_table
from quorum.learning.tasks.detection.calibration import DetectionCalibration
from quorum.learning.training.model_files import TrainedModel
from quorum.learning.training.task import Calibration
from quorum_low_dose.tasks.restoration import FILTERED, FULL, LOW, RESTORED
from quorum_low_dose.tasks.restoration.nodules import (
    FIELD_MM,
    NoduleCubes,
    SuspicionRater,
    cut_nodules,
)
from scripts.report.write_report import write_report


def read_version(version, num_found):
    """Return the scores of a scan with four nodules, of which the first `num_found` are found."""
    positions = pd.DataFrame({"center_x_mm": [0.0, 50.0, 100.0, 150.0], "center_y_mm": 0.0})
    nodules = positions.assign(subject="nodule", diameter_mm=10.0, num_readers=4.0)
    nodules = nodules.assign(volume_mm3=500.0, suspicion=3.0 if version == FULL else 2.5)
    candidates = positions[:num_found].assign(subject="network", probability=0.9)
    return pd.concat([nodules, candidates]).assign(version=version)


def test_the_share_given_back_counts_nodules():
    """Of four nodules, low dose loses two; one of them is given back, and one candidate is new."""
    restored = read_version(RESTORED, num_found=3)
    invented = restored.query("subject == 'network'")[:1].assign(center_y_mm=300.0)
    others = [read_version(*version) for version in ((FULL, 4), (LOW, 2), (FILTERED, 1))]
    scores = pd.concat([*others, restored, invented])
    scores = scores.assign(center_z_mm=0.0, error_hu=1.0, patient_id="a", sample_id="a")
    scores = scores.assign(experiment="a", data_kind="phantom", seed=0, is_cube=False)
    # On the test set, the models of several folds read the same scan.
    scores = pd.concat([scores.assign(fold=fold) for fold in range(3)], ignore_index=True)

    tables = tiny_task(task={"name": "restoration"}).summarize(scores, resamples=20, seed=0)
    summary = tables["dose_summary"].set_index(["version", "measure"])
    assert summary["value"][RESTORED, "share given back"] == 0.5
    gains = summary["value"][:, "gain of restoration"].to_dict()
    assert gains == {FULL: -0.25, LOW: 0.25, FILTERED: 0.5}
    row = summary.loc[(RESTORED, "nodules found")]
    assert (row["num_scans"], row["num_nodules"]) == (1, 4)
    assert (row["num_erased"], row["num_invented"]) == (1, 1)
    # `read_version` gives a suspicion of 3 at full dose, and of 2.5 otherwise.
    assert (row["suspicion"], row["suspicion_error"]) == (2.5, 0.5)


@pytest.mark.keep_in_ci
def test_a_detector_of_the_same_fold_reads_each_version_of_a_scan(tmp_path):
    """The low dose is 70 HU too bright, and the network knows it."""
    network = {"name": "centre_map", "channels": [4, 4]}
    detection = tiny_task(task={"name": "detection"}, network=network, flip_axes=[])
    weights = detection.build_network(seed=0).state_dict()
    TrainedModel(detection.run, weights, DetectionCalibration()).save(tmp_path / "detector.pt")
    scans = make_scans(1)
    scans.arrays["low_dose"] = scans.arrays["image"][:, 0] + 70
    samples = mock.MagicMock(
        columns={"nodules": scans.columns["nodules"].numpy()}, spacing_zyx_mm=(1.0, 1.0, 1.0)
    )
    samples.__len__.return_value = 1

    task = tiny_task(task={"name": "restoration"})
    with pytest.raises(InputError, match="no run with the held-out fold 0"):
        task.load_judges(samples, judges=[], rater=None)
    task.load_judges(samples, judges=[tmp_path / "detector.pt"], rater=None)
    # The window of 1400 HU spans -1 to 1, so -0.1 is -70 HU.
    scores = task.score(lambda inputs: torch.full_like(inputs, -0.1), scans, Calibration())

    nodules = scores.query("subject == 'nodule'").set_index("version")
    assert nodules["error_hu"][[FULL, LOW, RESTORED]].tolist() == [0, 70, 0]
    assert nodules.loc[FILTERED, "error_hu"] == pytest.approx(70, abs=5), "no filter mends a bias"
    assert nodules.loc[RESTORED, "volume_mm3"] == nodules.loc[FULL, "volume_mm3"] > 0
    assert set(scores.query("subject == 'network'")["version"]) == {FULL, LOW, FILTERED, RESTORED}


def test_a_nodule_is_segmented_in_its_ball_at_1_mm():
    """A ball with a diameter of 12 mm on a grid of 2 mm, beside a vessel."""
    # From the nodule's centre, the voxel (15, 15, 15).
    distance_mm = np.linalg.norm(np.indices((30, 30, 30)) * 2.0 - 30, axis=0)
    image_hu = np.where(distance_mm <= 6, 0, -900)
    image_hu[:, 22:24] = 0  # the vessel: as dense, but 14 mm from that centre
    # The nodule's box in voxels, and a row of padding.
    boxes = np.array([[12, 12, 12, 19, 19, 19], [np.nan] * 6])
    cubes = cut_nodules(image_hu, boxes, (2.0, 2.0, 2.0))
    assert cubes.image_hu.shape == cubes.masks.shape == (1, FIELD_MM, FIELD_MM, FIELD_MM)
    assert cubes.volumes_mm3[0] == pytest.approx(np.pi / 6 * 12**3, rel=0.25)


def test_a_trained_network_rates_nodules_of_another_study(tmp_path):
    model = train_rater(tmp_path).models[0]
    distance_mm = np.linalg.norm(np.indices((FIELD_MM,) * 3) - (FIELD_MM - 1) / 2, axis=0)
    masks = np.stack([distance_mm <= radius_mm for radius_mm in (3.0, 7.5)])
    cubes = NoduleCubes(np.where(masks, 0, -800).astype(np.float32), masks)
    small, large = SuspicionRater(model, "phantom")(cubes)
    assert 1 <= small < large <= 5
    with pytest.raises(InputError, match="applied to are scan data"):
        SuspicionRater(model, "scan")


@pytest.mark.parametrize(
    ("low", "high", "verdict"),
    [
        (None, None, "there is no interval"),
        (0.6, 0.9, "at least half"),
        (0.1, 0.4, "less than half"),
        (0.1, 0.9, "the interval includes one half"),
    ],
)
@pytest.mark.slow
def test_the_report_says_whether_half_was_given_back(low, high, verdict, tmp_path):
    rows = [
        {"version": FULL, "measure": "nodules found", "value": 0.9},
        {"version": LOW, "measure": "nodules found", "value": 0.5},
        {"version": FILTERED, "measure": "nodules found", "value": 0.6},
        {"version": RESTORED, "measure": "nodules found", "value": 0.7},
        {
            "version": RESTORED,
            "measure": "share given back",
            "value": 0.5,
            "low": low,
            "high": high,
        },
    ]
    table = pd.DataFrame(rows, columns=column_names("dose_summary"))
    table = table.assign(experiment="a", data_kind="phantom", num_nodules=9, num_scans=4)
    path = tmp_path / "dose_summary.csv"
    write_table(table.assign(num_erased=1, num_invented=2), path, "dose_summary")
    write_report(**settings_for(), tables=[path], out_report=tmp_path / "report")
    page = (tmp_path / "report" / "index.html").read_text()
    assert "<b>50\N{NO-BREAK SPACE}%</b> of them" in page
    assert verdict in page
