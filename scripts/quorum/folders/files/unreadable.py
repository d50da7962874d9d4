"""Count a folder's unreadable files and subfolders among its excluded cases."""

import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.core.errors import DropReason
from quorum.core.terminal import printable
from quorum.core.walking import UnusedFile
from quorum.folders.file_table import FolderQuery, may_be_dicom
from quorum.images.suffixes import IMAGE_SUFFIXES


def exclude_unreadable(cases: Sequence[FolderCase], query: FolderQuery) -> list[FolderCase]:
    """Return a folder's cases, of which those with an unreadable image are `dropped`.

    Whatever else is unreadable and may hold images is added as one excluded case, named by its
    path. Nobody can tell how many cases a closed folder really has.
    """
    if not query.unreadable:
        return list(cases)
    by_path = {query.root / entry.path: entry for entry in query.unreadable}

    def obstacles(files: Iterable[str]) -> Iterator[UnusedFile]:
        for file in map(Path, files):
            yield from (by_path[path] for path in (file, *file.parents) if path in by_path)

    def check(case: FolderCase) -> FolderCase:
        # A case can do without one reader's mask; reading the masks decides that.
        needed = case.all_files() if case.dropped else case.images
        obstacle = next(obstacles(needed), None)
        return replace(case, dropped=_drop_reason(obstacle)) if obstacle else case

    in_cases = {entry for case in cases for entry in obstacles(case.all_files())}
    checked = list(map(check, cases))
    for entry in _possible_images(query):
        if entry not in in_cases:
            name = printable(entry.path)
            checked.append(FolderCase(name, name, dropped=_drop_reason(entry)))
    return checked


def _drop_reason(entry: UnusedFile) -> DropReason:
    return DropReason(entry.reason, f"{printable(entry.path)} ({entry.detail})")


def _possible_images(query: FolderQuery) -> Iterator[UnusedFile]:
    """Yield the unreadable folders and image files. DICOM's index accounts for its own files."""
    folders = {os.path.dirname(path) for path in query.paths}
    with_subfolders = {parent for folder in folders for parent in Path(folder).parents}
    for entry in query.unreadable:
        path = Path(entry.path)
        # Among folders, a broken link has probably led to one more.
        is_broken = may_be_dicom(entry.path) and not os.path.exists(query.root / path)
        was_folder = is_broken and path.suffix.lower() != ".dcm" and path.parent in with_subfolders
        if was_folder or entry.path.lower().endswith(("/", *IMAGE_SUFFIXES)):
            yield entry
