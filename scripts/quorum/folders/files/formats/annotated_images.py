"""Images with outlines or boxes, in the files of annotation tools or in a spreadsheet."""

import functools
import re
from collections import ChainMap, Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, combinations
from pathlib import Path, PurePosixPath

from quorum.cases.aliases import with_spellings
from quorum.cases.outlines import CocoFile, file_of, is_yolo
from quorum.core.errors import Dropped, InputError, reading
from quorum.core.facts import joined
from quorum.core.files import read_head, read_text
from quorum.core.json_files import MALFORMED
from quorum.core.logs import LOG
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, match_patterns, may_be_dicom
from quorum.folders.files import layouts
from quorum.folders.files.file_tree import find_masks
from quorum.folders.files.formats import annotations, dicom, nnunet
from quorum.folders.files.formats.annotations import find_files, part_in
from quorum.folders.files.formats.image_index import ImageIndex, ImageMention, num_shared, stem_of
from quorum.folders.files.grouping import CASE_FIELDS, RowsByCase, group_by_case
from quorum.folders.files.layouts.name_clues import are_readers
from quorum.folders.parsers import boxes
from quorum.folders.sides import read_lateralities
from quorum.folders.tables.box_table import BoxTable
from quorum.folders.tables.labels import label_columns
from quorum.folders.tables.side_columns import mentions_sides
from quorum.folders.tables.table_join import Join
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.files import NUMBER, PART_NAME
from quorum.names.spellings import person_key, spelling_key
from quorum.spreadsheets.reading import sniff_csv

_VOC = re.compile(r"<annotation\b.*<bndbox>", re.DOTALL)
_YOLO = re.compile(r"\A\s*(?=.*\.\d)[\d.]+(?:(?:[ \t]+-?[01][\d.e+-]*){2}){2,}[ \t\r]*$", re.M)
_YOLO_BOX = re.compile(r"^[ \t]*[\d.]+(?:[ \t]+[\d.e+-]+){4}[ \t\r]*$", re.MULTILINE)
_YOLO_CLASSES = ("classes.txt", ".names", "_darknet.labels")
_YAML_NAMES = re.compile(r"^names\s*:", re.MULTILINE)
# YOLO writes its plots and predictions here, and a prediction looks just like a label.
_YOLO_RESULTS = re.compile(r"(?:^|/)runs/(?:detect|segment|train|val)/")
# Pascal VOC's other folders of lists belong to other tasks.
_PART_LIST = re.compile(
    r"(?:.*ImageSets/Main/|(?!.*ImageSets/)(?:.*/)?)(train|trainval|val|valid|test)\.txt",
    re.IGNORECASE,
)
_IMAGE_SUFFIXES = (*IMAGE_SUFFIXES, ".dcm", ".dicom")
_LETTERS = re.compile(r"[^\W\d_]{2,}")
_MAX_LIST_MB = 64


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the images that have outlines in COCO, labelme or YOLO, and these as their masks."""
    return AnnotatedImages(query).list_outlines()


class AnnotatedImages:
    """A folder's images and their annotations. Outlines and boxes are listed by the same rules.

    An annotation is what one file, or one reader in a spreadsheet, says of one image. Its path is
    that of the file, followed by COCO's id of the image or by its first line: `boxes.csv#12`.
    All methods raise an `InputError` if a file about all images is damaged or ambiguous.

    Args:
        query: The folder.
        images: Those of another folder, if the annotations are a model's.
    """

    def __init__(self, query: FolderQuery, images: Sequence[FileRow] = ()) -> None:
        self._query = query
        self._other_images = list(images)

    @property
    def outlines(self) -> dict[str, str]:
        """The annotations that are outlines, each with the name of its image."""
        pairs = (pair for names in self._formats.values() for pair in names.items())
        return {path: name for path, name in pairs if not self._is_boxes(path)}

    @property
    def box_formats(self) -> list[str]:
        """The names of the formats in which the folder has boxes."""
        names = [name for name, paths in self._formats.items() if any(map(self._is_boxes, paths))]
        return [*names, f"your table {joined(self._tables)}"] if self._tables else names

    def list_outlines(self) -> FileTable | None:
        """Return the images, and their outlines as their masks."""
        if not self.outlines:
            return None
        annotations.refuse_points(self._query.root, self.outlines)
        for path, file in self._coco_files.items():
            if file.annotations and file.boxed_categories:
                boxed = ", ".join(sorted(file.boxed_categories))
                LOG.warning(
                    "warning: the COCO file %s has no outlines of %s, only boxes, so these "
                    "classes aren't used for segmentation",
                    path,
                    boxed,
                )
        return self._list(self._masks_by_format(are_boxes=False))

    def list_boxes(self) -> FileTable:
        """Return the images, and their boxes as their masks."""
        if not self.box_formats:
            raise InputError(
                f"{self._query.root} has no boxes that are named like its images, although the "
                "setting `boxes: true` asks for a detector to be trained on bounding boxes",
                "boxes in the format of Pascal VOC, YOLO, COCO or labelme, or a CSV with image, "
                "xmin, ymin, xmax and ymax",
                "add annotation files that are named like the images (001.xml for 001.png), or "
                "remove the line `boxes: true` from the file quorum.yaml in your data folder",
            )
        formats = self._masks_by_format(are_boxes=True)
        if self._tables:
            formats[self.box_formats[-1]] = [row for row, _ in self._table_rows.values()]
        table = self._list(formats)
        table.listed_in = [sheet.file.name for sheet in self._tables.values()]
        table.box_columns = [name for sheet in self._tables.values() for name in sheet.file.columns]
        table.table_facts += (join.fact for join in self._joins.values())
        return self.recognise(table)

    def has_masks(self) -> bool:
        """Return whether the folder has outlines or mask files."""
        if self.outlines or self._mask_files or nnunet.list_files(self._query):
            return True
        return self._has_dicom and dicom.has_masks(self._query.root)

    def has_classes(self) -> bool:
        """Return whether whole images have classes."""
        query = self._query
        others = (file.read() for file in query.spreadsheets if file.path.name not in self._tables)
        if (
            query.settings.findings
            or any(row.category for row in self._images)
            or any(label_columns(cells.to_dict("list"), query.settings) for cells in others)
            or (self._has_dicom and dicom.has_classes(query.root))
        ):
            return True
        # Files of boxes are often sorted into folders that aren't classes, such as batches.
        if any(self._image_of.values()):
            return False
        return bool(layouts.list_masks_or_classes(replace(query, needs_images=True))) or all(
            self._tables[path].has_image_classes(join.column) for path, join in self._joins.items()
        )

    def recognise(self, table: FileTable) -> FileTable:
        """Give the coding `boxes` to those masks in a table of files that are boxes."""
        for row in table.with_role("mask"):
            if self._is_boxes(row.path):
                row.coding = "boxes"
        return table

    def read_boxes(self, path: str) -> boxes.ImageBoxes:
        """Return an annotation's boxes; raises `Dropped` if its file is damaged."""
        file = file_of(path)
        try:
            if file in self._coco_files:
                return boxes.read_coco_boxes(self._coco_files[file], path.removeprefix(f"{file}#"))
            if file != path:
                _, lines = self._table_rows[path]
                return self._tables[file].read(lines)
            if is_yolo(path):
                return boxes.read_yolo_boxes(self._query.root / path, self.yolo_names(path))
            if path.lower().endswith(".xml"):
                return boxes.read_voc(self._query.root / path)
            return boxes.read_labelme_boxes(self._query.root / path)
        except (OSError, *MALFORMED) as error:
            raise Dropped("unreadable", f"{path} can't be read as boxes ({error})") from error

    def yolo_names(self, path: str) -> Mapping[str, str]:
        """Return the names of a YOLO file's classes: the nearest, as each folder may have its own.

        Raises:
            InputError: If two files that are equally near disagree.
        """

        def nearness(other: str) -> tuple[int, int]:
            return num_shared(path.split("/"), other.split("/")), -other.count("/")

        best = max(map(nearness, self._yolo_declarations), default=None)
        nearest = [other for other in self._yolo_declarations if nearness(other) == best]
        names: dict[str, str] = {}
        for other in nearest:
            for number, name in self._yolo_declarations[other].names.items():
                if names.setdefault(number, name) != name:
                    raise InputError(
                        f"the files {joined(nearest)} disagree about YOLO's classes: "
                        f"{number} is {names[number]} in one and {name} in another",
                        "one name for each of YOLO's classes",
                        "keep only the list of class names that belongs to your YOLO label files, "
                        "and move the others out of the data folder",
                    )
        return names

    @functools.cached_property
    def _formats(self) -> dict[str, dict[str, str]]:
        """By format, each annotation's path with the name of its image."""
        coco = {
            f"{path}#{number}": str(image.get("file_name")).replace("\\", "/")
            for path, file in self._coco_files.items()
            for number, image in file.images.items()
        }
        return {
            "Pascal VOC": self._files_per_image(".xml", _VOC),
            "COCO": coco,
            "YOLO": self._files_per_image(".txt", _YOLO),
            "labelme": annotations.find_labelme_files(self._query),
        }

    def _files_per_image(self, suffix: str, signature: re.Pattern[str]) -> dict[str, str]:
        """Return the files that have a signature or an image's name, if any has both."""
        signed = set(find_files(self._query.root, self._paths, suffix, signature))
        if not signed:
            return {}
        paths = [path for path in self._paths if path.lower().endswith(suffix)]
        names = {name for row in self._images for name in (stem_of(row.path), row.case)}
        stems = {path: stem_of(Path(path).stem) for path in paths}
        known = with_spellings({name: name for name in names}, stems.values())
        named = {path for path, stem in stems.items() if stem in known}
        if names and signed.isdisjoint(named):
            return {}
        return {path: path for path in paths if path in signed or path in named}

    def _is_boxes(self, path: str) -> bool:
        file, settings = file_of(path), self._query.settings
        if is_yolo(file):
            return bool(settings.boxes or self._has_yolo_boxes)
        if file.lower().endswith(".json"):
            coco = self._coco_files.get(file)
            return bool(settings.boxes or (coco and not coco.annotations))
        return file != path or file.lower().endswith(".xml")

    @functools.cached_property
    def _paths(self) -> list[str]:
        return [path for path in self._query.paths if not _YOLO_RESULTS.search(path)]

    @functools.cached_property
    def _has_yolo_boxes(self) -> bool:
        paths = self._formats["YOLO"] or filter(is_yolo, self._paths)
        heads = (read_head(self._query.root / path) for path in paths)
        return any(map(_YOLO_BOX.search, heads))

    @functools.cached_property
    def _yolo_declarations(self) -> dict[str, boxes.YoloDeclaration]:
        yamls = find_files(self._query.root, self._paths, (".yaml", ".yml"), _YAML_NAMES)
        paths = yamls + [path for path in self._paths if path.endswith(_YOLO_CLASSES)]
        return {path: boxes.read_yolo_declaration(self._query.root / path) for path in paths}

    @functools.cached_property
    def _coco_files(self) -> dict[str, CocoFile]:
        files = annotations.find_coco_files(self._query)
        return {path: file for path, file in files.items() if file.boxes}

    @functools.cached_property
    def _tables(self) -> dict[str, BoxTable]:
        query = self._query
        if query.settings.boxes is False:
            return {}
        choices = query.settings.join_by or {}
        nested = [path for path in self._paths if "/" in path and path.lower().endswith(".csv")]
        files = [(file.path.name, file) for file in query.spreadsheets]
        files += [
            (path, file)
            for path in nested
            if (file := sniff_csv(query.root / path, query.encoding))
        ]
        files = [(path, file) for path, file in files if choices.get(file.name, "") is not None]
        return {path: table for path, file in files if (table := BoxTable.of(file, query.settings))}

    @functools.cached_property
    def _joins(self) -> dict[str, Join]:
        """Each table's join to the images in its own folder or, without any, to all images."""
        heads = {name: rows[0] for name, rows in self._cases.items()}
        joins = {}
        for path, table in self._tables.items():
            folder = path.removesuffix(table.file.path.name)
            near = {name: row for name, row in heads.items() if row.path.startswith(folder)}
            if mentions_sides(path, table.cells):
                read_lateralities((near or heads).values(), self._query.root)
            joins[path] = table.join(near or heads)
        return joins

    @functools.cached_property
    def _table_rows(self) -> dict[str, tuple[FileRow, list[int]]]:
        """The tables' annotations by their paths, each with its lines."""
        groups = (self._tables[path].list_groups(path, join) for path, join in self._joins.items())
        return {row.path: (row, lines) for row, lines in chain.from_iterable(groups)}

    @functools.cached_property
    def _images(self) -> list[FileRow]:
        """The files that may be images. Only stated ones have a case yet."""
        query = self._query
        if self._other_images or query.settings.images:
            rows = self._other_images or match_patterns(query, query.settings)
            return [row for row in rows if row.role == "image"]
        if table := nnunet.list_files(query):
            return table.with_role("image")
        paths = (path for path in self._paths if path.lower().endswith(_IMAGE_SUFFIXES))
        return [FileRow(path, "image", part=part_in(path.rpartition("/")[0])) for path in paths]

    @property
    def _has_dicom(self) -> bool:
        return any(may_be_dicom(rows[0].path) for rows in self._cases.values())

    @functools.cached_property
    def _image_of(self) -> dict[str, str | None]:
        index = ImageIndex(row.path for row in self._images if row.path not in self._mask_files)
        names = ChainMap(*self._formats.values())
        mentions = [
            ImageMention(name, file_of(path), _source_of(path)) for path, name in names.items()
        ]
        return dict(zip(names, index.find(mentions), strict=True))

    @functools.cached_property
    def _mask_files(self) -> set[str]:
        """Those of the `_images` that are masks. The only file that an annotation names isn't."""
        paths = [row.path for row in self._images if not (row.case or may_be_dicom(row.path))]
        counts = Counter(map(stem_of, paths))
        named = {Path(name).stem for name in ChainMap(*self._formats.values()).values()}
        if not named <= counts.keys():
            stem_by_name = with_spellings({stem: stem for stem in counts}, named)
            named = {stem_by_name.get(name, name) for name in named}
        annotated = {stem for stem in named if counts[stem] == 1}
        others = (path for path in paths if stem_of(path) not in annotated)
        mask_files = set(find_masks(self._query.root, others, min_files=2))
        return mask_files if len(mask_files) < len(self._images) else set()

    @functools.cached_property
    def _cases(self) -> RowsByCase:
        annotated = set(filter(None, self._image_of.values()))
        others = self._mask_files | _copies(self._images, annotated)
        rows = {row.path: row for row in self._images if row.path not in others}
        has_volumes = any(len(table.axes) == 3 for table in self._tables.values())
        for row in rows.values():
            if has_volumes and may_be_dicom(row.path):
                row.case = row.case or str(PurePosixPath(row.path).parent)
        if listed := list(self._listed_parts(list(rows))):
            images = ImageIndex(rows).find([mention for mention, _ in listed])
            for image, (_, part) in zip(images, listed, strict=True):
                if image and not rows[image].channel:
                    rows[image].part = part
        return group_by_case(rows.values())

    def _listed_parts(self, images: Sequence[str]) -> Iterator[tuple[ImageMention, str]]:
        """Yield each image that a file lists, with its part. The test set comes last."""
        root = self._query.root
        matches = filter(None, map(_PART_LIST.fullmatch, self._query.paths))
        lists = {match[0]: match[1].lower() for match in matches}
        test_sets = {
            end: origin
            for origin, declaration in self._yolo_declarations.items()
            for end in declaration.test_sets
        }
        for end in test_sets:
            lists |= {path: "test" for path in self._query.paths if f"/{path}".endswith(f"/{end}")}
        for path, part in sorted(lists.items(), key=lambda item: item[1] == "test"):
            with reading(
                root / path,
                "a text file that lists the images of the training, validation or test set, one "
                "per line",
                "check that the file can be opened, and save it as UTF-8 text",
            ):
                lines = read_text(root / path, _MAX_LIST_MB).splitlines()
            names = (line.strip().replace("\\", "/") for line in lines)
            yield from ((ImageMention(name, path), part) for name in names)
        for end, origin in test_sets.items():
            in_folder = (image for image in images if f"/{end}/" in f"/{image}")
            yield from ((ImageMention(image, origin), "test") for image in in_folder)

    def _masks_by_format(self, *, are_boxes: bool) -> dict[str, list[FileRow]]:
        """Return a row for each annotation. Its `case` is among the `_cases` if it has an image."""
        case_of = {row.path: name for name, rows in self._cases.items() for row in rows}
        masks = defaultdict(list)
        for format_name, names in self._formats.items():
            stems = Counter(Path(name).stem for name in set(names.values()))
            for path, name in names.items():
                stem = Path(name).stem
                own_name = stem if stems[stem] == 1 or stem in self._cases else name
                case = case_of.get(self._image_of[path] or "", own_name)
                if self._is_boxes(path) == are_boxes:
                    masks[format_name].append(FileRow(path, "mask", case))
        return masks

    def _list(self, formats: Mapping[str, list[FileRow]]) -> FileTable:
        chosen = self._choose(formats)
        masks = list(chain.from_iterable(chosen.values()))
        self._name_readers(masks)
        for mask in masks:
            for image in self._cases.get(mask.case, ()):
                image.part = mask.part or image.part or part_in(" ".join(self._words(mask)))
                image.patient = image.patient or mask.patient
                image.site = image.site or mask.site
        # The structures are numbered in the order in which they appear.
        in_order = dict.fromkeys([*(mask.case for mask in masks), *self._cases])
        rows = [image for name in in_order for image in self._cases.get(name, ())]
        for mask in masks:
            image, *_ = self._cases.get(mask.case, [mask])
            rows.append(replace(mask, **{name: getattr(image, name) for name in CASE_FIELDS}))
        unused = {file_of(row.path) for row in chain.from_iterable(formats.values())}
        unused -= {file_of(row.path) for row in masks}
        rows += (FileRow(path, "unused", reason="in a second format") for path in sorted(unused))
        patterns = self._query.settings if self._query.settings.images else None
        return FileTable(rows, " and ".join(chosen), patterns, has_dicom=self._has_dicom)

    def _choose(self, formats: Mapping[str, list[FileRow]]) -> dict[str, list[FileRow]]:
        """Return the format that covers the most images. Files per image may fill its gaps.

        Beside the labels, a table or a COCO file of other images is often a model's predictions.
        """
        cases = {name: {row.case for row in rows} for name, rows in formats.items()}
        first, *others = sorted(formats, key=lambda name: -len(cases[name] & self._cases.keys()))
        chosen = {first: formats[first]}
        gaps = self._cases.keys() - cases[first]
        for name in others:
            rows = [row for row in formats[name] if row.case in gaps]
            if rows and file_of(rows[0].path) == rows[0].path:
                chosen[name] = rows
                gaps -= cases[name]
        return chosen

    def _name_readers(self, masks: Sequence[FileRow]) -> None:
        """Several annotations of an image are its readers', unless their sources share no class."""
        by_case = defaultdict(list)
        for mask in masks:
            by_case[mask.case, mask.reader].append(mask)
        pairs = [pair for group in by_case.values() for pair in combinations(group, 2)]
        if not pairs:
            return
        source_of = {mask.path: tuple(self._words(mask)) for mask in masks}
        classes: dict[tuple[str, ...], set[str]] = defaultdict(set)
        for mask in masks:
            classes[source_of[mask.path]] |= self._classes(mask.path)
            mask.merge = True
        keys = {source: set(map(spelling_key, names)) for source, names in classes.items()}
        classes_of = {path: keys[source] for path, source in source_of.items()}
        rivals = [(a, b) for a, b in pairs if classes_of[a.path] & classes_of[b.path]]
        if not (rivals or are_readers(map(" ".join, classes))):
            return
        # ann_cyst.json and ann_mass.json are both by ann.
        class_words = set(_LETTERS.findall(" ".join(chain(*classes.values())).lower()))
        for mask in masks:
            words = (word for word in source_of[mask.path] if word.lower() not in class_words)
            mask.reader = mask.reader or " ".join(word for word in words if not part_in(word))
        for first, second in rivals:
            if first.reader == second.reader:
                raise InputError(
                    f"{first.case} is annotated twice, in {first.path} and {second.path}, as if by "
                    "two readers who aren't named",
                    "at most one annotation of each image by each reader",
                    "export a file or folder for each annotator, such as ann.json and bob.json, or "
                    "remove the repeated annotations",
                )

    def _words(self, mask: FileRow) -> list[str]:
        """Return the words of an annotation's path that don't merely repeat its image's."""
        file = PurePosixPath(file_of(mask.path))
        image = Path(self._cases[mask.case][0].path if mask.case in self._cases else mask.case)
        folders = [folder for folder in file.parent.parts if folder not in image.parent.parts]
        name = file.stem
        if str(file) == mask.path:
            is_named_alike = person_key(name) in map(person_key, (image.stem, mask.case))
            name = "" if is_named_alike else name.replace(image.stem, "").replace(mask.case, "")
        return re.findall(r"[^\W_]+", " ".join([*folders, name]))

    def _classes(self, path: str) -> set[str]:
        file = file_of(path)
        if coco := self._coco_files.get(file):
            return {name for name, _ in coco.boxes.get(path.removeprefix(f"{file}#"), ())}
        try:
            return {box.name for box in self.read_boxes(path).boxes}
        except Dropped:
            # It is counted later, when its case is read.
            return set()


def _source_of(annotation: str) -> str:
    """Return an annotation's file or, if each has its own, a pattern of those in its folder."""
    file = PurePosixPath(file_of(annotation))
    return str(file.with_stem("*") if str(file) == annotation else file)


def _copies(images: Sequence[FileRow], annotated: Collection[str]) -> set[str]:
    """Return the annotated images' overlays in another kind of folder, and their DICOM sources."""

    def kind(path: str) -> str:
        return PART_NAME.sub("", NUMBER.sub("", path.rpartition("/")[0]))

    stems, kinds = set(map(stem_of, annotated)), set(map(kind, annotated))
    paths = [row.path for row in images if not row.case]
    overlays = {path for path in paths if stem_of(path) in stems and kind(path) not in kinds}
    are_converted = annotated and not any(map(may_be_dicom, annotated))
    return overlays.union(filter(may_be_dicom, paths)) if are_converted else overlays
