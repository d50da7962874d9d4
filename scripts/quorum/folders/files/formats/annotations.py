"""Find the files of annotation tools. For a format that isn't read, name the export to choose."""

import os
import re
from collections import ChainMap
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.cases.outlines import POINT_SHAPES, CocoFile, read_coco, shape_kinds
from quorum.core.errors import InputError, reading
from quorum.core.files import read_head
from quorum.core.json_files import MALFORMED, read_json_object
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.formats.image_index import stem_of
from quorum.names.files import PART_NAME

_NUM_OPENED_FILES = 20
# So many files are searched for a first annotation. Most images may have none.
_NUM_SEARCHED_FILES = 300
_LABELME = re.compile(r'"shapes"\s*:\s*\[')
_COCO = re.compile(r'"(?:file_name|category_id|supercategory|licenses)"\s*:')
_STUDIO_MASK = re.compile(r"(?:^|/)task-\d+-annotation-\d+-by-[^/]*$")
_FROM_STUDIO = "export polygons from Label Studio as 'COCO', and brushes as 'Brush labels to COCO'"
_TO_COCO = "convert it to COCO, for example with Datumaro"


class ForeignFormat(NamedTuple):
    """A format that isn't read: its files' suffixes, what these start with, and what to do."""

    name: str
    suffixes: tuple[str, ...]
    signature: str
    fix: str


FOREIGN_FORMATS = (
    ForeignFormat(
        "CVAT's XML",
        (".xml",),
        r"<annotations>\s*<version>",
        "export it from CVAT as 'COCO 1.0' or 'Segmentation mask 1.1'",
    ),
    ForeignFormat(
        "Label Studio's JSON",
        (".json",),
        r'"from_name"|"(?:polygon|brush|rectangle)labels"',
        _FROM_STUDIO,
    ),
    ForeignFormat("MIT LabelMe's XML", (".xml",), r"<annotation>.*<(?:pt|nrows)>", _TO_COCO),
    ForeignFormat(
        "the VGG Image Annotator's format",
        (".json", ".csv"),
        r'"_via_|shape_attributes',
        "export it from VIA as COCO",
    ),
    ForeignFormat(
        "Supervisely's JSON", (".json",), r'"classTitle"', "export it from Supervisely as COCO"
    ),
    ForeignFormat("V7 Darwin's JSON", (".json",), r"darwin-json", "export it from V7 as COCO"),
    ForeignFormat("Datumaro's JSON", (".json",), r'"items"\s*:.*"label_id"', _TO_COCO),
    ForeignFormat(
        "GeoJSON, as QuPath writes it",
        (".geojson", ".json"),
        r'"type"\s*:\s*"Feature(?:Collection)?"',
        "export label images with QuPath's LabeledImageServer",
    ),
    ForeignFormat(
        "the XML of ASAP or Aperio ImageScope",
        (".xml",),
        r"<ASAP_Annotations|<Annotations MicronsPerPixel",
        "convert it to label images, for example with QuPath",
    ),
    ForeignFormat(
        "ImageJ's ROI format",
        (".roi", "roiset.zip"),
        "",
        "convert the ROIs to a label image, in which each object has a number of its own",
    ),
    ForeignFormat(
        "3D Slicer's markups",
        (".mrk.json", ".fcsv"),
        "",
        "draw segments in 3D Slicer's Segment Editor, and save them as .seg.nrrd",
    ),
    ForeignFormat(
        "OsiriX's or Horos' ROI format",
        (".xml", ".rois_series"),
        r"<key>ROIs</key>|streamtyped",
        "export the ROIs as DICOM RTSTRUCT, or as masks",
    ),
    ForeignFormat(
        "LIDC's XML",
        (".xml",),
        r"<LidcReadMessage",
        "use the study lidc, or the collection's DICOM SEG files",
    ),
    ForeignFormat(
        "a table of run-length encodings, as on Kaggle",
        (".csv",),
        r"\A[^\n]*(?i:EncodedPixels|\brle(?:_mask)?\b)",
        "decode each row to a PNG file, as the competition describes",
    ),
    ForeignFormat(
        "COCO's panoptic format", (".json",), r'"segments_info"', "export COCO's instances instead"
    ),
)


def find_files(
    root: Path, paths: Iterable[str], suffix: str | tuple[str, ...], signature: re.Pattern[str]
) -> list[str]:
    """Return the files that start with a signature, if any of a few hundred does."""

    def matches(path: str) -> bool:
        return bool(signature.search(read_head(root / path)))

    paths = [path for path in paths if path.lower().endswith(suffix)]
    highest = sorted(paths, key=lambda path: path.count("/"))[:_NUM_OPENED_FILES]
    searched = highest + paths[:: len(paths) // _NUM_SEARCHED_FILES + 1]
    return list(filter(matches, paths)) if any(map(matches, searched)) else []


def find_labelme_files(query: FolderQuery) -> dict[str, str]:
    """Return a folder's labelme files, each with its image as it names it."""
    paths = find_files(query.root, query.paths, ".json", _LABELME)
    # A damaged file may lack the signature, but lies among the others and has an image's name.
    folders = set(map(os.path.dirname, paths))
    names = {f"{stem_of(image)}.json" for image in query.image_paths} if paths else ()
    beside = (path for path in query.paths if os.path.dirname(path) in folders)
    paths = sorted({*paths, *(path for path in beside if os.path.basename(path) in names)})
    return {path: _labelme_image(query.root / path) for path in paths}


def find_coco_files(query: FolderQuery) -> dict[str, CocoFile]:
    """Return a folder's COCO files by their paths; raises an `InputError` for a damaged one."""
    files = {}
    for path in find_files(query.root, query.paths, ".json", _COCO):
        if _LABELME.search(read_head(query.root / path)):
            continue
        if {"images", "annotations", "categories"} <= read_json_object(query.root / path).keys():
            with reading(
                query.root / path,
                "annotations in COCO's JSON format",
                "export the file again from your annotation tool",
                MALFORMED,
            ):
                files[path] = read_coco(query.root / path)
    return _without_repeated_files(files)


def _without_repeated_files(files: Mapping[str, CocoFile]) -> dict[str, CocoFile]:
    """Leave out a file that was split into train.json and the like: it is no second reader's."""
    parts = {path for path in files if part_in(Path(path).stem)}
    in_parts = ChainMap(*(_annotations_by_image(files[path]) for path in sorted(parts)))

    def is_repeated(file: CocoFile) -> bool:
        by_image = _annotations_by_image(file)
        return all(in_parts.get(image) == by_image[image] for image in by_image)

    return {path: file for path, file in files.items() if path in parts or not is_repeated(file)}


def _annotations_by_image(file: CocoFile) -> dict[str, object]:
    images = file.images.items()
    return {str(image.get("file_name")): file.boxes.get(key, []) for key, image in images}


def find_foreign_format(root: Path, paths: Sequence[str]) -> tuple[ForeignFormat, str] | None:
    """Return the format of some annotation files that aren't read, and one of these files."""
    for known in FOREIGN_FORMATS:
        if found := find_files(root, paths, known.suffixes, re.compile(known.signature, re.DOTALL)):
            return known, found[0]
    return None


def refuse_foreign_format(query: FolderQuery) -> None:
    """Raise an `InputError` that names the format of a folder's annotations, if it is known."""
    if foreign := find_foreign_format(query.root, query.paths):
        known, path = foreign
        raise InputError(
            f"{query.root / path} is in {known.name}, which Quorum doesn't read",
            "masks as images, SEG or RTSTRUCT; COCO, labelme, YOLO or VOC; or a CSV of boxes",
            f"{known.fix}; or, if the folder also has ordinary mask files, say where the images "
            "and masks are, as in --images 'images/{case}.png' --masks 'masks/{case}.png'",
        )


def refuse_task_numbers(masks: Iterable[str], images: Iterable[str]) -> None:
    """Raise an `InputError` if only the numbers of Label Studio's tasks pair masks with images."""
    mask = next(filter(_STUDIO_MASK.search, masks), None)
    if mask and any("task" not in os.path.basename(image) for image in images):
        raise InputError(
            f"{mask} is named after a task of Label Studio, whose number isn't that of its image",
            "an export that says which image each mask belongs to",
            f"{_FROM_STUDIO}; or pair the files in a table with the columns `image` and `mask`",
        )


def part_in(path: str) -> str:
    """Return the part of the split that a path names, as train and instances_val2017.json do."""
    return next(filter(PART_NAME.fullmatch, re.findall("[a-z]+", path.lower())), "")


def refuse_points(root: Path, masks: Iterable[str]) -> None:
    """Raise an `InputError` if all masks are labelme's files, and all their shapes are points."""
    kinds = (kind for mask in masks for kind in shape_kinds(str(root / mask)))
    if next(kinds, None) in POINT_SHAPES and all(kind in POINT_SHAPES for kind in kinds):
        raise InputError(
            f"the labelme files in {root} only have points, from which no masks or boxes can be "
            "made",
            "shapes that show how far each object reaches",
            "draw a polygon or a circle around each object",
        )


def _labelme_image(path: Path) -> str:
    try:
        return str(read_json_object(path).get("imagePath") or path.name).replace("\\", "/")
    except InputError:
        # Its image is found by the file's name, and its mask is reported as unusable.
        return path.name
