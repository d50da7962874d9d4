"""A label belongs to its own side."""

import math

import pytest
from dicom_factory import write_series
from labelled_folders import ORGAN, SLICE, ct, photo, save

from quorum.cases.settings import FolderSettings, OpenQuestionError, read_settings
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.listing import list_files
from quorum.folders.sides import sides_in


def save_images(root, *paths):
    for number, path in enumerate(paths):
        save(root / path, photo(number))


def images_in(root):
    rows = list_files(FolderQuery(root, read_settings(root))).with_role("image")
    return {row.path: row for row in rows}


def classes_in(root):
    return {path: row.category for path, row in images_in(root).items() if row.category}


def joins_offered(root):
    with pytest.raises(OpenQuestionError) as question:
        images_in(root)
    return [line for line in question.value.answers if "null" not in line]


@pytest.mark.parametrize(
    "text",
    ["OD", "P7_od.png", "Image_01R.jpg", "Right eye", "eyeRight", "righteye", "Rt", "R-CC", "RMLO"],
)
def test_words_for_the_right_side(text):
    assert sides_in([text]) == {text: "right"}


def test_words_that_name_no_side():
    texts = ["R100", "RT_plan", "RCC_001", "bright", "L1", "L/R", "both", "cj7r2x9k1l0a8r", "odd"]
    assert not sides_in(texts)


@pytest.mark.parametrize(
    ("right", "left"),
    [
        ("OD.png", "OS.png"),
        ("x_R.png", "x_L.png"),
        ("right/1.png", "left/1.png"),
        ("RE_1.png", "LE_1.png"),
    ],
)
@pytest.mark.parametrize("cells", [("right", "left"), ("OD", "OS"), ("Rt eye", "Lt eye")])
def test_each_offer_gives_an_image_only_its_own_row(tmp_path, right, left, cells):
    save_images(tmp_path, f"P1/{right}", f"P1/{left}", f"P2/{right}", f"P3/{left}")
    rows = "P1,{0},a\nP1,{1},b\nP2,{1},c\nP3,{1},d".format(*cells)
    (tmp_path / "labels.csv").write_text(f"patient,where,class\n{rows}")
    offers = joins_offered(tmp_path)
    assert offers
    for line in offers:
        (tmp_path / "quorum.yaml").write_text(line)
        assert classes_in(tmp_path) == {f"P1/{right}": "a", f"P1/{left}": "b", f"P3/{left}": "d"}, (
            line
        )


@pytest.mark.parametrize("name", ["OD", "right", "R"])
@pytest.mark.parametrize(
    ("file", "table"),
    [
        ("labels.csv", "patient,eye,diagnosis\nP1,left,a\nP2,OS,b"),
        ("labels.csv", "patient,eye,histology,size\nP1,L,a,1\nP2,L,b,2"),
        ("labels.csv", "patient,eye,diagnosis\nP1,1,a\nP2,2,b"),
        ("labels.csv", "image,eye,class\nP1/{0}.png,left,a\nP2/{0}.png,left,b"),
        ("left_eyes.csv", "patient,diagnosis\nP1,a\nP2,b"),
        ("boxes.csv", "patient,eye,xmin,ymin,xmax,ymax\nP1,L,1,1,9,9\nP2,L,1,1,9,9"),
    ],
)
def test_rows_about_the_side_that_has_no_images_are_refused(tmp_path, name, file, table):
    save_images(tmp_path, f"P1/{name}.png", f"P2/{name}.png")
    (tmp_path / file).write_text(table.format(name))
    with pytest.raises(InputError, match="side"):
        describe_folder(tmp_path)


def test_sides_that_agree_need_no_question(tmp_path):
    save_images(tmp_path, "P1/OD.png", "P2/OS.png", "P3/OS.png")
    rows = "P1,right,L,a\nP2,L,R,b\nP3,both,R,a"
    (tmp_path / "labels.csv").write_text(f"patient,eye,handedness,class\n{rows}")
    assert list(classes_in(tmp_path).values()) == list("aba")


def test_a_table_for_each_side(tmp_path):
    save_images(tmp_path, "P1/OD.png", "P1/OS.png")
    (tmp_path / "left.csv").write_text("patient,class\nP1,ill")
    (tmp_path / "right.csv").write_text("patient,class\nP1,well")
    assert classes_in(tmp_path) == {"P1/OD.png": "well", "P1/OS.png": "ill"}


def test_a_column_for_each_side(tmp_path):
    save_images(tmp_path, "P1/right.png", "P2/left.png")
    (tmp_path / "labels.csv").write_text("patient,glaucoma_OD,glaucoma_OS\nP1,0,1\nP2,1,0")
    right, left = (row.labels for row in images_in(tmp_path).values())
    assert right["glaucoma_od"] == left["glaucoma_os"] == 0
    assert math.isnan(right["glaucoma_os"])
    assert math.isnan(left["glaucoma_od"])


@pytest.mark.parametrize("keyword", ["ImageLaterality", "Laterality"])
def test_dicom_says_the_side(tmp_path, keyword):
    for number, side in enumerate("LR"):
        header = {"SeriesInstanceUID": f"1.2.{number}", "PatientID": f"P{number}", keyword: side}
        write_series(tmp_path / "xy"[number], range(8), ct(number), **header)
    (tmp_path / "labels.csv").write_text("patient,side,class\nP0,left,a\nP1,left,b")
    (tmp_path / "quorum.yaml").write_text(joins_offered(tmp_path)[0])
    assert {path[0]: name for path, name in classes_in(tmp_path).items()} == {"x": "a"}


def test_a_mask_of_the_other_side_is_not_used(tmp_path):
    for number, side in enumerate(["OD", "OS"]):
        save(tmp_path / f"images/P{number}_OD.png", photo(number))
        save(tmp_path / f"masks/P{number}_{side}.png", ORGAN[SLICE])
    settings = FolderSettings(images="images/{case}_*.png", masks="masks/{case}_*.png")
    description = describe_folder(tmp_path, settings)
    assert [(case.name, case.dropped.reason) for case in description.excluded] == [
        ("P1", "other side")
    ]
