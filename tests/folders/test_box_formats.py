"""Boxes are read from Pascal VOC, YOLO, COCO and spreadsheets, without any setting."""

import itertools
import json
import re

import numpy as np
import pytest
from dicom_factory import ct_dataset, write_series, write_volume
from image_folders import make_seg
from labelled_folders import LESION, SLICE, ct, describe, follow_advice, made, photo, save, sizes_of
from PIL import Image, ImageOps

from quorum.cases.reading import read_masks
from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.description import describe_folder
from quorum.folders.file_table import to_csv
from quorum.folders.model_objects import find_boxes
from quorum.folders.summary import final_rows, summarize, to_yaml

# In images of 40 x 36 pixels: the class, xmin, ymin, xmax and ymax.
CYST, MASS = ("cyst", 4, 9, 20, 18), ("mass", 10, 0, 30, 27)
TRUTH = {"a": [CYST, MASS], "b": [MASS], "c": []}
ROTATED_VOC = """<annotation><object><name>mass</name>
<bndbox><xmin>10</xmin><ymin>0</ymin><xmax>30</xmax><ymax>27</ymax></bndbox>
<attributes><attribute><name>rotation</name><value>30.0</value></attribute></attributes>
</object></annotation>"""


def write(path, *lines):
    made(path).write_text("".join(f"{line}\n" for line in lines))


def save_images(folder, names="abc"):
    for name in names:
        save(folder / f"{name}.png", photo(ord(name)))


def write_voc(path, boxes, size=(40, 36)):
    corners = "<xmin>{}</xmin><ymin>{}</ymin><xmax>{}</xmax><ymax>{}</ymax>"
    item = f"<object><name>{{}}</name><bndbox>{corners}</bndbox></object>"
    header = "<size><width>{}</width><height>{}</height></size>".format(*size)
    write(path, "<annotation>", header, *(item.format(*box) for box in boxes), "</annotation>")


def as_voc(root, truth=TRUTH):
    for name, boxes in truth.items():
        write_voc(root / f"Annotations/{name}.xml", boxes)


def as_yolo(root, truth=TRUTH):
    write(root / "data.yaml", "names: {0: mass, 1: cyst}")
    for name, boxes in truth.items():
        rows = [
            (int(kind == "cyst"), (x0 + x1) / 80, (y0 + y1) / 72, (x1 - x0) / 40, (y1 - y0) / 36)
            for kind, x0, y0, x1, y1 in boxes
        ]
        write(root / f"labels/{name}.txt", *(" ".join(map(str, row)) for row in rows))


def as_coco(root, truth=TRUTH):
    annotations = [
        {"image_id": name, "category_id": kind, "bbox": [x0, y0, x1 - x0, y1 - y0]}
        for name, boxes in truth.items()
        for kind, x0, y0, x1, y1 in boxes
    ]
    rejected = {"image_id": "c", "category_id": "mass", "bbox": [1, 1, 5, 5], "is_dropped": True}
    content = {
        "categories": [{"id": name, "name": name} for name in ("mass", "cyst")],
        "images": [{"id": name, "file_name": f"{name}.png"} for name in truth],
        "annotations": [*annotations, rejected],
    }
    write(root / "coco.json", json.dumps(content))


def as_csv(root, truth=TRUTH):
    rows = [",".join(map(str, (name, *box))) for name, boxes in truth.items() for box in boxes]
    write(
        root / "boxes.csv", "image_id,class_name,x_min,y_min,x_max,y_max", *rows, "c,No finding,,,,"
    )


def boxes_of(description, reader="reader"):
    """Return each case's boxes as in `TRUTH`, with zmin and zmax after the y in a volume."""
    assert description.legend.object_kind == "boxes"
    boxes = {}
    for case in description.cases:
        masks = read_masks(case, description.root)
        axes = (2, 1) if masks.geometry.shape[0] == 1 else (2, 1, 0)
        if reader in masks.instances:
            boxes[case.name] = [
                (
                    each.structure,
                    *(getattr(each.mask.box[k], end) for end in ("start", "stop") for k in axes),
                )
                for each in masks.instances[reader]
            ]
    return boxes


def summary(description):
    return "\n".join(summarize(description))


@pytest.mark.parametrize("write_boxes", [as_voc, as_yolo, as_coco, as_csv])
def test_each_format_gives_the_same_boxes_also_from_what_inspect_writes(tmp_path, write_boxes):
    save_images(tmp_path / "images")
    write_boxes(tmp_path)
    description = describe(tmp_path)
    assert boxes_of(description) == TRUTH
    assert description.legend.lesions == ("cyst", "mass")
    assert not any(case.category for case in description.cases)
    assert "warning" not in summary(description)
    (tmp_path / "quorum.yaml").write_text(to_yaml(description))
    (tmp_path / "files.csv").write_text(to_csv(final_rows(description)))
    assert boxes_of(describe(tmp_path)) == TRUTH


@pytest.mark.parametrize("write_boxes", [as_yolo, as_csv])
def test_an_image_without_a_file_or_row_is_only_negative_if_the_user_says_so(tmp_path, write_boxes):
    save_images(tmp_path / "images", "abcd")
    save_images(tmp_path / "images/test", "e")
    write_boxes(tmp_path)
    description = describe_folder(tmp_path)
    assert [case.name for case in description.excluded] == ["d"]
    assert "missing: absent" in summary(description)
    assert boxes_of(describe(tmp_path, missing="absent")) == TRUTH | {"d": []}


@pytest.mark.parametrize(
    "files",
    [
        {"ImageSets/Main/test.txt": "b", "ImageSets/Segmentation/test.txt": "a"},
        {"test.txt": "data/images/holdout/b.png"},
        {"ImageSets/Main/Test.txt": "b"},
        {"data.yaml": "{test: ../images/holdout,\nnames: [mass, cyst]}"},
        {"data.yaml": "{train: /colab/images/val, test: /colab/images/holdout,\nnames: [m, c]}"},
        {"data.yaml": "{test: held.txt,\nnames: [m, c]}", "held.txt": "./images/holdout/b.png"},
    ],
)
def test_a_published_test_set_is_kept(tmp_path, files):
    save_images(tmp_path / "images/val", "ac")
    save_images(tmp_path / "images/holdout", "b")
    as_yolo(tmp_path)
    for path, text in files.items():
        write(tmp_path / path, text)
    parts = {case.name: case.published_part for case in describe(tmp_path).cases}
    assert parts == {"a": "train", "b": "test", "c": "train"}


def test_a_test_set_that_is_declared_but_absent_takes_no_images(tmp_path):
    save_images(tmp_path / "train/images")
    as_yolo(tmp_path)
    write(tmp_path / "data.yaml", "train: ../train/images", "test: ../test/images", "names: [m, c]")
    assert {case.published_part for case in describe(tmp_path).cases} == {"train"}


def test_roboflows_augmented_copies_of_an_image_are_one_patient(tmp_path):
    for number, source in enumerate("aab"):
        name = f"{source}_jpg.rf.{number:032x}"
        save(tmp_path / f"images/{name}.png", photo(number))
        write(tmp_path / f"labels/{name}.txt", "0 0.5 0.5 0.5 0.5")
    assert [case.patient for case in describe(tmp_path).cases] == ["a_jpg", "a_jpg", "b_jpg"]


def test_a_second_format_adds_the_images_that_the_first_lacks(tmp_path):
    save_images(tmp_path / "images")
    as_yolo(tmp_path)
    as_voc(tmp_path)
    (tmp_path / "Annotations/a.xml").unlink()
    (tmp_path / "labels/b.txt").unlink()
    description = describe(tmp_path, missing="absent")
    assert boxes_of(description) == TRUTH
    assert "1 in a second format" in summary(description)


def test_a_table_of_predictions_does_not_label_the_images_that_yolo_lacks(tmp_path):
    save_images(tmp_path / "images", "abcd")
    as_yolo(tmp_path)
    write(tmp_path / "submission.csv", "image,xmin,ymin,xmax,ymax", "d.png,4,9,20,18")
    assert boxes_of(describe_folder(tmp_path)) == TRUTH


def test_labelmes_export_to_voc_has_visualisations_beside_its_images(tmp_path):
    save_images(tmp_path / "JPEGImages")
    save_images(tmp_path / "AnnotationsVisualization")
    as_voc(tmp_path)
    assert boxes_of(describe(tmp_path, missing="absent")) == TRUTH


def test_files_that_name_yolos_classes_differently_are_refused(tmp_path):
    save_images(tmp_path / "images")
    as_yolo(tmp_path)
    write(tmp_path / "classes.txt", "mass", "cyst", "stone")
    assert boxes_of(describe(tmp_path)) == TRUTH
    write(tmp_path / "coco128.yaml", "names: [person, bicycle]")
    with pytest.raises(InputError, match="class 0 is person in one and mass"):
        describe(tmp_path)


def test_a_table_may_have_any_column_of_classes_and_zeros_for_a_negative(tmp_path):
    save_images(tmp_path)
    rows = [",".join(map(str, (name, *box))) for name, boxes in TRUTH.items() for box in boxes]
    write(tmp_path / "boxes.csv", "image,Befund,xmin,ymin,xmax,ymax", *rows, "c,,0,0,0,0")
    assert boxes_of(describe(tmp_path, class_column="Befund")) == TRUTH
    with pytest.raises(InputError, match="befund"):
        describe(tmp_path, class_column="Befnud")


def test_a_box_that_cvat_rotated_is_not_taken_for_an_upright_one(tmp_path):
    save_images(tmp_path / "images")
    as_coco(tmp_path)
    content = json.loads((tmp_path / "coco.json").read_text())
    for annotation, rotation in zip(content["annotations"], [0.0, 0.0, 30.0], strict=False):
        annotation["attributes"] = {"rotation": rotation}
    write(tmp_path / "coco.json", json.dumps(content))
    assert [case.name for case in describe_folder(tmp_path).excluded] == ["b"]


def test_a_coco_file_that_was_split_into_parts_is_no_second_reader(tmp_path):
    save_images(tmp_path / "images")
    as_coco(tmp_path)
    content = json.loads((tmp_path / "coco.json").read_text())
    for part, images in {"train": content["images"][1:], "test": content["images"][:1]}.items():
        write(tmp_path / f"{part}.json", json.dumps(content | {"images": images}))
    description = describe(tmp_path)
    assert boxes_of(description) == TRUTH
    assert [case.published_part for case in description.cases] == ["test", "train", "train"]
    content["annotations"][0]["bbox"][0] += 1
    write(tmp_path / "coco.json", json.dumps(content))
    assert len(describe(tmp_path).readers) == 2


def test_yolo_files_beside_their_images_have_their_own_folders_classes(tmp_path):
    for folder, classes in {"a": ("cyst", "mass"), "b": ("mass", "cyst")}.items():
        save_images(tmp_path / folder, folder)
        write(tmp_path / folder / "classes.txt", *classes)
        write(tmp_path / folder / f"{folder}.txt", "0 0.5 0.5 0.5 0.5")
    assert [boxes[0][0] for boxes in boxes_of(describe(tmp_path)).values()] == ["cyst", "mass"]


def test_yolos_parts_may_have_images_of_the_same_name(tmp_path):
    for number, part in enumerate(["train", "val"]):
        save(tmp_path / f"images/{part}/1.png", photo(number))
        write(tmp_path / f"labels/{part}/1.txt", f"{number} 0.5 0.5 0.5 0.5")
    classes = [boxes[0][0] for boxes in boxes_of(describe(tmp_path)).values()]
    assert classes == ["class 0", "class 1"]


@pytest.mark.parametrize("run", ["runs/detect/predict", "yolov5/runs/detect/exp2"])
def test_yolos_own_predictions_and_plots_are_not_learned(tmp_path, run):
    save_images(tmp_path / "images")
    as_yolo(tmp_path)
    save_images(tmp_path / run, "az")
    write(tmp_path / run / "labels/a.txt", "0 0.5 0.5 0.2 0.2")
    description = describe(tmp_path)
    assert boxes_of(description) == TRUTH
    assert "2 outside the layout" in summary(description)


def test_a_table_in_a_parts_folder_with_one_box_per_image_and_unpadded_names(tmp_path):
    for number in (1, 2):
        save(tmp_path / f"train/00{number}.png", photo(number))
    rows = ["1,cyst,4,9,20,18", "2,mass,10,0,30,27"]
    write(tmp_path / "train/_annotations.csv", "filename,class,xmin,ymin,xmax,ymax", *rows)
    follow_advice(tmp_path, "_annotations.csv")
    assert boxes_of(describe(tmp_path)) == {"001": [CYST], "002": [MASS]}


def test_faulty_boxes_are_counted_and_named(tmp_path):
    save_images(tmp_path, "ab")
    faulty = [("cyst", 5, 5, 5, 9), ("cyst", 9, 9, 5, 5), ("cyst", 50, 0, 60, 9), CYST]
    write_voc(tmp_path / "a.xml", [CYST, *faulty])
    write_voc(tmp_path / "b.xml", [("mass", 30, 30, 50, 50)])
    description = describe(tmp_path)
    assert boxes_of(description) == {"a": [CYST], "b": [("mass", 30, 30, 40, 36)]}
    for text in ("an area: 2, such as in a", "boxes outside their image: 1", "duplicate boxes: 1"):
        assert text in summary(description)
    assert "partly outside their image: 1, such as in b" in summary(description)


@pytest.mark.parametrize(
    ("write_boxes", "path", "text"),
    [
        (as_yolo, "labels/b.txt", "0 0.5 0.5 0.1 0.1 0.9"),
        (as_yolo, "labels/b.txt", "7 0.5 0.5 0.1 0.1"),
        (as_yolo, "labels/b.txt", "0 0.5 nan 0.1 0.1"),
        (as_yolo, "labels/b.txt", "0 20 20 8 8"),
        (as_voc, "Annotations/b.xml", '<!DOCTYPE a [<!ENTITY b "c">]><annotation>&b;</annotation>'),
        (as_voc, "Annotations/b.xml", "<annotation><object><polygon/></object></annotation>"),
        (as_voc, "Annotations/b.xml", "<annotation><object>"),
        (as_voc, "Annotations/b.xml", ROTATED_VOC),
    ],
)
def test_an_unusable_file_does_not_make_its_image_negative(tmp_path, write_boxes, path, text):
    save_images(tmp_path / "images")
    write_boxes(tmp_path)
    write(tmp_path / path, text)
    description = describe_folder(tmp_path, FolderSettings(missing="absent"))
    assert [case.name for case in description.excluded] == ["b"]


def test_boxes_belong_to_the_upright_image_of_the_size_that_they_state(tmp_path):
    exif = Image.Exif()
    exif[0x0112] = 6
    for name, size in {"a": (36, 40), "b": (40, 36), "c": (72, 80)}.items():
        Image.fromarray(photo(ord(name))).save(tmp_path / f"{name}.jpg", exif=exif)
        write_voc(tmp_path / f"{name}.xml", [CYST], size)
    description = describe_folder(tmp_path)
    assert boxes_of(description) == {"a": [CYST]}
    assert [case.dropped.reason for case in description.excluded] == ["other size"] * 2
    assert "EXIF" in summary(description)


@pytest.mark.parametrize("orientation", range(2, 9))
def test_boxes_without_a_size_need_to_know_whether_their_image_was_rotated(tmp_path, orientation):
    exif = Image.Exif()
    exif[0x0112] = orientation
    stored = np.zeros((32, 48), np.uint8)
    stored[8:16, 8:24] = 255
    Image.fromarray(stored).save(tmp_path / "a.jpg", exif=exif)
    write(tmp_path / "boxes.csv", "case,xmin,ymin,xmax,ymax", "a,8,8,24,16")
    with pytest.raises(InputError, match="`box_frame: upright` or `box_frame: stored`"):
        describe(tmp_path)
    assert boxes_of(describe(tmp_path, box_frame="upright")) == {"a": [("roi", 8, 8, 24, 16)]}
    with Image.open(tmp_path / "a.jpg") as image:
        bright = ImageOps.exif_transpose(image).point(lambda value: value > 128).getbbox()
    assert boxes_of(describe(tmp_path, box_frame="stored")) == {"a": [("roi", *bright)]}


@pytest.mark.parametrize(
    ("columns", "cells", "answer"),
    [
        ("x0,y0,x1,y1", "4,9,20,18", None),
        ("x1,y1,x2,y2", "0.1,0.25,0.5,0.5", None),
        ("left,top,width,height", "4,9,16,9", None),
        ("x_center,y_center,w,h", "0.3,0.375,0.4,0.25", None),
        ("width,height,xmin,ymin,xmax,ymax", "40,36,4,9,20,18", None),
        ("width,height,x,y,w,h", "40,36,4,9,16,9", 0),
        ("width,height,left,top,box_width,box_height", "40,36,4,9,16,9", None),
        ("xmin,ymin,xmax,ymax,width,height", "4,9,20,18,16,9", None),
        ("width,height,x1,y1,x2,y2", "80,72,0.1,0.25,0.5,0.5", None),
        ("x,y,width,height", "4,9,16,9", 0),
        ("x,y,width,height", "0.3,0.375,0.4,0.25", 1),
        ("xmin,ymin,xmax,ymax", "10.1,25,50,50", 1),
    ],
)
def test_a_tables_coordinates_are_clear_or_asked_for(tmp_path, columns, cells, answer):
    save_images(tmp_path, "a")
    write(tmp_path / "boxes.csv", f"filename,{columns}", f"a.png,{cells}")
    if answer is not None:
        follow_advice(tmp_path, "boxes.csv", answer)
    assert boxes_of(describe(tmp_path)) == {"a": [("roi", *CYST[1:])]}


@pytest.mark.parametrize(
    ("cells", "answer"),
    [
        ("4,9,2,20,18,5", None),
        ("-8.25,4.25,13,-0.25,8.75,19", "lps_mm"),
        ("0.25,-8.75,13,8.25,-4.25,19", "ras_mm"),
    ],
)
def test_boxes_in_volumes(tmp_path, cells, answer):
    write_volume(tmp_path / "a.nii.gz", ct(0), spacing_xyz=(0.5, 0.5, 2), origin=(-10, 0, 10))
    write(tmp_path / "boxes.csv", "case,xmin,ymin,zmin,xmax,ymax,zmax", f"a,{cells}")
    if answer:
        follow_advice(tmp_path, f"box_units: {answer}")
    assert boxes_of(describe(tmp_path)) == {"a": [("roi", 4, 9, 2, 20, 18, 5)]}


@pytest.mark.parametrize(
    ("cells", "units"), [("4,9,2,20,18,5", "voxels"), ("-9,1.75,-8.75,-3,9.75,-4.25", "lps_mm")]
)
def test_boxes_in_a_sagittal_volume_with_reversed_axes(tmp_path, cells, units):
    direction = [[0, 0, -1], [1, 0, 0], [0, -1, 0]]
    write_volume(tmp_path / "a.nii.gz", ct(0), spacing_xyz=(0.5, 0.5, 2), direction=direction)
    write(tmp_path / "boxes.csv", "case,xmin,ymin,zmin,xmax,ymax,zmax", f"a,{cells}")
    assert boxes_of(describe(tmp_path, box_units=units)) == {"a": [("roi", 4, 9, 2, 20, 18, 5)]}


def test_a_table_names_dicom_series_by_their_folders(tmp_path):
    write_series(tmp_path / "a/ct", range(8))
    write(tmp_path / "boxes.csv", "case,xmin,ymin,zmin,xmax,ymax,zmax", "a,4,9,2,20,18,5")
    assert boxes_of(describe(tmp_path)) == {"a_ct": [("roi", 4, 9, 2, 20, 18, 5)]}


def test_a_table_names_images_whose_channels_are_in_several_files(tmp_path):
    for channel in ("t1", "t2"):
        save_images(tmp_path / channel)
    as_csv(tmp_path)
    description = describe(tmp_path, images="{channel}/{case}.png")
    assert (boxes_of(description), len(description.channels)) == (TRUTH, 2)


def test_several_readers_of_dicom_radiographs(tmp_path):
    for number in (1, 2):
        uid = f"1.2.{number}"
        image = ct_dataset(number, 0, Modality="DX", PatientID=f"P{number}", SeriesInstanceUID=uid)
        image.save_as(made(tmp_path / f"train/{uid}.dicom"))
    header = "image_id,class_name,class_id,rad_id,x_min,y_min,x_max,y_max"
    rows = ["1.2.1,cyst,0,R1,4,9,20,18", "1.2.1,No finding,14,R2,,,,", "1.2.2,mass,1,R2,10,0,30,27"]
    write(tmp_path / "train.csv", header, *rows)
    follow_advice(tmp_path, "train.csv")
    description = describe(tmp_path)
    assert boxes_of(description, "R1") == {"1.2.1": [CYST]}
    assert boxes_of(description, "R2") == {"1.2.1": [], "1.2.2": [MASS]}
    assert [case.patient for case in description.cases] == ["P1", "P2"]


@pytest.mark.parametrize("patterns", [{}, {"images": "{case}.png", "masks": "{reader}/{case}.xml"}])
def test_a_folder_per_reader(tmp_path, patterns):
    save_images(tmp_path, "a")
    write_voc(tmp_path / "ann/a.xml", [CYST, MASS])
    write_voc(tmp_path / "bob/a.xml", [MASS])
    assert boxes_of(describe(tmp_path, **patterns), "bob") == {"a": [MASS]}


def test_a_table_of_boxes_names_patients_and_parts(tmp_path):
    save_images(tmp_path)
    rows = ["1,a,p1,train", "2,a,p1,train", "1,b,p1,train", "1,c,p2,test"]
    header = "id,image,patient_id,split,xmin,ymin,xmax,ymax"
    write(tmp_path / "boxes.csv", header, *(f"{row},1,1,9,{k + 5}" for k, row in enumerate(rows)))
    cases = [(case.patient, case.published_part) for case in describe(tmp_path).cases]
    assert cases == [("p1", "train"), ("p1", "train"), ("p2", "test")]


def with_masks(root):
    save_images(root / "images")
    for name in TRUTH:
        save(root / f"masks/{name}.png", LESION[SLICE])
    as_voc(root)


def with_class_folders(root):
    for folder, names in {"benign": "ac", "malignant": "bd"}.items():
        save_images(root / folder, names)
    as_csv(root)


def with_a_class_per_row(root):
    save_images(root, "ab")
    rows = ["a.png,cyst,4,9,20,18", "b.png,mass,10,0,30,27"]
    write(root / "labels.csv", "filename,class,xmin,ymin,xmax,ymax", *rows)


def with_a_table_of_classes(root):
    save_images(root, "ab")
    write(root / "labels.csv", "image,class", "a.png,benign", "b.png,malignant")
    as_yolo(root)


def with_nnunets_masks(root):
    for name in TRUTH:
        save(root / f"imagesTr/{name}_0000.png", photo(ord(name)))
        save(root / f"labelsTr/{name}.png", LESION[SLICE])
    as_csv(root)


def with_rectangular_outlines(root):
    save_images(root, "b")
    outline = [[10, 0, 30, 0, 30, 27, 10, 27]]
    mass = {"image_id": 0, "category_id": 0, "bbox": [10, 0, 20, 27], "segmentation": outline}
    content = {
        "categories": [{"id": 0, "name": "mass"}],
        "images": [{"id": 0, "file_name": "b.png", "width": 40, "height": 36}],
        "annotations": [mass],
    }
    write(root / "coco.json", json.dumps(content))


def with_labelmes_rectangles(root):
    save_images(root, "b")
    mass = {"label": "mass", "shape_type": "rectangle", "points": [[30, 0], [10, 27]]}
    content = {"shapes": [mass], "imagePath": "b.png", "imageWidth": 40, "imageHeight": 36}
    write(root / "b.json", json.dumps(content))


@pytest.mark.parametrize(
    "build",
    [
        with_masks,
        with_nnunets_masks,
        with_rectangular_outlines,
        with_labelmes_rectangles,
        with_class_folders,
        with_a_class_per_row,
        with_a_table_of_classes,
    ],
)
def test_masks_and_classes_come_before_boxes(tmp_path, build):
    build(tmp_path)
    description = describe(tmp_path)
    assert description.legend.object_kind is None
    assert "boxes: true" in summary(description)
    assert boxes_of(describe_folder(tmp_path, FolderSettings(boxes=True)))["b"] == [MASS]


def test_labelmes_rectangles_stay_boxes_in_what_inspect_writes(tmp_path):
    with_labelmes_rectangles(tmp_path)
    description = describe(tmp_path, boxes=True)
    (tmp_path / "quorum.yaml").write_text(to_yaml(description))
    (tmp_path / "files.csv").write_text(to_csv(final_rows(description)))
    assert boxes_of(describe(tmp_path)) == {"b": [MASS]}


def test_a_folder_without_boxes_says_so_if_they_are_asked_for(tmp_path):
    save_images(tmp_path)
    with pytest.raises(InputError, match="has no boxes"):
        describe(tmp_path, boxes=True)


def test_boxes_of_other_images_are_named_as_the_fault(tmp_path):
    save_images(tmp_path, "xyz")
    as_csv(tmp_path)
    with pytest.raises(InputError, match=r"boxes\.csv"):
        describe(tmp_path)


@pytest.mark.parametrize("other_id", ["id", "lesion_id", "patient_id"])
def test_numbers_do_not_join_boxes_until_the_key_is_stated(tmp_path, other_id):
    save_images(tmp_path, "123")
    rows = ["1,3,3,0,9,9", "2,1,1,0,9,9", "3,2,2,0,9,9"]
    write(tmp_path / "boxes.csv", f"{other_id},scan_id,xmin,ymin,xmax,ymax", *rows)
    with pytest.raises(InputError, match="scan_id") as error:
        describe(tmp_path)
    write(tmp_path / "quorum.yaml", next(line for line in error.value.answers if "scan_id" in line))
    assert boxes_of(describe(tmp_path)) == {str(x): [("roi", x, 0, 9, 9)] for x in (1, 2, 3)}


@pytest.mark.parametrize("line", ["0 0.5 0.5 0.2 0.2", "0 0.1 0.1 0.5 0.1 0.5 0.5"])
@pytest.mark.parametrize("form", ["{patient}/slice{k}", "{kind}/{patient}/IMG_{n}"])
def test_a_folder_per_patient(tmp_path, form, line):
    patients = ["P001", "P001", "P002", "P002"]
    for n, patient in enumerate(patients):
        values = {"patient": patient, "k": n % 2, "n": n}
        save(tmp_path / f"{form}.png".format(kind="images", **values), photo(n))
        write(tmp_path / f"{form}.txt".format(kind="labels", **values), line)
    assert [case.patient for case in describe(tmp_path).cases] == patients


@pytest.mark.parametrize("line", ["0 0.5 0.5 0.2 0.2", "0 0.1 0.1 0.5 0.1 0.5 0.5"])
def test_folders_that_may_be_patients_get_advice_that_works(tmp_path, line):
    patients = sorted(["ann", "bob", "eve", "ida", "joe", "max"] * 2)
    for n, patient in enumerate(patients):
        stem = f"{patient}/{'ab'[n % 2]}"
        save(tmp_path / f"{stem}.png", photo(n))
        write(tmp_path / f"{stem}.txt", line)
    follow_advice(tmp_path, "they are in 6 folders")
    assert [case.patient for case in describe(tmp_path).cases] == patients


@pytest.mark.parametrize("write_boxes", [as_voc, as_yolo, as_coco, as_csv])
@pytest.mark.parametrize("readers", [("ann",), ("ann", "bob")])
def test_a_file_per_class_is_no_reader(tmp_path, write_boxes, readers):
    save_images(tmp_path / "images")
    for reader, box in itertools.product(readers, [CYST, MASS]):
        of_class = {name: [box] * (box in boxes) for name, boxes in TRUTH.items()}
        write_boxes(tmp_path / f"{reader}_{box[0]}", of_class)
    description = describe(tmp_path)
    assert len(description.readers) == len(readers)
    assert boxes_of(description, description.readers[-1]) == TRUTH


@pytest.mark.parametrize("settings", [{}, {"instances": False}])
def test_two_annotators_in_one_coco_file_are_refused(tmp_path, settings):
    save_images(tmp_path / "images")
    as_coco(tmp_path)
    write(tmp_path / "coco.json", (tmp_path / "coco.json").read_text().replace("b.png", "a.png"))
    with pytest.raises(InputError, match=r"a is annotated twice.*for each annotator"):
        describe(tmp_path, **settings)


def as_yolo_polygons(root):
    write(root / "data.yaml", "names: [mass, cyst]")
    mass = "0 0.25 0 0.75 0 0.75 0.75 0.25 0.75"
    write(root / "labels/a.txt", "1 0.1 0.25 0.5 0.25 0.5 0.5 0.1 0.5", mass)
    write(root / "labels/b.txt", mass)
    write(root / "labels/c.txt")


def test_yolos_polygons_are_outlines_or_boxes_among_boxes(tmp_path):
    save_images(tmp_path / "images")
    as_yolo_polygons(tmp_path)
    areas = [{"cyst": 144, "mass": 540}, {"cyst": 0, "mass": 540}, {"cyst": 0, "mass": 0}]
    description = describe(tmp_path)
    assert (description.legend.object_kind, sizes_of(description)) == (None, areas)
    (tmp_path / "quorum.yaml").write_text(to_yaml(description))
    (tmp_path / "files.csv").write_text(to_csv(final_rows(description)))
    assert sizes_of(describe(tmp_path)) == areas
    for name in ("quorum.yaml", "files.csv"):
        (tmp_path / name).unlink()
    assert sizes_of(describe(tmp_path, instances=True)) == areas
    assert boxes_of(describe(tmp_path, boxes=True)) == TRUTH
    write(tmp_path / "labels/b.txt", "0 0.5 0.375 0.5 0.75")
    assert boxes_of(describe(tmp_path)) == TRUTH


def test_yolos_keypoints_are_no_polygons(tmp_path):
    save_images(tmp_path / "images")
    as_yolo_polygons(tmp_path)
    write(tmp_path / "data.yaml", "names: [mass, cyst]", "kpt_shape: [2, 2]")
    with pytest.raises(InputError, match="keypoints"):
        describe(tmp_path)


def as_masks(root):
    for name, boxes in TRUTH.items():
        save(root / f"masks/{name}.png", LESION[SLICE] & bool(boxes))


def as_coco_outlines(root):
    as_coco(root)
    content = json.loads((root / "coco.json").read_text())
    for image in content["images"]:
        image.update(width=40, height=36)
    for annotation in content["annotations"]:
        annotation["segmentation"] = [[4, 9, 20, 9, 20, 18]]
    write(root / "coco.json", json.dumps(content))


@pytest.mark.parametrize("instances", [None, True])
@pytest.mark.parametrize(
    "write_labels", [as_voc, as_yolo, as_coco, as_csv, as_yolo_polygons, as_coco_outlines, as_masks]
)
def test_negatives_are_counted_and_can_be_left_out(tmp_path, write_labels, instances):
    save_images(tmp_path / "images")
    write_labels(tmp_path)
    description = describe(tmp_path, instances=instances)
    assert description.negatives == {"c"}
    write(tmp_path / "quorum.yaml", re.search("negatives: 1 .*?`(.*?)`", summary(description))[1])
    description = describe_folder(tmp_path, FolderSettings(instances=instances))
    assert [case.name for case in description.cases] == ["a", "b"]
    assert [case.name for case in description.excluded] == ["c"]


def test_an_empty_dicom_seg_is_a_negative(tmp_path):
    for number, mask in enumerate([LESION, LESION & False]):
        tags = {"SeriesInstanceUID": f"1.9.{number}", "FrameOfReferenceUID": "1.2.4"}
        paths = write_series(tmp_path / f"p{number}", range(8), ct(number), **tags)
        make_seg(paths, mask, f"1.2.5.{number}").save_as(tmp_path / f"{number}.dcm")
    assert describe(tmp_path).negatives == {"1.9.1"}


@pytest.mark.parametrize("columns", ["width,height", "img_w,img_h", "Columns,Rows"])
def test_a_table_that_states_another_size_is_refused(tmp_path, columns):
    save_images(tmp_path, "a")
    write(tmp_path / "boxes.csv", f"image,{columns},xmin,ymin,xmax,ymax", "a.png,80,72,8,18,40,36")
    with pytest.raises(InputError, match=r"80 x 72.*40 x 36"):
        describe_folder(tmp_path).require_cases()


@pytest.mark.parametrize("cells", ["No finding,0,0,40,36", "14,0,0,1,1", "normal,-1,-1,-1,-1"])
def test_a_box_that_stands_for_no_finding_makes_a_negative(tmp_path, cells):
    save_images(tmp_path)
    as_csv(tmp_path)
    path = tmp_path / "boxes.csv"
    path.write_text(path.read_text().replace("No finding,,,,", cells))
    assert boxes_of(describe(tmp_path)) == TRUTH


@pytest.mark.parametrize(("column", "size"), [("diameter_mm", 4), ("radius_mm", 2)])
def test_a_centre_and_a_diameter_make_a_box(tmp_path, column, size):
    write_volume(tmp_path / "a.nii.gz", ct(0), spacing_xyz=(0.5, 0.5, 2), origin=(-10, 0, 10))
    write(tmp_path / "n.csv", f"seriesuid,coordX,coordY,coordZ,{column}", f"a,-6.25,6.25,15,{size}")
    follow_advice(tmp_path, "box_units: lps_mm")
    assert boxes_of(describe(tmp_path)) == {"a": [("roi", 4, 9, 2, 12, 17, 4)]}


@pytest.mark.parametrize("folders", [("train2017", "val2017"), ("images_001", "images_002")])
def test_numbered_batches_are_no_patients(tmp_path, folders):
    for folder, names in zip(folders, ["ab", "c"], strict=True):
        save_images(tmp_path / folder, names)
    as_coco(tmp_path)
    assert [case.patient for case in describe(tmp_path).cases] == ["a", "b", "c"]


@pytest.mark.parametrize(("choice", "boxes"), [(0, [CYST]), (1, [CYST, MASS])])
def test_boxes_of_two_visits_on_a_patients_only_image_are_asked_about(tmp_path, choice, boxes):
    save(tmp_path / "P007/pre.png", photo(0))
    rows = ["P007,pre,cyst,4,9,20,18", "P007,post,mass,10,0,30,27"]
    write(tmp_path / "boxes.csv", "patient,visit,class,xmin,ymin,xmax,ymax", *rows)
    follow_advice(tmp_path, "the column visit", choice)
    assert boxes_of(describe(tmp_path)) == {"pre": boxes}


@pytest.mark.parametrize("flag", ["0", "false", False, None])
def test_cocos_iscrowd_may_be_text(tmp_path, flag):
    save_images(tmp_path / "images")
    as_coco(tmp_path)
    content = json.loads((tmp_path / "coco.json").read_text())
    content["annotations"] = [entry | {"iscrowd": flag} for entry in content["annotations"]]
    write(tmp_path / "coco.json", json.dumps(content))
    assert boxes_of(describe(tmp_path)) == TRUTH


@pytest.mark.parametrize(("line_end", "encoding"), [("\r", "utf-8"), ("\r\n", "utf-16")])
def test_yolos_class_names_survive_other_editors(tmp_path, line_end, encoding):
    save_images(tmp_path / "images")
    as_yolo(tmp_path)
    text = line_end.join(["nc: 2", "names:", "  0: mass", "  1: cyst"])
    (tmp_path / "data.yaml").write_bytes(text.encode(encoding))
    assert boxes_of(describe(tmp_path)) == TRUTH


SPELLINGS = {"P1": "p1", "p002": "p2", "P-3": "p3"}
MISSPELLED = dict(zip(SPELLINGS, TRUTH.values(), strict=True))
RESPELLED = dict(zip(SPELLINGS.values(), TRUTH.values(), strict=True))


def save_numbered(folder, names=tuple(RESPELLED)):
    for number, name in enumerate(names):
        save(folder / f"{name}.png", photo(number))


@pytest.mark.parametrize("write_boxes", [as_voc, as_yolo, as_coco])
def test_boxes_and_lists_of_parts_may_spell_their_images_differently(tmp_path, write_boxes):
    save_numbered(tmp_path / "images")
    write_boxes(tmp_path, MISSPELLED)
    write(tmp_path / "test.txt", "images/P02.png")
    description = describe(tmp_path)
    assert boxes_of(description) == RESPELLED
    assert [case.name for case in description.cases if case.published_part == "test"] == ["p2"]
    assert "warning" not in summary(description)


@pytest.mark.parametrize("write_boxes", [as_voc, as_yolo, as_coco])
def test_an_exact_name_wins_and_an_ambiguous_one_finds_no_image(tmp_path, write_boxes):
    save_numbered(tmp_path / "images", ["p1", "p2", "p02", "p3"])
    write_boxes(tmp_path, {"p1": [CYST], "p01": [MASS], "p2": [MASS], "p002": [CYST], "p3": [CYST]})
    assert boxes_of(describe_folder(tmp_path)) == {"p1": [CYST], "p2": [MASS], "p3": [CYST]}


@pytest.mark.parametrize("write_boxes", [as_voc, as_yolo, as_coco])
def test_a_second_reader_and_a_model_may_spell_the_images_differently(tmp_path, write_boxes):
    save_numbered(tmp_path / "data/images")
    for name, boxes in RESPELLED.items():
        write_voc(tmp_path / f"data/ann/{name}.xml", boxes)
    for name, boxes in MISSPELLED.items():
        write_voc(tmp_path / f"data/bob/{name}.xml", boxes)
    description = describe(tmp_path / "data")
    assert description.readers == ("ann", "bob")
    assert boxes_of(description, "bob") == RESPELLED

    write_boxes(tmp_path / "model", MISSPELLED)
    files = find_boxes(tmp_path / "model", description.cases)
    found = {case: [box.name for box in file.read().boxes] for case, file in files.items()}
    assert found == {"p1": ["cyst", "mass"], "p2": ["mass"], "p3": []}


def test_a_patients_folder_may_be_spelled_differently(tmp_path):
    for number, patient in enumerate(RESPELLED):
        save(tmp_path / f"images/{patient}/slice1.png", photo(number))
    as_coco(tmp_path, MISSPELLED)
    coco = tmp_path / "coco.json"
    coco.write_text(coco.read_text().replace(".png", "/Slice01.png"))
    description = describe(tmp_path, patients_from="folder 2")
    assert list(boxes_of(description).values()) == list(TRUTH.values())


def test_two_sources_that_spell_a_class_differently_are_two_readers(tmp_path):
    save_images(tmp_path / "images", "a")
    write_voc(tmp_path / "heidelberg/a.xml", [MASS])
    write_voc(tmp_path / "leiden/a.xml", [("Mass", *MASS[1:])])
    description = describe(tmp_path)
    assert (description.readers, len(description.structures)) == (("heidelberg", "leiden"), 1)
