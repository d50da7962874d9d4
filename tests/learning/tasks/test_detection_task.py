"""The task detection, from training to its tables."""

from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest
import torch
from model_factory import tiny_task
from scored_runs import detections_of_read_scans
from task_runs import make_scans, trainer_on

from quorum.core.tables import check_table
from quorum.learning.tasks.detection.measures import COORDINATES_MM, as_luna16, summarize
from quorum.metrics.froc import FALSE_POSITIVE_RATES

CENTRE_MAP = {"name": "centre_map", "channels": [8, 8]}
LOCAL = {"name": "local_detector", "channels": [8, 8]}
RETINANET = {"name": "retinanet", "channels": [8, 16, 16], "width": 16}


@pytest.mark.integration
@pytest.mark.parametrize(
    ("network", "num_steps", "learning_rate"),
    [
        (CENTRE_MAP, 40, 0.02),
        (LOCAL, 60, 0.02),
        pytest.param(RETINANET, 80, 0.005, marks=pytest.mark.slow),
    ],
    ids=["centre_map", "local_detector", "retinanet"],
)
def test_a_detector_learns_to_find_balls_and_its_tables_say_so(network, num_steps, learning_rate):
    store = make_scans(12)
    task = tiny_task(
        task={"name": "detection"},
        network=network,
        max_steps=num_steps,
        validate_every_steps=num_steps,
        crop_vox=[16, 16, 16],
        flip_axes=["z", "y", "x"],
        batch_size=6,
        ema_decay=0.0,
        optimizer={"learning_rate": learning_rate},
    )
    boxes = store.columns["nodules"].numpy()
    samples = SimpleNamespace(columns={"nodules": boxes}, spacing_zyx_mm=(2.0, 2.0, 2.0))
    # `select` also gives the task the spacing of the samples.
    assert task.select(samples, [0, 1], "fold0") == [0, 1]

    trainer = trainer_on("cpu", task, store)
    trainer.fit()
    initial_weights = dict(task.build_network(seed=0).named_parameters())
    for name, weight in trainer.network.named_parameters():
        assert not torch.equal(weight, initial_weights[name]), f"{name} must learn"
    assert trainer.state.history[-1]["validation_cpm"] > 0.9

    predict = trainer.speed.predictor(trainer.average.module)
    scores = task.score(predict, store, task.calibrate(predict, trainer.stores))
    scores = scores.assign(
        experiment="x", fold=0, seed=0, data_kind="phantom", patient_id=scores["sample_id"]
    )
    tables = task.summarize(scores, resamples=20, seed=0)
    for name, table in tables.items():
        check_table(table, name, name)
    nodules = tables["detections"].query("subject == 'nodule'")
    assert (nodules["outcome"] == "found").mean() > 0.9

    # The first nodule is listed at its place in the patient.
    start_vox, stop_vox = boxes[0, 0].reshape(2, 3)
    center_zyx_mm = (start_vox + stop_vox - 1) / 2 * samples.spacing_zyx_mm
    origin_lps_mm = np.array([-40, -30, 100])  # of `make_scans`
    expected_mm = origin_lps_mm + center_zyx_mm[::-1]
    np.testing.assert_allclose(nodules.iloc[0][COORDINATES_MM].astype(float), expected_mm)


def test_a_nodule_counts_with_na_or_four_readers_and_is_excluded_with_two():
    """A pasted nodule has no number of readers. In a table that was read, that is pandas' NA."""
    scores = pd.DataFrame({"num_readers": [None, 2, 4]}, dtype="Int64")
    tables = as_luna16(scores.assign(sample_id="a", subject="nodule", is_cube=False), "network")
    assert list(tables.nodules.index) == [0, 2]
    assert list(tables.excluded.index) == [1]


def test_nodules_of_fewer_than_three_readers_do_not_count():
    tables = summarize(detections_of_read_scans(), resamples=10, seed=0)
    for name, table in tables.items():
        check_table(table, name, name)
    outcomes = tables["detections"].groupby("outcome").size().to_dict()
    # Three nodules have at least three readers. The other two, and their candidates, don't count.
    assert outcomes == {"found": 3, "hit": 3, "not_counted": 4}
    assert tables["detection_froc"]["sensitivity"].tolist() == [1.0] * len(FALSE_POSITIVE_RATES)


def test_each_reader_is_scored_against_the_others_and_so_is_the_network():
    """Each of four readers is left out in turn, and should find what two or more others saw.

    Two nodules seen by four count 4 times each, and are always found. One seen by three counts 4
    times, and is found 3 times. One seen by two counts only for the 2 readers who missed it.
    """
    tables = summarize(detections_of_read_scans(), resamples=10, seed=0)
    by_subject = tables["detection_readers"].set_index("subject")
    assert by_subject.loc["reader", "sensitivity"] == pytest.approx((4 * 2 + 3) / (4 * 2 + 4 + 2))
    # One mark that no other reader made, in four readings of two scans.
    assert by_subject.loc["reader", "false_positives_per_scan"] == 1 / 8
    assert by_subject.loc["network", "sensitivity"].tolist() == [1.0] * len(FALSE_POSITIVE_RATES)


def test_a_test_scan_is_scored_once_per_folds_model_but_counted_once():
    """Each of five folds' models finds the first of two nodules; one of them, a false one too."""
    columns = ["fold", "subject", "center_x_mm", "probability"]
    rows = [(4, "network", 90.0, 0.9)]  # the false positive
    for fold in range(5):
        rows += [(fold, "nodule", 0.0, None), (fold, "nodule", 50.0, None)]
        rows += [(fold, "network", 0.0, 0.8)]
    scores = pd.DataFrame(rows, columns=columns)
    scores = scores.assign(experiment="x", data_kind="scan", seed=0, sample_id="a", patient_id="p")
    scores = scores.assign(
        center_y_mm=0.0,
        center_z_mm=0.0,
        num_readers=4,
        diameter_mm=7.0,
        texture=np.nan,
        is_cube=False,
    )
    tables = summarize(scores, resamples=0, seed=0)

    curve = tables["detection_froc"].set_index("false_positives_per_scan")
    # Five of ten nodules are found at all six rates above 1 / 5 false positives per scan.
    assert curve["sensitivity"].loc[0.25:].tolist() == [0.5] * 6
    assert curve.loc[1.0, ["num_scans", "num_nodules"]].tolist() == [1, 2]
    (group,) = tables["detection_groups"].itertuples()
    assert (group.num_nodules, group.sensitivity) == (2, 0.5)
    assert len(tables["submission"]) == 1
