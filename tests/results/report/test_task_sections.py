"""The report's sections on ratings, detection and pretraining, from the tasks' own tables."""

import json

import numpy as np
import pandas as pd
import pytest
from report_inputs import make_inputs
from scored_runs import detections_of_read_scans, train_rater, write_first_readers_masks

from quorum.data.samples.shards import open_shards
from quorum.learning.tasks.detection.measures import summarize
from quorum.results.report.inputs import ReportInputs
from quorum.results.report.page import report_files
from quorum.results.report.sections.detection import Detectors, sensitivity_differences
from quorum.results.report.sections.pretraining import Pretraining
from quorum.results.report.sections.rating import RatingDetails

pytestmark = pytest.mark.integration


def test_ratings_are_shown_with_the_known_diagnoses(tmp_path):
    runs = train_rater(tmp_path)
    masks = [write_first_readers_masks(runs.cohort, tmp_path, fold) for fold in (0, 1)]
    tables = runs.score(tmp_path / "tables", masks=masks)
    diagnoses = pd.DataFrame({"patient_id": tables["rating_scores"]["patient_id"].unique()})
    diagnoses["diagnosis"] = ["benign", "malignant, primary", "malignant, metastatic", "unknown"]
    section = RatingDetails(ReportInputs(tables=tables | {"diagnoses": diagnoses})).build()
    aurocs, characteristics, by_diagnosis = section.tables
    # 2 sources of masks x 3 kinds of AUROC x (4 predictors + the model's gain over 3 of them).
    assert len(aurocs.rows) == 42
    assert len(characteristics.rows) == 2 * 9  # sources of masks, ratings
    assert len(by_diagnosis.rows) == 6  # for each source of masks: model, readers, diameter


@pytest.mark.parametrize(("data_kind", "num_figures"), [("scan", 2), ("pasted", 1)])
def test_radiologists_are_drawn_unless_nodules_were_pasted(data_kind, num_figures):
    """Pasting changes nearly every scan, so the radiologists' results no longer apply."""
    scores = detections_of_read_scans().assign(data_kind=data_kind)
    tables = summarize(scores, resamples=10, seed=0)
    assert len(Detectors(ReportInputs(tables=tables)).build().figures) == num_figures


def test_detectors_are_compared_on_the_same_nodules():
    """The second detector finds half of the first one's nodules; one nodule has no pair."""
    patients = [f"p{number % 20}" for number in range(40)]
    nodules = pd.DataFrame({"center_x_mm": range(40), "center_y_mm": 0.0, "center_z_mm": 0.0})
    nodules = nodules.assign(patient_id=patients, sample_id=patients, seed=0)
    first = nodules.assign(experiment="a", outcome="found")
    second = nodules.assign(experiment="b", outcome=["found", "missed"] * 20).iloc[1:]
    (row,) = sensitivity_differences(pd.concat([first, second]), ["a", "b"], "patient_id")
    assert (row["experiment"], row["first"], row["num_nodules"]) == ("b", "a", 39)
    # Without the first nodule, which it found, the second detector misses 20 of 39.
    assert row["value"] == pytest.approx(-20 / 39)
    assert -0.8 < row["low"] < row["value"] < row["high"] < -0.1


def test_missed_nodules_and_false_positives_are_pictured(tmp_path):
    arguments = make_inputs(tmp_path, num_samples=4)
    samples = open_shards(arguments["shards"])
    sample_id = str(samples.sample_id[0])
    x_mm, y_mm, z_mm = samples.columns["center_lps_mm"][0]
    detections = pd.DataFrame(
        [
            {"subject": "nodule", "outcome": "missed", "diameter_mm": 12.0},
            {"subject": "network", "outcome": "false_positive", "probability": 0.75},
        ]
    ).assign(center_x_mm=x_mm, center_y_mm=y_mm, center_z_mm=z_mm)
    detections = detections.assign(sample_id=sample_id, experiment="x", fold=0, seed=0)

    inputs = ReportInputs(tables={"detections": detections}, samples=samples)
    pages = {file.path: file.content for file in report_files(inputs)}

    assert f"<p>{sample_id}: nodule of 12.0 mm</p>" in pages["models.html"]
    assert f"<p>{sample_id}: score 0.75</p>" in pages["models.html"]


def test_pretrained_networks_are_compared_with_their_counterpart_from_scratch():
    generator = np.random.default_rng(0)
    names = [f"n{number}" for number in range(60)]
    is_true = np.arange(60) % 2 == 1
    samples = pd.DataFrame({"sample_id": names, "patient_id": names, "class": "b"})
    samples = samples.assign(is_true=is_true, fold=0, seed=0)
    noise = {"scratch": 2.0, "started": 0.2, "other": 0.2}
    scores = pd.concat(
        samples.assign(experiment=name, probability=is_true + spread * generator.normal(size=60))
        for name, spread in noise.items()
    )
    # Only "scratch" has the batch size of "started", so it is the counterpart.
    changes = {
        "scratch": {"batch_size": 2},
        "other": {"batch_size": 3},
        "started": {"batch_size": 2, "start_from": {"weights": "a.pt"}},
    }
    runs = pd.DataFrame({"experiment": changes.keys(), "diff": map(json.dumps, changes.values())})
    tables = {"runs": runs.assign(training_s=60.0), "classifier_scores": scores}
    of_one_run = Pretraining(ReportInputs(tables=tables)).build()
    assert of_one_run.tables[0].rows[0]["is_better"] == "unknown: trained only once"
    assert not of_one_run.values["verdicts"][0].is_tested

    tables["classifier_scores"] = pd.concat([scores, scores.assign(seed=1)])
    (row,) = Pretraining(ReportInputs(tables=tables)).build().tables[0].rows
    assert (row["experiment"], row["scratch"], row["is_better"]) == ("started", "scratch", "yes")
    assert 0 < row["low"] < row["value"] < row["high"]
