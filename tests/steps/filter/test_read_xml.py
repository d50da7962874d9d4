"""The original XML becomes tables, regardless of order and archive format."""

import itertools

import numpy as np
import pandas as pd
import pytest
from annotation_factory import SERIES, cube_contours
from hypothesis import given, settings
from hypothesis import strategies as st
from xml_factory import (
    message,
    nodule,
    non_nodule,
    read,
    real_xml,
    session,
    small_nodule,
    write_folder,
    write_tar,
    write_zip,
)

from quorum.core.errors import InputError
from quorum.core.tables import read_table
from quorum.data.datasets.lidc.xml_tables import crosses_itself

BLOCK = cube_contours(slice_index=20, row=100, column=150, half=4)
OTHER = cube_contours(slice_index=10, row=200, column=250, half=5)
READING = message(
    [
        session(
            [
                nodule("a", BLOCK, ratings=(1, 2, 3, 4, 5, 1, 2, 3, 4)),
                non_nodule("n", z_mm=-60.0, row=30, column=40),
            ]
        ),
        session([nodule("b", BLOCK), nodule("c", OTHER)]),
        session([small_nodule("d", z_mm=-60.0, row=100, column=150)]),
        session(),
    ]
)


def read_all(paths) -> dict[str, pd.DataFrame]:
    """Return the step's tables by name, given their paths by name."""
    names = {"sessions": "xml_sessions", "files": "xml_files", "remarks": "xml_remarks"}
    return {name: read_table(path, names.get(name, name)) for name, path in paths.items()}


@pytest.fixture(scope="module")
def reading(tmp_path_factory):
    """The tables that the step makes of `READING`, by name."""
    folder = tmp_path_factory.mktemp("xml")
    return read_all(read(folder / "out", write_folder(folder / "xml", {"1.xml": READING})))


def test_annotations_hold_session_ratings_and_ids(reading):
    annotations = reading["annotations"]
    # In `READING`, a, b and c have contours, and a is rated 1, 2, 3, 4, 5, 1, 2, 3, 4.
    assert annotations["session"].tolist() == [1, 2, 2]
    assert annotations["mark_id"].tolist() == ["a", "b", "c"]
    assert annotations["patient_id"].unique().tolist() == ["PATIENT-0000"]
    first = annotations.iloc[0]
    assert [first["subtlety"], first["internal_structure"], first["calcification"]] == [1, 2, 3]
    assert [first["sphericity"], first["margin"], first["lobulation"]] == [4, 5, 1]
    assert [first["spiculation"], first["texture"], first["malignancy"]] == [2, 3, 4]
    assert annotations["annotation_id"].is_unique
    assert not annotations["annotation_id"].str.contains(r"[ +]").any()


def test_contours_are_rows_and_columns_as_they_stand(reading):
    # An annotation's id contains the number of its session.
    first_session = reading["contours"][reading["contours"]["annotation_id"].str.contains("-s1-")]
    assert first_session["z_mm"].tolist() == [z for z, _, _ in BLOCK]
    for (_, rows, columns), row in zip(BLOCK, first_session.itertuples(), strict=True):
        assert list(row.rows) == list(rows)
        assert list(row.columns) == list(columns)


def test_small_nodules_and_non_nodules_become_points(reading):
    points = reading["points"]
    assert points["kind"].tolist() == ["non_nodule", "small_nodule"]
    assert points[["session", "row", "column"]].to_numpy().tolist() == [[1, 30, 40], [3, 100, 150]]


def test_each_sessions_marks_are_counted_by_kind(reading):
    sessions = reading["sessions"]
    assert sessions["is_blank"].tolist() == [False, False, False, True]
    assert sessions["num_annotations"].tolist() == [1, 2, 0, 0]
    assert sessions["num_small_nodules"].tolist() == [0, 0, 1, 0]
    assert sessions["num_non_nodules"].tolist() == [1, 0, 0, 0]


FILES = {
    "tcia-lidc-xml/157/158.xml": READING,
    "tcia-lidc-xml/185/2.xml": message([session()], "1.2.4", uid="1.9.2"),
    "tcia-lidc-xml/185/3.xml": message([session()], "1.2.4", uid="1.9.1"),
    "tcia-lidc-xml/readme.txt": "hello",
}


def csv_bytes(paths) -> dict[str, bytes]:
    return {name: p.read_bytes() for name, p in paths.items() if p.suffix == ".csv"}


def test_folder_zip_tar_and_any_order_give_the_same_bytes(tmp_path):
    uids = (SERIES, "1.2.4")
    backwards = dict(reversed(FILES.items()))
    sources = [
        write_folder(tmp_path / "folder", FILES),
        write_zip(tmp_path / "a.zip", FILES),
        write_zip(tmp_path / "b.zip", backwards),
        write_tar(tmp_path / "a.tar.gz", FILES),
        write_tar(tmp_path / "b.tar", backwards),
        tmp_path / "folder" / "tcia-lidc-xml",
    ]
    results = [csv_bytes(read(tmp_path / f"out{k}", s, uids)) for k, s in enumerate(sources)]
    assert len(results[0]) == 5, "annotations, points, sessions, files and remarks"
    for other in results[1:]:
        assert other == results[0]


def test_duplicate_files_and_chest_films_are_left_out_with_their_reason(tmp_path):
    # The root element IdriReadMessage marks the reading of a chest film.
    files = FILES | {"tcia-lidc-xml/9.xml": message([], "1.2.3", root="IdriReadMessage")}
    xml = write_folder(tmp_path / "xml", files)
    by_file = read_all(read(tmp_path / "out", xml, (SERIES, "1.2.4")))["files"].set_index("file")
    assert by_file["is_used"].to_dict() == {
        "157/158.xml": True,
        "185/2.xml": False,
        "185/3.xml": True,
        "9.xml": False,
        "readme.txt": False,
    }
    # Of two files with the same sessions, the one with the lower message UID is used.
    assert by_file.loc["185/2.xml", "reason"] == "same_as_another_file"
    assert by_file.loc["185/2.xml", "detail"] == "185/3.xml"
    assert by_file.loc["9.xml", "reason"] == "chest_film"


def test_the_correction_replaces_its_original(tmp_path):
    # The original has annotations; the correction has four blank sessions.
    files = {"157/161.xml": READING, "161-resubmitted-correction.xml": message([session()] * 4)}
    result = read_all(read(tmp_path / "out", write_folder(tmp_path / "xml", files)))
    assert len(result["annotations"]) == 0
    assert result["sessions"]["is_blank"].all()
    reasons = result["files"].set_index("file")["reason"]
    assert reasons["157/161.xml"] == "replaced_by_correction"


def test_a_session_of_another_series_is_left_out_and_named(tmp_path):
    # The same session is in the files of two series. Its marks lie between the slices.
    misfiled = session([non_nodule("x", -31.0, 5, 5), small_nodule("y", -33.0, 6, 6)])
    files = {"1.xml": message([session(), misfiled]), "2.xml": message([misfiled], "1.2.4")}
    result = read_all(
        read(tmp_path / "out", write_folder(tmp_path / "xml", files), (SERIES, "1.2.4"))
    )
    sessions = result["sessions"].set_index(["file", "session"])
    assert not sessions.loc[("1.xml", 2), "is_used"]
    assert "session 1 of 2.xml" in sessions.loc[("1.xml", 2), "detail"]
    assert sessions.loc[("1.xml", 1), "is_used"]


POINTS = st.lists(st.tuples(st.integers(0, 6), st.integers(0, 6)), min_size=3, max_size=7)


def side(p, q, r) -> int:
    """Return on which side of the line pq the point r lies: -1, 0 or 1."""
    return np.sign((q[0] - p[0]) * (r[1] - p[1]) - (q[1] - p[1]) * (r[0] - p[0]))


def any_edges_cross(points) -> bool:
    """Return whether two edges of a closed polygon properly intersect, by trying all pairs."""
    edges = itertools.pairwise([*points, points[0]])
    # The edges ab and cd cross if the ends of each lie on opposite sides of the other.
    return any(
        side(a, b, c) * side(a, b, d) < 0 and side(c, d, a) * side(c, d, b) < 0
        for (a, b), (c, d) in itertools.combinations(edges, 2)
    )


@settings(deadline=None, max_examples=300)
@given(POINTS)
def test_self_crossing_agrees_with_a_check_of_all_pairs_of_edges(points):
    rows, columns = zip(*points, strict=True)
    assert crosses_itself(rows, columns) == any_edges_cross(points)


@settings(deadline=None, max_examples=300)
@given(
    st.lists(st.sampled_from([(1, 0), (0, 1), (1, 1), (1, -1), (-1, 0)]), min_size=3, max_size=12)
)
def test_self_crossing_agrees_with_that_check_for_steps_of_one_pixel(steps):
    """The check is `any_edges_cross`, which tries all pairs of edges."""
    points = [(20, 20)]
    for step in steps:
        points.append((points[-1][0] + step[0], points[-1][1] + step[1]))
    points += points[-2::-1]  # back along the same path: no edge is longer than a step
    rows, columns = zip(*points, strict=True)
    assert crosses_itself(rows, columns) == any_edges_cross(points)


@pytest.fixture(scope="module")
def real(real_data):
    """The paths of the tables made from LIDC-IDRI's real XML."""
    return real_xml(real_data)


@pytest.mark.slow
def test_the_collection_has_its_known_counts(real):
    """The counts were measured on LIDC-IDRI's XML; they guard against unnoticed changes."""
    result = read_all({name: real[name] for name in ("files", "sessions", "points", "annotations")})
    files = result["files"]
    sessions = result["sessions"]
    assert len(files) == 1319
    assert (files["root"] == "LidcReadMessage").sum() == 1036
    assert files["is_used"].sum() == 1018
    assert files.loc[files["is_used"], "series_uid"].nunique() == 1018
    assert files["reason"].value_counts().to_dict() == {
        "chest_film": 283,
        "same_as_another_file": 17,
        "replaced_by_correction": 1,
    }
    assert sessions["is_used"].sum() == 4071
    assert sessions["is_blank"].sum() == 20
    assert sessions.loc[~sessions["is_used"], "file"].tolist() == ["188/011.xml"] * 4
    counts = sessions[sessions["is_used"]].groupby("file").size()
    assert counts[counts != 4].to_dict() == {"189/110.xml": 3}
    assert len(result["annotations"]) == 6861
    assert result["points"]["kind"].value_counts().to_dict() == {
        "non_nodule": 21627,
        "small_nodule": 13226,
    }


@pytest.mark.slow
def test_every_remark_of_the_collection_is_known(real):
    """The counts, by (level, reason, is_used), were measured on LIDC-IDRI's XML."""
    remarks = read_table(real["remarks"], "xml_remarks")
    counts = remarks.groupby(["level", "reason", "is_used"]).size().to_dict()
    assert counts == {
        ("file", "chest_film", False): 283,
        ("file", "replaced_by_correction", False): 1,
        ("file", "same_as_another_file", False): 17,
        ("session", "on_no_slice", False): 4,
        ("mark", "contours_without_ratings", True): 2,
        ("mark", "same_mark_twice", False): 20,
        ("contour", "contour_crosses_itself", True): 59,
        ("contour", "contour_of_one_point", False): 64,
        ("contour", "contour_of_two_points", True): 1,
        ("rating", "rating_out_of_range", True): 1,
        ("rating", "ratings_of_one_point", False): 2,
    }


def test_xml_without_any_of_the_listed_series_is_refused(tmp_path):
    xml = write_folder(tmp_path / "xml", {"1.xml": message([session()], series_uid="9.9")})
    with pytest.raises(InputError, match=r"no reading .* of any of the 1 CT series"):
        read(tmp_path / "out", xml)
