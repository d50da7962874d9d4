"""Read the files of a zip, tar or folder into memory, without extracting them.

Archives are untrusted: names may lead out of them, sizes may be wrong, and they may contain links.
"""

import os
import stat
import tarfile
import zipfile
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath
from typing import IO, NamedTuple

from quorum.core.archives import ARCHIVE_ERRORS
from quorum.core.errors import InputError, reading

# The largest of LIDC-IDRI's 1,319 XML files has 2.2 MB, all together 165 MB.
MAX_FILE_BYTES = 16 << 20
MAX_TOTAL_BYTES = 1 << 30
MAX_FILES = 20_000


class _Member(NamedTuple):
    """A file of an archive. A link or a device has no stream."""

    name: str
    stream: IO[bytes] | None


def read_members(path: Path) -> dict[str, bytes]:
    """Return the content of every file of a zip, a tar (compressed or not), a folder, or one file.

    Names are relative to the folder that contains all of them, and sorted, whatever their order in
    the archive.

    Raises:
        InputError: If the archive is damaged or too large, or a member isn't a plain file in it.
    """
    expected = (
        "a folder, zip or tar of LIDC-IDRI's annotations as XML files, such as LIDC-XML-only.zip "
        "from TCIA"
    )
    fix = (
        "correct the path in the setting read_annotations.xml, or download the file again if it is "
        "truncated"
    )
    with reading(path, expected, fix, ARCHIVE_ERRORS):
        contents = dict(_read_within_limits(path, _open_members(path)))
        common_folder = os.path.commonpath([os.path.dirname(name) for name in contents] or [""])
        return {
            str(PurePosixPath(name).relative_to(common_folder)): contents[name]
            for name in sorted(contents)
        }


def _open_members(path: Path) -> Iterable[_Member]:
    """Return the files of a folder, a zip, a single XML file, or else a tar, each opened."""
    if path.is_dir():
        return _folder_members(path)
    if zipfile.is_zipfile(path):
        return _zip_members(path)
    if path.is_file() and path.suffix.lower() == ".xml":
        return [_Member(path.name, path.open("rb"))]
    return _tar_members(path)


def _read_within_limits(path: Path, members: Iterable[_Member]) -> Iterator[tuple[str, bytes]]:
    """Yield each member's name and content; refuse links, paths that lead out, and excess size."""
    total_bytes = 0
    for number, (name, stream) in enumerate(members, start=1):
        member_path = PurePosixPath(name.replace("\\", "/"))
        if _leads_outside(member_path):
            raise _refusal(path, name, "whose path leads out of the archive")
        if stream is None:
            raise _refusal(path, name, "a link or device")
        with stream:
            content = stream.read(MAX_FILE_BYTES + 1)
        total_bytes += len(content)
        if len(content) > MAX_FILE_BYTES or total_bytes > MAX_TOTAL_BYTES or number > MAX_FILES:
            raise InputError(
                f"{path} is too large to be LIDC-IDRI's XML annotations: Quorum stopped reading it "
                f"at its file {name!r}",
                f"at most {MAX_FILES} files, of at most {MAX_FILE_BYTES >> 20} MB each and "
                f"{MAX_TOTAL_BYTES >> 20} MB in all",
                "remove any files that aren't LIDC-IDRI's XML files; an archive that unpacks to "
                "such a size may be malicious",
            )
        yield str(member_path), content


def _leads_outside(path: PurePosixPath) -> bool:
    has_drive = bool(path.parts) and ":" in path.parts[0]
    return path.is_absolute() or has_drive or ".." in path.parts


def _refusal(path: Path, name: str, fault: str) -> InputError:
    expected = "only ordinary files that stay inside the archive's folder when it is unpacked"
    return InputError(
        f"{path} is unsafe to read: it contains {name!r}, {fault}",
        expected,
        "download LIDC-IDRI's XML annotations (LIDC-XML-only.zip) from TCIA again",
    )


def _zip_members(path: Path) -> Iterator[_Member]:
    """Yield each file of a zip, opened. A symbolic link isn't opened, and has no stream."""
    with zipfile.ZipFile(path) as archive:
        for entry in archive.infolist():
            if not entry.is_dir():
                unix_mode = entry.external_attr >> 16
                stream = None if stat.S_ISLNK(unix_mode) else archive.open(entry)
                yield _Member(entry.filename, stream)


def _tar_members(path: Path) -> Iterator[_Member]:
    with tarfile.open(path, "r|*") as archive:
        for entry in archive:
            if not entry.isdir():
                yield _Member(entry.name, archive.extractfile(entry) if entry.isreg() else None)


def _folder_members(folder: Path) -> Iterator[_Member]:
    """Yield each file below a folder, opened. A link that leads outside has no stream."""
    for file in sorted(folder.rglob("*")):
        if file.is_file():
            is_inside = file.resolve().is_relative_to(folder.resolve())
            stream = file.open("rb") if is_inside else None
            yield _Member(file.relative_to(folder).as_posix(), stream)
