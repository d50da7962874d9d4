"""Write files atomically, and compute their digests."""

import contextlib
import errno
import glob
import hashlib
import os
import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError

# Some libraries fail on a full disk without saying so. With less than this, a disk counts as full.
_MIN_FREE_BYTES = 1 << 16
# File systems allow 255, and suffixes are added to a name.
_MAX_NAME_BYTES = 200


class ListedFile(NamedTuple):
    """A file in a folder, with what shows that it has changed."""

    relative_path: str
    size_bytes: int
    modified_ns: int


@contextlib.contextmanager
def write_whole(
    path: str | Path, *, is_folder: bool = False, is_shared: bool = False
) -> Iterator[Path]:
    """Write an output atomically: yield a temporary path, and rename it once the block succeeds.

    Missing parent folders are created, and an existing output is replaced. If the block raises,
    `path` stays as it was.

    Args:
        path: The output.
        is_folder: Whether it is a folder. The temporary path is then an existing, empty folder.
        is_shared: Whether several processes may write the same content at once.

    Raises:
        InputError: If the disk is full, or the folder isn't writable.
    """
    path = Path(path)
    temporary = path.with_name(f".{path.name}.{os.getpid()}.tmp{path.suffix}")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        if not is_shared:
            _remove_files_of_killed_jobs(path)
        if is_folder:
            temporary.mkdir()
        yield temporary
        for written in [*temporary.rglob("*"), temporary]:
            _flush_to_disk(written)
        if is_folder:
            remove(path)
        os.replace(temporary, path)
        _flush_to_disk(path.parent)
    except Exception as error:
        raise_for_disk_error(error, path)
        raise
    finally:
        remove(temporary)


def write_whole_folder(
    path: str | Path, *, with_file: str | None = None
) -> contextlib.AbstractContextManager[Path]:
    """Write a folder atomically, like `write_whole`.

    Args:
        path: The folder.
        with_file: For a folder that a user chose: a file that every earlier result contains. Only
            such a folder, or an empty one, is replaced.

    Raises:
        InputError: If the folder holds other files.
    """
    path = Path(path)
    has_files = path.is_dir() and any(path.iterdir())
    if with_file and has_files and not (path / with_file).is_file():
        raise InputError(
            f"{path} holds other files, which would be deleted",
            f"a new or empty folder, or an earlier result (with {with_file})",
            "choose another folder",
        )
    return write_whole(path, is_folder=True)


def write_text(path: str | Path, text: str) -> None:
    """Write a text file in UTF-8, atomically."""
    with write_whole(path) as temporary:
        temporary.write_text(text, encoding="utf-8")


def is_file_name(text: str) -> bool:
    """Return whether untrusted text, such as a patient's ID, is safe as the name of a file."""
    if sys.platform == "win32" and re.search(r'[\\:*?"<>|]', text):
        return False
    if len(text.encode()) > _MAX_NAME_BYTES:
        return False
    # Not empty, no dot at the start (as in `..`), and no slash or null character anywhere.
    return re.fullmatch(r"[^./\0][^/\0]*", text) is not None


def remove(path: Path) -> None:
    """Remove a file, link or folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def raise_for_disk_error(error: Exception, path: str | Path) -> None:
    """Raise an InputError if a full disk or a missing permission caused an error with `path`.

    Some libraries don't report a full disk as such. So any error but an `InputError` counts as one
    if the disk has almost no space left.

    Raises:
        InputError: If it had one of these causes. Otherwise nothing happens.
    """
    error_number = error.errno if isinstance(error, OSError) else None
    folder = Path(path).parent
    looks_full = folder.is_dir() and shutil.disk_usage(folder).free < _MIN_FREE_BYTES
    is_unexplained = not isinstance(error, InputError)
    if error_number in (errno.ENOSPC, errno.EDQUOT) or (looks_full and is_unexplained):
        raise InputError(
            f"the disk filled up while writing {path}",
            "enough free space for the file",
            "free some space (the incomplete file was removed) and run again",
        ) from error
    if error_number in (errno.EACCES, errno.EPERM, errno.EROFS):
        raise InputError(
            f"{path} can't be read or written ({os.strerror(error_number)})",
            "permission to do so",
            "change its permissions or choose another folder",
        ) from error


def sha256_file(path: str | Path) -> str:
    """Return the hexadecimal SHA-256 of a file's bytes."""
    with open(path, "rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def sha256_text(text: str) -> str:
    """Return the hexadecimal SHA-256 of a text in UTF-8."""
    return hashlib.sha256(text.encode()).hexdigest()


def listing_digest(folder: str | Path) -> str:
    """Return a digest of the names, sizes and times of a folder's files, without reading any."""
    return sha256_text(repr(list_files(folder)))[:16]


def list_files(folder: str | Path) -> list[ListedFile]:
    """Return all files below a folder, sorted. Links are followed, but not in circles."""
    files = []
    visited_folders = set()
    for parent, subfolders, names in os.walk(folder, followlinks=True):
        real_parent = os.path.realpath(parent)
        if real_parent in visited_folders:
            # A link leads here again. This folder's own files are listed under this path too,
            # but emptying the list stops `os.walk` from going deeper.
            subfolders.clear()
        subfolders.sort()
        visited_folders.add(real_parent)
        for name in names:
            path = os.path.join(parent, name)
            is_broken_link = not os.path.exists(path)
            status = os.stat(path, follow_symlinks=not is_broken_link)
            files.append(
                ListedFile(os.path.relpath(path, folder), status.st_size, status.st_mtime_ns)
            )
    return sorted(files)


def _remove_files_of_killed_jobs(path: Path) -> None:
    """Remove the temporary files that earlier calls of `write_whole` left beside an output."""
    # No two jobs write the same output, so any other temporary file is a leftover.
    for leftover in path.parent.glob(f".{glob.escape(path.name)}.*.tmp*"):
        remove(leftover)


def _flush_to_disk(path: Path) -> None:
    # Windows opens no folders, and flushes only files that are open for writing.
    is_windows = sys.platform == "win32"
    if is_windows and path.is_dir():
        return
    descriptor = os.open(path, os.O_RDWR if is_windows else os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
