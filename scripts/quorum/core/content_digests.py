"""Digests of the contents of users' files, without reading an unchanged file twice."""

import contextlib
import json
import os
import stat
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple, Self

from pydantic import TypeAdapter

from quorum.core.files import sha256_file, sha256_text, write_private_cache
from quorum.core.terminal import say
from quorum.core.walking import list_data_files

_CACHE_FOLDER = Path(".snakemake", "content_digests")
_UNREADABLE = "unreadable"
# Some file systems round times by this much, so a file this new could change again unnoticed.
_TIME_RESOLUTION_S = 2.0
_NUM_THREADS = 4
_MIN_ANNOUNCED_GB = 2.0


class _Entry(NamedTuple):
    stamp: str
    sha256: str


class DigestCache:
    """The SHA-256 of one data set's files. As a context manager, it saves them at its end.

    A file is hashed again only if its size, mtime, ctime or inode has changed, as in git's index.
    """

    def __init__(self, root: str | Path) -> None:
        self._path = _CACHE_FOLDER / f"{sha256_text(str(root))[:16]}.json"
        self._entries: dict[str, _Entry] = {}
        self._is_changed = False
        with contextlib.suppress(OSError, ValueError):
            self._entries = TypeAdapter(dict[str, _Entry]).validate_json(self._path.read_bytes())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._is_changed:
            write_private_cache(self._path, json.dumps(self._entries))

    def __contains__(self, path: Path) -> bool:
        entry = self._entries.get(ascii(str(path)))
        try:
            return entry is not None and entry.stamp == _stamp(path.stat())
        except OSError:
            return False

    def digest(self, path: Path) -> str:
        """Return a file's SHA-256, or a placeholder if it can't be read: its job will say why."""
        key = ascii(str(path))
        if path in self:
            return self._entries[key].sha256
        try:
            status = path.stat()
            is_settled = time.time() - status.st_ctime > _TIME_RESOLUTION_S
            # A pipe or a device would never end.
            sha256 = sha256_file(path) if stat.S_ISREG(status.st_mode) else _UNREADABLE
        except OSError:
            return _UNREADABLE
        if is_settled:
            self._entries[key] = _Entry(_stamp(status), sha256)
            self._is_changed = True
        return sha256


def content_digest(folders: Sequence[Path]) -> str:
    """Return a digest of the names and contents of the files in some folders, or of single files.

    It is the same wherever the folders are, and whatever their files' times. Hidden files don't
    count. The first folder names the `DigestCache`.
    """
    names: dict[Path, str] = {}
    for folder in folders:
        if os.path.isdir(folder):
            names |= {folder / name: name for name in list_data_files(folder)}
        elif os.path.isfile(folder):
            names[folder] = folder.name
    if not names:
        return ""
    with DigestCache(folders[0]) as cache, ThreadPoolExecutor(_NUM_THREADS) as pool:
        new_paths = [path for path in names if path not in cache]
        new_gb = sum(path.stat().st_size for path in new_paths if os.path.isfile(path)) / 1e9
        if new_gb >= _MIN_ANNOUNCED_GB:
            say(f"reading {new_gb:.0f} GB once, to recognise the files later", file=sys.stderr)
        new_digests = dict(zip(new_paths, pool.map(cache.digest, new_paths), strict=True))
        contents = [
            (name, new_digests.get(path) or cache.digest(path)) for path, name in names.items()
        ]
    return sha256_text(ascii(contents))[:16]


def _stamp(status: os.stat_result) -> str:
    return f"{status.st_size} {status.st_mtime_ns} {status.st_ctime_ns} {status.st_ino}"
