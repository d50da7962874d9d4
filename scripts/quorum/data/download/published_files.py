"""Get the files of a paper or a data set, from their publisher or from a copy, and verify them."""

import contextlib
import fnmatch
import gzip
import hashlib
import shutil
import tempfile
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import IO
from urllib.parse import urlsplit

from quorum.config.downloads import UNKNOWN_CHECKSUM, Download
from quorum.core.archives import ARCHIVE_ERRORS, unpack
from quorum.core.errors import InputError, reading
from quorum.core.files import atomic_folder, is_file_name
from quorum.core.http import HttpClient, TransferError
from quorum.core.logs import LOG
from quorum.data.download.verified import keep_verified, verified_folder

# Files are held in memory until they are verified.
_MAX_BYTES = 1 << 30
_STALL_S = 60.0
_GZIP_MAGIC = b"\x1f\x8b"


def write_files(
    downloads: Iterable[Download], copy: Path | None, out_folder: Path, *, copy_setting: str
) -> None:
    """Write what `get_files` returns into a folder. An earlier job's files are used if they verify.

    Raises:
        InputError: If a transfer fails, or files are missing or aren't the expected ones.
    """
    earlier = verified_folder(out_folder)
    with atomic_folder(out_folder) as folder:
        for download in downloads:
            contents = None
            if copy is None and UNKNOWN_CHECKSUM not in (download.sha256, download.md5):
                with contextlib.suppress(InputError):
                    contents = get_files(download, earlier, copy_setting=copy_setting)
            contents = contents or get_files(download, copy, copy_setting=copy_setting)
            for name, content in contents.items():
                (folder / name).write_bytes(content)
                if download.is_unpacked:
                    archive = unpack(folder / name)
                    shutil.copytree(archive.folder, folder, dirs_exist_ok=True)
    keep_verified(out_folder)


def get_files(download: Download, copy: Path | None, *, copy_setting: str) -> dict[str, bytes]:
    """Return the verified content of a download's files, by name.

    Args:
        download: What to get.
        copy: A folder that holds the download, or its unpacked files; None to download it.
        copy_setting: The setting that names such a folder, for error messages.

    Raises:
        InputError: If the transfer fails, or the files are missing or aren't the expected ones.
    """
    fix = f"name a folder with the publisher's files in {copy_setting}"
    origin = str(copy or download.url)
    with tempfile.TemporaryDirectory(prefix="quorum-") as folder:
        paths = _find_in_copy(download, copy) if copy else [_fetch(download, Path(folder), fix)]
        contents = _unpack(paths, download, origin, fix)
    _verify(contents, download, origin, fix)
    return contents


def _fetch(download: Download, folder: Path, fix: str) -> Path:
    """Download into a folder, and return the file."""
    path = folder / _packed_name(download)
    try:
        HttpClient(_STALL_S).fetch(download.url, path, limit=_MAX_BYTES)
    except TransferError as error:
        fix = f"check the network and run again, or {fix}"
        raise InputError(str(error), "the publisher's file", fix) from error
    return path


def _find_in_copy(download: Download, folder: Path) -> list[Path]:
    """Return the wanted files below a folder; without any, the archive that holds them."""
    paths = [path for path in sorted(folder.rglob("*")) if path.is_file()]
    unpacked = [path for path in paths if _is_wanted(path.name, download)]
    return unpacked or [path for path in paths if path.name == _packed_name(download)]


def _unpack(paths: Iterable[Path], download: Download, origin: str, fix: str) -> dict[str, bytes]:
    """Read the wanted files among `paths`, or inside them if they are .zip or .gz files.

    Returns their contents by name. `origin` and `fix` are for error messages.
    """
    contents: dict[str, bytes] = {}
    with reading(origin, _describe(download), fix, ARCHIVE_ERRORS):
        for path in paths:
            for name, stream in _open_wanted(path, download):
                bytes_left = _MAX_BYTES - sum(map(len, contents.values()))
                contents[name] = stream.read(bytes_left)
                if stream.read(1):
                    raise ValueError(f"it unpacks to more than {_MAX_BYTES >> 30} GB")
    if not contents:
        raise InputError(f"{origin} has none of the needed files", _describe(download), fix)
    return contents


def _verify(contents: Mapping[str, bytes], download: Download, origin: str, fix: str) -> None:
    """Raise an InputError unless the files have the stated checksum; warn if none is stated.

    There is one checksum for all files: that of their contents, joined in the order of their names.
    """
    digest = hashlib.sha256() if download.sha256 else hashlib.md5(usedforsecurity=False)
    for name in sorted(contents):
        digest.update(contents[name])
    algorithm = "SHA-256" if download.sha256 else "MD5"
    description = f"{len(contents)} files from {origin} have the {algorithm} {digest.hexdigest()}"

    checksum = download.sha256 or download.md5
    if checksum == UNKNOWN_CHECKSUM:
        LOG.warning("warning: not verified, because no checksum is known: %s", description)
    elif checksum == digest.hexdigest():
        LOG.info("verified %s from %s", ", ".join(download.names), origin)
    else:
        raise InputError(description, f"{checksum}, for {_describe(download)}", fix)


def _open_wanted(path: Path, download: Download) -> Iterator[tuple[str, IO[bytes] | gzip.GzipFile]]:
    """Yield the name and a decompressed stream of each wanted file in a zip archive.

    Any other file, gzipped or not, is yielded itself if it is wanted.
    """
    if path.suffix == ".zip":
        with zipfile.ZipFile(path) as archive:
            for member in archive.infolist():
                name = PurePosixPath(member.filename).name
                if not member.is_dir() and _is_wanted(name, download):
                    with archive.open(member) as stream:
                        yield name, stream
        return
    name = path.name.removesuffix(".gz")
    if _is_wanted(name, download):
        with open(path, "rb") as file:
            # Some browsers unpack a download, but keep its name.
            is_packed = file.peek(len(_GZIP_MAGIC)).startswith(_GZIP_MAGIC)
            yield name, gzip.GzipFile(fileobj=file) if is_packed else file


def _is_wanted(name: str, download: Download) -> bool:
    matches = (fnmatch.fnmatchcase(name, pattern) for pattern in download.names)
    return is_file_name(name) and any(matches)


def _packed_name(download: Download) -> str:
    return PurePosixPath(urlsplit(download.url).path).name


def _describe(download: Download) -> str:
    return f"the files {', '.join(download.names)} of {download.url}"
