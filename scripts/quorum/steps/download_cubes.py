"""The step of the rule download_cubes."""

import hashlib
import shutil
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.files import atomic_folder, sha256_file
from quorum.core.http import HttpClient, ServerUnavailableError, TransferError
from quorum.core.logs import LOG, progress
from quorum.core.provenance import step
from quorum.core.tables import read_table
from quorum.data.download.node21 import cube_url, read_checksums, series_of

_MAX_CUBE_BYTES = 1 << 20
_NUM_CONNECTIONS = 4
_STALL_S = 30.0
_PAUSES_S = (1, 5, 20)


@step
def download_cubes(
    *, nodules: Path, checksums: Path, cache: Path, endpoint: str | None = None, out_folder: Path
) -> None:
    """Download NODE21's cubes of the selected nodules' series, and verify each.

    Source: Sogancioglu et al. 2024, arXiv 2401.02192.

    Args:
        nodules: Table `nodules` with the cohort.
        checksums: CSV file with the `file` and `sha256` of all cubes.
        cache: A folder that keeps the cubes, so that a failed download resumes, and another cohort
            downloads only what is new.
        endpoint: URL of a mirror's folder with the cubes.
        out_folder: The folder to write.

    Raises:
        InputError: If a cube can't be downloaded, or has another checksum.
    """
    series_uids = set(read_table(nodules, "nodules")["series_uid"])
    sha256_of = read_checksums(checksums)
    names = [name for name in sha256_of if series_of(name) in series_uids]
    client = HttpClient(_STALL_S, _NUM_CONNECTIONS)

    def cached(name: str) -> Path:
        path = cache / name
        if not path.is_file() or sha256_file(path) != sha256_of[name]:
            path.write_bytes(_download(client, cube_url(name, endpoint), sha256_of[name]))
        return path

    with atomic_folder(out_folder) as folder, ThreadPoolExecutor(_NUM_CONNECTIONS) as pool:
        cache.mkdir(parents=True, exist_ok=True)
        for path in progress(pool.map(cached, names), "cubes", len(names)):
            shutil.copyfile(path, folder / path.name)
    LOG.info("verified %d cubes", len(names))


def _download(client: HttpClient, url: str, sha256: str) -> bytes:
    fix = "run again, which resumes the download, or name a copy of the cubes in source.root"
    try:
        content = _read_with_retries(client, url)
    except TransferError as error:
        raise InputError(str(error), "one of NODE21's cubes", fix) from error
    if hashlib.sha256(content).hexdigest() != sha256:
        raise InputError(f"{url} arrived damaged", f"the SHA-256 {sha256}", fix)
    return content


def _read_with_retries(client: HttpClient, url: str) -> bytes:
    for pause_s in _PAUSES_S:
        try:
            return client.read(url, limit=_MAX_CUBE_BYTES)
        except ServerUnavailableError:
            time.sleep(pause_s)
    return client.read(url, limit=_MAX_CUBE_BYTES)
