"""A JSON file that lists images with their masks, as MONAI's data lists do."""

import os
from pathlib import Path

from quorum.core.errors import InputError, reading
from quorum.core.json_files import read_json_object
from quorum.core.yaml_files import Block
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.names.files import image_stem

_PARTS = ("training", "validation", "test", "testing")
# A folder with more has a side file for each image.
_MAX_JSON_FILES = 10


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the files of a list whose masks exist, and aren't simply those in labelsTr.

    Raises:
        InputError: If an entry is wrong.
    """
    content = _find_list(query.root)
    if content is None:
        return None
    entries = [(entry, part) for part in _PARTS for entry in _entries(content, part)]
    expected = 'entries such as {"image": "a.nii", "label": "a_seg.nii"}'
    errors = (TypeError, LookupError)
    with reading(
        f"the data list in {query.root}",
        expected,
        "open the JSON file in that folder that lists the images and labels, and write each entry "
        "in that form",
        errors,
    ):
        images = [_image_paths(entry) for entry, _ in entries]
        names = [image_stem(paths[0]) for paths in images]
    if len(set(names)) < len(names):
        names = [f"{paths[0].parent.name}_{image_stem(paths[0])}" for paths in images]

    rows = []
    for name, paths, (entry, part) in zip(names, images, entries, strict=True):
        for number, path in enumerate(paths):
            rows.append(FileRow(path.as_posix(), "image", name, channel=str(number), part=part))
        rows.append(FileRow(Path(entry["label"]).as_posix(), "mask", name, part=part))
    return FileTable(rows, "MONAI's data list")


def _find_list(root: Path) -> Block | None:
    for path in sorted(root.glob("*.json"))[:_MAX_JSON_FILES]:
        try:
            content = read_json_object(path)
        except InputError:
            continue
        masks = [root / entry["label"] for entry in _entries(content, "training")]
        if any(os.path.isfile(mask) and mask.parent.name != "labelsTr" for mask in masks):
            return content
    return None


def _entries(content: Block, key: str) -> list[Block]:
    entries = content.get(key)
    if not isinstance(entries, list):
        return []
    return [
        entry
        for entry in entries
        if isinstance(entry, dict) and isinstance(entry.get("label"), str)
    ]


def _image_paths(entry: Block) -> list[Path]:
    names = entry["image"] if isinstance(entry["image"], list) else [entry["image"]]
    return [Path(name) for name in names]
