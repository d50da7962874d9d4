"""Inter-rater reliability: published examples, and the libraries' results."""

import krippendorff
import numpy as np
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from quorum.metrics.reliability import (
    coincidences,
    icc_terms,
    intraclass_correlation,
    krippendorff_alpha,
    marking_pairs,
    share_both_marked,
    value_counts,
)

SCALE = (1, 2, 3, 4, 5)
NAN = float("nan")
# Krippendorff 2011, "Computing Krippendorff's alpha-reliability", section C: four observers,
# twelve units; alpha is 0.743 nominal and 0.815 ordinal.
KRIPPENDORFF = [
    [1, 2, 3, 3, 2, 1, 4, 1, 2, NAN, NAN, NAN],
    [1, 2, 3, 3, 2, 2, 4, 1, 2, 5, NAN, 3],
    [NAN, 3, 3, 3, 2, 3, 4, 2, 2, 5, 1, NAN],
    [1, 2, 3, 3, 2, 4, 4, 1, 2, 5, 1, NAN],
]


@pytest.mark.parametrize(("level", "expected"), [("nominal", 0.743), ("ordinal", 0.815)])
def test_alpha_of_krippendorffs_own_example(level, expected):
    counts = value_counts(np.array(KRIPPENDORFF).T.tolist(), SCALE)
    ours = krippendorff_alpha(coincidences(counts).sum(axis=0), level)
    assert ours == pytest.approx(expected, abs=5e-4)


RATED = st.lists(
    st.lists(st.sampled_from([1, 2, 3, 4, 5, NAN]), min_size=4, max_size=4), min_size=2, max_size=9
)


@settings(deadline=None, max_examples=100)
@given(RATED, st.sampled_from(["nominal", "ordinal"]))
def test_alpha_matches_the_krippendorff_package(values, level):
    counts = value_counts(values, SCALE)
    rated_repeatedly = counts[counts.sum(axis=1) > 1]  # (nodule, value of the scale)
    num_different_values = (rated_repeatedly.sum(axis=0) > 0).sum()
    if num_different_values < 2:  # alpha is undefined
        return
    expected = krippendorff.alpha(
        value_counts=rated_repeatedly, value_domain=list(SCALE), level_of_measurement=level
    )
    assert krippendorff_alpha(coincidences(counts).sum(axis=0), level) == pytest.approx(expected)


def pingouin_icc(values: list[list[float]]) -> float:
    """Return pingouin's ICC1 for nodules with equally many values."""
    # It loads slowly, and only one of pytest's workers needs it.
    import pingouin

    long = pd.DataFrame(values).stack().rename_axis(["nodule", "reader"]).reset_index(name="value")
    table = pingouin.intraclass_corr(long, targets="nodule", raters="reader", ratings="value")
    return float(table["ICC"].iloc[0])


def test_the_icc_matches_shrout_and_fleiss_and_pingouin():
    # Shrout and Fleiss 1979, table 2: six targets, four judges; ICC(1,1) is 0.17.
    table = [[9, 2, 5, 8], [6, 1, 3, 2], [8, 4, 6, 8], [7, 1, 2, 6], [10, 5, 6, 9], [6, 2, 4, 7]]
    ours = intraclass_correlation(icc_terms(table).sum(axis=0))
    assert ours == pytest.approx(0.166, abs=5e-4)
    assert pingouin_icc(table) == pytest.approx(ours, abs=5e-4)
    random = np.random.default_rng(0).normal(size=(40, 4)) + np.arange(40)[:, None] / 9
    assert pingouin_icc(random.tolist()) == pytest.approx(
        intraclass_correlation(icc_terms(random.tolist()).sum(axis=0)), abs=1e-6
    )


def test_readers_who_agree_completely_have_an_icc_of_one():
    assert intraclass_correlation(icc_terms([[3, 3], [5, 5, 5], [9]]).sum(axis=0)) == pytest.approx(
        1.0
    )


def test_nodules_with_fewer_than_two_values_add_nothing_to_the_iccs_six_terms():
    assert icc_terms([[4.0], [NAN, 2.0], []]).tolist() == [[0] * 6] * 3


def test_pairs_of_readers_are_counted_by_whether_both_or_either_marked_a_nodule():
    # Of four readers, 4, 2 and 1 marked a nodule. Each row counts, among their six pairs, those in
    # which both marked it, and those in which at least one did.
    assert marking_pairs([4, 2, 1], [4, 4, 4]).tolist() == [[6, 6], [1, 5], [0, 3]]


def test_the_share_of_pairs_in_which_both_marked_a_nodule_in_lidc_idri():
    # LIDC-IDRI's nodules, by the number of annotations. Specific agreement would be 0.722.
    marked = np.repeat([1, 2, 3, 4], [771, 488, 481, 911])
    sums = marking_pairs(marked, np.full(len(marked), 4)).sum(axis=0)
    assert share_both_marked(sums) == pytest.approx(0.564, abs=5e-4)


def test_empty_cohorts_are_valid():
    assert value_counts([], SCALE).shape == (0, 5)
    assert coincidences(np.zeros((0, 5), int)).sum() == 0
