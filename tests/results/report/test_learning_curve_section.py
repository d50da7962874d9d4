"""A sweep of `training_patients` is shown as a curve."""

import json

import numpy as np
import pandas as pd
import pytest

from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.learning_curve import LearningCurve


def build(experiments):
    """Return the section for experiments that have a change, a size and a mean Dice."""
    runs = [
        {"experiment": name, "diff": json.dumps(change), "num_patients": size}
        for name, (change, size, _) in experiments.items()
    ]
    rows = pd.DataFrame({"sample_id": range(12), "patient_id": range(12), "part": "validation"})
    results = pd.concat(
        rows.assign(experiment=name, consensus_dice=dice + np.linspace(-0.1, 0.1, 12))
        for name, (*_, dice) in experiments.items()
    )
    tables = {"runs": pd.DataFrame(runs), "sample_results": results}
    return LearningCurve(ReportInputs(tables=tables)).build()


def test_the_curve_is_in_the_order_of_size_and_has_no_other_experiment():
    content = build(
        {
            "all": ({}, 40, 0.8),
            "sixteen": ({"training_patients": 16}, 16, 0.7),
            "half": ({"training_patients": 0.5}, 20, 0.75),
            "four": ({"training_patients": 4}, 4, 0.5),
            "longer": ({"budget": 6}, 40, 0.9),
        }
    )
    rows = pd.DataFrame(content.tables[0].rows)
    assert rows["experiment"].tolist() == ["four", "sixteen", "half", "all"]
    assert rows["value"].tolist() == pytest.approx([0.5, 0.7, 0.75, 0.8])
    assert len(content.figures) == 1


def test_sizes_that_only_differ_by_the_fold_make_no_curve():
    assert build({"first": ({}, 40, 0.8), "second": ({}, 41, 0.8)}) is None
