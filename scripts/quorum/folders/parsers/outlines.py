"""Read the outlines in COCO's and labelme's JSON files as masks.

A labelme file belongs to one image. A COCO file has many, so the path of a mask ends with the
image's id: `annotations.json#12`.
"""

import base64
import functools
import io
import math
import re
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

import numpy as np
from PIL import Image, ImageDraw
from PIL.PngImagePlugin import PngImageFile

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.errors import Dropped, InputError
from quorum.core.yaml_files import Block
from quorum.folders.parsers.declarations import MALFORMED, read_json_object
from quorum.images.limits import BadFile
from quorum.images.volume_files import check_size

IGNORED = -1
"""The label of labelme's `__ignore__`."""

_PATH = re.compile(
    r"(?P<file>.*\.(?:json|[ct]sv|xlsx))(?:#[^/]{1,255})?", re.IGNORECASE | re.DOTALL
)
_RESERVED_LABELS = {"_background_": 0, "__ignore__": IGNORED}
# As in labelme's export.
_LINE_WIDTH_PX = 10
_POINT_RADIUS_PX = 5

# A few bytes can claim any size, and drawing takes time and memory in proportion to these.
_MAX_SIDE_PX = 1 << 16
_MAX_PIXELS = 8192 * 8192
_MAX_OVERHANG = 10
# The rest count all outlines of an image together.
_MAX_LENGTH_PX = 2_000_000
_MAX_LABELME_POINTS = 100_000
_MAX_LABELME_BOX_PIXELS = 1 << 30
# Five bits each hold any 32-bit count and its sign.
_MAX_CHARACTERS_PER_COUNT = 7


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
    boxes: dict[str, list[tuple[str, Block]]]
    """By the image's id: all annotations, each with its category's name."""


def has_outlines(path: str) -> bool:
    """Return whether a mask's path is that of a JSON file, or of an image in one."""
    return file_of(path).lower().endswith(".json")


def file_of(path: str) -> str:
    """Return a mask's path without the id of a COCO image, or the line of a spreadsheet."""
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
    # Pillow raises a SyntaxError for a damaged PNG.
    except (*MALFORMED, OSError, SyntaxError, BadFile) as error:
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
    shapes = [
        entry for entry in content["annotations"] if "bbox" in entry or "segmentation" in entry
    ]
    # `quorum predict` also lists the objects that it has dropped for their confidence.
    kept = (entry for entry in shapes if not entry.get("is_dropped"))
    named = [(name_of[entry["category_id"]], entry) for entry in kept]
    outlined = {name for name, annotation in named if annotation.get("segmentation")}
    annotations: dict[str, dict[str, list[Block]]] = defaultdict(dict)
    boxes = defaultdict(list)
    for name, annotation in named:
        boxes[str(annotation["image_id"])].append((name, annotation))
        if name in outlined:
            annotations[str(annotation["image_id"])].setdefault(name, []).append(annotation)
    images = {str(image["id"]): image for image in content["images"]}
    return CocoFile(images, dict(annotations), {name for name, _ in named} - outlined, dict(boxes))


def _draw_coco(file: CocoFile, image_id: str) -> Outlines:
    """Return a layer for each category, with all of its objects. Categories may overlap."""
    shape = _checked_shape(file.images[image_id]["height"], file.images[image_id]["width"])
    by_category = file.annotations.get(image_id, {})
    check_size((max(len(by_category), 1), *shape))
    for name, annotations in by_category.items():
        if not all(annotation.get("segmentation") for annotation in annotations):
            raise Dropped("no outline", f"a {name} in the image {image_id} only has a box")
    by_layer = [[entry["segmentation"] for entry in group] for group in by_category.values()]
    polygons_by_layer = [_coco_polygons(segmentations) for segmentations in by_layer]
    _check_outlines([polygon for polygons in polygons_by_layer for polygon in polygons], shape)

    layers = np.zeros((max(len(by_category), 1), *shape), np.uint8)
    for layer, segmentations, polygons in zip(layers, by_layer, polygons_by_layer, strict=False):
        encodings = [entry for entry in segmentations if not isinstance(entry, list)]
        layer[:] = _decode_runs([*encodings, *_encode_polygons(polygons, shape)], shape)
    return Outlines(layers, tuple(NamedLabel(name, k, 1) for k, name in enumerate(by_category)))


def _coco_polygons(segmentations: Sequence[Block | list[list[float]]]) -> list[FloatArray]:
    """Return the points (n, 2) of each polygon that has at least three."""
    polygons = (polygon for entry in segmentations if isinstance(entry, list) for polygon in entry)
    return [np.array(polygon, float).reshape(-1, 2) for polygon in polygons if len(polygon) >= 6]


def _encode_polygons(polygons: Sequence[FloatArray], shape: tuple[int, int]) -> list[Block]:
    """Return each polygon's run-length encoding, with the pixels that COCO's own tools give it."""
    from pycocotools import mask as coco_mask

    coordinates = [polygon.ravel().tolist() for polygon in polygons]
    return list(coco_mask.frPyObjects(coordinates, *shape)) if polygons else []


def _decode_runs(encodings: Sequence[Block], shape: tuple[int, int]) -> BoolArray:
    """Return the union (y, x) of run-length encodings.

    pycocotools trusts the counts: it leaves the pixels after the last run uninitialised.
    """
    num_pixels = math.prod(shape)
    changes = np.zeros(num_pixels + 1, np.int32)
    for encoding in encodings:
        if tuple(encoding["size"]) != shape:
            raise ValueError("a mask has another size than its image")
        counts = encoding["counts"]
        if not isinstance(counts, list):
            counts = _decompress_counts(counts.encode() if isinstance(counts, str) else counts)
        if sum(counts) != num_pixels or any(count < 0 or count % 1 for count in counts):
            raise ValueError(f"a run-length encoding doesn't cover the {num_pixels} pixels once")
        # The runs are outside and inside in turn, column by column.
        ends: IntArray = np.cumsum(counts, dtype=np.int64)
        np.add.at(changes, ends[0:-1:2], 1)
        np.add.at(changes, ends[1::2], -1)
    return (np.cumsum(changes[:-1], dtype=np.int32) > 0).reshape(shape, order="F")


def _decompress_counts(text: bytes) -> list[int]:
    """Return the counts of a compressed encoding, as `rleFrString` in COCO's maskApi.c does."""
    counts: list[int] = []
    count = num_characters = 0
    for character in text:
        bits = character - ord("0")
        if not 0 <= bits < 64 or num_characters == _MAX_CHARACTERS_PER_COUNT:
            raise ValueError("a run-length encoding is damaged")
        count |= (bits & 0b11111) << (5 * num_characters)
        num_characters += 1
        is_continued, is_negative = bits & 0b100000, bits & 0b10000
        if is_continued:
            continue
        if is_negative:
            count -= 1 << (5 * num_characters)
        # From the fourth on, a count is stored as its difference from the one two before.
        counts.append(count + counts[-2] if len(counts) > 2 else count)
        count = num_characters = 0
    if num_characters:
        raise ValueError("a run-length encoding is cut off")
    return counts


def _draw_labelme(content: Block) -> Outlines:
    """Return one label map, in which later shapes cover earlier ones, as in labelme's export."""
    image_shape = _checked_shape(content["imageHeight"], content["imageWidth"])
    shapes = content["shapes"]
    outlines = [np.array(shape["points"], float).reshape(-1, 2) for shape in shapes]
    if sum(map(len, outlines)) > _MAX_LABELME_POINTS:
        raise ValueError(f"the shapes have more than {_MAX_LABELME_POINTS:,} points")
    _check_outlines(outlines, image_shape)
    names = sorted({str(shape["label"]) for shape in shapes} - _RESERVED_LABELS.keys())
    segments = tuple(NamedLabel(name, 0, value) for value, name in enumerate(names, start=1))
    value_of = {name: value for name, _, value in segments} | _RESERVED_LABELS

    canvas = Image.new("1", image_shape[::-1])
    boxes = [_box_of(shape, canvas.size) for shape in shapes]
    if sum((x1 - x0) * (y1 - y0) for x0, y0, x1, y1 in boxes) > _MAX_LABELME_BOX_PIXELS:
        raise ValueError(f"the shapes cover more than {_MAX_LABELME_BOX_PIXELS:,} pixels")
    labels = np.zeros(image_shape, np.int32)
    painted = []
    for shape, (x0, y0, x1, y1) in zip(shapes, boxes, strict=True):
        canvas.paste(0, (x0, y0, x1, y1))
        _draw_shape(shape, canvas)
        is_inside = np.asarray(canvas.crop((x0, y0, x1, y1)))
        region, value = labels[y0:y1, x0:x1], value_of[str(shape["label"])]
        region[is_inside] = value
        painted.append((region, is_inside, value))
    # That export would lose a core that was drawn before the structure around it.
    for region, is_inside, value in painted if len(names) > 1 else ():
        if value > 0 and not (region[is_inside] == value).any():
            region[is_inside] = value
    return Outlines(labels[None], segments)


def _box_of(shape: Block, size: tuple[int, int]) -> tuple[int, int, int, int]:
    """Return x0, y0, x1 and y1 of a box that holds one of labelme's shapes within the image."""
    points = np.array(shape["points"], float)
    radius_px = math.dist(*points) if shape.get("shape_type") == "circle" else 0
    margin_px = radius_px + _LINE_WIDTH_PX
    x0, y0 = np.clip(points.min(axis=0) - margin_px, 0, np.subtract(size, 1))
    x1, y1 = np.clip(points.max(axis=0) + margin_px, 1, size)
    return int(x0), int(y0), int(x1), int(y1)


def _draw_shape(shape: Block, canvas: Image.Image) -> None:
    """Draw one of labelme's shapes.

    labelme's own function isn't used, because its package is under the GPL and needs Qt.
    """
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
        (x0, y0), (x1, y1) = points
        # Unlike `Image.open`, this reads only PNG, and leaves the size to be checked here.
        with PngImageFile(io.BytesIO(base64.b64decode(shape["mask"]))) as patch:
            fits_box = patch.width <= x1 - x0 + 2 and patch.height <= y1 - y0 + 2
            if not fits_box or patch.width > canvas.width + 1 or patch.height > canvas.height + 1:
                raise ValueError("a brushed mask is larger than its box or its image")
            is_inside = Image.fromarray(np.asarray(patch.convert("L")) > 0)
        canvas.paste(is_inside, (int(x0), int(y0)))
    else:
        raise ValueError(f"unknown shape {kind}")


def _checked_shape(height: float, width: float) -> tuple[int, int]:
    """Return the shape that a file claims for its image; raises `ValueError` if it is too large."""
    shape = (int(height), int(width))
    if min(shape) < 1 or max(shape) > _MAX_SIDE_PX or math.prod(shape) > _MAX_PIXELS:
        raise ValueError(f"it claims {width} x {height} pixels, at most {_MAX_PIXELS:,}")
    return shape


def _check_outlines(outlines: Sequence[FloatArray], shape: tuple[int, int]) -> None:
    """Raise a `ValueError` if outlines of points (n, 2) leave their image, or are too long."""
    length_px = 0.0
    for points in outlines:
        # Written so that nan fails too.
        if not np.abs(points).max() <= _MAX_OVERHANG * max(shape):
            raise ValueError("a polygon is far outside its image")
        steps_px = np.abs(points - np.roll(points, 1, axis=0)).max(axis=1)
        length_px += np.maximum(steps_px, 1).sum()
        if length_px > _MAX_LENGTH_PX:
            raise ValueError(f"the outlines are longer than {_MAX_LENGTH_PX:,} pixels")
