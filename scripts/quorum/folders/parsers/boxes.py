"""Read the boxes of one image from a file of Pascal VOC, YOLO, COCO or labelme.

globox isn't used for this: it reads files of any size, expands XML's entities, and fails for a
whole file if one box is reversed. Unlike these readers, it has no 3D boxes, class names or splits.
The readers raise an `OSError` or one of `MALFORMED` for a damaged file.
"""

import math
import posixpath
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import numpy as np
import yaml

from quorum.cases.outlines import CocoFile, is_crowd, read_yolo
from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError, reading
from quorum.core.files import read_text
from quorum.core.json_files import MALFORMED, read_json_object
from quorum.core.xml_files import read_xml
from quorum.core.yaml_files import load_yaml
from quorum.images.legend import BoxUnits

_MAX_FILE_MB = 16
_VOC_CORNERS = (("xmin", "ymin"), ("xmax", "ymax"))


class Box(NamedTuple):
    """A box as its file has it: its class, and two opposite corners (2, xy or xyz)."""

    name: str
    corners: FloatArray


class ImageBoxes(NamedTuple):
    """A reader's boxes in one image, with the image's width and height if the file states them."""

    boxes: list[Box]
    units: BoxUnits = "pixels"
    size_px: tuple[float, ...] = ()


class YoloDeclaration(NamedTuple):
    """What YOLO's data.yaml or classes.txt says."""

    names: dict[str, str]
    """Those of `class 0`, `class 1` and so on."""
    test_sets: list[str]
    """How the paths of the test images' folders or lists end, such as `holdout/images`."""


def read_voc(path: Path) -> ImageBoxes:
    """Return the boxes in an XML file of Pascal VOC. A box is xmax - xmin wide."""
    root = read_xml(path)
    if root.tag != "annotation":
        raise ValueError(
            "the XML file isn't in Pascal VOC's format, which starts with <annotation>"
        )
    boxes = []
    for item in root.findall("object"):
        _require_upright(item.findtext("attributes/attribute[name='rotation']/value"))
        corners = [[item.findtext(f"bndbox/{tag}", "") for tag in tags] for tags in _VOC_CORNERS]
        boxes.append(Box(item.findtext("name", "").strip(), np.array(corners, float)))
    size_px = tuple(float(root.findtext(f"size/{side}") or 0) for side in ("width", "height"))
    return ImageBoxes(boxes, size_px=size_px)


def read_yolo_boxes(path: Path, names: Mapping[str, str]) -> ImageBoxes:
    """Return the box of each shape in a text file of YOLO, given the classes' names if any."""
    shapes = read_yolo(path)
    if names and (unnamed := {name for name, _ in shapes} - names.keys()):
        raise ValueError(
            f"the class {min(unnamed)} has no name in YOLO's list of classes (data.yaml or "
            "classes.txt)"
        )
    return ImageBoxes([_around(names.get(name, name), xy) for name, xy in shapes], "fractions")


def read_coco_boxes(file: CocoFile, image_id: str) -> ImageBoxes:
    """Return the boxes of one image in a COCO file."""
    boxes = []
    for name, annotation in file.boxes.get(image_id, ()):
        if is_crowd(annotation):
            raise ValueError("a box holds a crowd of objects (COCO's iscrowd), and not one object")
        _require_upright((annotation.get("attributes") or {}).get("rotation"))
        start, size = np.array(annotation["bbox"], float).reshape(2, 2)
        boxes.append(Box(name, np.array([start, start + size])))
    image = file.images[image_id]
    return ImageBoxes(boxes, size_px=tuple(float(image.get(k) or 0) for k in ("width", "height")))


def read_labelme_boxes(path: Path) -> ImageBoxes:
    """Return the box of each shape in one of labelme's files."""
    try:
        content = read_json_object(path)
    except InputError as error:
        raise ValueError(error.what) from error
    boxes = []
    for shape in content["shapes"]:
        points = np.array(shape["points"], float).reshape(-1, 2)
        if shape.get("shape_type") == "circle":
            points = points[0] + np.array([[-1], [1]]) * math.dist(*points)
        boxes.append(_around(str(shape["label"]), points))
    return ImageBoxes(boxes, size_px=(float(content["imageWidth"]), float(content["imageHeight"])))


def read_yolo_declaration(path: Path) -> YoloDeclaration:
    """Return what YOLO's data.yaml says, or a list of classes such as classes.txt.

    Raises:
        InputError: If it is damaged.
    """
    with reading(
        path,
        "the class names of a YOLO data set: a data.yaml with `names`, or a text file with one "
        "name per line",
        "open the file and correct the fault in the brackets, or export the data set again with "
        "boxes or polygons",
        (OSError, yaml.YAMLError, *MALFORMED),
    ):
        if path.suffix in (".yaml", ".yml"):
            content = load_yaml(path)
        else:
            content = {"names": read_text(path, _MAX_FILE_MB).strip().splitlines()}
        if "kpt_shape" in content:
            raise ValueError("the data set's labels are keypoints, which Quorum doesn't learn")
        names = content["names"]
        pairs = names.items() if isinstance(names, dict) else enumerate(names)
        test = content.get("test") or []
        # Without a test set, many files name another part's folder there.
        if test in (content.get("train"), content.get("val")):
            test = []
        paths = [test] if isinstance(test, str) else test
        return YoloDeclaration(
            names={f"class {number}": str(name).strip() for number, name in pairs},
            test_sets=[_own_end(each, str(content.get("train"))) for each in paths],
        )


def _around(name: str, points: FloatArray) -> Box:
    return Box(name, np.array([points.min(axis=0), points.max(axis=0)]))


def _own_end(path: str, training_path: str) -> str:
    """Return a path without the folders that it shares with the training set's.

    These are often another machine's, such as /content on Colab.
    """
    path, training_path = (each.replace("\\", "/").strip("./") for each in (path, training_path))
    shared = posixpath.commonpath([posixpath.dirname(path), training_path])
    return path.removeprefix(shared).lstrip("/")


def _require_upright(rotation_degrees: str | float | None) -> None:
    """CVAT exports a rotated box as it was before, with the angle as an attribute."""
    if float(rotation_degrees or 0) % 180:
        raise ValueError(
            "a box is rotated, but Quorum only reads boxes that are parallel to the image's edges"
        )
