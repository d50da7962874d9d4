"""Download pinned files of JavaScript packages, once, and without npm.

They come from the CDN jsDelivr, or from the registry that the variable `npm_config_registry` or
~/.npmrc names, such as a hospital's mirror. Each file is checked against its SHA-256.
"""

import hashlib
import io
import os
import re
import tarfile
import zlib
from pathlib import Path
from typing import NamedTuple

from quorum.core import advice
from quorum.core.errors import InputError
from quorum.core.files import atomic_file, sha256_file
from quorum.core.http import HttpClient, TransferError

_CDN = "https://cdn.jsdelivr.net/npm"
_MAX_BYTES = 100 << 20
# An installation does without the viewer rather than wait for minutes.
_STALL_S = 10
_NUM_ATTEMPTS = 3


class PackageFile(NamedTuple):
    """A file of a package's release: `member` is its path in the package."""

    package: str
    version: str
    member: str
    sha256: str


def fetch_file(file: PackageFile, path: Path) -> None:
    """Download a pinned file to a path, unless it is there.

    Raises:
        InputError: If the file can't be downloaded, or isn't the pinned one.
    """
    if path.is_file() and sha256_file(path) == file.sha256:
        return
    release = f"{file.package} {file.version}"
    fix = (
        f"run `{advice.command('fetch')}` on a machine with internet access, or set the "
        "environment variable npm_config_registry to the URL of a mirror of the npm registry"
    )
    try:
        content = _download(file)
    except (TransferError, tarfile.TarError, EOFError, OSError, zlib.error) as error:
        what = (
            f"the JavaScript package {release}, which the HTML reports use, can't be downloaded "
            f"({str(error).splitlines()[0]})"
        )
        raise InputError(what, "a server from which this file can be downloaded", fix) from error

    if hashlib.sha256(content).hexdigest() != file.sha256:
        what = (
            f"the download of the JavaScript package {release}, which the HTML reports use, is "
            f"damaged or altered: the server sent a file other than {file.member}"
        )
        raise InputError(what, f"a file with the SHA-256 checksum {file.sha256[:16]}..", fix)
    with atomic_file(path, is_shared=True) as temporary:
        temporary.write_bytes(content)


def _download(file: PackageFile) -> bytes:
    """Return a file's content; it is empty if the registry's archive lacks the file."""
    client = HttpClient(_STALL_S, attempts=_NUM_ATTEMPTS)
    registry = _configured_registry()
    if registry is None:
        return client.read(f"{_CDN}/{file.package}@{file.version}/{file.member}", limit=_MAX_BYTES)

    unscoped_name = file.package.rpartition("/")[2]
    archive_url = f"{registry.rstrip('/')}/{file.package}/-/{unscoped_name}-{file.version}.tgz"
    with tarfile.open(fileobj=io.BytesIO(client.read(archive_url, limit=_MAX_BYTES))) as archive:
        for entry in archive:
            is_wanted = entry.name == f"package/{file.member}" and entry.isfile()
            if is_wanted and (stream := archive.extractfile(entry)):
                return stream.read(_MAX_BYTES)
    return b""


def _configured_registry() -> str | None:
    for name in ("npm_config_registry", "NPM_CONFIG_REGISTRY"):
        if registry := os.environ.get(name):
            return registry
    npmrc = Path(os.path.expanduser("~/.npmrc"))
    if not os.path.isfile(npmrc):
        return None
    text = npmrc.read_text(encoding="utf-8", errors="replace")
    setting = re.search(r'^\s*registry\s*=\s*"?([^\s"]+)', text, re.MULTILINE)
    return setting[1] if setting else None
