"""The folder in which a user reviews the labels. See docs/guides/check-labels.md.

quorum_review/
    decisions.csv    the user's table; see `spreadsheets.decisions`
    p31.seg.nrrd     a copy of a mask, which is a correction once it is edited
    bob/p07.seg.nrrd the same, with several readers
    scenes/          what 3D Slicer opens with them
    .copies.json     what each copy was made from
"""

import json
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pydantic import TypeAdapter

from quorum.cases.settings import FolderSettings
from quorum.core.errors import DropReason, reading
from quorum.core.files import read_text, safe_file_name, sha256_text, write_text
from quorum.images.suffixes import SLICER_SUFFIX

REVIEW_FOLDER = "quorum_review"
SCENES = "scenes"
COPIES_FILE = ".copies.json"
LEFT_OUT = DropReason("left out in the review", "you decided so in decisions.csv")

_MAX_MB = 100
# See `ForceFileNameValidCharacters` in its source.
_DROPPED_BY_SLICER = re.compile(r"[^\w ().-]", re.ASCII)


class MaskCopy(NamedTuple):
    """What an exported file was made from.

    Attributes:
        original: The `masks_digest` of the reader's masks in the data folder, at that time.
        structures: Those that it had a segment for.
        sha256: The file's; empty if it was a copy of a correction.
    """

    original: str
    structures: tuple[str, ...]
    sha256: str


def review_folder(root: Path, settings: FolderSettings) -> Path:
    """Return the review folder of a data folder. It need not exist."""
    return root / os.path.expanduser(settings.review or REVIEW_FOLDER)


def is_review_folder(folder: Path) -> bool:
    """Return whether a folder is one, so that its files are no cases."""
    return folder.name == REVIEW_FOLDER or os.path.lexists(folder / COPIES_FILE)


def copy_name(case: str, reader: str = "", *, is_for_slicer: bool = True) -> str:
    """Return the path of a mask in a review folder. Only one of several readers is named."""
    name = (slicer_name(case) if is_for_slicer else safe_file_name(case)) + SLICER_SUFFIX
    return f"{safe_file_name(reader)}/{name}" if reader else name


def slicer_name(text: str) -> str:
    """Return a text as a file's name that 3D Slicer keeps as it saves, which `Müller` isn't."""
    name = safe_file_name(text)
    plain = _DROPPED_BY_SLICER.sub("_", name)
    return name if plain == name else f"{plain}-{sha256_text(text)[:6]}"


def read_copies(folder: Path) -> dict[str, MaskCopy]:
    """Return all files that were ever exported into a review folder, by their `copy_name`.

    Raises:
        InputError: If their record is damaged.
    """
    path = folder / COPIES_FILE
    if not os.path.lexists(path):
        return {}
    with reading(path, "Quorum's record of the exported masks", "delete this file"):
        return TypeAdapter(dict[str, MaskCopy]).validate_json(read_text(path, _MAX_MB))


def write_copies(copies: Mapping[str, MaskCopy], folder: Path) -> None:
    """Write what `read_copies` reads."""
    entries = {name: copy._asdict() for name, copy in sorted(copies.items())}
    write_text(folder / COPIES_FILE, json.dumps(entries, indent=1) + "\n")
