"""An archive that a user gives instead of a folder or a file."""

from pathlib import Path

from quorum.cases.settings import SETTINGS_FILE
from quorum.core.archives import SUFFIXES, unpack
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.walking import is_hidden


def unpacked(location: Path) -> Path:
    """Return a temporary copy of an archive's content, or any other location as it is.

    An archive of a single folder or file stands for that one. The copy is for a command that reads
    it at once: it lasts only until a few other archives have been unpacked, or the process ends.

    Raises:
        InputError: If the archive is damaged or too large.
    """
    if not _is_archive(location):
        return location
    folder = unpack(location.absolute()).folder
    LOG.info(
        "%s is read from a temporary copy in %s. To add a %s, unpack it yourself",
        location,
        folder,
        SETTINGS_FILE,
    )
    entries = [path for path in folder.iterdir() if not is_hidden(path.name)]
    return entries[0] if len(entries) == 1 else folder


def refuse_archive(location: Path) -> None:
    """Raise an `InputError` if a location is an archive, where no temporary copy will do."""
    if _is_archive(location):
        raise InputError(
            f"{location} is an archive, which Quorum doesn't unpack for training, or for masks "
            "that are given apart from their data",
            "a folder",
            "unpack it, and give the path of the unpacked folder instead",
        )


def _is_archive(location: Path) -> bool:
    return location.name.lower().endswith(SUFFIXES) and location.is_file()
