"""List the files below a user's folder, and account for whatever can't be listed or opened."""

import errno
import heapq
import os
import re
import stat
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.output_folders import MANIFEST_NAME

UNREADABLE = "unreadable"
ACCESS_ADVICE = (
    "check that you have permission to read the files, and that links point to existing files"
)

_NO_PLAIN_FILE = "no plain file"
_NO_PERMISSION = os.strerror(errno.EACCES)
_HIDDEN = re.compile(r"(?:^|/)(?:\.|(?:__MACOSX|lost\+found|Thumbs\.db)(?:/|$))")
_MAX_NAMED = 10


class UnusedFile(NamedTuple):
    """A row of the table `unused_files`: a path relative to the root, a short reason, details.

    The path of a folder that can't be listed ends in a slash.
    """

    path: str
    reason: str
    detail: str = ""


class _PendingFolder(NamedTuple):
    """Sorts so that a folder with several paths is visited by a visible one, ideally its own."""

    is_hidden: bool
    is_link: bool
    prefix: str


def walk(root: str | Path) -> Iterator[str | UnusedFile]:
    """Yield the relative path of every readable file below a folder.

    For what can't be listed or opened, or is no plain file, an `UnusedFile` is yielded instead.
    Links are followed; each folder is visited once, so a circle of links ends. A link to a
    folder above the root isn't followed, because it would bring in all of the root's neighbours.

    Raises:
        InputError: If the user may not open the folder itself.
    """
    if os.path.isdir(root) and not can_list(root):
        what = f"the folder {root} can't be opened ({_NO_PERMISSION})"
        raise InputError(what, "permission to read it", "ask its owner for access")
    above = set(map(str, Path(os.path.realpath(root)).parents))
    visited = set()
    pending = [_PendingFolder(is_hidden=False, is_link=False, prefix="")]
    while pending:
        prefix = heapq.heappop(pending).prefix
        folder = os.path.realpath(os.path.join(root, prefix))
        if folder in above:
            yield UnusedFile(prefix.rstrip("/"), _NO_PLAIN_FILE, "a link to a folder above it")
        if folder in above or folder in visited:
            continue
        visited.add(folder)
        try:
            entries = _list_entries(folder)
        except OSError as error:
            yield UnusedFile(prefix or "./", UNREADABLE, error.strerror or "")
            continue
        for entry in entries:
            name = prefix + entry.name
            if _is_folder(entry):
                subfolder = _PendingFolder(is_hidden(name), entry.is_symlink(), f"{name}/")
                heapq.heappush(pending, subfolder)
            elif entry.name != MANIFEST_NAME:
                yield _check_file(entry, name)


def walk_files(root: str | Path) -> Iterator[str]:
    """Yield only the readable files of `walk`. The others must be reported elsewhere."""
    return (entry for entry in walk(root) if isinstance(entry, str))


def can_list(folder: str | Path) -> bool:
    """Return whether a path is a folder that the user may list and enter."""
    return os.path.isdir(folder) and os.access(folder, os.R_OK | os.X_OK)


def is_hidden(relative_path: str) -> bool:
    """Return whether a file or one of its folders is hidden, or is the operating system's."""
    return bool(_HIDDEN.search(relative_path))


def unreadable_among(entries: Iterable[str | UnusedFile]) -> list[UnusedFile]:
    """Return what `walk` couldn't list or open, sorted, except what is hidden."""
    unused = (entry for entry in entries if isinstance(entry, UnusedFile))
    return sorted(entry for entry in unused if not is_hidden(entry.path))


def unreadable_warning(unreadable: Sequence[UnusedFile]) -> str:
    """Return a sentence that counts some unreadable files and folders, and names the first."""
    num_folders = sum(entry.path.endswith("/") for entry in unreadable)
    counts = {"folder": num_folders, "file": len(unreadable) - num_folders}
    subject = " and ".join(
        f"{count} {noun}{'s' if count > 1 else ''}" for noun, count in counts.items() if count
    )
    named = ", ".join(f"{entry.path} ({entry.detail})" for entry in unreadable[:_MAX_NAMED])
    return f"{subject} can't be read, such as {named}"


def warn_of_unreadable(root: str | Path, unreadable: Sequence[UnusedFile]) -> None:
    """Log the `unreadable_warning` of a folder, if anything in it is unreadable."""
    if unreadable:
        LOG.warning("warning: in %s, %s", root, unreadable_warning(unreadable))


def list_data_files(folder: str | Path) -> dict[str, int]:
    """Return the size [bytes] of what `walk` finds, sorted by path, except what is hidden.

    Whatever is unreadable has the size 0.
    """
    entries = list(walk(folder))
    names = (entry for entry in entries if isinstance(entry, str) and not is_hidden(entry))
    sizes = {name: os.path.getsize(os.path.join(folder, name)) for name in names}
    sizes |= {entry.path: 0 for entry in unreadable_among(entries)}
    return dict(sorted(sizes.items()))


def _list_entries(folder: str) -> list[os.DirEntry[str]]:
    # With the dot, this also fails for a folder that can be listed but not entered.
    return sorted(os.scandir(os.path.join(folder, ".")), key=lambda entry: entry.name)


def _is_folder(entry: os.DirEntry[str]) -> bool:
    try:
        return entry.is_dir()
    except OSError:
        return False


def _check_file(entry: os.DirEntry[str], name: str) -> str | UnusedFile:
    try:
        # Only `stat` says why a link leads nowhere, but it costs a system call.
        is_plain = entry.is_file() or stat.S_ISREG(entry.stat().st_mode)
    except FileNotFoundError:
        return UnusedFile(name, UNREADABLE, "a link to nothing")
    except OSError as error:
        return UnusedFile(name, UNREADABLE, error.strerror or "")
    if not is_plain:
        return UnusedFile(name, _NO_PLAIN_FILE, "a pipe, socket or device")
    return name if os.access(entry, os.R_OK) else UnusedFile(name, UNREADABLE, _NO_PERMISSION)
