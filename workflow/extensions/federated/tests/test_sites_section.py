"""The report's section on sites."""

import json

import numpy as np
import pandas as pd
import pytest

from quorum.results.report.inputs import ReportInputs
from quorum.study_config import StudyConfig
from quorum_federated.report.sections.sites import Sites


def test_the_report_shows_dice_by_site_in_cross_validation_only():
    rows = [
        {
            "experiment": "net",
            "part": part,
            "group": "site",
            "level": site,
            "num_samples": count,
            "model_dice": dice,
            "reader_dice": 0.8,
            "difference": 0.0,
            "low": None,
            "high": None,
        }
        for part, change in (("cross_validation", 0.0), ("test", -0.5))
        for site, count, dice in (("a", 30, 0.8 + change), ("b", 10, 0.6 + change))
    ]
    runs = {
        "experiment": ["net"],
        "method": ["network"],
        "diff": ["{}"],
        "cpu_s": [60.0],
        "num_patients": [20],
    }
    splits = {"patient_id": ["p", "q"], "site": ["a", "b"]}
    tables = {"runs": runs, "splits": splits, "by_group": rows}
    tables = {name: pd.DataFrame(table) for name, table in tables.items()}
    _, dice = Sites(ReportInputs(tables=tables)).build().tables
    row = next(row for row in dice.rows if row["experiment"] == "net")
    # 30 nodules with a Dice of 0.8, and 10 with 0.6. The test set's rows would lower the mean.
    assert row["overall"] == pytest.approx(0.75)
    assert type(row["overall"]) is float, "otherwise, the table shows all its digits"
    assert row["trained_on"] == "all"


def test_the_report_shows_each_networks_measure_at_each_site():
    patients = [f"p{k}" for k in range(40)]
    # The class changes every two patients and the site with each, so both sites have both classes.
    is_true = np.arange(40) % 4 < 2
    sites = np.where(np.arange(40) % 2, "a", "b")
    # A network that learned at site a tells the classes apart there, and not at site b.
    probabilities = np.where(sites == "a", is_true, 0.5)
    scores = pd.DataFrame(
        {
            "experiment": "net",
            "fold": 0,
            "seed": 0,
            "class": "x",
            "sample_id": patients,
            "patient_id": patients,
            "probability": probabilities,
            "is_true": is_true,
        }
    )
    diff = json.dumps({"training_samples": {"site": "a"}})
    tables = {
        "runs": pd.DataFrame(
            {
                "experiment": ["net"],
                "method": ["network"],
                "diff": [diff],
                "cpu_s": [60.0],
                "num_patients": [20],
            }
        ),
        "splits": pd.DataFrame({"patient_id": patients, "site": sites}),
        "classifier_scores": scores,
    }
    content = Sites(ReportInputs(tables=tables)).build()
    by_site = {row["site"]: row["value"] for row in content.tables[0].rows}
    assert by_site == {"a": 1.0, "b": 0.5}
    assert content.tables[0].rows[0]["trained_on"] == "a"
    # If the experiment names no site, the study's setting counts.
    tables["runs"]["diff"] = "{}"
    study = StudyConfig.parse({"train_model": {"training_samples": {"site": ["b"]}}}, "a test")
    content = Sites(ReportInputs(study, tables)).build()
    assert content.tables[0].rows[0]["trained_on"] == "b"
    # With only one site, there is no section.
    tables["splits"]["site"] = "a"
    assert Sites(ReportInputs(tables=tables)).build() is None
