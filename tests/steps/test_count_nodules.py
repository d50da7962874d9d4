"""count_nodules: each definition counts as described, and reproduces the known counts."""

import numpy as np
import pandas as pd
import pytest
import yaml
from annotation_factory import make_series, make_slices, real_tables
from xml_factory import real_xml

from quorum.core.errors import InputError
from quorum.core.paths import CONFIG
from quorum.core.tables import check_table, read_table
from quorum.core.yaml_files import load_yaml
from quorum.datasets.lidc.funnel import Count, Publication, compare_counts, funnel_table
from quorum.datasets.lidc.nodule_counts import (
    compare_four_reader_nodules,
    count_overlapping_readers,
    luna16_series,
    merge_by_radii,
)
from quorum.steps.count_nodules import count_nodules

PUBLISHED = CONFIG / "published" / "counts.yaml"


def test_luna_keeps_thin_even_series_with_one_slice_at_each_z():
    uids = ("1.1", "1.2", "1.3", "1.4")
    series = make_series(uids)
    slices = make_slices(uids)
    # 1.2 is too thick, 1.3 has two files at one z, and 1.4 has an uneven step.
    series["slice_thickness_mm"] = [2.5, 3.0, 1.0, 1.0]
    series.loc[2, "num_instances"] += 1
    slices.loc[(slices["series_uid"] == "1.4") & (slices["slice_index"] > 9), "z_mm"] += 1.0
    assert luna16_series(series, slices) == {"1.1"}


def ball(row: int, diameter_mm: float, session: int) -> dict[str, object]:
    """An annotation with a ball's volume at a row (0.5 mm per pixel)."""
    annotation = {
        "series_uid": "1.2.3",
        "session": session,
        "volume_mm3": np.pi / 6 * diameter_mm**3,
    }
    for axis, position in (("row", row), ("column", 10), ("z_mm", 0.0)):
        annotation |= {f"min_{axis}": position, f"max_{axis}": position}
    return annotation


def test_marks_closer_than_the_sum_of_their_radii_are_merged():
    marks = pd.DataFrame(
        [
            ball(row=0, diameter_mm=6, session=1),
            ball(row=11, diameter_mm=6, session=2),
            ball(row=24, diameter_mm=6, session=2),
            ball(row=24, diameter_mm=6, session=2),
        ]
    )
    groups = merge_by_radii(marks, make_series())
    # The radii add up to 6 mm. Rows 0 and 11 are 5.5 mm apart, but rows 11 and 24 are 6.5 mm.
    assert sorted(groups["num_marks"]) == [2, 2]
    assert sorted(groups["num_sessions"]) == [1, 2]


def nodules(*groups) -> pd.DataFrame:
    """Return a table of one series' nodules, given the annotations' ids of each."""
    return pd.DataFrame(
        {
            "series_uid": "1.2.3",
            "patient_id": "P",
            "annotation_ids": [list(group) for group in groups],
            "num_annotations": [len(group) for group in groups],
        }
    )


def test_a_mark_that_overlaps_two_nodules_counts_for_both():
    """The mark a overlaps b2, so b2's nodule gains a's reader. It only touches c, with IoU 0."""
    decisions = pd.DataFrame(
        {
            "decision": ["refused_link"] * 2,
            "iou": [0.2, 0.0],
            "annotation_ids": [["a", "b2"], ["a", "c"]],
        }
    )
    sessions = {"a": 1, "b1": 2, "b2": 2, "c": 3}
    num_readers = count_overlapping_readers(
        nodules(["a", "b1"], ["b2"], ["c"]), decisions, sessions
    )
    assert num_readers.tolist() == [2, 2, 1]


def test_nodules_with_four_readers_in_only_one_grouping_are_listed_with_the_reason():
    """Three nodules have four readers in only one of the two groupings, each for its own reason.

    Marks 3 and 4 are by the same reader; 8 and 9 are one reader's pieces; pylidc lacks h, as it
    does marks that aren't rated. The nodule of a to d is the same in both, and so isn't listed.
    """
    by_pylidc = nodules(["1", "2", "3", "4"], ["5", "6", "7", "8", "9"], list("abcd"), list("efg"))
    # Each mark has the same id in the XML as in pylidc. Only the sessions of 1 to 4 matter.
    xml_of = {name: name for names in by_pylidc["annotation_ids"] for name in names}
    by_reader = nodules(["1", "2", "3"], ["4"], ["5", "6", "7", "8+9"], list("abcd"), list("efgh"))
    session_of = dict.fromkeys(xml_of, 1) | {"1": 1, "2": 2, "3": 3, "4": 3}
    table = compare_four_reader_nodules(by_pylidc, by_reader, xml_of, session_of)
    assert table["is_in_pylidc"].tolist() == [True, False, False]
    reasons = table["reason"].tolist()
    assert (
        reasons[0]
        == "its four marks come from 3 readers; by reader, it is 2 nodules, with 1 and 3 readers"
    )
    assert "in 2 pieces" in reasons[1]
    assert "not rated" in reasons[2]


def test_the_count_nearest_to_the_papers_is_marked_and_the_differences_are_shown():
    """The paper has 100 nodules, 40 of them by four readers. Both differences count.

    So "three" (-5 and 0) is nearer than "two" (+1 and +10).
    """

    def count(definition, num, num_by_four):
        """Return a count of `num` nodules: `num_by_four` of four readers, the rest of one."""
        return Count.of_sizes(definition, pd.Series([4] * num_by_four + [1] * (num - num_by_four)))

    alternatives = [count("one", 90, 39), count("two", 101, 50), count("three", 95, 40)]
    compared = compare_counts(alternatives, Publication("A paper", 100, marked_by_all=40))
    table = check_table(funnel_table([("A", compared)]), "funnel", "test")
    assert table["definition"].tolist() == ["A paper", "one", "two", "three"]
    assert table["difference"].tolist()[1:] == [-10, 1, -5]
    assert table["is_nearest"].tolist()[1:] == [False, False, True]
    assert table["note"].tolist()[2] == "of four readers: +10"


def run_count_nodules(folder, published=PUBLISHED, **tables):
    count_nodules(
        series=real_tables()["series"],
        slices=real_tables()["slices"],
        published=published,
        **tables,
        out_funnel=folder / "funnel.csv",
        out_four_readers=folder / "four-readers.csv",
    )


@pytest.mark.slow
def test_lidc_gives_the_known_counts_under_each_definition(real_data, tmp_path):
    names = ("annotations", "contours", "points", "sessions", "files", "matches")
    run_count_nodules(tmp_path, **{name: real_xml(real_data)[name] for name in names})
    funnel = read_table(tmp_path / "funnel.csv", "funnel").set_index(["branch", "definition"])
    num = funnel["num"].to_dict()
    assert num["marks", "nodules with contours, one per mark"] == 6861
    assert num["pylidc", "groups by its clustering"] == 2651
    assert num["readers", "nodules by reader"] == 2660
    assert num["LUNA16", "series that LUNA16 keeps"] == 888
    assert num["LUNA16", "merged by radii, three or more marks"] == 1186
    by_four = funnel["num_by_four"].to_dict()
    assert by_four["pylidc", "groups by its clustering"] == 897
    assert by_four["pylidc", "groups by its rule, distances in mm"] == 896
    assert by_four["readers", "nodules by reader"] == 909
    assert by_four["Reeves", "pylidc's groups of at most four"] == 894
    nearest = funnel[funnel["is_nearest"].eq(True)]["difference"].to_dict()
    assert nearest == {
        ("pylidc", "pylidc's groups"): 0,
        ("Armato", "by reader, marks count where they overlap"): -9,
        ("Reeves", "pylidc's groups of at most four"): 2,
        ("LUNA16", "merged by radii, three or more marks"): 0,
    }
    fours = read_table(tmp_path / "four-readers.csv", "four_readers")
    assert fours["is_in_pylidc"].sum() == 3  # 894 of 897 have four distinct readers
    assert fours["is_in_readers"].sum() == 15
    # These nodules account for the whole difference between the two groupings.
    assert fours["is_in_readers"].sum() - fours["is_in_pylidc"].sum() == (
        by_four["readers", "nodules by reader"] - by_four["pylidc", "groups by its clustering"]
    )


@pytest.mark.slow
def test_without_the_xml_only_the_counts_based_on_pylidc_are_listed(tmp_path):
    real = real_tables()
    run_count_nodules(
        tmp_path, pylidc_annotations=real["annotations"], pylidc_contours=real["contours"]
    )
    funnel = read_table(tmp_path / "funnel.csv", "funnel")
    assert set(funnel["branch"]) == {"pylidc", "Armato", "Reeves", "LUNA16"}
    assert len(read_table(tmp_path / "four-readers.csv", "four_readers")) == 0


def test_published_counts_that_lack_a_publication_are_refused(tmp_path):
    only_armato = {"topic": "counts", "rows": load_yaml(PUBLISHED)["rows"][:1]}
    path = tmp_path / "counts.yaml"
    path.write_text(yaml.safe_dump(only_armato))
    with pytest.raises(InputError, match="starts with pylidc"):
        run_count_nodules(tmp_path, published=path)
