"""LUNA16's rules, one by one."""

import numpy as np
import pandas as pd

from quorum.learning.tasks.detection.froc import Luna16Tables, match_candidates
from quorum.metrics.froc import FALSE_POSITIVE_RATES, froc, sensitivities


def on_a_line(rows, value_column):
    """Return a table of rows (series, x, value), on the line y = z = 0."""
    table = pd.DataFrame(rows, columns=["seriesuid", "coordX", value_column])
    return table.assign(coordY=0.0, coordZ=0.0)


def match(candidates, nodules, excluded=()):
    """Match candidates with nodules in the two scans a and b.

    A candidate is (scan, x, probability). A nodule or an excluded finding is (scan, x, diameter).
    """
    tables = Luna16Tables(
        candidates=on_a_line(candidates, "probability"),
        nodules=on_a_line(nodules, "diameter_mm"),
        excluded=on_a_line(list(excluded), "diameter_mm"),
        series_uids=["a", "b"],
    )
    return match_candidates(tables)


def test_a_hit_lies_strictly_within_the_radius_and_an_unknown_diameter_is_10_mm():
    # The radii are 3 and 5 mm: LUNA16 writes -1 for an unknown diameter.
    nodules = [("a", 0.0, 6.0), ("b", 0.0, -1.0)]
    candidates = [("a", 3.0, 0.9), ("a", 2.9, 0.5), ("b", 4.9, 0.1), ("b", 5.0, 0.2)]
    counts = match(candidates, nodules).counts
    assert counts.true_positives == counts.false_positives == 2


def test_a_nodule_takes_its_best_candidate_and_a_candidate_counts_for_two_nodules():
    nodules = [("a", 0.0, 10.0), ("a", 4.0, 10.0)]
    matches = match([("a", 2.0, 0.3), ("a", 1.0, 0.8), ("a", -4.0, 0.9)], nodules)
    assert matches.detections["probability"].tolist() == [0.9, 0.8]
    # The first nodule has three candidates within its radius, and the second two: 2 + 1 surplus.
    assert (matches.counts.double, matches.counts.false_positives) == (3, 0)


def test_a_candidate_on_an_excluded_finding_is_ignored_unless_it_also_hits_a_nodule():
    # LUNA16 writes -1 for an unknown diameter.
    excluded = [("a", 0.0, 8.0), ("a", 50.0, -1.0)]
    counts = match([("a", 0.0, 0.9), ("a", 50.0, 0.9)], [("a", 0.0, 8.0)], excluded).counts
    assert (counts.true_positives, counts.excluded, counts.false_positives) == (1, 1, 0)


def test_at_most_100_candidates_count_and_ties_at_the_limit_fall_out():
    far_away = [("a", 1000.0 + number, 0.9) for number in range(98)]
    tied_hits = [("a", 0.0, 0.5)] * 4
    counts = match(far_away + tied_hits, [("a", 0.0, 6.0)]).counts
    assert (counts.candidates, counts.over_limit, counts.false_negatives) == (98, 4, 1)


def test_the_sensitivity_rises_only_at_the_rate_that_admits_the_false_positive():
    """In two scans, one false positive is half of one per scan."""
    candidates = [("a", 0.0, 0.9), ("a", 99.0, 0.8), ("b", 0.0, 0.7)]
    matches = match(candidates, [("a", 0, 6), ("b", 0, 6)])
    each_scan_once = np.ones((1, 2), int)
    (values,) = sensitivities(matches, each_scan_once)
    curve = dict(zip(FALSE_POSITIVE_RATES, values, strict=True))
    assert (curve[0.125], curve[0.25], curve[0.5], curve[8.0]) == (0.5, 0.5, 1.0, 1.0)


def test_a_nodule_in_a_scan_without_candidates_is_a_false_negative():
    matches = match([], [("a", 0.0, 6.0)])
    assert matches.counts.false_negatives == 1
    assert froc(matches, resamples=10, seed=0)["sensitivity"].sum() == 0
