"""The user's cache of published files, which all studies share."""

import os
import tempfile
from collections.abc import Callable
from pathlib import Path, PurePosixPath
from typing import Any
from urllib.parse import urlsplit

import pooch

from quorum.core.errors import InputError
from quorum.core.files import atomic_file
from quorum.core.http import HttpClient, TransferError

_STALL_S = 60.0


def read_published[ContentT](
    url: str, read: Callable[[Path], ContentT], *, key: str | None, limit: int, fix: str
) -> ContentT:
    """Return what `read` makes of a published file. It is downloaded unless the cache has it.

    Args:
        url: The file's address.
        read: Reads the file, and raises an `InputError` unless it has the expected checksum. A file
            that it refuses doesn't stay in the cache.
        key: A checksum or a commit that identifies the content. Without one, nothing is cached.
        limit: The file's largest size [bytes].
        fix: What the user can do instead of downloading, for error messages.

    Raises:
        InputError: If the cache can't be written, the transfer fails, or `read` refuses the file.
    """
    if key is None:
        with tempfile.TemporaryDirectory(prefix="quorum-") as folder:
            path = Path(folder, file_name_in(url))
            _download(url, path, limit, fix)
            return read(path)

    # pooch gets no checksum, since Quorum's are those of the unpacked content.
    name = f"{key}/{file_name_in(url)}"
    cache = pooch.create(
        pooch.os_cache("quorum"), "", env="QUORUM_CACHE", registry={name: None}, urls={name: url}
    )

    def download(url: str, path: str, _cache: object) -> None:
        _download(url, Path(path), limit, fix)

    def read_or_replace(path: str, action: str, _cache: object) -> Any:
        try:
            return read(Path(path))
        except InputError:
            os.unlink(path)
            if action == "download":
                raise
        return cache.fetch(name, read_or_replace, download)

    try:
        content: ContentT = cache.fetch(name, read_or_replace, download)
    except OSError as error:
        raise InputError(
            f"the folder for cached downloads, {cache.abspath}, can't be written ({error})",
            "a folder that you may write to, with free space",
            "set the environment variable QUORUM_CACHE to another folder",
        ) from error
    return content


def file_name_in(url: str) -> str:
    """Return the last part of an address's path."""
    return PurePosixPath(urlsplit(url).path).name or "download"


def _download(url: str, path: Path, limit: int, fix: str) -> None:
    with atomic_file(path, is_shared=True) as temporary:
        try:
            HttpClient(_STALL_S).fetch(url, temporary, limit=limit)
        except TransferError as error:
            fix = f"check your internet connection and run the same command again, or {fix}"
            raise InputError(
                f"a download failed: {error}", "the server to send the file", fix
            ) from error
