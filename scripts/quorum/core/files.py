"""Write files atomically, and compute their digests."""

import codecs
import contextlib
import errno
import glob
import hashlib
import io
import json
import os
import re
import shutil
import stat
import sys
import tempfile
from collections.abc import Iterator
from contextvars import ContextVar
from pathlib import Path

from quorum.core.errors import DiskError, InputError
from quorum.core.logs import LOG

# Some libraries fail on a full disk without saying so. With less than this, a disk counts as full.
_MIN_FREE_BYTES = 1 << 16
# File systems allow 255, and suffixes are added to a name.
_MAX_NAME_BYTES = 200
# Whoever may write to a shared folder must be able to take over a killed colleague's lock.
_LOCK_MODE = 0o666
# Some network file systems have no locks. There, a file's existence is the lock.
_NO_LOCKS = (errno.ENOLCK, errno.ENOTSUP, errno.EOPNOTSUPP)
_IS_PRIVATE = ContextVar("is_private", default=False)
_HEAD_BYTES = 1 << 14


class EncodingError(ValueError):
    """A file's bytes aren't text in the expected encoding."""


@contextlib.contextmanager
def atomic_file(path: str | Path, *, is_shared: bool = False) -> Iterator[Path]:
    """Write a file atomically: yield a temporary path, and rename it once the block succeeds.

    Missing parent folders are created, and an existing file is replaced. If the block raises,
    `path` stays as it was.

    Args:
        path: The output.
        is_shared: Whether several processes may write the same content at once.

    Raises:
        InputError: If the disk is full, or the folder isn't writable.
    """
    with temporary_next_to(Path(path), is_shared=is_shared) as temporary:
        if _IS_PRIVATE.get():
            # A folder's default ACL overrides the umask, but not this mode.
            temporary.touch(mode=0o600)
        yield temporary
        flush_to_disk(temporary)
        os.replace(temporary, path)


@contextlib.contextmanager
def private_files() -> Iterator[None]:
    """Within the block, `atomic_file` creates files that only their owner can read."""
    token = _IS_PRIVATE.set(True)
    try:
        yield
    finally:
        _IS_PRIVATE.reset(token)


@contextlib.contextmanager
def temporary_next_to(path: Path, *, is_shared: bool = False) -> Iterator[Path]:
    """Yield an unused path in an output's folder, and remove whatever is there afterwards."""
    temporary = path.with_name(f".{path.name}.{os.getpid()}.tmp{path.suffix}")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        if not is_shared:
            _remove_files_of_killed_jobs(path)
        yield temporary
        flush_to_disk(path.parent)
    except Exception as error:
        raise_for_disk_error(error, path)
        raise
    finally:
        remove(temporary)


def flush_to_disk(path: Path) -> None:
    """Wait until a file, or a folder's list of names, is on the disk."""
    # Windows opens no folders, and flushes only files that are open for writing.
    is_windows = sys.platform == "win32"
    if is_windows and path.is_dir():
        return
    descriptor = os.open(path, os.O_RDWR if is_windows else os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


@contextlib.contextmanager
def lock_file(path: Path, if_busy: InputError | None = None) -> Iterator[None]:
    """Hold an exclusive lock on a file, and remove the file after. The lock ends with its process.

    Args:
        path: The file. Missing parent folders are created.
        if_busy: What to raise if another process has the lock. By default, this waits for it.
    """
    # The Snakefile imports this module, and its environment may lack the package.
    import filelock

    lock: filelock.BaseFileLock = filelock.FileLock(path, mode=_LOCK_MODE)
    while not lock.is_locked:
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            lock.acquire(blocking=False)
        except filelock.Timeout:
            if if_busy:
                raise if_busy from None
            LOG.info("waiting for another job, which has locked %s", path)
            lock.acquire()
        except OSError as error:
            if error.errno not in _NO_LOCKS or isinstance(lock, filelock.SoftFileLock):
                raise
            path.unlink(missing_ok=True)
            lock = filelock.SoftFileLock(f"{path}.soft")
    try:
        yield
    finally:
        # Windows removes no open file; there, `release` does so.
        with contextlib.suppress(OSError):
            path.unlink()
        lock.release()


def make_new_folder(path: Path) -> Path:
    """Create and return the first of `<path>`, `<path>-2`, `<path>-3`, ... that doesn't exist.

    Processes that run at the same time get different folders.

    Raises:
        InputError: If the disk is full, or the parent folder isn't writable.
    """
    folder = path
    number = 1
    while True:
        try:
            folder.mkdir(parents=True)
        except OSError as error:
            if not os.path.lexists(folder):
                raise_for_disk_error(error, folder)
                raise
            number += 1
            folder = path.with_name(f"{path.name}-{number}")
        else:
            return folder


def read_text(path: str | Path, max_mb: int, encoding: str | None = None) -> str:
    """Return the text of an untrusted file, with universal newlines.

    Args:
        path: The file. It is decoded as its byte-order mark says, or else as UTF-8.
        max_mb: The limit of its size.
        encoding: The one that the user has stated for files that are neither. None is guessed.

    Raises:
        OSError: If it can't be read.
        EncodingError: If it is in another encoding.
        ValueError: If it is too large, or a pipe or device, which may not end.
    """
    status = os.stat(path)
    if not stat.S_ISREG(status.st_mode):
        raise ValueError("it is not a regular file")
    if status.st_size > max_mb << 20:
        raise ValueError(f"the file is larger than the limit of {max_mb} MB")
    with open(path, "rb") as stream:
        # Files in /proc have more content than their size says.
        content = stream.read(status.st_size)
    return _decode(content, encoding)


def read_head(path: str | Path, num_bytes: int = _HEAD_BYTES, encoding: str | None = None) -> str:
    """Return a file's first lines, to recognise its format; nothing if it can't be opened.

    It is decoded as by `read_text`, but bytes that don't fit are replaced.
    """
    # Opening a pipe would wait for ever.
    if not os.path.isfile(path):
        return ""
    try:
        with open(path, "rb") as stream:
            # The last line is completed: the start of a polygon's would look like a box.
            head = stream.read(num_bytes) + stream.readline(num_bytes)
    except OSError:
        return ""
    return _decode(head, encoding, errors="replace")


def write_text(path: str | Path, text: str) -> None:
    """Write a text file in UTF-8, atomically."""
    with atomic_file(path) as temporary:
        # Names from files may have characters that UTF-8 can't hold.
        temporary.write_text(text, encoding="utf-8", errors="backslashreplace", newline="")


def write_private_cache(path: Path, text: str) -> None:
    """Write a cache that may name patients; in a read-only working directory, nothing is saved."""
    with contextlib.suppress(InputError), private_files(), atomic_file(path, is_shared=True) as new:
        new.write_text(text, encoding="utf-8")


@contextlib.contextmanager
def scratch_file() -> Iterator[Path]:
    """Yield the path of an empty file, for a library that reads only files.

    On Linux, it is in memory. Elsewhere, it is a temporary file. Its name has no extension.
    """
    open_files = Path("/proc/self/fd")
    # Some of conda-forge's builds of Python lack the function.
    if sys.platform == "linux" and hasattr(os, "memfd_create") and open_files.is_dir():
        with open(os.memfd_create("quorum"), "rb") as file:
            yield open_files / str(file.fileno())
    else:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, "scratch")
            path.touch()
            yield path


def is_file_name(text: str) -> bool:
    """Return whether untrusted text, such as a patient's ID, is safe as the name of a file."""
    if sys.platform == "win32" and re.search(r'[\\:*?"<>|]', text):
        return False
    if len(text.encode()) > _MAX_NAME_BYTES:
        return False
    # Not empty, no dot at the start (as in `..`), and no slash or null character anywhere.
    return re.fullmatch(r"[^./\0][^/\0]*", text) is not None


def safe_file_name(text: str) -> str:
    """Return any text as a file's name. If it has to change, a digest keeps it distinct."""
    name = re.sub(r"^\.|[^\w.()+ -]", "_", text)
    if name == text and is_file_name(name):
        return name
    return f"{name[:40]}-{sha256_text(text)[:6]}"


def copy_permissions(model: Path, path: Path) -> None:
    """Give a file the group and the permissions of another. Its owner can always write to it.

    If the user may not choose that group, the file's own group gets no access.
    """
    # A colleague's file can't be changed, and some file systems have no permissions.
    with contextlib.suppress(OSError):
        status = model.stat()
        mode = (status.st_mode & 0o777) | stat.S_IWUSR
        if path.stat().st_gid != status.st_gid:
            path.chmod(mode & ~stat.S_IRWXG)
            shutil.chown(path, group=status.st_gid)
        path.chmod(mode)


def remove(path: Path) -> None:
    """Remove a file, link or folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def raise_for_disk_error(error: Exception, path: str | Path) -> None:
    """Raise a `DiskError` if the disk or a missing permission caused an error with `path`.

    Some libraries don't report a full disk as such. So any error but an `InputError` counts as one
    if the disk has almost no space left. A `DiskError` about a temporary file gets `path` instead.
    """
    if isinstance(error, InputError) and not isinstance(error, DiskError):
        return
    error_number = _error_number(error)
    folder = Path(path) if os.path.isdir(path) else Path(path).parent
    looks_full = os.path.isdir(folder) and shutil.disk_usage(folder).free < _MIN_FREE_BYTES
    if error_number in (errno.EACCES, errno.EPERM, errno.EROFS):
        raise DiskError(
            f"{path} can't be read or written ({os.strerror(error_number)})",
            "permission to read and write it",
            "change its permissions or choose another folder",
        ) from error
    if error_number in (errno.ENOSPC, errno.EDQUOT) or looks_full:
        raise DiskError(
            f"the disk filled up while writing {path}",
            "enough free space",
            "free some space (the incomplete file was removed) and run again",
        ) from error
    if error_number in (errno.EIO, errno.EFBIG, errno.ESTALE):
        raise DiskError(
            f"{path} can't be read or written ({os.strerror(error_number)})",
            "a working disk with enough space for the file",
            "check that the disk is connected and that you haven't reached a quota or a limit on "
            "file sizes, and run the same command again",
        ) from error
    if error_number in (errno.ENAMETOOLONG, errno.ELOOP):
        what = f"{path} can't be used ({os.strerror(error_number)})"
        raise InputError(
            what,
            "a path that isn't too long, and has no circular links",
            "choose a shorter path, or remove the circular link",
        ) from error
    if isinstance(error, DiskError):
        raise error


def sha256_file(path: str | Path) -> str:
    """Return the hexadecimal SHA-256 of a file's bytes."""
    with open(path, "rb") as stream:
        return hashlib.file_digest(stream, "sha256").hexdigest()


def sha256_text(text: str) -> str:
    """Return the hexadecimal SHA-256 of a text in UTF-8."""
    return hashlib.sha256(text.encode()).hexdigest()


def _decode(content: bytes, stated: str | None, errors: str = "strict") -> str:
    """Return bytes as text: by their byte-order mark, or else as UTF-8, or else as stated."""
    encoding: str = json.detect_encoding(content)
    if stated and not _is_in(content, encoding):
        encoding = stated
    try:
        return io.TextIOWrapper(io.BytesIO(content), encoding, errors).read()
    except UnicodeDecodeError as error:
        line = len(error.object[: error.start + 1].splitlines())
        name = encoding.upper().removesuffix("-SIG")
        raise EncodingError(f"line {line} isn't text in the encoding {name}") from error


def _is_in(content: bytes, encoding: str) -> bool:
    """Return whether bytes are text in an encoding. Their last character may be cut off."""
    try:
        codecs.getincrementaldecoder(encoding)().decode(content)
    except UnicodeDecodeError:
        return False
    return True


def _error_number(error: BaseException | None) -> int | None:
    """Return the `errno` of an error or of its cause. pydicom and torch wrap it in their own."""
    if error is None:
        return None
    if isinstance(error, OSError) and error.errno:
        return error.errno
    return _error_number(error.__cause__ or error.__context__)


def _remove_files_of_killed_jobs(path: Path) -> None:
    """Remove the temporary files that earlier calls of `atomic_file` left beside an output."""
    # No two jobs write the same output, so any other temporary file is a leftover.
    prefix = f".{path.name}."
    for leftover in path.parent.glob(f"{glob.escape(prefix)}*"):
        # Only a process ID may follow: `.1.2.77.tmp` belongs to the output `1.2`, not to `1`.
        if re.match(r"\d+\.tmp", leftover.name.removeprefix(prefix)):
            remove(leftover)
