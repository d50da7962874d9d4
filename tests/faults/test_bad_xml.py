"""Bad XML files and archives: a one-line error, or one counted reason each."""

import io
import os
import tarfile
import zipfile
from pathlib import Path

import pandas as pd
import pytest
import xml_factory
from annotation_factory import SERIES, cube_contours, ring
from xml_factory import message, nodule, roi, session, small_nodule, write_folder, write_zip

from quorum.core.errors import InputError
from quorum.core.tables import read_table

# A nodule's contours on three slices, around z = -60 mm.
BLOCK = cube_contours(slice_index=20, row=100, column=150, half=4)
BETWEEN_SLICES = (-59.0, *ring(row=100, column=150, half=4))  # slices have even z
GOOD = message([session([nodule("a", BLOCK)])])
ENTITY_BOMB = (
    '<?xml version="1.0"?><!DOCTYPE l [<!ENTITY a "aaaaaaaaaa"><!ENTITY b "&a;&a;&a;&a;&a;">]>'
    "<LidcReadMessage>&b;</LidcReadMessage>"
)
EXTERNAL_DTD = '<!DOCTYPE l SYSTEM "file:///etc/passwd"><LidcReadMessage/>'


def assert_refused(tmp_path, files, expected: str):
    """Assert that reading ends in a one-line error that matches `expected`, and writes nothing.

    `files` is the path of an archive or folder, or XML files' contents by name.
    """
    xml = write_folder(tmp_path / "xml", files) if isinstance(files, dict) else files
    with pytest.raises(InputError, match=expected) as caught:
        xml_factory.read(tmp_path / "out", xml)
    assert "\n" not in str(caught.value)
    assert not (tmp_path / "out" / "annotations.csv").exists()


def remarks_of(
    tmp_path, files: dict[str, str | bytes]
) -> tuple[dict[tuple[str, str, bool], int], pd.DataFrame, dict[str, Path]]:
    """Return the remarks' counts by (level, reason, is_used), the annotations, and all paths."""
    paths = xml_factory.read(tmp_path / "out", write_folder(tmp_path / "xml", files))
    remarks = read_table(paths["remarks"], "xml_remarks")
    counts = remarks.groupby(["level", "reason", "is_used"]).size().to_dict()
    return counts, read_table(paths["annotations"], "annotations"), paths


@pytest.mark.parametrize(
    "data",
    [GOOD[: len(GOOD) // 2], GOOD.replace("</roi>", "", 1), "", "no XML at all", b"\x00\xff"],
)
def test_malformed_or_truncated_xml_is_refused(tmp_path, data):
    assert_refused(
        tmp_path, {"1.xml": GOOD, "2.xml": data}, "2.xml can't be read .* well-formed XML"
    )


@pytest.mark.parametrize("data", [ENTITY_BOMB, EXTERNAL_DTD, ENTITY_BOMB.encode("utf-16")])
def test_entities_are_refused_before_anything_is_expanded(tmp_path, data):
    assert_refused(tmp_path, {"1.xml": GOOD, "2.xml": data}, "2.xml .*declares a document type")


def test_xml_that_is_nested_too_deeply_is_refused(tmp_path):
    deep = GOOD.replace("</LidcReadMessage>", "<x>" * 40 + "</x>" * 40 + "</LidcReadMessage>")
    assert_refused(tmp_path, {"1.xml": deep}, "deeper than 16 levels")


def test_a_file_that_is_too_large_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.data.datasets.lidc.xml_files.MAX_FILE_BYTES", 1000)
    assert_refused(tmp_path, {"1.xml": GOOD}, "is too large to be")


def test_a_zip_bomb_is_refused(tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.data.datasets.lidc.xml_files.MAX_FILE_BYTES", 1 << 16)
    archive = write_zip(tmp_path / "a.zip", {"1.xml": b" " * (1 << 20)})
    assert archive.stat().st_size < 1 << 12
    assert_refused(tmp_path, archive, "is too large to be")


def test_too_many_files_are_refused(tmp_path, monkeypatch):
    monkeypatch.setattr("quorum.data.datasets.lidc.xml_files.MAX_FILES", 2)
    assert_refused(tmp_path, {f"{k}.xml": GOOD for k in range(3)}, "is too large to be")


@pytest.mark.parametrize(
    "name", ["../evil.xml", "a/../../evil.xml", "/etc/evil.xml", "C:/evil.xml"]
)
def test_a_zip_member_whose_path_leaves_the_archive_is_refused(tmp_path, name):
    archive = tmp_path / "a.zip"
    with zipfile.ZipFile(archive, "w") as opened:
        opened.writestr(name, GOOD)
    assert_refused(tmp_path, archive, "whose path leads out of the archive")
    assert not list(tmp_path.rglob("evil.xml"))


def test_a_tar_member_whose_path_leaves_the_archive_is_refused(tmp_path):
    with tarfile.open(tmp_path / "a.tar", "w") as opened:
        entry = tarfile.TarInfo("../evil.xml")
        entry.size = len(GOOD)
        opened.addfile(entry, io.BytesIO(GOOD.encode()))
    assert_refused(tmp_path, tmp_path / "a.tar", "whose path leads out of the archive")


def test_a_tar_with_a_symbolic_link_is_refused(tmp_path):
    with tarfile.open(tmp_path / "a.tar", "w") as opened:
        entry = tarfile.TarInfo("1.xml")
        entry.type = tarfile.SYMTYPE
        entry.linkname = "/etc/passwd"
        opened.addfile(entry)
    assert_refused(tmp_path, tmp_path / "a.tar", "a link or device")


def test_a_folder_with_a_symbolic_link_out_of_it_is_refused(tmp_path):
    folder = write_folder(tmp_path / "xml", {"1.xml": GOOD})
    (tmp_path / "secret.xml").write_text(GOOD)
    os.symlink(tmp_path / "secret.xml", folder / "2.xml")
    assert_refused(tmp_path, folder, "a link or device")


def test_a_truncated_archive_is_refused(tmp_path):
    whole = xml_factory.write_tar(tmp_path / "a.tar.gz", {"1.xml": GOOD * 50}).read_bytes()
    (tmp_path / "b.tar.gz").write_bytes(whole[: len(whole) // 2])
    assert_refused(tmp_path, tmp_path / "b.tar.gz", "expected a folder, zip or tar")


def test_a_file_that_is_no_archive_or_is_missing_is_refused(tmp_path):
    (tmp_path / "a.bin").write_bytes(b"hello")
    assert_refused(tmp_path, tmp_path / "a.bin", "expected a folder, zip or tar")
    assert_refused(tmp_path, tmp_path / "nothing.zip", "expected a folder, zip or tar")


def test_two_files_with_different_readings_of_one_series_are_refused(tmp_path):
    files = {"1.xml": GOOD, "2.xml": message([session()], uid="1.9.9")}
    assert_refused(tmp_path, files, "different readings")


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (message([session()], series_uid=None, uid="1"), "no_series_uid"),
        (message([session()], namespace="http://example.org"), "unknown_namespace"),
        (message([session()], namespace=""), "unknown_namespace"),
        (message([session()], root="Report"), "unknown_root"),
        (message([session()], series_uid="9.8.7"), "series_not_listed"),
    ],
)
def test_a_file_that_is_not_used_is_counted(tmp_path, text, reason):
    counts, annotations, _ = remarks_of(tmp_path, {"1.xml": GOOD, "2.xml": text})
    assert counts == {("file", reason, False): 1}
    assert len(annotations) == 1


def reading(*marks) -> dict[str, str]:
    """Return {name: content} of an XML file in which one reader made these marks."""
    return {"1.xml": message([session(marks)])}


def ratings_with(**changes) -> tuple[object, ...]:
    """Return a nodule's ratings in the XML's order: 3, except for those that are given by tag."""
    return tuple(changes.get(tag, 3) for tag in xml_factory.RATING_TAGS)


@pytest.mark.parametrize("value", ["many", "", "3.5"])
def test_a_rating_that_is_no_integer_is_counted_and_left_empty(tmp_path, value):
    ratings = ratings_with(margin=value)
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", BLOCK, ratings)))
    assert counts == {("rating", "rating_is_no_number", False): 1}
    assert annotations["margin"].isna().all()
    assert annotations["texture"].tolist() == [3]  # the other ratings are kept


def test_a_rating_out_of_range_is_kept_and_flagged(tmp_path):
    ratings = ratings_with(internalStructure=5)  # the scale ends at 4, but annotation 3761 has 5
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", BLOCK, ratings)))
    assert counts == {("rating", "rating_out_of_range", True): 1}
    assert annotations["internal_structure"].tolist() == [5]
    assert annotations["has_rating_out_of_range"].tolist() == [True]


def test_a_contour_of_one_point_is_dropped_and_one_of_two_points_is_kept(tmp_path):
    top_z_mm, _, _ = BLOCK[-1]
    one_point = roi(top_z_mm + 2.0, rows=[100], columns=[150])
    two_points = roi(top_z_mm + 4.0, rows=[100, 101], columns=[150, 150])
    contours = [*BLOCK, one_point, two_points]
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", contours)))
    assert counts == {
        ("contour", "contour_of_one_point", False): 1,
        ("contour", "contour_of_two_points", True): 1,
    }
    assert annotations["num_contours"].tolist() == [len(BLOCK) + 1]
    assert annotations["has_empty_contour"].tolist() == [True]


def test_a_single_point_with_ratings_is_a_small_nodule(tmp_path):
    point = roi(z_mm=-60.0, rows=[5], columns=[6])
    zeros = (0,) * len(xml_factory.RATING_TAGS)
    marks = reading(nodule("a", BLOCK), nodule("b", [point], ratings=zeros))
    counts, annotations, paths = remarks_of(tmp_path, marks)
    assert counts == {("rating", "ratings_of_one_point", False): 1}
    assert len(annotations) == 1
    points = read_table(paths["points"], "points")
    assert points[["kind", "row", "column"]].to_numpy().tolist() == [["small_nodule", 5, 6]]


def test_a_contour_that_crosses_itself_is_kept_and_counted(tmp_path):
    contours = [roi(z_mm=-60.0, rows=[100, 110, 100, 110], columns=[100, 110, 110, 100])]
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", contours)))
    assert counts == {("contour", "contour_crosses_itself", True): 1}
    assert annotations["volume_mm3"].tolist()[0] > 0


def test_a_duplicate_mark_is_counted_and_dropped(tmp_path):
    marks = reading(
        nodule("a", BLOCK),
        nodule("b", BLOCK),
        small_nodule("c", z_mm=-60.0, row=5, column=6),
        small_nodule("d", z_mm=-60.0, row=5, column=6),
    )
    counts, annotations, paths = remarks_of(tmp_path, marks)
    assert counts == {("mark", "same_mark_twice", False): 2}
    assert annotations["mark_id"].tolist() == ["a"]
    assert len(read_table(paths["points"], "points")) == 1


def test_a_contour_between_two_slices_is_counted_and_dropped(tmp_path):
    contours = [*BLOCK, BETWEEN_SLICES]
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", contours)))
    assert counts == {("contour", "z_on_no_slice", False): 1}
    assert annotations["num_contours"].tolist() == [len(BLOCK)]


def test_a_nodule_whose_only_contour_is_between_two_slices_is_counted_and_dropped(tmp_path):
    marks = reading(nodule("a", BLOCK), nodule("b", [BETWEEN_SLICES]))
    counts, annotations, _ = remarks_of(tmp_path, marks)
    assert counts[("mark", "no_usable_contour", False)] == 1
    assert annotations["mark_id"].tolist() == ["a"]


@pytest.mark.parametrize(
    ("contour", "reason"),
    [
        (roi("high", [1, 2, 3], [1, 2, 3]), "coordinate_is_no_number"),
        (roi("nan", [1, 2, 3], [1, 2, 3]), "coordinate_is_no_number"),
        (roi(-60.0, [1, "x", 3], [1, 2, 3]), "coordinate_is_no_number"),
        (roi(-60.0, [1, -2, 3], [1, 2, 3]), "point_outside_the_image"),
        (roi(-60.0, [1, 10**9, 3], [1, 2, 3]), "point_outside_the_image"),
        (roi(-60.0, [], []), "no_points"),
        (roi(-60.0, [1] * 5000, [2] * 5000), "too_many_points"),
    ],
)
def test_a_contour_that_cant_be_used_is_counted(tmp_path, contour, reason):
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", [*BLOCK, contour])))
    assert counts == {("contour", reason, False): 1}
    assert annotations["num_contours"].tolist() == [len(BLOCK)]


def test_a_nodule_without_ratings_is_kept_and_counted(tmp_path):
    counts, annotations, _ = remarks_of(tmp_path, reading(nodule("a", BLOCK, ratings=None)))
    assert counts == {("mark", "contours_without_ratings", True): 1}
    assert annotations["malignancy"].isna().all()
    assert annotations["series_uid"].tolist() == [SERIES]
