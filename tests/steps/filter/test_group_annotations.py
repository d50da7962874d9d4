"""Annotations are grouped exactly as by pylidc."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from annotation_factory import cube_contours, make_tables, real_tables, write_tables
from hypothesis import given, settings
from hypothesis import strategies as st
from pylidc_today import import_pylidc
from scipy.sparse.csgraph import connected_components
from scipy.spatial.distance import cdist

from quorum.config.cohort import GroupingConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table, write_table
from quorum.data.datasets.lidc.marks import nearest_distances
from quorum.data.datasets.lidc.nodule_table import sample_id, sort_ids
from quorum.data.datasets.lidc.pylidc_grouping import group_series
from scripts.filter.group_annotations import group_annotations

# How many of LIDC-IDRI's nodules have each number of annotations.
NUM_NODULES_BY_SIZE = {1: 771, 2: 488, 3: 481, 4: 897, 5: 8, 6: 2, 7: 3, 8: 1}
# Up to nine annotations, each a list of points.
CLOUDS = st.lists(
    st.lists(
        st.tuples(st.integers(0, 25), st.integers(0, 25), st.integers(0, 6)), min_size=1, max_size=8
    ),
    min_size=1,
    max_size=9,
)


@pytest.fixture(scope="module")
def nodules():
    return read_table(real_tables()["nodules"], "nodules")


def pylidc_rule(points: list[np.ndarray], tolerance: float) -> np.ndarray:
    """Return each annotation's group by pylidc 0.2.3's loop, given each one's points (n, 3).

    Annotations whose nearest points are within the tolerance are joined. The tolerance shrinks
    until no group has more than four, the number of readers, or until it is below 0.1.
    """
    number = len(points)
    distances = np.zeros((number, number))
    for i in range(number):
        for j in range(i + 1, number):
            distances[i, j] = distances[j, i] = cdist(points[i], points[j]).min()
    labels = connected_components(distances <= tolerance, directed=False)[1]
    while np.bincount(labels).max() > 4:
        tolerance *= 0.9
        if tolerance < 0.1:
            break
        labels = connected_components(distances <= tolerance, directed=False)[1]
    return labels


def as_sets(labels) -> set[frozenset[int]]:
    """Return the indices of each group's members, given each annotation's group."""
    return {frozenset(np.flatnonzero(labels == label)) for label in np.unique(labels)}


@settings(deadline=None, max_examples=200)
@given(CLOUDS, st.sampled_from([0.6, 1.0, 1.25, 2.0, 2.5, 3.0, 5.0]))
def test_groups_equal_those_of_pylidcs_brute_force_loop(clouds, tolerance):
    points = [np.array(cloud) for cloud in clouds]
    labels, is_resolved = group_series(points, tolerance)
    expected = pylidc_rule(points, tolerance)
    assert as_sets(labels) == as_sets(expected)
    assert is_resolved == (np.bincount(expected).max() <= 4)


@settings(deadline=None)
@given(CLOUDS, st.randoms(use_true_random=False))
def test_order_of_annotations_changes_nothing(clouds, random):
    points = [np.array(cloud) for cloud in clouds]
    order = list(range(len(points)))
    random.shuffle(order)
    shuffled_labels, _ = group_series([points[i] for i in order], tolerance=2.5)
    # The same groups, with each annotation's index from before the shuffle.
    unshuffled = {frozenset(order[i] for i in group) for group in as_sets(shuffled_labels)}
    labels, _ = group_series(points, tolerance=2.5)
    assert unshuffled == as_sets(labels)


def test_a_distance_of_exactly_the_tolerance_is_within_reach():
    points = [np.array([[0, 0, 0]]), np.array([[3, 4, 0]])]
    # The points are 5 apart. Pairs that are out of reach get an infinite distance.
    assert np.isfinite(nearest_distances(points, reach=5.0)).sum() == 1
    assert np.isinf(nearest_distances(points, reach=np.nextafter(5.0, 0))).all()


def test_the_tolerance_shrinks_until_no_group_has_more_than_four_annotations():
    # Two bundles of three, 2 voxels apart: one group at 2.5, two at 2.5 * 0.9^3 = 1.82.
    points = [np.array([[0, 0, 0]])] * 3 + [np.array([[0, 2, 0]])] * 3
    labels, is_resolved = group_series(points, tolerance=2.5)
    assert as_sets(labels) == {frozenset({0, 1, 2}), frozenset({3, 4, 5})}
    assert is_resolved


def test_five_annotations_at_one_point_stay_one_unresolved_group():
    labels, is_resolved = group_series([np.array([[1, 1, 1]])] * 5, tolerance=2.5)
    assert len(set(labels)) == 1
    assert not is_resolved


def test_the_sample_id_ignores_the_order_of_annotations():
    assert sample_id("1.2.3", ["9", "10"]) == sample_id("1.2.3", ["10", "9"])


def test_ids_are_sorted_as_numbers_if_possible_and_otherwise_as_text():
    assert sort_ids(["10", "9"]) == ["9", "10"]
    assert sort_ids(["b10", "a9"]) == ["a9", "b10"]


def test_the_sample_id_of_a_real_nodule_never_changes():
    series_of_0001 = "1.3.6.1.4.1.14519.5.2.1.6279.6001.179049373636438705059720603192"
    assert sample_id(series_of_0001, ["84", "85", "86", "87"]) == "beacdd8c-dd2f5a6d"


def test_synthetic_annotations_give_nodules_with_their_size_centre_and_ratings(tmp_path):
    nodules = read_table(make_tables(tmp_path)["nodules"], "nodules")
    # The numbers of readers in the factory's `DEFAULT_SIZES`.
    assert sorted(nodules["num_annotations"]) == [1, 3, 4, 4, 4, 4, 5]
    assert nodules["is_unresolved"].sum() == 3  # every nodule of the series with five on a spot
    first = nodules.iloc[0]
    assert first["center_row_px"] == (first["min_row"] + first["max_row"]) / 2
    # The factory draws it around z = -60 mm, and all four readers rate it 3.
    assert first["center_z_mm"] == -60.0
    assert first["malignancy_values"] == [3.0] * 4


def test_ratings_follow_the_order_of_annotations_and_missing_ones_stay_nan(tmp_path):
    block = cube_contours(slice_index=20, row=100, column=100, half=4)
    paths = write_tables(tmp_path, dict.fromkeys(("11", "9", "10"), ("1.2.0", block)))
    annotations = read_table(paths["annotations"], "annotations").set_index("annotation_id")
    annotations.loc["9", "malignancy"] = 1
    annotations.loc["10", "malignancy"] = 4
    annotations.loc["11", "malignancy"] = pd.NA
    annotations = annotations.reset_index()
    write_table(annotations, paths["annotations"], "annotations")
    nodule = group(paths, tmp_path / "nodules.csv").iloc[0]
    assert nodule["annotation_ids"] == ["9", "10", "11"]
    np.testing.assert_array_equal(nodule["malignancy_values"], [1, 4, np.nan])
    assert nodule["malignancy_median"] == 2.5


def group(paths: dict[str, Path], out) -> pd.DataFrame:
    """Run the step on the tables at `paths`, and return the table `nodules`."""
    group_annotations(**paths, out_nodules=out, config=GroupingConfig())
    return read_table(out, "nodules")


def test_annotations_without_contours_are_refused(tmp_path):
    block = cube_contours(slice_index=20, row=100, column=100, half=4)
    paths = write_tables(tmp_path, dict.fromkeys(("1", "2"), ("1.2.0", block)))
    contours = read_table(paths["contours"], "contours")
    write_table(contours[contours["annotation_id"] == "1"], paths["contours"], "contours")
    with pytest.raises(InputError, match=r"annotations 2.* has no contour"):
        group(paths, tmp_path / "nodules.csv")
    assert not (tmp_path / "nodules.csv").exists()


def test_the_published_numbers_of_groups(nodules):
    assert len(nodules) == 2651
    assert nodules["num_annotations"].value_counts().to_dict() == NUM_NODULES_BY_SIZE
    assert nodules["sample_id"].is_unique
    assert nodules.loc[nodules["is_unresolved"], "series_uid"].nunique() == 14
    too_many = nodules[nodules["num_annotations"] > 4]
    assert too_many["is_unresolved"].all()


def test_lidcs_four_reader_nodules_have_their_known_statistics(nodules):
    four = nodules[nodules["num_annotations"] == 4]
    assert (four["series_uid"].nunique(), four["patient_id"].nunique()) == (559, 554)
    assert four["diameter_mm"].median() == pytest.approx(10.1, abs=0.05)
    assert four["diameter_mm"].max() == pytest.approx(46.8, abs=0.05)
    malignancy = four["malignancy_median"]
    counts = [(malignancy < 3).sum(), (malignancy == 3).sum(), (malignancy > 3).sum()]
    assert counts == [303, 254, 340]


def test_lidc_has_897_thin_series_with_1192_nodules_of_three_or_more_readers(nodules):
    series = read_table(real_tables()["series"], "series")
    thin = set(series.loc[series["slice_thickness_mm"] <= 2.5, "series_uid"])
    three = nodules[(nodules["num_annotations"] >= 3) & nodules["series_uid"].isin(thin)]
    assert (len(three), len(thin)) == (1192, 897)


@pytest.mark.slow
def test_two_runs_write_the_same_bytes(tmp_path):
    paths = {name: path for name, path in real_tables().items() if name != "nodules"}
    group(paths, tmp_path / "nodules.csv")
    assert (tmp_path / "nodules.csv").read_bytes() == real_tables()["nodules"].read_bytes()


def differing_series(uids, nodules) -> list[str]:
    """Return the series whose groups differ from pylidc's, which is run here."""
    pylidc = import_pylidc()
    ours = nodules.groupby("series_uid")["annotation_ids"].agg(lambda ids: set(map(frozenset, ids)))
    differing = []
    for uid in uids:
        scan = pylidc.query(pylidc.Scan).filter(pylidc.Scan.series_instance_uid == uid).one()
        clusters = scan.cluster_annotations(verbose=False)
        theirs = {frozenset(str(mark.id) for mark in cluster) for cluster in clusters}
        if ours.get(uid, set()) != theirs:
            differing.append(uid)
    return differing


@pytest.mark.slow
def test_pylidc_itself_gives_the_same_groups_for_a_selection_of_series(nodules):
    num_annotations = nodules.groupby("series_uid")["num_annotations"].sum()
    unresolved = set(nodules.loc[nodules["is_unresolved"], "series_uid"])
    is_unresolved = num_annotations.index.isin(unresolved)
    # Series with few annotations are fast: the three unresolved ones with the fewest, and every
    # 25th of the others with at most 12.
    unresolved_uids = num_annotations[is_unresolved].sort_values().index[:3]
    resolved_uids = num_annotations[(num_annotations <= 12) & ~is_unresolved].index[::25]
    assert len(resolved_uids) > 20
    assert differing_series([*unresolved_uids, *resolved_uids], nodules) == []
