"""Read the outlines in COCO's, labelme's and YOLO's files as masks.

A COCO file has many images, so the path of a mask ends with the image's id: `annotations.json#12`.
"""

import base64
import contextlib
import functools
import io
import math
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from pathlib import Path
from typing import NamedTuple, TypeAlias

import numpy as np
from PIL import Image, ImageDraw
from PIL.PngImagePlugin import PngImageFile

from quorum.core.arrays import Array, BoolArray, FloatArray, IntArray
from quorum.core.errors import Dropped, InputError
from quorum.core.files import read_text
from quorum.core.json_files import MALFORMED, read_json_object
from quorum.core.yaml_files import Block
from quorum.images.dicom.images_2d import split_frame_path
from quorum.images.limits import BadFile, check_size

IGNORED = -1
"""The label of labelme's `__ignore__` and, among numbered objects, of COCO's crowds."""
POINT_SHAPES = ("point", "points")
"""labelme's shapes that say where something is, but not how far it reaches."""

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
_MAX_SHARE_OUTSIDE = 0.2
_MAX_YOLO_MB = 16
# The rest count all outlines of an image together.
_MAX_LENGTH_PX = 2_000_000
_MAX_LABELME_POINTS = 100_000
_MAX_COVERED_PIXELS = 1 << 30
_MAX_LAYERS = 32
# Five bits each hold any 32-bit count and its sign.
_MAX_CHARACTERS_PER_COUNT = 7

_Segmentation: TypeAlias = Block | list[list[float]]
"""In COCO, an object's run-length encoding, or its polygons."""
_Pixels: TypeAlias = tuple[IntArray, ...]
"""The rows and the columns of some pixels."""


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
    """Return whether a mask's path is in one of the formats that can hold outlines."""
    return file_of(path).lower().endswith(".json") or is_yolo(path)


def is_yolo(path: str) -> bool:
    """Return whether a mask's path is that of a YOLO file."""
    return file_of(path).lower().endswith(".txt")


def file_of(path: str) -> str:
    """Return a path without the id of a COCO image, a spreadsheet's line, or a frame."""
    match = _PATH.fullmatch(path)
    return match["file"] if match else split_frame_path(path)[0]


def is_crowd(annotation: Block) -> bool:
    """Return whether one of COCO's annotations holds many objects.

    CVAT sets `iscrowd` for every object that was brushed. Its exports have `attributes`.
    """
    # Some programs write numbers as text.
    flag = str(annotation.get("iscrowd")).strip().lower()
    return flag in ("1", "1.0", "true") and "attributes" not in annotation


def shape_kinds(path: str) -> Iterator[str]:
    """Yield the kind of each shape in a mask's file, such as `rectangle`; none for YOLO."""
    with contextlib.suppress(InputError, *MALFORMED):
        if file_of(path) == path:
            yield from (shape.get("shape_type") for shape in read_json_object(Path(path))["shapes"])
            return
        for _, entry in chain.from_iterable(read_coco(Path(file_of(path))).boxes.values()):
            if entry.get("segmentation"):
                yield "rectangle" if _is_rectangle(entry["segmentation"]) else "polygon"


def read_outlines(path: str, shape: Sequence[int] = (), *, is_numbered: bool = False) -> Outlines:
    """Return the masks in a labelme or YOLO file, or those of one image in a COCO file.

    There is a segment for each class or, if `is_numbered`, for each object. YOLO's files don't
    state the `shape` (.., y, x) of their image.

    Raises:
        Dropped: If the file is damaged, or in another format.
    """
    file = file_of(path)
    try:
        if is_yolo(path):
            return _draw_yolo(Path(path), shape, is_numbered)
        if file == path:
            return _draw_labelme(read_json_object(Path(file)), is_numbered)
        coco, image_id = read_coco(Path(file)), path.removeprefix(f"{file}#")
        stated = _checked_shape(coco.images[image_id]["height"], coco.images[image_id]["width"])
        return _draw_coco(coco.annotations.get(image_id, {}), stated, is_numbered)
    except InputError as error:
        raise Dropped("unreadable", error.what) from error
    # Pillow raises a SyntaxError for a damaged PNG.
    except (*MALFORMED, OSError, SyntaxError, BadFile) as error:
        detail = f"{path} isn't a complete file of labelme, COCO or YOLO ({error!r})"
        raise Dropped("unreadable", detail) from error


def read_coco(path: Path) -> CocoFile:
    """Return a COCO file's content; raises an `InputError` or one of `MALFORMED`."""
    return _parse_coco(path, path.stat().st_mtime_ns)


def read_yolo(path: Path) -> list[tuple[str, FloatArray]]:
    """Return each shape's class, such as `class 0`, and its points (n, xy) as fractions.

    A box has two opposite corners. A damaged file raises an `OSError` or one of `MALFORMED`.
    """
    shapes = []
    for line in filter(str.strip, read_text(path, _MAX_YOLO_MB).splitlines()):
        number, *values = map(float, line.split())
        if len(values) < 4 or len(values) % 2:
            raise ValueError(
                "a line of the YOLO file has neither a box nor a polygon; each line needs a class "
                "number, and then four numbers for a box or x y pairs for a polygon"
            )
        points = np.reshape(values, (-1, 2))
        if len(points) == 2:
            center, size = points
            points = np.array([center - size / 2, center + size / 2])
        shapes.append((f"class {number:g}", points))
    return shapes


@functools.lru_cache(maxsize=4)
def _parse_coco(path: Path, _version: int) -> CocoFile:
    content = read_json_object(path)
    name_of = {str(category["id"]): str(category["name"]) for category in content["categories"]}
    # Captions and panoptic annotations have neither.
    shapes = [
        entry for entry in content["annotations"] if "bbox" in entry or "segmentation" in entry
    ]
    # `quorum predict` also lists the objects that it has dropped for their confidence.
    kept = (entry for entry in shapes if not entry.get("is_dropped"))
    named = [(name_of[str(entry["category_id"])], entry) for entry in kept]
    outlined = {name for name, annotation in named if annotation.get("segmentation")}
    annotations: dict[str, dict[str, list[Block]]] = defaultdict(dict)
    boxes = defaultdict(list)
    for name, annotation in named:
        boxes[str(annotation["image_id"])].append((name, annotation))
        if name in outlined:
            annotations[str(annotation["image_id"])].setdefault(name, []).append(annotation)
    images = {str(image["id"]): image for image in content["images"]}
    return CocoFile(images, dict(annotations), {name for name, _ in named} - outlined, dict(boxes))


def _draw_yolo(path: Path, shape: Sequence[int], is_numbered: bool) -> Outlines:
    if not shape:
        raise Dropped(
            "no image",
            f"the outlines in {path} can't be drawn without their image, because a YOLO file "
            "doesn't state the size of its image",
        )
    height, width = shape[-2:]
    by_category = defaultdict(list)
    for name, points in read_yolo(path):
        polygon = (points * (width, height)).ravel().tolist()
        by_category[name].append({"segmentation": [polygon] if len(points) > 2 else []})
    return _draw_coco(by_category, _checked_shape(height, width), is_numbered)


def _draw_coco(
    by_category: dict[str, list[Block]], shape: tuple[int, int], is_numbered: bool
) -> Outlines:
    """Return numbered objects, or else a layer for each category. Categories may overlap."""
    check_size((max(len(by_category), 1), *shape))
    for name, annotations in by_category.items():
        if not all(annotation.get("segmentation") for annotation in annotations):
            raise Dropped(
                "no outline",
                f"a {name} only has a box in the COCO file, and no outline from which a mask "
                "could be made",
            )
    by_layer = [[entry["segmentation"] for entry in group] for group in by_category.values()]
    _check_outlines([polygon for group in by_layer for polygon in _coco_polygons(group)], shape)

    if is_numbered:
        named = [(name, entry) for name, group in by_category.items() for entry in group]
        crowds = [entry["segmentation"] for _, entry in named if is_crowd(entry)]
        objects = (
            (name, _coco_pixels(entry["segmentation"], shape))
            for name, entry in named
            if not is_crowd(entry)
        )
        return _number_objects(objects, _coco_union(crowds, shape))
    layers = np.zeros((max(len(by_category), 1), *shape), np.uint8)
    for layer, segmentations in zip(layers, by_layer, strict=False):
        layer[:] = _coco_union(segmentations, shape)
    return Outlines(layers, tuple(NamedLabel(name, k, 1) for k, name in enumerate(by_category)))


def _number_objects(objects: Iterable[tuple[str, _Pixels]], is_ignored: BoolArray) -> Outlines:
    """Return a segment for each object that isn't empty, in the first layer that has room."""
    layers = [np.zeros(is_ignored.shape, np.int32)]
    segments = []
    num_covered = 0
    for number, (name, pixels) in enumerate(objects, start=1):
        free = (index for index, layer in enumerate(layers) if not layer[pixels].any())
        index = next(free, len(layers))
        num_covered += len(pixels[0])
        if index == _MAX_LAYERS or num_covered > _MAX_COVERED_PIXELS:
            raise ValueError("too many objects lie on top of each other in one image's annotations")
        if index == len(layers):
            check_size((index + 1, *is_ignored.shape))
            layers.append(np.zeros_like(layers[0]))
        layers[index][pixels] = number
        is_ignored[pixels] = False
        if len(pixels[0]):
            segments.append(NamedLabel(name, index, number))
    layers[0][is_ignored] = IGNORED
    return Outlines(np.stack(layers), tuple(segments))


def _is_rectangle(segmentation: _Segmentation) -> bool:
    polygons = _coco_polygons([segmentation])
    return len(polygons) == 1 and all(len(set(values)) == 2 for values in polygons[0].T)


def _coco_polygons(segmentations: Sequence[_Segmentation]) -> list[FloatArray]:
    """Return the points (n, 2) of each polygon that has at least three."""
    polygons = (polygon for entry in segmentations if isinstance(entry, list) for polygon in entry)
    return [np.array(polygon, float).reshape(-1, 2) for polygon in polygons if len(polygon) >= 6]


def _encode_polygons(polygons: Sequence[FloatArray], shape: tuple[int, int]) -> list[Block]:
    """Return each polygon's run-length encoding, with the pixels that COCO's own tools give it."""
    from pycocotools import mask as coco_mask

    coordinates = [polygon.ravel().tolist() for polygon in polygons]
    return list(coco_mask.frPyObjects(coordinates, *shape)) if polygons else []


def _coco_union(segmentations: Sequence[_Segmentation], shape: tuple[int, int]) -> BoolArray:
    """Return the union (y, x) of any number of objects."""
    changes = np.zeros(math.prod(shape) + 1, np.int32)
    for starts, stops in _decode_runs(segmentations, shape):
        np.add.at(changes, starts, 1)
        np.add.at(changes, stops, -1)
    return (np.cumsum(changes[:-1], dtype=np.int32) > 0).reshape(shape, order="F")


def _coco_pixels(segmentation: _Segmentation, shape: tuple[int, int]) -> _Pixels:
    """Return one object's pixels, in a time that depends on its size, and not on the image's."""
    runs = (run for ends in _decode_runs([segmentation], shape) for run in zip(*ends, strict=True))
    indices = [np.zeros(0, int)]
    covered_until = 0
    # The polygons of one object may overlap.
    for start, stop in sorted(runs):
        indices.append(np.arange(max(start, covered_until), stop))
        covered_until = max(covered_until, stop)
    return np.unravel_index(np.concatenate(indices), shape, order="F")


def _decode_runs(
    segmentations: Sequence[_Segmentation], shape: tuple[int, int]
) -> Iterator[tuple[IntArray, IntArray]]:
    """Yield the starts and stops of the runs inside each mask and polygon, column by column.

    pycocotools trusts the counts: it leaves the pixels after the last run uninitialised.
    """
    num_pixels = math.prod(shape)
    encodings = [entry for entry in segmentations if not isinstance(entry, list)]
    for encoding in (*encodings, *_encode_polygons(_coco_polygons(segmentations), shape)):
        if tuple(encoding["size"]) != shape:
            raise ValueError("a mask in the COCO file has another size than its image")
        counts = encoding["counts"]
        if not isinstance(counts, list):
            counts = _decompress_counts(counts.encode() if isinstance(counts, str) else counts)
        if sum(counts) != num_pixels or any(count < 0 or count % 1 for count in counts):
            raise ValueError(
                "a mask in the COCO file is damaged: its run-length encoding doesn't cover the "
                f"{num_pixels} pixels once"
            )
        # The runs are outside and inside in turn.
        ends: IntArray = np.cumsum(counts, dtype=np.int64)
        yield ends[0:-1:2], ends[1::2]


def _decompress_counts(text: bytes) -> list[int]:
    """Return the counts of a compressed encoding, as `rleFrString` in COCO's maskApi.c does."""
    counts: list[int] = []
    count = num_characters = 0
    for character in text:
        bits = character - ord("0")
        if not 0 <= bits < 64 or num_characters == _MAX_CHARACTERS_PER_COUNT:
            raise ValueError(
                "a mask in the COCO file can't be decoded, because its run-length encoding is "
                "damaged"
            )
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
        raise ValueError(
            "a mask in the COCO file can't be decoded, because its run-length encoding is cut off"
        )
    return counts


def _draw_labelme(content: Block, is_numbered: bool) -> Outlines:
    """Return numbered objects, or else one label map, in which later shapes cover earlier ones."""
    image_shape = _checked_shape(content["imageHeight"], content["imageWidth"])
    shapes = content["shapes"]
    outlines = [np.array(shape["points"], float).reshape(-1, 2) for shape in shapes]
    if sum(map(len, outlines)) > _MAX_LABELME_POINTS:
        raise ValueError(
            f"the shapes have more than {_MAX_LABELME_POINTS:,} points, which is the limit for "
            "one labelme file"
        )
    _check_outlines(outlines, image_shape)
    names = sorted({str(shape["label"]) for shape in shapes} - _RESERVED_LABELS.keys())
    segments = tuple(NamedLabel(name, 0, value) for value, name in enumerate(names, start=1))
    value_of = {name: value for name, _, value in segments} | _RESERVED_LABELS

    canvas = Image.new("1", image_shape[::-1])
    boxes = [_box_of(shape, canvas.size) for shape in shapes]
    if sum((x1 - x0) * (y1 - y0) for x0, y0, x1, y1 in boxes) > _MAX_COVERED_PIXELS:
        raise ValueError(
            f"the shapes cover more than {_MAX_COVERED_PIXELS:,} pixels, which is the limit for "
            "one labelme file"
        )
    labels = np.zeros(image_shape, np.int32)
    painted = []
    for shape, (x0, y0, x1, y1) in zip(shapes, boxes, strict=True):
        canvas.paste(0, (x0, y0, x1, y1))
        _draw_shape(shape, canvas)
        is_inside = np.asarray(canvas.crop((x0, y0, x1, y1)))
        region, value = labels[y0:y1, x0:x1], value_of[str(shape["label"])]
        region[is_inside] = value
        painted.append((region, is_inside, value))
    if is_numbered:
        masks = [is_inside & (region > 0) for region, is_inside, _ in painted]
        return _number_objects(_labelme_objects(shapes, boxes, masks), labels == IGNORED)
    # labelme's own export would lose a core that was drawn before the structure around it.
    for region, is_inside, value in painted if len(names) > 1 else ():
        if value > 0 and not (region[is_inside] == value).any():
            region[is_inside] = value
    return Outlines(labels[None], segments)


def _labelme_objects(
    shapes: Sequence[Block], boxes: Sequence[Sequence[int]], masks: Sequence[BoolArray]
) -> Iterator[tuple[str, _Pixels]]:
    """Yield each object's class and pixels. Shapes of one label and `group_id` are one object."""
    groups = defaultdict(list)
    for index, shape in enumerate(shapes):
        name, group = str(shape["label"]), shape.get("group_id")
        if shape.get("shape_type") in POINT_SHAPES:
            raise Dropped(
                "no outline",
                f"a {name} is only marked with a point in the labelme file, and has no outline "
                "from which a mask could be made",
            )
        if name not in _RESERVED_LABELS:
            groups[name, index if group is None else str(group)].append(index)
    for (name, _), members in groups.items():
        parts = [np.argwhere(masks[index]) + boxes[index][1::-1] for index in members]
        yield name, tuple(np.concatenate(parts).T)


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
    elif kind in POINT_SHAPES:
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
        raise ValueError(
            f"the labelme file has the unknown shape {kind}; draw polygons, rectangles, circles "
            "or lines instead"
        )


def _checked_shape(height: float, width: float) -> tuple[int, int]:
    """Return the shape that a file claims for its image; raises `ValueError` if it is too large."""
    shape = (int(height), int(width))
    if min(shape) < 1 or max(shape) > _MAX_SIDE_PX or math.prod(shape) > _MAX_PIXELS:
        raise ValueError(
            f"the annotation file claims an image of {width} x {height} pixels, which is empty or "
            f"too large (the limit is {_MAX_PIXELS:,} pixels)"
        )
    return shape


def _check_outlines(outlines: Sequence[FloatArray], shape: tuple[int, int]) -> None:
    """Raise an error if outlines of points (n, 2) leave their image, or are too long."""
    outside = [
        (xy.max(axis=0) < 0).any() or (xy.min(axis=0) > shape[::-1]).any() for xy in outlines
    ]
    if sum(outside) > _MAX_SHARE_OUTSIDE * len(outlines):
        raise Dropped(
            "other position",
            f"{sum(outside)} outlines are outside their image; check that the annotations were "
            "drawn on this image, at this size",
        )
    length_px = 0.0
    for points in outlines:
        # Written so that nan fails too.
        if not np.abs(points).max() <= _MAX_OVERHANG * max(shape):
            raise ValueError("a polygon is far outside its image")
        steps_px = np.abs(points - np.roll(points, 1, axis=0)).max(axis=1)
        length_px += np.maximum(steps_px, 1).sum()
        if length_px > _MAX_LENGTH_PX:
            raise ValueError(
                f"the outlines are longer than {_MAX_LENGTH_PX:,} pixels in total, which is the "
                "limit for one image"
            )
