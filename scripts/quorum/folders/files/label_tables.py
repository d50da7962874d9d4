"""Name the labels of label maps by the files that their editors save beside them.

These are 3D Slicer's colour tables, ITK-SNAP's label descriptions, and RedBrick's tasks.json.
"""

import csv
import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.cases.outlines import NamedLabel, has_outlines
from quorum.core.errors import InputError, reading
from quorum.core.files import read_head, read_text
from quorum.core.json_files import MALFORMED
from quorum.core.yaml_files import Block
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.formats.annotations import find_files
from quorum.images.legend import label_name
from quorum.names.files import image_stem

_MAX_FILE_MB = 64
_TABLE_SUFFIXES = (".ctbl", ".label", ".txt", ".csv")
_ITK_SNAP_ROW = re.compile(r'^ *(\d{1,9})(?:[ \t]+[\d.]+){6}[ \t]+"(.*)"', re.MULTILINE)
_SLICER_ROW = re.compile(r"^ *(\d{1,9})[ \t]+(\S+)(?:[ \t]+\d+){4}[ \t]*$", re.MULTILINE)
_SLICER_CSV = r'\A"?LabelValue"?,"?Name\b'
_TABLE = re.compile(
    rf"\A# Color table file|{_SLICER_CSV}|ITK-SnAP Label Description|{_ITK_SNAP_ROW.pattern}",
    re.MULTILINE,
)
# What a table's name may add to that of its mask.
_TABLE_WORDS = re.compile(r"(?:[._ -](?:color_?table(?:_\d+)?|labels?|descriptions?))?$", re.I)
_NO_VOXELS = -2
"""The label of a structure that a mask lacks."""
_REDBRICK = re.compile(r'"segmentMap"\s*:|"taskId"\s*:')
_PLACEHOLDER = re.compile(r"label \d+|\(none\)|", re.IGNORECASE)


class LabelTable(NamedTuple):
    """The names that a file gives to labels.

    Attributes:
        path: That file, relative to the folder.
        labels: Without 0 and without placeholders such as `Label 5`.
        is_shared: Whether it is for all masks of the folder.
    """

    path: str
    labels: tuple[NamedLabel, ...]
    is_shared: bool = False

    def segments_of(self, present: Collection[int]) -> tuple[NamedLabel, ...]:
        """Return its labels, and those of a mask's others that aren't 0."""
        others = sorted(set(present) - {0, *(label.value for label in self.labels)})
        return self.labels + tuple(NamedLabel(label_name(value), 0, value) for value in others)


def find_label_tables(query: FolderQuery, masks: Collection[str]) -> dict[str, LabelTable]:
    """Return the table of each label map that has one, by the map's path.

    That is the table that is named after it, or else the one in the nearest folder above it.

    Raises:
        InputError: If a table is damaged, or several may be a mask's.
    """
    masks = [path for path in masks if not has_outlines(path)]
    tables = _editors_tables(query, masks) | _redbrick_tables(query, masks) if masks else {}
    return {mask: table for mask, table in tables.items() if table.labels}


def _editors_tables(query: FolderQuery, masks: Sequence[str]) -> dict[str, LabelTable]:
    paths = {path for path in query.paths if path.lower().endswith(".ctbl")}
    paths.update(find_files(query.root, query.paths, _TABLE_SUFFIXES, _TABLE))
    if not paths:
        return {}
    stems = {(mask.parent, image_stem(mask)) for mask in map(Path, masks)}
    named = {}
    in_folder = defaultdict(list)
    for path in sorted(paths):
        file = query.root / path
        table = LabelTable(path, _read_table(file))
        stem = file.stem.removesuffix(".labels")
        keys = ((file.parent, each) for each in (stem, _TABLE_WORDS.sub("", stem, count=1)))
        if key := next(filter(stems.__contains__, keys), None):
            named[key] = table
        else:
            in_folder[file.parent].append(table)
    # Beside tables that are named after masks, one that isn't has lost its mask.
    for folder, _ in named:
        in_folder.pop(folder, None)

    def table_of(mask: Path) -> LabelTable | None:
        if own := named.get((mask.parent, image_stem(mask))):
            return own
        nearest = next(filter(None, map(in_folder.get, mask.parents)), None)
        if nearest is None:
            return None
        first, *others = nearest
        if any(other.labels != first.labels for other in others):
            raise InputError(
                f"both {first.path} and {others[-1].path} may name the labels of {mask}",
                "one table of labels for a folder, or one for each mask",
                "name each table after its mask, or move the wrong one out of the data folder",
            )
        return first._replace(is_shared=len(nearest) == len(paths))

    return {mask: found for mask in masks if (found := table_of(Path(mask)))}


def _read_table(path: Path) -> tuple[NamedLabel, ...]:
    with reading(
        path,
        "a colour table of 3D Slicer or the label descriptions of ITK-SNAP, in UTF-8",
        "save it again as UTF-8 text, or move it out of the data folder",
        (OSError, csv.Error, *MALFORMED),
    ):
        text = read_text(path, _MAX_FILE_MB)
        if re.match(_SLICER_CSV, text):
            rows = [(row["LabelValue"], row["Name"]) for row in csv.DictReader(text.splitlines())]
        else:
            rows = _ITK_SNAP_ROW.findall(text) or _SLICER_ROW.findall(text)
        labels = [NamedLabel(name.strip(), 0, int(value)) for value, name in rows]
    return tuple(each for each in labels if each.value and not _PLACEHOLDER.fullmatch(each.name))


def _redbrick_tables(query: FolderQuery, masks: Sequence[str]) -> dict[str, LabelTable]:
    """Return what each task's `segmentMap` says. Its paths start where the export was made."""
    paths = [
        path
        for path in query.paths
        if Path(path).name == "tasks.json" and _REDBRICK.search(read_head(query.root / path))
    ]
    masks_by_end = defaultdict(list)
    for mask in masks if paths else ():
        for end in _ends(mask):
            masks_by_end[end].append(mask)
    tables: dict[str, LabelTable] = {}
    for path in paths:
        labels_of: dict[str, list[NamedLabel]] = defaultdict(list)
        with reading(
            query.root / path,
            "RedBrick's list of tasks, whose `segmentMap` says what each mask's numbers mean",
            "export the project from RedBrick again, and leave its files' names as they are",
            (OSError, *MALFORMED),
        ):
            listed = list(_redbrick_labels(json.loads(read_text(query.root / path, _MAX_FILE_MB))))
            for file, label in listed:
                matches = next(filter(None, map(masks_by_end.get, _ends(file))), [])
                if len(matches) == 1:
                    labels_of[matches[0]].append(label)
            if listed and not labels_of:
                raise ValueError("it names none of the folder's masks")
        # Like other annotation tools, it leaves out the categories that a task doesn't show.
        categories = dict.fromkeys(label.name for _, label in listed if not query.settings.missing)
        for mask, labels in labels_of.items():
            lacking = (name for name in categories if all(name != each.name for each in labels))
            empty = [NamedLabel(name, 0, _NO_VOXELS) for name in lacking]
            tables[mask] = LabelTable(path, (*labels, *empty))
    return tables


def _ends(path: str) -> list[tuple[str, ...]]:
    """Return a path with ever fewer of its folders, down to the last one."""
    parts = tuple(re.split(r"[\\/]+", path))
    return [parts[start:] for start in range(max(len(parts) - 1, 1))]


def _redbrick_labels(tasks: Sequence[Block]) -> Iterator[tuple[str, NamedLabel]]:
    """Yield each label of each task, with the path of its file."""
    for task in tasks:
        for series in task.get("series") or ():
            files = series.get("segmentations") or []
            entries = series.get("segmentMap") or task.get("segmentMap")
            for number, entry in (entries or {}).items():
                instance = entry if isinstance(entry, dict) else {"category": entry}
                category = instance["category"]
                name = " ".join(category) if isinstance(category, list) else str(category)
                # Where instances overlap, they share a further number.
                values = [int(number), *instance.get("overlappingGroups", ())]
                is_binary = series.get("binaryMask") and "mask" in instance
                own = instance.get("mask") or files
                for file in [own] if isinstance(own, str) else own:
                    for value in [1] if is_binary else values:
                        yield file, NamedLabel(name, 0, int(value))
