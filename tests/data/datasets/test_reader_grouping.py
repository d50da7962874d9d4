"""Grouping by reader: known shapes, rules that always hold, and the real scans."""

import numpy as np
import pytest
from annotation_factory import (
    LOWEST_Z_MM,
    NUM_SLICES,
    PIXEL_MM,
    SPACING_MM,
    cube_contours,
    make_annotations,
    real_tables,
    write_tables,
)
from hypothesis import given, settings
from hypothesis import strategies as st
from xml_factory import (
    group_by_reader,
    message,
    nodule,
    read,
    real_xml,
    session,
    small_nodule,
    write_folder,
)

from quorum.config.cohort import GroupingConfig
from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.lidc.marks import make_mark, mark_voxels, measure_overlap
from quorum.data.datasets.lidc.reader_grouping import Override, group_readers
from quorum.data.datasets.lidc.reader_nodules import read_overrides
from quorum.images.contours import SliceContour, split_annotation_id
from scripts.filter.group_annotations import group_annotations

SLICES = LOWEST_Z_MM + SPACING_MM * np.arange(NUM_SLICES)


def block(name: str, reader: int, row: int, *, half: int = 5, slice_index: int = 20, num: int = 3):
    """Return a reader's mark: `num` slices of a square of 2 half - 1 pixels around (row, 100)."""
    contours = [
        SliceContour(z, True, np.array(rows), np.array(columns))
        for z, rows, columns in cube_contours(slice_index, row, 100, half, num)
    ]
    return make_mark(name, reader, contours, PIXEL_MM)


def names(groups) -> list:
    """Return the names of each nodule's marks, sorted."""
    return sorted(groups.nodules)


def block_voxels(row: int):
    return mark_voxels(block("a", reader=1, row=row), SLICES)


def test_a_block_has_nine_by_nine_pixels_on_three_slices():
    assert len(block_voxels(row=50)) == 9 * 9 * 3


def test_the_overlap_of_two_blocks_is_as_computed_by_hand():
    """Blocks have 9 rows. If they are 3 rows apart, they share 6, and cover 12 together."""
    far = measure_overlap(block_voxels(row=50), block_voxels(row=80))
    assert far == (0.0, 0.0)
    half = measure_overlap(block_voxels(row=50), block_voxels(row=53))
    assert half.iou == pytest.approx(6 / 12)
    assert half.share_of_first == pytest.approx(6 / 9)


def test_overlapping_marks_of_four_readers_are_one_nodule():
    marks = [block(name, k, 50 + k) for k, name in enumerate("abcd", 1)]
    groups = group_readers(marks, SLICES)
    assert names(groups) == [["a", "b", "c", "d"]]
    assert groups.is_unresolved == [False]
    assert groups.decisions == []


def test_two_nodules_far_apart_stay_two():
    marks = [block("a1", 1, 50), block("b1", 2, 50), block("a2", 1, 90), block("b2", 2, 91)]
    assert names(group_readers(marks, SLICES)) == [["a1", "b1"], ["a2", "b2"]]


def test_marks_are_linked_up_to_a_distance_of_one_slice_spacing():
    # The contours face each other at rows 50 + 5 and row - 5. Slices are 2 mm, or 4 pixels, apart.
    for row, expected in ((64, [["a", "b"]]), (65, [["a"], ["b"]])):
        assert names(group_readers([block("a", 1, 50), block("b", 2, row)], SLICES)) == expected


def test_marks_on_neighbouring_slices_are_linked_and_those_further_apart_are_not():
    for index, expected in ((21, [["a", "b"]]), (22, [["a"], ["b"]])):
        marks = [
            block("a", 1, 50, slice_index=20, num=1),
            block("b", 2, 50, slice_index=index, num=1),
        ]
        assert names(group_readers(marks, SLICES)) == expected


def test_a_small_mark_inside_a_large_one_is_linked():
    marks = [block("a", 1, 60, half=20), block("b", 2, 60, half=3)]
    assert names(group_readers(marks, SLICES)) == [["a", "b"]]


def test_one_readers_two_marks_are_joined_when_the_others_see_one_nodule():
    whole = [block(name, k, 60, half=14) for k, name in enumerate("abc", 1)]
    groups = group_readers([*whole, block("d1", 4, 52), block("d2", 4, 68)], SLICES)
    assert names(groups) == [["a", "b", "c", "d1+d2"]]
    assert [d.decision for d in groups.decisions] == ["joined_pieces"]


def test_fragments_are_not_joined_when_most_others_see_two():
    """Reader a's one large mark overlaps two nodules of b, c and d, whose first is the larger."""
    marks = [block("a", 1, 60, half=14)]
    for k, name in enumerate("bcd", 2):
        marks += [block(f"{name}1", k, 52, half=6), block(f"{name}2", k, 68)]
    groups = group_readers(marks, SLICES)
    assert names(groups) == [["a", "b1", "c1", "d1"], ["b2", "c2", "d2"]]
    refused = [d for d in groups.decisions if d.decision == "refused_link"]
    assert {tuple(d.annotation_ids) for d in refused} == {("a", f"{n}2") for n in "bcd"}
    assert not any(d.is_open for d in refused), "the large mark overlaps the first nodule more"


def test_an_even_choice_is_left_open_and_an_override_settles_it():
    """Three readers see two nodules, and the fourth's one mark overlaps both equally."""
    marks = [block("a", 1, 60, half=14)]
    for k, name in enumerate("bcd", 2):
        marks += [block(f"{name}1", k, 52), block(f"{name}2", k, 68)]
    groups = group_readers(marks, SLICES)
    assert groups.is_unresolved == [True, True]
    settled = group_readers(
        marks, SLICES, [Override("apart", ["a", "b1"]), Override("together", ["a", "b2"])]
    )
    assert names(settled) == [["a", "b2", "c2", "d2"], ["b1", "c1", "d1"]]
    assert "override" in [d.decision for d in settled.decisions]


def test_one_reader_twice_on_the_same_spot_keeps_the_larger():
    marks = [block("a", 1, 50), block("b1", 2, 50, half=6), block("b2", 2, 51, half=5)]
    groups = group_readers(marks, SLICES)
    assert names(groups) == [["a", "b1"]]
    assert groups.decisions[0].decision == "drawn_twice"
    assert groups.decisions[0].annotation_ids == ["b1", "b2"]


def test_overrides_join_what_nothing_links():
    marks = [block("a", 1, 30), block("b", 2, 90)]
    assert names(group_readers(marks, SLICES, [Override("together", ["a", "b"])])) == [["a", "b"]]
    fragments = [block("a1", 1, 30), block("a2", 1, 90), block("b", 2, 30)]
    groups = group_readers(fragments, SLICES, [Override("together", ["a1", "a2", "b"])])
    assert names(groups) == [["a1+a2", "b"]]


def test_contradicting_overrides_are_refused():
    marks = [block("a", 1, 50), block("b", 2, 50), block("c", 3, 50)]
    rules = [
        Override("together", ["a", "b"]),
        Override("together", ["b", "c"]),
        Override("apart", ["a", "c"]),
    ]
    with pytest.raises(InputError, match="contradicts another line"):
        group_readers(marks, SLICES, rules)


def test_no_marks_give_no_nodules():
    assert group_readers([], SLICES).nodules == []


MARKS = st.lists(
    st.tuples(st.integers(1, 4), st.integers(20, 90), st.integers(2, 12), st.integers(18, 22)),
    min_size=1,
    max_size=10,
)


def blocks(shapes) -> list:
    """Return marks named m00, m01 and so on, given (reader, row, half, slice_index) of each."""
    return [
        block(f"m{k:02d}", reader, row, half=half, slice_index=index)
        for k, (reader, row, half, index) in enumerate(shapes)
    ]


def assert_no_mark_is_lost(groups, marks):
    """Check that each mark is in exactly one nodule, or was excluded as drawn twice."""
    fragments = [
        fragment
        for nodule in groups.nodules
        for name in nodule
        for fragment in split_annotation_id(name)
    ]
    twice = [d.annotation_ids[1] for d in groups.decisions if d.decision == "drawn_twice"]
    assert sorted(fragments + twice) == sorted(mark.annotation_id for mark in marks)


def assert_each_reader_once_and_in_order(groups, marks):
    """Check this of every nodule, and that only fragments by the same reader were joined."""
    session_of = {mark.annotation_id: mark.session for mark in marks}
    for nodule_names in groups.nodules:
        readers = [session_of[split_annotation_id(name)[0]] for name in nodule_names]
        assert len(set(readers)) == len(readers)
        assert readers == sorted(readers)
        for name in nodule_names:
            assert len({session_of[fragment] for fragment in split_annotation_id(name)}) == 1


@settings(deadline=None, max_examples=80)
@given(MARKS, st.randoms(use_true_random=False))
def test_no_mark_is_lost_no_reader_twice_and_order_changes_nothing(shapes, random):
    marks = blocks(shapes)
    groups = group_readers(marks, SLICES)
    assert_no_mark_is_lost(groups, marks)
    assert_each_reader_once_and_in_order(groups, marks)
    shuffled = list(marks)
    random.shuffle(shuffled)
    assert names(group_readers(shuffled, SLICES)) == names(groups)


def write_overrides(folder, line: str):
    """Write a table `overrides` with one line of CSV, and return its path."""
    path = folder / "overrides.csv"
    path.write_text(f"action,annotation_ids,reason,author,date\n{line}\n")
    return path


def test_overrides_are_read_from_an_optional_table(tmp_path):
    path = write_overrides(tmp_path, "together,a b,both show it,A. Reader,2024-01-01")
    assert read_overrides(path, ["a", "b"]) == [Override("together", ["a", "b"])]
    assert read_overrides(None, []) == []


def test_a_faulty_override_is_refused_with_its_fault(tmp_path):
    for line, complaint in (
        ("merge,a b,why,who,2024-01-01", "merge"),
        ("together,a,why,who,2024-01-01", "two or more"),
        ("together,a z,why,who,2024-01-01", "no annotation z"),
        ("together,a b,,who,2024-01-01", "reason"),
    ):
        with pytest.raises(InputError, match=complaint):
            read_overrides(write_overrides(tmp_path, line), ["a", "b"])


def group_xml(folder, text: str):
    """Read one XML file and group it by reader; return the table `nodules`."""
    read(folder, write_folder(folder / "xml", {"1.xml": text}))
    group_by_reader(folder, folder / "series.csv", folder / "slices.parquet")
    return read_table(folder / "nodules.csv", "nodules")


def test_a_readers_status_tells_a_contour_from_a_point_and_from_no_mark(tmp_path):
    """A reader has a contour (status 1), a point on the nodule (3), or no mark on it (2).

    The third reader's point is far away, and the fourth marked nothing.
    """
    text = message(
        [
            session([nodule("a", cube_contours(slice_index=20, row=100, column=150, half=4))]),
            session([small_nodule("p", z_mm=-60.0, row=101, column=151)]),  # on slice 20
            session([small_nodule("q", z_mm=-60.0, row=300, column=300)]),
            session(),
        ]
    )
    nodules = group_xml(tmp_path, text)
    assert nodules["reader_sessions"].tolist() == [[1, 2, 3, 4]]
    assert nodules["reader_status"].tolist() == [[1, 3, 2, 2]]
    assert nodules["num_annotations"].tolist() == [1]


def test_readers_of_a_nodule_come_first_in_the_order_of_their_bits(tmp_path):
    contours = cube_contours(slice_index=20, row=100, column=150, half=4)
    text = message([session(), session([nodule("b", contours)]), session([nodule("c", contours)])])
    nodules = group_xml(tmp_path, text)
    # Sessions 2 and 3 drew it (status 1); session 1 didn't mark it (status 2).
    assert nodules["reader_sessions"].tolist() == [[2, 3, 1]]
    assert nodules["reader_status"].tolist() == [[1, 1, 2]]


def test_fragments_become_one_annotation_of_the_nodule(tmp_path):
    """The third reader drew two fragments, the others the whole, with the default ratings, 3."""
    whole = nodule("w", cube_contours(slice_index=20, row=100, column=150, half=14))
    parts = [
        nodule("x", cube_contours(slice_index=20, row=92, column=150, half=5), ratings=(1,) * 9),
        nodule("y", cube_contours(slice_index=20, row=107, column=150, half=6), ratings=(2,) * 9),
    ]
    text = message([session([whole]), session([whole]), session(parts), session()])
    row = group_xml(tmp_path, text).iloc[0]
    assert row["num_annotations"] == 3
    assert row["annotation_ids"][2].count("+") == 1, "the ids of the two fragments are joined by +"
    assert row["subtlety_values"] == [3.0, 3.0, 2.0]  # those of the larger fragment
    annotations = read_table(tmp_path / "annotations.csv", "annotations")
    # A session is one reader's: their fragments add up, and the nodule gets the readers' mean.
    volumes = annotations.groupby("session")["volume_mm3"].sum()
    assert row["volume_mm3"] == pytest.approx(volumes.mean())


def test_grouping_by_reader_refuses_annotations_without_a_reading_session(tmp_path):
    paths = write_tables(tmp_path, make_annotations())
    config = GroupingConfig(method="by_reader")
    with pytest.raises(InputError, match="have no reading session"):
        group_annotations(**paths, out_nodules=tmp_path / "nodules.csv", config=config)


@pytest.fixture(scope="module")
def real(real_data):
    """The paths of the tables made from LIDC-IDRI's real XML."""
    return real_xml(real_data)


@pytest.mark.slow
def test_lidc_idri_gives_the_known_counts_of_nodules_and_decisions(real):
    """The counts were measured on LIDC-IDRI's XML; they guard against unnoticed changes."""
    nodules = read_table(real["nodules"], "nodules")
    counts = nodules["num_annotations"].value_counts().to_dict()
    assert counts == {1: 775, 2: 490, 3: 486, 4: 909}
    unresolved = nodules[nodules["is_unresolved"]]
    assert unresolved["patient_id"].tolist() == ["LIDC-IDRI-0055"] * 2 + ["LIDC-IDRI-0404"] * 2
    decisions = read_table(real["decisions"], "grouping_decisions")
    assert decisions["decision"].value_counts().to_dict() == {
        "refused_link": 39,
        "joined_pieces": 11,
        "drawn_twice": 2,
    }


@pytest.mark.slow
def test_each_real_nodule_lists_its_readers_once_and_those_who_drew_it_first(real):
    nodules = read_table(real["nodules"], "nodules")
    annotations = read_table(real["annotations"], "annotations")
    session_of = dict(zip(annotations["annotation_id"], annotations["session"], strict=True))
    for ids, readers in zip(nodules["annotation_ids"], nodules["reader_sessions"], strict=True):
        sessions = [int(session_of[split_annotation_id(name)[0]]) for name in ids]
        assert len(set(sessions)) == len(sessions)
        assert readers[: len(sessions)] == sessions
    assert nodules["reader_status"].map(len).isin([3, 4]).all(), "scans have 3 or 4 sessions"


@pytest.mark.slow
def test_only_two_of_the_fourteen_scans_that_pylidc_cannot_group_stay_unresolved(real):
    pylidc = read_table(real_tables()["nodules"], "nodules")
    scans = set(pylidc.loc[pylidc["is_unresolved"], "series_uid"])
    assert len(scans) == 14
    ours = read_table(real["nodules"], "nodules")
    ours = ours[ours["series_uid"].isin(scans)]
    assert set(ours["series_uid"]) == scans
    assert (ours["num_annotations"] <= 4).all()
    still_unresolved = ours[ours["is_unresolved"]]
    assert set(still_unresolved["patient_id"]) == {"LIDC-IDRI-0055", "LIDC-IDRI-0404"}
