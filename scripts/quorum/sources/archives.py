"""Unpack an archive of a user's images: zip, or tar with any compression."""

import functools
import lzma
import tarfile
import tempfile
import zipfile
import zlib
from pathlib import Path

from quorum.core.errors import reading

# ASSUME: a CT series has less than 4 GB (LIDC-IDRI's largest has 0.4 GB).
MAX_BYTES = 4 << 30
SUFFIXES = (".zip", ".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tar.xz")
# A RuntimeError is a password, or a compression that Python doesn't know.
DAMAGED = (tarfile.TarError, zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, OSError,
           RuntimeError, ValueError)  # fmt: skip
FOLDERS = []  # are deleted when the program ends


def is_archive(path: Path) -> bool:
    """Return whether a path is a file that `unpack` can read."""
    return path.is_file() and path.name.lower().endswith(SUFFIXES)


@functools.cache
def unpack(path: Path) -> Path:
    """Return a temporary folder with an archive's files, none of them outside of it."""
    FOLDERS.append(tempfile.TemporaryDirectory(prefix="quorum-"))
    folder, size, is_zip = FOLDERS[-1].name, 0, zipfile.is_zipfile(path)
    fix = "download it again, or unpack it yourself and name the folder of one series"
    with (
        reading(path, "a complete zip or tar archive of one CT series", fix, DAMAGED),
        zipfile.ZipFile(path) if is_zip else tarfile.open(path) as archive,
    ):
        extract = archive.extract if is_zip else functools.partial(archive.extract, filter="data")
        for member in archive.infolist() if is_zip else archive:
            size += member.file_size if is_zip else member.size
            if size > MAX_BYTES:
                raise ValueError(f"it unpacks to more than {MAX_BYTES >> 30} GB")
            extract(member, folder)
    return Path(folder)
