"""imagesTr and labelsTr, as in nnU-Net, nnDetection and the Medical Segmentation Decathlon."""

import os
import re

from quorum.cases.settings import FolderSettings
from quorum.core.errors import InputError
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, match_patterns
from quorum.folders.parsers.declarations import DATASET_JSON, NNDETECTION_FOLDER, read_declaration

_PARTS = {"Tr": "train", "Ts": "test"}
CHANNEL_NUMBER = re.compile(r"(?<=.)_(\d{4})$")
"""How the name of a channel's file ends, such as `_0000`."""


def list_files(query: FolderQuery) -> FileTable | None:
    """Return the images and masks. `labelsTr_ann` holds those of the reader ann.

    Without a dataset.json, the folders' names aren't enough: most masks must also be named like an
    image, apart from its channel's number.

    Raises:
        InputError: If dataset.json is wrong, or outside the folder.
    """
    parent = f"{NNDETECTION_FOLDER}/" if (query.root / NNDETECTION_FOLDER).is_dir() else ""
    below = (path.removeprefix(parent) for path in query.image_paths if path.startswith(parent))
    folders = {path.partition("/")[0] for path in below}
    if "imagesTr" not in folders or not any(name.startswith("labelsTr") for name in folders):
        return None
    root = query.root.resolve()
    if root.name == NNDETECTION_FOLDER and not (root / DATASET_JSON).exists():
        raise InputError(
            f"{query.root} is only a subfolder of an nnDetection task, and lacks the task's "
            f"{DATASET_JSON}",
            "the nnDetection task's top folder, whose dataset.json names the classes",
            f"pass {root.parent} instead, as your data folder",
        )
    ending = read_declaration(query.root).file_ending or ".*"
    masks = [path for path in query.image_paths if path.startswith(f"{parent}labelsTr")]
    mask_ending = ending if any(path.endswith(ending) for path in masks) else ".*"
    # Next to labelsTr itself, labelsTr_old is more likely a backup than a reader.
    reader = "" if "labelsTr" in folders else "_{reader}"
    patterns = FolderSettings.with_patterns(
        images=[
            {"pattern": f"{parent}images{suffix}/{{case}}{ending}", "part": part}
            for suffix, part in _PARTS.items()
        ],
        masks=[
            {"pattern": f"{parent}labels{suffix}{reader}/{{case}}{mask_ending}", "part": part}
            for suffix, part in _PARTS.items()
        ],
    )
    table = FileTable(match_patterns(query, patterns, strict=False), "nnU-Net's format")
    _split_channels(table.with_role("image"), table.with_role("mask"))
    is_declared = os.path.lexists(query.root / DATASET_JSON)
    return table if is_declared or _are_paired(table) else None


def _are_paired(table: FileTable) -> bool:
    images = {row.case for row in table.with_role("image")}
    masks = {row.case for row in table.with_role("mask")}
    return 2 * len(masks & images) >= min(len(masks), len(images))


def _split_channels(images: list[FileRow], masks: list[FileRow]) -> None:
    """Move the numbers of channels out of the cases' names.

    The Decathlon's names have none, but may end in four digits all the same. Its masks then do too.
    """
    first_channels = {row.case for row in images if row.case.endswith("_0000")}
    if all(row.case in first_channels for row in masks):
        for row in masks:
            row.case = CHANNEL_NUMBER.sub("", row.case)
    if {row.case for row in masks}.isdisjoint(row.case for row in images):
        for row in images:
            if number := CHANNEL_NUMBER.search(row.case):
                row.case, row.channel = CHANNEL_NUMBER.sub("", row.case), number[1]
