"""Images with boxes, in Pascal VOC's, YOLO's, COCO's or labelme's files, or in a spreadsheet."""

import functools
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from quorum.core.errors import Dropped, InputError, reading
from quorum.core.files import read_text
from quorum.folders.facts import joined
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, match_patterns, may_be_dicom
from quorum.folders.files import layouts
from quorum.folders.files.file_tree import are_masks
from quorum.folders.files.formats import annotations, dicom, nnunet
from quorum.folders.files.formats.annotations import ImageIndex, part_in, read_head, sample_paths
from quorum.folders.names import group_similar_paths, image_stem, is_mask_name
from quorum.folders.parsers import boxes
from quorum.folders.parsers.declarations import MALFORMED
from quorum.folders.parsers.outlines import CocoFile, file_of, has_outlines
from quorum.folders.parsers.spreadsheets import sniff_csv
from quorum.folders.tables.box_table import BoxTable
from quorum.folders.tables.labels import label_columns
from quorum.images.suffixes import IMAGE_SUFFIXES

_VOC = re.compile(r"<annotation\b.*<bndbox>", re.DOTALL)
_YOLO = re.compile(r"\A\W*(?=.*\.\d)[\d.]+(?:[ \t]+-?[01][\d.e+-]*){4}[ \t\r]*$", re.MULTILINE)
_YOLO_CLASSES = ("classes.txt", ".names", "_darknet.labels")
_YAML_NAMES = re.compile(r"^names\s*:", re.MULTILINE)
# YOLO writes its plots and predictions here, and a prediction looks just like a label.
_YOLO_RESULTS = re.compile(r"(?:^|/)runs/(?:detect|segment|train|val)/")
# Pascal VOC's other folders of lists belong to other tasks.
_PART_LIST = re.compile(
    r"(?:.*ImageSets/Main/|(?!.*ImageSets/)(?:.*/)?)(train|trainval|val|valid|test)\.txt",
    re.IGNORECASE,
)
_OTHER_LABELIMG_FORMAT = {"Pascal VOC": "YOLO", "YOLO": "Pascal VOC"}
_MAX_LIST_MB = 64
# So many files are searched for a first box. Most images may have none.
_NUM_SEARCHED_FILES = 300
_NUM_CHECKED_GROUPS = 8


class _Entry(NamedTuple):
    """The row of a reader's boxes in one image, and that image if it is there."""

    row: FileRow
    image: FileRow | None


class BoxFiles:
    """The boxes in a folder.

    A reader's boxes in one image have a path: that of their file, followed in COCO by the image's
    id, and in a spreadsheet by their first line, as in `boxes.csv#12`.

    Args:
        query: The folder.
        images: By their paths, the images of another folder, if the boxes are a model's.
    """

    def __init__(self, query: FolderQuery, images: Mapping[str, FileRow] | None = None) -> None:
        self._query = query
        self._other_images = images
        self._masks: set[str] = set()
        self.unmatched: FileRow | None = None
        """Some boxes, if `list_files` found no image for any."""

    def list_files(self) -> FileTable | None:
        """Return all images, and their boxes as their masks.

        An image with boxes in several formats gets those of the format that covers the most images.

        Raises:
            InputError: If a spreadsheet or another file about all images is damaged.
        """
        formats = {
            "Pascal VOC": self._file_entries(".xml", _VOC),
            "COCO": list(self._coco_entries()),
            "YOLO": self._file_entries(".txt", _YOLO),
            "labelme": self._labelme_entries(),
            f"your table {' and '.join(self._tables)}": list(self._table_entries()),
        }
        chosen = _choose_entries(formats)
        entries = list(chain.from_iterable(chosen.values()))
        all_rows = [entry.row for entry in chain.from_iterable(formats.values())]
        num_files = _files_per_image(entries)
        if not num_files:
            self.unmatched = all_rows[0] if all_rows else None
            return None
        has_readers = max(num_files.values()) > 1
        rows = [_joined_to_image(entry, has_readers=has_readers) for entry in entries]
        boxed = {row.case for row in rows}
        self._set_masks_aside([path for path, row in self._images.items() if row.case not in boxed])
        images = [row for path, row in self._images.items() if path not in self._masks]
        rows += [
            FileRow(path, "unused", reason="masks beside boxes") for path in sorted(self._masks)
        ]
        used = {file_of(entry.row.path) for entry in entries}
        unused = {file_of(row.path) for row in all_rows} - used
        rows += [
            FileRow(path, "unused", reason="boxes in a second format") for path in sorted(unused)
        ]
        return FileTable(
            [*images, *rows],
            " and ".join(chosen),
            patterns=self._query.settings if self._query.settings.images else None,
            has_dicom=any(map(may_be_dicom, self._images)),
            listed_in=[table.file.name for table in self._tables.values()],
            box_columns=[name for table in self._tables.values() for name in table.file.columns],
        )

    def no_boxes_error(self) -> InputError:
        """Return the error for a folder in which `list_files` found nothing."""
        if row := self.unmatched:
            return InputError(
                f"no boxes belong to an image: those in {file_of(row.path)} are for {row.case}",
                "boxes that name their images' files",
                "correct the names, or choose a table's column of images with `join_by`",
            )
        return InputError(
            f"{self._query.root} has no boxes",
            "Pascal VOC, YOLO, COCO, labelme, or a CSV with image, xmin, ymin, xmax and ymax",
            "add them, or remove the setting `boxes`",
        )

    def has_masks(self, table: FileTable) -> bool:
        """Return whether the folder has masks too, given the result of `list_files`."""
        if self._masks or annotations.find_outlines(self._query):
            return True
        return table.has_dicom and dicom.has_masks(self._query.root)

    def has_classes(self, table: FileTable) -> bool:
        """Return whether whole images have classes too, given the result of `list_files`."""
        query = self._query
        others = (file.read() for file in query.spreadsheets if file.name not in table.listed_in)
        if (
            query.settings.findings
            or any(row.category for row in self._images.values())
            or any(label_columns(cells.to_dict("list"), query.settings) for cells in others)
            or (table.has_dicom and dicom.has_classes(query.root))
        ):
            return True
        # Files of boxes are often sorted into folders that aren't classes, such as batches.
        if file_of(table.with_role("mask")[0].path) not in self._tables:
            return False
        return all(sheet.has_image_classes for sheet in self._tables.values()) or bool(
            layouts.list_masks_or_classes(replace(query, needs_images=True))
        )

    def recognise(self, table: FileTable) -> FileTable:
        """Give the coding `boxes` to those masks in a user's table of files that are boxes."""
        for row in table.with_role("mask"):
            file = file_of(row.path)
            if has_outlines(file):
                is_labelme = file == row.path
                is_boxes = self._query.settings.boxes if is_labelme else file in self._coco_files
            else:
                is_boxes = file != row.path or file.lower().endswith(boxes.SUFFIXES)
            if is_boxes:
                row.coding = "boxes"
        return table

    def read(self, path: str) -> boxes.ImageBoxes:
        """Return the boxes that have a path.

        Raises:
            Dropped: If their file is damaged.
            InputError: If a spreadsheet's coordinates are unclear, or YOLO's classes are damaged.
        """
        file = file_of(path)
        key = path.removeprefix(f"{file}#")
        try:
            if file != path and not has_outlines(path):
                return self._tables[file].read(key)
            if file != path:
                return boxes.read_coco_boxes(self._coco_files[file], key)
            if has_outlines(path):
                return boxes.read_labelme_boxes(self._query.root / path)
            if path.lower().endswith(".xml"):
                return boxes.read_voc(self._query.root / path)
            return boxes.read_yolo(self._query.root / path, self._yolo_names(path))
        except (OSError, *MALFORMED) as error:
            raise Dropped("unreadable", f"{path} can't be read as boxes ({error})") from error

    @functools.cached_property
    def _paths(self) -> list[str]:
        """The paths of the folder's files, except YOLO's results."""
        return [path for path in self._query.paths if not _YOLO_RESULTS.search(path)]

    @functools.cached_property
    def _tables(self) -> dict[str, BoxTable]:
        query = self._query
        nested = [path for path in self._paths if "/" in path and path.lower().endswith(".csv")]
        files = [(file.path.name, file) for file in query.spreadsheets]
        files += [
            (path, file) for path in sample_paths(nested) if (file := sniff_csv(query.root / path))
        ]
        return {path: table for path, file in files if (table := BoxTable.of(file, query.settings))}

    @functools.cached_property
    def _coco_files(self) -> dict[str, CocoFile]:
        files = annotations.find_coco_files(self._query).items()
        uses_all = self._query.settings.boxes
        chosen = {path: file for path, file in files if uses_all or not file.annotations}
        return chosen if any(file.boxes for file in chosen.values()) else {}

    @functools.cached_property
    def _yolo_declarations(self) -> dict[str, boxes.YoloDeclaration]:
        root, paths = self._query.root, self._paths
        yamls = sample_paths([path for path in paths if path.endswith((".yaml", ".yml"))])
        declaring = [path for path in yamls if _YAML_NAMES.search(read_head(root / path))]
        declaring += [path for path in paths if path.endswith(_YOLO_CLASSES)]
        return {path: boxes.read_yolo_declaration(root / path) for path in declaring}

    def _yolo_names(self, path: str) -> Mapping[int, str]:
        """Return the names that are nearest to a file: labelImg numbers each folder's anew.

        Raises:
            InputError: If two files that are equally near disagree.
        """

        def nearness(other: str) -> tuple[int, int]:
            return annotations.num_shared(path.split("/"), other.split("/")), -other.count("/")

        best = max(map(nearness, self._yolo_declarations), default=None)
        nearest = [other for other in self._yolo_declarations if nearness(other) == best]
        names: dict[int, str] = {}
        for other in nearest:
            for number, name in self._yolo_declarations[other].names.items():
                if names.setdefault(number, name) != name:
                    raise InputError(
                        f"{joined(nearest)} disagree: class {number} is {names[number]} or {name}",
                        "one name for each of YOLO's classes",
                        "keep only the file that belongs to these labels in the folder",
                    )
        return names

    @functools.cached_property
    def _images(self) -> dict[str, FileRow]:
        """By their paths. A folder of DICOM slices is one image if a 3D table names it."""
        query = self._query
        if self._other_images:
            return dict(self._other_images)
        if query.settings.images:
            return {row.path: row for row in match_patterns(query, query.settings)}
        # Its masks are named like the cases, but its images aren't.
        if table := nnunet.list_files(query):
            self._masks.update(row.path for row in table.with_role("mask"))
            return {row.path: row for row in table.with_role("image")}
        suffixes = (*IMAGE_SUFFIXES, ".dcm", ".dicom")
        paths = [path for path in self._paths if path.lower().endswith(suffixes)]
        stem_of = {path: annotations.stem_of(path) for path in paths}
        counts = Counter(stem_of.values())
        self._set_masks_aside([path for path, stem in stem_of.items() if counts[stem] > 1])
        stem_of = {path: stem for path, stem in stem_of.items() if path not in self._masks}
        stem_of = _without_visualisations(stem_of)
        counts = Counter(stem_of.values())
        tables = (table for table in self._tables.values() if len(table.axes) == 3)
        volumes = {name for table in tables for name in table.cells[table.image_column]}
        rows = {}
        for path, stem in stem_of.items():
            folder = PurePosixPath(path).parent
            series = [name for name in folder.parts if name in volumes and may_be_dicom(path)]
            case = series[-1] if series else stem if counts[stem] == 1 else path
            rows[path] = FileRow(path, "image", case, part=part_in(str(folder)))
        index = ImageIndex(rows)
        for name, part, origin in self._listed_parts(list(rows)):
            if image := index.find(name, origin):
                rows[image].part = part
        return rows

    def _set_masks_aside(self, paths: Sequence[str]) -> None:
        groups = group_similar_paths(path for path in paths if image_stem(Path(path)))
        for group in groups[:_NUM_CHECKED_GROUPS]:
            # A single one may be a blank image.
            if (len(group) > 1 or is_mask_name(group[0])) and are_masks(self._query.root, group):
                self._masks.update(group)

    def _listed_parts(self, images: Sequence[str]) -> Iterator[tuple[str, str, str]]:
        """Yield an image's name, its part, and the file that says so. The test set comes last."""
        root = self._query.root
        matches = filter(None, map(_PART_LIST.fullmatch, self._paths))
        lists = {match[0]: match[1].lower() for match in matches}
        test_sets = {
            end: origin
            for origin, declaration in self._yolo_declarations.items()
            for end in declaration.test_sets
        }
        for end in test_sets:
            lists |= {path: "test" for path in self._paths if f"/{path}".endswith(f"/{end}")}
        for path, part in sorted(lists.items(), key=lambda item: item[1] == "test"):
            with reading(root / path, "a list of images", "correct it"):
                lines = read_text(root / path, _MAX_LIST_MB, "utf-8-sig").splitlines()
            yield from ((line.strip().replace("\\", "/"), part, path) for line in lines)
        for end, origin in test_sets.items():
            yield from ((image, "test", origin) for image in images if f"/{end}/" in f"/{image}")

    @functools.cached_property
    def _index(self) -> ImageIndex:
        return ImageIndex(self._images)

    @functools.cached_property
    def _cases(self) -> dict[str, FileRow]:
        return {_unpadded(row.case or row.patient): row for row in self._images.values()}

    def _entry(self, path: str, image_name: str, **fields: str) -> _Entry:
        name = image_name.replace("\\", "/")
        image = self._images.get(self._index.find(name, file_of(path)) or "")
        row = FileRow(path, "mask", name, coding="boxes", **fields)  # type: ignore[arg-type]
        return _Entry(row, image or self._cases.get(_unpadded(PurePosixPath(name).name)))

    def _file_entries(self, suffix: str, signature: re.Pattern[str]) -> list[_Entry]:
        """Return the files that have boxes or are named like an image, if any has boxes."""

        def has_boxes(path: str) -> bool:
            return bool(signature.search(read_head(self._query.root / path)))

        paths = [path for path in self._paths if path.lower().endswith(suffix)]
        if not any(map(has_boxes, paths[:: len(paths) // _NUM_SEARCHED_FILES + 1])):
            return []
        entries = (self._entry(path, path[: -len(suffix)]) for path in paths)
        return [entry for entry in entries if entry.image or has_boxes(entry.row.path)]

    def _labelme_entries(self) -> list[_Entry]:
        """Rectangles are outlines, unless the user says that they stand for boxes."""
        if not self._query.settings.boxes:
            return []
        return self._file_entries(".json", annotations.LABELME)

    def _coco_entries(self) -> Iterator[_Entry]:
        for path, file in self._coco_files.items():
            for number, image in file.images.items():
                yield self._entry(f"{path}#{number}", str(image.get("file_name")))

    def _table_entries(self) -> Iterator[_Entry]:
        for path, table in self._tables.items():
            for line, name, fields in table.list_groups():
                yield self._entry(f"{path}#{line}", name, **fields)


def _without_visualisations(stem_of: Mapping[str, str]) -> dict[str, str]:
    """Leave out the namesakes of Pascal VOC's images, such as labelme's copies with drawn boxes."""
    originals = {path for path in stem_of if "JPEGImages" in PurePosixPath(path).parts}
    taken = {stem_of[path] for path in originals}
    return {path: stem for path, stem in stem_of.items() if path in originals or stem not in taken}


def _unpadded(name: str) -> str:
    """Return a number without its leading zeros, which spreadsheets lose."""
    return re.sub(r"^0+(?=\d+$)", "", name)


def _files_per_image(entries: Sequence[_Entry]) -> Counter[str]:
    return Counter(entry.image.path for entry in entries if entry.image)


def _choose_entries(formats: Mapping[str, list[_Entry]]) -> dict[str, list[_Entry]]:
    """Return the entries of the format that covers the most images, by the format's name.

    labelImg can switch between Pascal VOC and YOLO at any image, so each of these two fills the
    other's gaps. No other format does: beside the labels, it is often a model's predictions.
    """
    commonest = max(formats, key=lambda name: len(_files_per_image(formats[name])))
    chosen = {commonest: formats[commonest]}
    if other := _OTHER_LABELIMG_FORMAT.get(commonest):
        covered = _files_per_image(formats[commonest])
        with_images = ((each, each.image.path) for each in formats[other] if each.image)
        if further := [each for each, image in with_images if image not in covered]:
            chosen[other] = further
    return chosen


def _joined_to_image(entry: _Entry, *, has_readers: bool) -> FileRow:
    """Return the row of some boxes in their image's case. The image gets what they say of it."""
    row, image = entry
    words = annotations.words_of(row.path, annotations.stem_of(row.case))
    if has_readers and not row.reader:
        row.reader = " ".join(word for word in words if not part_in(word))
    if image is None:
        return row
    image.part = row.part or image.part or part_in(" ".join(words))
    image.patient = image.patient or row.patient
    image.site = image.site or row.site
    return replace(image, path=row.path, role="mask", reader=row.reader, channel="", coding="boxes")
