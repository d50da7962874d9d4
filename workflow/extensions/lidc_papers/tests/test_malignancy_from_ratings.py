"""The protocol malignancy_from_ratings: its cohort, splits and scores."""

import numpy as np
import pandas as pd
import pytest
from sklearn.metrics import roc_auc_score
from square_contours import square

from quorum.data.datasets.lidc.pylidc_database import read_first_release, read_marks
from quorum.results.papers.paper import find_paper
from quorum_lidc_papers.papers.protocols.malignancy_from_ratings.experiment import (
    polygon_area_px,
    random_splits,
    thresholded_auc,
    upper_bound,
)

pytestmark = pytest.mark.keep_in_ci


def test_an_exclusion_is_subtracted_from_the_polygons():
    assert (
        polygon_area_px([square(0, side=10), square(2, side=3, is_inclusion=False)]) == 10**2 - 3**2
    )


def test_the_auc_is_exact_for_probabilities_between_the_thresholds():
    generator = np.random.default_rng(0)
    # The thresholds are 0, 0.01, ..., 1; each probability lies halfway between two.
    probabilities = (generator.integers(100, size=300) + 0.5) / 100
    is_positive = generator.random(300) < probabilities
    expected = roc_auc_score(is_positive, probabilities)
    assert thresholded_auc(probabilities, is_positive) == pytest.approx(expected)
    # The positive ties with one negative (half a point) and beats the other: 1.5 of 2.
    assert thresholded_auc(np.array([1.0, 1.0, 0.0]), np.array([True, False, False])) == 0.75


def test_the_upper_bound_counts_only_errors_that_conflicting_labels_force():
    # `vectors` numbers the samples' features, which conflict if they occur with both labels.
    # Vector 0 conflicts and is in training too; 1 doesn't conflict; 2 conflicts, in the test only.
    # The first two samples are for training, and the other six for the test.
    vectors = np.array([0, 1, 0, 0, 1, 2, 2, 2])
    labels = np.array([1, 1, 0, 1, 1, 1, 1, 0], bool)
    is_wrong = np.array([1, 0, 1, 1, 1, 0], bool)
    bound = upper_bound(vectors, labels, np.arange(2), np.arange(2, 8), is_wrong)
    # Two test errors are forced: one on vector 0, and the minority label of vector 2.
    assert bound == pytest.approx(1 - 2 / 6)


def test_no_patient_is_on_both_sides_of_a_split_by_patient():
    patients = pd.Series(np.repeat(list("abcdefgh"), 3))
    splits = list(random_splits(patients, find_paper("hancock2016").protocol.replace(num_splits=5)))
    assert len({tuple(test) for _, test in splits}) > 1
    for train, test in splits:
        # Six and two of the eight patients, with three samples each.
        assert (len(train), len(test)) == (18, 6)
        assert set(patients[train]).isdisjoint(patients[test])


def test_dropping_the_first_release_gives_hancocks_cohort():
    marks = read_marks()
    # The paper also drops the indeterminate malignancy, 3. It has 2817 marks in 530 series.
    kept = marks[~marks["series_uid"].isin(read_first_release()) & (marks["malignancy"] != 3)]
    assert (len(kept), kept["series_uid"].nunique()) == (2817, 530)
