"""Read what `quorum predict` or another program has written beside a model's masks."""

from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import numpy as np

from quorum.cases.aliases import case_aliases, find_cases
from quorum.cases.case import FolderCase
from quorum.cases.settings import SETTINGS_FILE, OpenQuestionError, read_settings
from quorum.core.errors import InputError
from quorum.core.files import safe_file_name
from quorum.core.logs import LOG
from quorum.core.tables import read_table
from quorum.folders.file_table import FileRow, FolderQuery
from quorum.folders.files.formats.annotated_images import AnnotatedImages
from quorum.folders.parsers.boxes import Box, ImageBoxes
from quorum.pages.formatting import Record, python_rows

# What `quorum predict` writes.
INSTANCES = "instances"
_COCO = "coco.json"
_OBJECTS = "objects.csv"
_STRUCTURES = "structures.csv"
_CASES = "cases.csv"


class BoxFile(NamedTuple):
    """Where a model's boxes in one image are, and how to read them. That may raise `Dropped`."""

    path: str
    read: Callable[[], ImageBoxes]


def model_folder(path: Path) -> Path:
    """Return a path as it is, unless it is the COCO file of `quorum predict`: then its folder."""
    return path.parent if path.name == _COCO and path.with_name(_OBJECTS).is_file() else path


def training_cases(folder: Path, cases: Sequence[FolderCase]) -> set[str]:
    """Return the cases that a model learned from, if `quorum predict` has noted that.

    The folder is that command's output, or its folder of masks.
    """
    aliases = case_aliases(cases)
    for output in (folder, folder.resolve().parent):
        if (output / _STRUCTURES).is_file() and (output / _CASES).is_file():
            table = read_table(output / _CASES, "predicted_cases")
            images = table.loc[table["is_training_image"].fillna(False), "image"]
            files = (f"{safe_file_name(image)}.png" for image in images)
            return {case for case, _ in find_cases(files, aliases).values()}
    return set()


def numbers_by_class(folder: Path) -> dict[str, dict[str, tuple[int, ...]]]:
    """Return the objects' numbers by file's stem and class, if a folder is Quorum's `INSTANCES`."""
    predicted = _read_prediction(folder.parent) if folder.name == INSTANCES else {}
    return {
        stem: {name: tuple(row["number"] for row in rows) for name, rows in by_class.items()}
        for stem, by_class in predicted.items()
    }


def find_boxes(folder: Path, cases: Sequence[FolderCase]) -> dict[str, BoxFile]:
    """Return a model's boxes by the name of each case that it has read.

    Raises:
        InputError: If it has none for any case, or two sets for one.
    """
    named = _predicted_boxes(folder, cases) or _listed_boxes(folder, cases)
    files: dict[str, BoxFile] = {}
    for name, file in named:
        if name in files:
            raise InputError(
                f"both {files[name].path} and {file.path} have boxes of {name}, so the folder "
                "seems to mix the predictions of several models",
                "the boxes of a single model in each folder",
                "put each model's predictions into a folder of its own",
            )
        files[name] = file
    names = {case.name for case in cases}
    if names.isdisjoint(files):
        raise InputError(
            f"the model's folder {folder} has no boxes of any of the readers' images",
            "predicted bounding boxes (Pascal VOC, YOLO, COCO or CSV) for the images that the "
            "human readers annotated",
            "check that this is the folder with the model's predictions, and that its files use "
            "the same image names as the readers' annotations",
        )
    if others := files.keys() - names:
        message = (
            "warning: the model's folder %s has boxes of %d other images, such as %s. No reader "
            "annotated these images, so they aren't scored"
        )
        LOG.warning(message, folder, len(others), min(others))
    return files


def _predicted_boxes(folder: Path, cases: Sequence[FolderCase]) -> list[tuple[str, BoxFile]]:
    predicted = _read_prediction(folder)
    matches = find_cases((f"{stem}.png" for stem in predicted), case_aliases(cases))
    named = []
    for stem, by_class in predicted.items():
        name, other_words = matches.get(f"{stem}.png", (stem, ""))
        rows = (row for of_class in by_class.values() for row in of_class)
        boxes = [Box(row["structure"], np.reshape(row["box_vox"], (2, 3))) for row in rows]
        file = BoxFile(f"{folder / _OBJECTS}#{stem}", partial(ImageBoxes, boxes))
        named.append((stem if other_words.isdigit() else name, file))
    return named


def _listed_boxes(folder: Path, cases: Sequence[FolderCase]) -> list[tuple[str, BoxFile]]:
    settings = read_settings(folder).replace(boxes=True)
    images = [FileRow(case.images[0], "image", case.name) for case in cases]
    files = AnnotatedImages(FolderQuery(folder, settings), images)
    if not files.box_formats:
        return []
    try:
        table = files.list_boxes()
    except OpenQuestionError as question:
        # The answer belongs in the model's folder, and not in the readers'.
        raise InputError(question.what, question.expected, f"{question.fix} ({folder})") from None
    for fact in table.table_facts:
        LOG.info("%s", fact)
    rows = table.with_role("mask")
    read = files.read_boxes
    named = [(row.case, BoxFile(str(folder / row.path), partial(read, row.path))) for row in rows]
    # COCO lists each image that was read. In the other formats, one without a box leaves no trace.
    missing = settings.missing or ("not_drawn" if table.origin in ("COCO", "labelme") else "absent")
    unnamed = {case.name for case in cases}.difference(row.case for row in rows)
    if unnamed and missing == "absent":
        LOG.warning(
            "warning: %s has no file or row for %d images, so the model counts as having found "
            "nothing in them. If the model wasn't run on these images, add `missing: not_drawn` "
            "to that folder's %s",
            folder,
            len(unnamed),
            SETTINGS_FILE,
        )
        named += [(name, BoxFile("", partial(ImageBoxes, []))) for name in unnamed]
    return named


def _read_prediction(folder: Path) -> dict[str, dict[str, list[Record]]]:
    """Return the kept objects by file's stem and class, if `quorum predict` wrote a folder."""
    if not ((folder / _OBJECTS).is_file() and (folder / _STRUCTURES).is_file()):
        return {}
    objects: dict[str, dict[str, list[Record]]] = {}
    for row in python_rows(read_table(folder / _STRUCTURES, "segmented_images")):
        objects.setdefault(safe_file_name(row["image"]), {})[row["structure"]] = []
    for row in python_rows(read_table(folder / _OBJECTS, "predicted_objects")):
        if not row["is_dropped"]:
            by_class = objects.setdefault(safe_file_name(row["image"]), {})
            by_class.setdefault(row["structure"], []).append(row)
    return objects
