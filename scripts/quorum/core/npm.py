"""Download pinned files of JavaScript packages, once, and without npm.

They come from the CDN jsDelivr, or from the registry that the variable `npm_config_registry` or
~/.npmrc names, such as a hospital's mirror. Each file is checked against its SHA-256.
"""

import hashlib
import io
import os
import re
import sys
import tarfile
import zlib
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import NamedTuple

from quorum.core import advice
from quorum.core.errors import InputError
from quorum.core.files import atomic_file, sha256_file
from quorum.core.http import HttpClient, TransferError
from quorum.core.settings import Settings
from quorum.core.yaml_files import load_yaml

_CDN = "https://cdn.jsdelivr.net/npm"
_MAX_BYTES = 100 << 20
# A scan's report does without its viewer rather than wait for minutes.
_STALL_S = 10
_NUM_ATTEMPTS = 3


class PackageFile(NamedTuple):
    """A file's path in its package, and its SHA-256."""

    member: str
    sha256: str


class _PinnedPackage(Settings):
    """An entry of packages.yaml: a release, and its wanted files by the names they get here."""

    package: str
    version: str
    files: dict[str, PackageFile]


def fetch_packages(listing: Path, stems: Collection[str] | None = None) -> list[Path]:
    """Download the files of npm packages that a YAML file lists, and return their paths.

    They are kept in the Python environment's share/page, and aren't downloaded again.

    Args:
        listing: A list of `package`, `version` and `files`, as in screening/page/packages.yaml.
        stems: The wanted files' names without their suffixes; None for all.

    Raises:
        InputError: As for `fetch_files`.
    """
    paths: list[Path] = []
    for entry in load_yaml(listing):
        pinned = _PinnedPackage.parse(entry, origin=str(listing))
        folder = Path(sys.prefix, "share", "page", pinned.version)
        files = {
            folder / name: file
            for name, file in pinned.files.items()
            if stems is None or Path(name).stem in stems
        }
        fetch_files(pinned.package, pinned.version, files)
        paths.extend(files)
    return paths


def fetch_files(package: str, version: str, files: Mapping[Path, PackageFile]) -> None:
    """Download files of a package's pinned release to these paths, unless they are there.

    Raises:
        InputError: If a file can't be downloaded, or isn't the pinned one.
    """
    missing = {
        path: file
        for path, file in files.items()
        if not path.is_file() or sha256_file(path) != file.sha256
    }
    if not missing:
        return
    fix = f"run `{advice.command('fetch')}` with a network, or set npm_config_registry to a mirror"
    try:
        contents = _download(package, version, [file.member for file in missing.values()])
    except (TransferError, tarfile.TarError, EOFError, OSError, zlib.error) as error:
        what = f"{package} {version} can't be downloaded ({str(error).splitlines()[0]})"
        raise InputError(what, "a server that has it", fix) from error

    for path, file in missing.items():
        content = contents.get(file.member, b"")
        if hashlib.sha256(content).hexdigest() != file.sha256:
            what = f"the server sent a file other than {file.member} of {package} {version}"
            raise InputError(what, f"the SHA-256 {file.sha256[:16]}..", fix)
        with atomic_file(path, is_shared=True) as temporary:
            temporary.write_bytes(content)


def _download(package: str, version: str, members: Collection[str]) -> dict[str, bytes]:
    """Return the contents of a release's files, by their paths in the package."""
    client = HttpClient(_STALL_S, attempts=_NUM_ATTEMPTS)
    registry = _configured_registry()
    if registry is None:
        release_url = f"{_CDN}/{package}@{version}"
        return {
            member: client.read(f"{release_url}/{member}", limit=_MAX_BYTES) for member in members
        }

    unscoped_name = package.rpartition("/")[2]
    archive_url = f"{registry.rstrip('/')}/{package}/-/{unscoped_name}-{version}.tgz"
    contents = {}
    with tarfile.open(fileobj=io.BytesIO(client.read(archive_url, limit=_MAX_BYTES))) as archive:
        for entry in archive:
            member = entry.name.removeprefix("package/")
            if member in members and entry.isfile() and (stream := archive.extractfile(entry)):
                contents[member] = stream.read(_MAX_BYTES)
    return contents


def _configured_registry() -> str | None:
    for name in ("npm_config_registry", "NPM_CONFIG_REGISTRY"):
        if registry := os.environ.get(name):
            return registry
    npmrc = Path.home() / ".npmrc"
    if not npmrc.is_file():
        return None
    text = npmrc.read_text(encoding="utf-8", errors="replace")
    setting = re.search(r'^\s*registry\s*=\s*"?([^\s"]+)', text, re.MULTILINE)
    return setting[1] if setting else None
