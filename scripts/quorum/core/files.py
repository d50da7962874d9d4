"""Write files atomically, and compute their digests."""

import contextlib
import errno
import glob
import hashlib
import os
import re
import shutil
import sys
from pathlib import Path

from quorum.core.errors import InputError

# Some libraries fail on a full disk without saying so: below this, it counts as full [bytes].
FULL_BYTES = 1 << 16
MAX_NAME_BYTES = 200  # file systems allow 255, and more is added to a name


@contextlib.contextmanager
def write_whole(path, *, is_folder: bool = False, is_shared: bool = False):
    """Yield a temporary name next to `path`; on success, sync it and rename it to `path`.

    Missing parent folders are created, and an existing file is replaced. If the block raises,
    `path` stays unchanged. With `is_folder`, the temporary name is a folder that exists; with
    `is_shared`, several processes may write the same content at once. A full disk and a folder that
    isn't writable are an InputError.
    """
    path = Path(path)
    temporary = path.with_name(f".{path.name}.{os.getpid()}.tmp{path.suffix}")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        # A killed job leaves its temporary file, and no two jobs write the same output.
        if not is_shared:
            for left in path.parent.glob(f".{glob.escape(path.name)}.*.tmp*"):
                remove(left)
        if is_folder:
            temporary.mkdir()
        yield temporary
        for written in [*temporary.rglob("*"), temporary]:
            sync_file(written)
        if is_folder:
            remove(path)
        os.replace(temporary, path)
        sync_file(path.parent)
    except Exception as error:
        raise_if_disk(error, path)
        raise
    finally:
        remove(temporary)


def write_whole_folder(path, *, with_file: str | None = None):
    """Do the same as `write_whole` for a folder of files.

    If a user chose the folder, only an empty one is replaced, or an earlier result `with_file`.
    """
    path = Path(path)
    if with_file and path.is_dir() and any(path.iterdir()) and not (path / with_file).is_file():
        raise InputError(
            f"{path} holds other files, which would be deleted",
            f"a new or empty folder, or an earlier result (with {with_file})",
            "choose another folder",
        )
    return write_whole(path, is_folder=True)


def write_text(path, text: str):
    """Write a text file, whole or not at all."""
    with write_whole(path) as temporary:
        temporary.write_text(text, encoding="utf-8")


def is_file_name(text: str) -> bool:
    """Return whether a sample's or patient's name can name a file, which stays in its folder."""
    if sys.platform == "win32" and re.search(r'[\\:*?"<>|]', text):
        return False
    return len(text.encode()) <= MAX_NAME_BYTES and bool(re.fullmatch(r"[^./\0][^/\0]*", text))


def remove(path: Path):
    """Remove a file, link or folder if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def raise_if_disk(error: Exception, path):
    """Raise an InputError about `path` if the disk is full or permission is missing."""
    number = getattr(error, "errno", None)
    parent = Path(path).parent
    is_full = parent.is_dir() and shutil.disk_usage(parent).free < FULL_BYTES
    if number in (errno.ENOSPC, errno.EDQUOT) or (is_full and not isinstance(error, InputError)):
        raise InputError(
            f"the disk filled up while writing {path}",
            "enough free space for the file",
            "free some space (the incomplete file was removed) and run again",
        ) from error
    if number in (errno.EACCES, errno.EPERM, errno.EROFS):
        raise InputError(
            f"{path} can't be read or written ({error.strerror})",
            "permission to do so",
            "change its permissions or choose another folder",
        ) from error


def sync_file(path):
    """Flush a file or folder to the disk."""
    is_windows = sys.platform == "win32"
    # Windows opens no folders, and flushes only files that are open for writing.
    if is_windows and os.path.isdir(path):
        return
    descriptor = os.open(path, os.O_RDWR if is_windows else os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def sha256_file(path) -> str:
    """Return the hexadecimal SHA-256 of a file's bytes."""
    with open(path, "rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def listing_digest(folder) -> str:
    """Return a digest of the names, sizes and times (not contents) of all files in a folder."""
    return sha256_text(repr(list_files(folder)))[:16]


def list_files(folder) -> list:
    """Return name, size and time of all files in a folder, also behind links; circles end."""
    listed, seen = [], set()
    for place, inside, names in os.walk(folder or os.devnull, followlinks=True):
        inside[:] = [] if os.path.realpath(place) in seen else sorted(inside)
        seen.add(os.path.realpath(place))
        for path in (os.path.join(place, name) for name in names):
            about = os.stat(path, follow_symlinks=os.path.exists(path))
            listed.append((os.path.relpath(path, folder), about.st_size, about.st_mtime_ns))
    return sorted(listed)


def sha256_text(text: str) -> str:
    """Return the hexadecimal SHA-256 of a text in UTF-8."""
    return hashlib.sha256(text.encode()).hexdigest()
