"""Read the outlines in COCO's and labelme's JSON files as masks.

A labelme file belongs to one image. A COCO file has many, so the path of a mask ends with the
image's id: `annotations.json#12`.
"""

import base64
import functools
import io
import math
import re
import warnings
from collections import defaultdict
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
from PIL import Image, ImageDraw

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import Dropped, InputError
from quorum.core.yaml_files import Block
from quorum.folders.declarations import read_json_object
from quorum.images.limits import BadFile
from quorum.images.volume_files import check_size

IGNORED = -1
"""The label of labelme's `__ignore__`."""
MALFORMED = (AttributeError, LookupError, TypeError, ValueError, OverflowError)
"""What a JSON file of the wrong shape causes."""

_PATH = re.compile(r"(?P<file>.*\.json)(?:#(?P<image>[^/]+))?", re.IGNORECASE | re.DOTALL)
_RESERVED_LABELS = {"_background_": 0, "__ignore__": IGNORED}
# As in labelme's export.
_LINE_WIDTH_PX = 10
_POINT_RADIUS_PX = 5
# pycocotools needs memory in proportion to an outline's length.
_MAX_OVERHANG = 10


class NamedLabel(NamedTuple):
    """A segment that a file names."""

    name: str
    layer: int
    value: int


class Outlines(NamedTuple):
    """What was drawn on an image: labels (layer, y, x), and their names."""

    layers: Array
    segments: tuple[NamedLabel, ...]


@dataclass(frozen=True, eq=False)
class CocoFile:
    """A COCO file's images, and its annotations of the categories that have outlines."""

    images: dict[str, Block]
    """By their id."""
    annotations: dict[str, dict[str, list[Block]]]
    """By the image's id, and the category's name."""
    boxed_categories: set[str]
    """The names of the categories that only have boxes or points."""


def has_outlines(path: str) -> bool:
    """Return whether a mask's path is that of a JSON file, or of an image in one."""
    return bool(_PATH.fullmatch(path))


def file_of(path: str) -> str:
    """Return a mask's path without the id of a COCO image."""
    match = _PATH.fullmatch(path)
    return match["file"] if match else path


def read_outlines(path: str) -> Outlines:
    """Return the masks in a labelme file, or those of one image in a COCO file.

    Raises:
        Dropped: If the file is damaged, or in another format.
    """
    file = file_of(path)
    try:
        if file == path:
            return _draw_labelme(read_json_object(Path(file)))
        return _draw_coco(read_coco(Path(file)), path.removeprefix(f"{file}#"))
    except InputError as error:
        raise Dropped("unreadable", error.what) from error
    except (*MALFORMED, OSError, BadFile) as error:
        detail = f"{path} isn't a complete file of labelme or COCO ({error!r})"
        raise Dropped("unreadable", detail) from error


def read_coco(path: Path) -> CocoFile:
    """Return a COCO file's content; raises an `InputError` or one of `MALFORMED`."""
    return _parse_coco(path, path.stat().st_mtime_ns)


@functools.lru_cache(maxsize=4)
def _parse_coco(path: Path, _version: int) -> CocoFile:
    content = read_json_object(path)
    name_of = {category["id"]: str(category["name"]) for category in content["categories"]}
    # Captions and panoptic annotations have neither.
    shapes = [one for one in content["annotations"] if "bbox" in one or "segmentation" in one]
    named = [(name_of[one["category_id"]], one) for one in shapes]
    outlined = {name for name, annotation in named if annotation.get("segmentation")}
    annotations: dict[str, dict[str, list[Block]]] = defaultdict(dict)
    for name, annotation in named:
        if name in outlined:
            annotations[str(annotation["image_id"])].setdefault(name, []).append(annotation)
    images = {str(image["id"]): image for image in content["images"]}
    return CocoFile(images, dict(annotations), {name for name, _ in named} - outlined)


def _draw_coco(file: CocoFile, image_id: str) -> Outlines:
    """Return a layer for each category, with all of its objects. Categories may overlap."""
    shape = (int(file.images[image_id]["height"]), int(file.images[image_id]["width"]))
    by_category = file.annotations.get(image_id, {})
    check_size((max(len(by_category), 1), *shape))
    layers = np.zeros((max(len(by_category), 1), *shape), np.uint8)
    for layer, (name, annotations) in zip(layers, by_category.items(), strict=False):
        for annotation in annotations:
            if not annotation.get("segmentation"):
                raise Dropped("no outline", f"a {name} in the image {image_id} only has a box")
            layer |= _decode_coco(annotation["segmentation"], shape)
    return Outlines(layers, tuple(NamedLabel(name, k, 1) for k, name in enumerate(by_category)))


def _decode_coco(segmentation: Block | list[list[float]], shape: tuple[int, int]) -> Array:
    """Return the mask (y, x) of polygons, or of a run-length encoding."""
    from pycocotools import mask as coco_mask

    if isinstance(segmentation, list):
        # pycocotools takes two points for a box.
        polygons = [polygon for polygon in segmentation if len(polygon) >= 6]
        if not polygons:
            return np.zeros(shape, np.uint8)
        if not np.abs(np.concatenate(polygons)).max() <= _MAX_OVERHANG * max(shape):
            raise ValueError("a polygon is far outside its image")
        encoded = coco_mask.merge(coco_mask.frPyObjects(polygons, *shape))
    elif tuple(segmentation["size"]) != shape:
        raise ValueError("a mask has another size than its image")
    elif isinstance(segmentation["counts"], list):
        encoded = coco_mask.frPyObjects(segmentation, *shape)
    else:
        encoded = segmentation
    # It calls NumPy 2 in a deprecated way.
    with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
        mask: Array = coco_mask.decode(encoded)
    return mask


def _draw_labelme(content: Block) -> Outlines:
    """Return one label map, in which later shapes cover earlier ones, as in labelme's export."""
    size = (int(content["imageWidth"]), int(content["imageHeight"]))
    check_size(size)
    names = sorted({str(shape["label"]) for shape in content["shapes"]} - _RESERVED_LABELS.keys())
    segments = tuple(NamedLabel(name, 0, value) for value, name in enumerate(names, start=1))
    value_of = {name: value for name, _, value in segments} | _RESERVED_LABELS
    labels = np.zeros(size[::-1], np.int32)
    for shape in content["shapes"]:
        labels[_draw_shape(shape, size)] = value_of[str(shape["label"])]
    # That export would lose a core that was drawn before the structure around it.
    for shape in content["shapes"] if len(value_of) > len(_RESERVED_LABELS) + 1 else ():
        is_inside, value = _draw_shape(shape, size), value_of[str(shape["label"])]
        if value > 0 and not (labels[is_inside] == value).any():
            labels[is_inside] = value
    return Outlines(labels[None], segments)


def _draw_shape(shape: Block, size: tuple[int, int]) -> BoolArray:
    """Return the pixels (y, x) of one of labelme's shapes, on an image of a size (x, y).

    labelme's own function isn't used, because its package is under the GPL and needs Qt.
    """
    canvas = Image.new("1", size)
    draw = ImageDraw.Draw(canvas)
    points = [(float(x), float(y)) for x, y in shape["points"]]
    kind = shape.get("shape_type") or "polygon"
    if kind in ("polygon", "oriented_rectangle"):
        draw.polygon(points, fill=1, outline=1)
    elif kind == "rectangle":
        draw.rectangle([*np.min(points, axis=0), *np.max(points, axis=0)], fill=1)
    elif kind == "circle":
        draw.circle(points[0], math.dist(*points), fill=1)
    elif kind in ("line", "linestrip"):
        draw.line(points, fill=1, width=_LINE_WIDTH_PX)
    elif kind in ("point", "points"):
        for point in points:
            draw.circle(point, _POINT_RADIUS_PX, fill=1)
    elif kind == "mask":
        with Image.open(io.BytesIO(base64.b64decode(shape["mask"])), formats=["PNG"]) as patch:
            check_size(patch.size)
            is_inside = Image.fromarray(np.asarray(patch.convert("L")) > 0)
        canvas.paste(is_inside, (int(points[0][0]), int(points[0][1])))
    else:
        raise ValueError(f"unknown shape {kind}")
    return np.asarray(canvas)
