"""The report says whether heat maps beat their controls."""

from string import ascii_lowercase

import numpy as np
import pandas as pd

from quorum.results.report.inputs import ReportInputs
from quorum.results.report.sections.explanations import HeatMaps, judge_heat_maps


def test_the_report_says_which_maps_beat_their_control():
    """In the deletion test, lower is better. Values of 0.50 to 0.61 beat 0.9, but not 0.5."""
    patients = pd.DataFrame(
        {"patient_id": list(ascii_lowercase), "value": np.linspace(0.5, 0.61, 26)}
    )
    patients = patients.assign(experiment="x", test="deletion")
    tests = pd.concat(
        [
            patients.assign(method="cam", control=0.9),
            patients.assign(method="occlusion", control=0.5),
        ]
    )
    verdicts = {row["method"]: row["is_better"] for row in judge_heat_maps(tests)}
    assert verdicts == {"class activation map": "yes", "occlusion": "no"}
    # A verdict needs `bootstrap.MIN_PATIENTS`, which is 10.
    of_seven_patients = judge_heat_maps(tests[tests["patient_id"].isin(list("abcdefg"))])
    assert {row["is_better"] for row in of_seven_patients} == {"too few patients"}


def test_the_largest_correlation_is_that_of_one_sample_with_all_weights_randomised():
    sanity = pd.DataFrame({"randomised_share": [0.5, 1.0, 1.0], "spearman": [0.9, 0.1, 0.7]})
    sanity = sanity.assign(experiment="x", method="cam")
    content = HeatMaps(ReportInputs(tables={"explanation_sanity": sanity})).build()
    assert content.values["largest_correlation"] == 0.7
