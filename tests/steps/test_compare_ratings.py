"""compare_ratings: inverted scales are found if they exist, and only then."""

import numpy as np
import pandas as pd
import pytest
from annotation_factory import make_tables, real_tables

from quorum.config.cohort import AgreementConfig
from quorum.core.bootstrap import Bootstrap
from quorum.core.tables import read_table
from quorum.datasets.lidc.inverted_scales import (
    inverted_cases,
    inverted_share,
    inverted_summary,
    is_early,
    joint_frequencies,
)
from quorum.steps.compare_ratings import compare_ratings

BOOTSTRAP = Bootstrap(resamples=100, seed=0)


def test_early_cases_are_the_first_399():
    names = ["LIDC-IDRI-0001", "LIDC-IDRI-0399", "LIDC-IDRI-0400", "PATIENT-0001"]
    assert is_early(names).tolist() == [True, True, False, False]


def test_frequencies_sum_to_one_given_malignancy():
    frequencies = joint_frequencies(
        lobulation=np.array([0, 0, 4]),
        spiculation=np.array([0, 1, 4]),
        malignancy=np.array([0, 0, 2]),
    )
    assert frequencies.sum(axis=(1, 2)) == pytest.approx(np.ones(5))
    # The axes are malignancy, lobulation and spiculation. Only the first combination was seen.
    assert frequencies[0, 0, 0] > frequencies[0, 4, 4]


def test_the_inverted_share_is_estimated_from_the_excess_of_fives():
    # Of 100 later ratings, 70 are ones and 5 are fives. If a fifth of 100 early ratings are
    # inverted, 0.8 * 5 + 0.2 * 70 = 18 of them are fives.
    # The counts are: early, early fives, later, later ones, later fives.
    assert inverted_share(np.array([100, 18, 100, 70, 5.0])) == pytest.approx(0.2)
    assert inverted_share(np.array([100, 5, 100, 70, 5.0])) == pytest.approx(0.0)


def simulated_ratings(share_inverted: float) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Annotations and nodules of 600 cases; a fraction of the early 399 is inverted."""
    rng = np.random.default_rng(1)
    rows = []
    for number in range(1, 601):
        is_inverted = number <= 399 * share_inverted
        for _ in range(2):
            malignancy = rng.integers(1, 6)
            upright = rng.choice([1, 2, 3, 4, 5], p=[0.7, 0.15, 0.08, 0.04, 0.03], size=2)
            shown = 6 - upright if is_inverted else upright
            rows.append((f"LIDC-IDRI-{number:04d}", f"1.{number}", *shown, malignancy))
    names = ["patient_id", "series_uid", "lobulation", "spiculation", "malignancy"]
    annotations = pd.DataFrame(rows, columns=names)
    medians = {name: f"{name}_median" for name in names[2:]}
    return annotations, annotations.rename(columns=medians)


def test_inverted_cases_are_found():
    annotations, nodules = simulated_ratings(share_inverted=0.25)
    cases = inverted_cases(nodules)
    # A quarter of the 399 early cases.
    is_inverted = cases["patient_id"] <= "LIDC-IDRI-0099"
    assert cases.loc[is_inverted, "is_suspect"].mean() > 0.7
    assert cases.loc[~is_inverted, "is_suspect"].mean() < 0.03
    summary = inverted_summary(annotations, cases, BOOTSTRAP)
    shares = summary[summary["statistic"] == "inverted_share_of_early"]
    # One share for lobulation, and one for spiculation.
    assert shares["value"].tolist() == pytest.approx([0.25, 0.25], abs=0.05)


def test_the_interval_of_the_inverted_share_is_near_zero_if_no_case_is_inverted():
    annotations, nodules = simulated_ratings(share_inverted=0.0)
    summary = inverted_summary(annotations, inverted_cases(nodules), BOOTSTRAP)
    shares = summary[summary["statistic"] == "inverted_share_of_early"]
    assert (shares["high"] < 0.08).all()
    # The estimate isn't clipped at 0, so an interval that covers 0 starts below it.
    assert (shares["low"] < 0.0).all()


def run_compare_ratings(tables, folder) -> tuple[pd.DataFrame, pd.DataFrame]:
    """Run the step; return the tables `inverted_cases` and `inverted_summary`."""
    compare_ratings(
        annotations=tables["annotations"],
        nodules=tables["nodules"],
        out_cases=folder / "cases.csv",
        out_summary=folder / "summary.csv",
        config=AgreementConfig(bootstrap_resamples=100),
    )
    cases = read_table(folder / "cases.csv", "inverted_cases")
    return cases, read_table(folder / "summary.csv", "inverted_summary")


def test_no_case_of_a_tiny_cohort_is_suspect(tmp_path):
    cases, _ = run_compare_ratings(make_tables(tmp_path), tmp_path)
    assert len(cases) == 3  # the series of `make_tables`
    assert not cases["is_suspect"].any()


def test_lidc_has_far_fewer_inverted_cases_than_the_100_that_tcia_reports(real_data, tmp_path):
    cases, summary = run_compare_ratings(real_tables(), tmp_path)
    shares = summary[summary["statistic"] == "inverted_share_of_early"].set_index("rating")
    assert (shares["high"] < 0.07).all()  # TCIA's 100 of 399 would be 0.25
    # Only early cases are said to be inverted, so the later ones show the rate of false alarms.
    later_suspect_share = cases[~cases["is_early"]]["is_suspect"].mean()
    assert cases[cases["is_early"]]["is_suspect"].mean() < later_suspect_share + 0.02
    # Both ratings rise with malignancy, in early and later cases; on inverted scales they'd fall.
    correlations = summary[summary["statistic"].str.startswith("correlation")]["value"]
    assert (correlations > 0.3).all()
