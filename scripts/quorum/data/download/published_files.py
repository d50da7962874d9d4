"""Get the files of a paper or a data set, from their publisher or from a copy, and verify them."""

import fnmatch
import gzip
import hashlib
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import IO

from quorum.config.downloads import UNKNOWN_CHECKSUM, DownloadSource
from quorum.core.archives import ARCHIVE_ERRORS
from quorum.core.errors import InputError, reading
from quorum.core.files import is_file_name
from quorum.core.logs import LOG
from quorum.data.download import node21
from quorum.data.download.cache import file_name_in, read_published

# Files are held in memory until they are verified.
_MAX_BYTES = 1 << 30
_GZIP_MAGIC = b"\x1f\x8b"


def get_files(
    download: DownloadSource, copy: Path | None, *, copy_setting: str
) -> dict[str, bytes]:
    """Return the verified content of a download's files, by name.

    Args:
        download: What to get.
        copy: A folder that holds the download, or its unpacked files; None to take it from the
            cache, or to download it.
        copy_setting: The setting that names such a folder, for error messages.

    Raises:
        InputError: If the transfer fails, or the files are missing or aren't the expected ones.
    """
    fix = (
        f"download the data set's files yourself, and set {copy_setting} in your config file to "
        "their folder"
    )
    origin = str(copy or download.url)

    def read(*paths: Path) -> dict[str, bytes]:
        contents = _unpack(paths, download, origin, fix)
        _verify(contents, download, origin, fix)
        return contents

    if copy:
        return read(*_find_in_copy(download, copy))
    checksum = download.sha256 or download.md5
    key = None if checksum == UNKNOWN_CHECKSUM else checksum
    return read_published(download.url, read, key=key, limit=_MAX_BYTES, fix=fix)


def get_cubes(sha256_by_name: Mapping[str, str], endpoint: str | None) -> dict[str, bytes]:
    """Return the verified content of some of NODE21's cubes, by name.

    Args:
        sha256_by_name: The wanted cubes.
        endpoint: URL of a mirror's folder with the archive; None for the publisher's.

    Raises:
        InputError: If the transfer fails, or a cube is missing or has another checksum.
    """
    url = node21.archive_url(endpoint)
    all_cubes = DownloadSource(url=url, names=("*_dcm_*.mha",), sha256=UNKNOWN_CHECKSUM)
    fix = (
        "download NODE21's nodule crops (the .mha files) yourself, and set source.root in your "
        "config file to their folder"
    )

    def read(archive: Path) -> dict[str, bytes]:
        contents = _unpack([archive], all_cubes, url, fix)
        for name, sha256 in sha256_by_name.items():
            if hashlib.sha256(contents.get(name, b"")).hexdigest() != sha256:
                problem = f"{name} is missing or damaged in {url}"
                raise InputError(
                    problem,
                    f"a file with the SHA-256 checksum {sha256}",
                    f"run the same command again, or {fix}",
                )
        LOG.info("verified %d cubes", len(sha256_by_name))
        return {name: contents[name] for name in sha256_by_name}

    return read_published(url, read, key=node21.COMMIT, limit=_MAX_BYTES, fix=fix)


def _find_in_copy(download: DownloadSource, folder: Path) -> list[Path]:
    """Return the wanted files below a folder; without any, the archive that holds them."""
    paths = [path for path in sorted(folder.rglob("*")) if path.is_file()]
    unpacked = [path for path in paths if _is_wanted(path.name, download)]
    return unpacked or [path for path in paths if path.name == file_name_in(download.url)]


def _unpack(
    paths: Iterable[Path], download: DownloadSource, origin: str, fix: str
) -> dict[str, bytes]:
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
        raise InputError(
            f"{origin} has none of the files that this data set needs", _describe(download), fix
        )
    return contents


def _verify(contents: Mapping[str, bytes], download: DownloadSource, origin: str, fix: str) -> None:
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
        LOG.warning(
            "warning: the data set's files are used but not verified, because no checksum is known "
            "to compare them with: %s",
            description,
        )
    elif checksum == digest.hexdigest():
        LOG.info("verified %s from %s", ", ".join(download.names), origin)
    else:
        raise InputError(
            f"the data set's files are damaged, or aren't the published version: {description}",
            f"the checksum {checksum}, for {_describe(download)}",
            fix,
        )


def _open_wanted(
    path: Path, download: DownloadSource
) -> Iterator[tuple[str, IO[bytes] | gzip.GzipFile]]:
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


def _is_wanted(name: str, download: DownloadSource) -> bool:
    matches = (fnmatch.fnmatchcase(name, pattern) for pattern in download.names)
    return is_file_name(name) and any(matches)


def _describe(download: DownloadSource) -> str:
    return f"the files {', '.join(download.names)} of {download.url}"
