"""The files of an export, also those inside archives."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path, PurePosixPath

from quorum.core.archives import SUFFIXES as ARCHIVE_SUFFIXES
from quorum.core.archives import LocatedFile, is_archive, locate, unpack
from quorum.core.errors import InputError
from quorum.core.walking import UnusedFile, walk
from quorum.images.dicom.files import SliceHeader
from quorum.images.dicom.search import digest_below
from quorum.images.dicom.slice_selection import SliceSelection, select_slices
from quorum.images.suffixes import VOLUME_SUFFIXES

# An export in an export in a download.
_MAX_ARCHIVE_DEPTH = 3
_UNSUPPORTED_ARCHIVES = r"\.(7z|rar|iso|zst)$"
"""They may hold scans, so they are reported."""


def select_ct_slices(source: Path, images: list[SliceHeader]) -> SliceSelection:
    """Return `select_slices` of a CT's images, whose paths are relative to a folder."""
    return select_slices(images, ["CT"], digest_below(source))


def on_disk(source: Path, selection: SliceSelection) -> tuple[SliceSelection, list[LocatedFile]]:
    """Return slices with their paths on the disk, and what keeps their archives unpacked."""
    files = [locate(source, header.path) for header in selection.slices]
    slices = [
        replace(header, path=str(file.path))
        for header, file in zip(selection.slices, files, strict=True)
    ]
    return replace(selection, slices=slices), files


def through_archives(
    source: Path, entries: Iterable[str | UnusedFile], depth: int = 0
) -> Iterator[str | UnusedFile]:
    """Yield the entries, but replace each archive by the files inside it, recursively.

    `depth` is the number of archives that the entries are in.
    """
    for entry in entries:
        if isinstance(entry, UnusedFile):
            yield entry
        elif PurePosixPath(entry).name.startswith("._"):
            yield UnusedFile(entry, "not DICOM", "a resource file of macOS")
        elif re.search(_UNSUPPORTED_ARCHIVES, entry.lower()):
            yield UnusedFile(entry, "unreadable", "unpack this kind of archive yourself")
        elif not is_archive(locate(source, entry).path):
            yield entry
        elif depth == _MAX_ARCHIVE_DEPTH:
            yield UnusedFile(
                entry, "unreadable", "an archive that is nested inside too many other archives"
            )
        else:
            yield from through_archives(source, _entries_of_archive(source, entry), depth + 1)


def without_format(name: str) -> str:
    """Return a scan's name without the suffix of a volume or an archive. A UID keeps its dots."""
    for suffix in (*VOLUME_SUFFIXES, *ARCHIVE_SUFFIXES):
        name = name.removesuffix(suffix)
    return name or "scan"


def _entries_of_archive(source: Path, name: str) -> Iterator[str | UnusedFile]:
    """Yield what an archive holds. Each path starts with the archive's `name`."""
    try:
        archive = unpack(*locate(source, name))
    except InputError as error:
        yield UnusedFile(name, "unreadable", error.what)
        return
    for entry in walk(archive.folder):
        if isinstance(entry, UnusedFile):
            yield entry._replace(path=f"{name}/{entry.path}")
        else:
            yield f"{name}/{entry}"
