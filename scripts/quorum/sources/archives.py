"""Unpack an archive of a user's images: zip, or tar with any compression."""

import atexit
import functools
import lzma
import tarfile
import tempfile
import zipfile
import zlib
from pathlib import Path

from quorum.core.errors import reading

SUFFIXES = (".zip", ".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tar.xz")

ARCHIVE_ERRORS = (
    tarfile.TarError,
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
    EOFError,
    OSError,
    ValueError,
    # A password, or a compression that Python doesn't know.
    RuntimeError,
)
"""What reading a damaged archive raises."""

# ASSUME: a CT series has less than 4 GB (LIDC-IDRI's largest has 0.4 GB).
_MAX_UNPACKED_BYTES = 4 << 30


def is_archive(path: Path) -> bool:
    """Return whether a path is a file that `unpack` can read."""
    return path.is_file() and path.name.lower().endswith(SUFFIXES)


@functools.cache
def unpack(path: Path) -> Path:
    """Return a folder with an archive's files. It is deleted when the program ends.

    Raises:
        InputError: If the archive is damaged, too large, or has a file outside that folder.
    """
    temporary = tempfile.TemporaryDirectory(prefix="quorum-")
    atexit.register(temporary.cleanup)
    folder = Path(temporary.name)
    fix = "download it again, or unpack it yourself and name the folder of one series"
    with reading(path, "a complete zip or tar archive of one CT series", fix, ARCHIVE_ERRORS):
        if zipfile.is_zipfile(path):
            _unpack_zip(path, folder)
        else:
            _unpack_tar(path, folder)
    return folder


def _unpack_zip(path: Path, folder: Path) -> None:
    with zipfile.ZipFile(path) as archive:
        _check_size(sum(member.file_size for member in archive.infolist()))
        archive.extractall(folder)


def _unpack_tar(path: Path, folder: Path) -> None:
    # A tar has no table of contents: listing it first would decompress it twice.
    num_bytes = 0
    with tarfile.open(path) as archive:
        for member in archive:
            num_bytes += member.size
            _check_size(num_bytes)
            archive.extract(member, folder, filter="data")


def _check_size(num_bytes: int) -> None:
    if num_bytes > _MAX_UNPACKED_BYTES:
        raise ValueError(f"it unpacks to more than {_MAX_UNPACKED_BYTES >> 30} GB")
