"""Read the files of a zip, tar or folder into memory one by one, without extracting them.

Archives are untrusted: names may lead out of them, sizes may be wrong, and they may contain links.
"""

import os
import stat
import tarfile
import zipfile
from pathlib import Path, PurePosixPath

from quorum.core.errors import InputError, reading
from quorum.sources.archives import ARCHIVE_ERRORS

# The largest of LIDC-IDRI's 1,319 XML files has 2.2 MB, all together 165 MB.
MAX_FILE_BYTES = 16 << 20
MAX_TOTAL_BYTES = 1 << 30
MAX_FILES = 20_000


def read_members(path) -> dict:
    """Return the bytes of every file of a zip, a tar (compressed or not), a folder, or one file.

    Names are relative to the folder that contains all of them, and sorted, whatever the order
    in the archive.
    """
    path = Path(path)
    expected = "a folder, zip or tar of XML files, such as the collection's LIDC-XML-only.zip"
    fix = "correct read_annotations.xml, or download the file again if it is truncated"
    with reading(path, expected, fix, ARCHIVE_ERRORS):
        if path.is_dir():
            streams = folder_members(path)
        elif zipfile.is_zipfile(path):
            streams = zip_members(path)
        elif path.is_file() and path.suffix.lower() == ".xml":
            streams = [(path.name, path.open("rb"))]
        else:
            streams = tar_members(path)
        members = dict(limited(path, streams))
        top = os.path.commonpath([os.path.dirname(name) for name in members] or [""])
        names = {str(PurePosixPath(name).relative_to(top)): name for name in members}
        return {name: members[names[name]] for name in sorted(names)}


def limited(path, streams):
    """Yield each member's name and bytes; refuse names outside the archive and excessive sizes."""
    total = 0
    for number, (name, stream) in enumerate(streams, 1):
        parts = PurePosixPath(name.replace("\\", "/"))
        is_outside = parts.is_absolute() or ".." in parts.parts or ":" in (parts.parts or ("",))[0]
        if is_outside or stream is None:
            what = "whose path leads out of the archive" if is_outside else "a link or device"
            expected = "plain files below the archive's own folder"
            raise InputError(f"{path} contains {name!r}, {what}", expected, "download it again")
        with stream:
            data = stream.read(MAX_FILE_BYTES + 1)
        total += len(data)
        if len(data) > MAX_FILE_BYTES or total > MAX_TOTAL_BYTES or number > MAX_FILES:
            raise InputError(
                f"{path} becomes too large at its member {name!r}",
                f"at most {MAX_FILES} files of {MAX_FILE_BYTES >> 20} MB, "
                f"{MAX_TOTAL_BYTES >> 20} MB in all",
                "remove files that aren't LIDC XML; such sizes suggest an archive bomb",
            )
        yield str(parts), data


def zip_members(path):
    """Yield name and open stream of each file of a zip; None for a link."""
    with zipfile.ZipFile(path) as archive:
        for entry in archive.infolist():
            if not entry.is_dir():
                is_link = stat.S_ISLNK(entry.external_attr >> 16)
                yield entry.filename, None if is_link else archive.open(entry)


def tar_members(path):
    """Yield name and open stream of each file of a tar, read as a stream; None for a link."""
    with tarfile.open(path, "r|*") as archive:
        for entry in archive:
            if not entry.isdir():
                yield entry.name, archive.extractfile(entry) if entry.isreg() else None


def folder_members(path):
    """Yield name and open stream of each file below a folder; None for a link out of it."""
    for file in sorted(path.rglob("*")):
        if file.is_file():
            is_inside = file.resolve().is_relative_to(path.resolve())
            yield file.relative_to(path).as_posix(), file.open("rb") if is_inside else None
