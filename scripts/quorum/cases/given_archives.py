"""An archive that a user gives instead of a folder or a file.

It is unpacked before the door, since only the command knows how long it needs the files. A study's
jobs run on different machines, so it keeps its copy in `results/unpacked`. The other commands get a
temporary one.
"""

from pathlib import Path

from quorum.cases.settings import SETTINGS_FILE
from quorum.core.archives import SUFFIXES, UnpackedArchive, unpack, unpack_below
from quorum.core.content_digests import content_digest
from quorum.core.errors import InputError
from quorum.core.files import copy_permissions, remove, sha256_text, write_text
from quorum.core.logs import LOG
from quorum.core.output_folders import MANIFEST_NAME, open_output
from quorum.core.paths import portable_path
from quorum.core.walking import is_hidden

_KEPT_ARCHIVES = Path("results", "unpacked")


def is_packed(location: Path) -> bool:
    """Return whether a location is a zip or tar archive."""
    return location.name.lower().endswith(SUFFIXES) and location.is_file()


def unpacked(location: Path) -> Path:
    """Return a temporary copy of an archive's content, or any other location as it is.

    An archive of a single folder or file stands for that one. The copy is for a command that reads
    it at once: it lasts only until a few other archives have been unpacked, or the process ends.

    Raises:
        InputError: If the archive is damaged or too large.
    """
    if not is_packed(location):
        return location
    folder = unpack(location.absolute()).folder
    LOG.info(
        "%s is read from a temporary copy in %s. To add a %s, unpack it yourself",
        location,
        folder,
        SETTINGS_FILE,
    )
    return _content_of(folder)


class TemporaryCopies:
    """For a command that takes any number of archives. Their copies last as long as this object."""

    def __init__(self) -> None:
        self._archives: list[UnpackedArchive] = []

    def of(self, location: Path) -> Path:
        """Return a location `unpacked`."""
        if is_packed(location):
            self._archives.append(unpack(location.absolute()))
        return unpacked(location)


def kept_unpacked(archive: Path) -> Path:
    """Return a lasting copy of an archive's content, for a study's jobs.

    It is unpacked again if the archive has changed. Files that the user has added to the copy stay.

    Raises:
        InputError: If the archive is damaged or too large, or would replace an edited file.
    """
    folder = _kept_folder(archive)
    digest = content_digest([archive])
    record = folder.with_name(".archive_digest")
    is_complete = record.is_file() and (folder / MANIFEST_NAME).is_file()
    if is_complete and record.read_text(encoding="utf-8") == digest:
        return folder
    LOG.warning("%s is unpacked to %s, which is then your data folder", archive, folder)
    with open_output(folder, kind="archive") as output:
        _close_like(archive, folder.parent)
        files = unpack_below(archive, output.staging)
        content = _content_of(files.folder)
        for path in list(content.iterdir()) if content.is_dir() else [content]:
            path.rename(output.staging / path.name)
        remove(files.folder)
        output.commit()
    write_text(record, digest)
    return folder


def refuse_archive(location: Path) -> None:
    """Raise an `InputError` if a location is an archive that should have been unpacked."""
    if is_packed(location):
        raise InputError(
            f"{location} is an archive, which a single step of the pipeline doesn't unpack",
            "a folder",
            "unpack it, and give the path of the unpacked folder instead",
        )


def _kept_folder(archive: Path) -> Path:
    """Return a folder that is named like the archive, as its study then is."""
    suffix = next(filter(archive.name.lower().endswith, SUFFIXES))
    # Archives in different folders may have one name.
    place = sha256_text(ascii(portable_path(archive)))[:8]
    return _KEPT_ARCHIVES / place / (archive.name[: -len(suffix)].lstrip(".") or "data")


def _content_of(folder: Path) -> Path:
    entries = [path for path in folder.iterdir() if not is_hidden(path.name)]
    return entries[0] if len(entries) == 1 else folder


def _close_like(archive: Path, folder: Path) -> None:
    """Let only those into a folder who may read an archive."""
    copy_permissions(archive, folder)
    readers = folder.stat().st_mode & 0o444
    folder.chmod(folder.stat().st_mode | readers >> 2 | 0o700)
