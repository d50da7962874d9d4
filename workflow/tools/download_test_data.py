"""Download the public files that the tests on real data read: `make test-data`."""

import functools
import gzip
import hashlib
import shutil
import tarfile
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from quorum.core.command_line import run_step

from lidc_vois import list_volumes
from pydantic import Field

from quorum.chest.series.opening import open_series
from quorum.config.downloads import DownloadSource
from quorum.core.archives import unpack
from quorum.core.errors import InputError
from quorum.core.files import sha256_file
from quorum.core.http import HttpClient, TransferError
from quorum.core.logs import LOG
from quorum.core.settings import Settings
from quorum.data.datasets.luna16.tables import read_reference
from quorum.data.download.node21 import read_checksums
from quorum.data.download.public_series import fetch_public_series
from quorum.data.download.published_files import get_cubes, get_files
from quorum.images.image_files import write_volume
from quorum.results.papers.paper import find_paper
from quorum.results.papers.protocols.luna16_submission.scoring import read_submission
from quorum.results.papers.protocols.luna16_submission.settings import SubmissionSettings

SOURCES = Path(__file__).with_name("test_data.yaml")

_STALL_S = 60.0
_MAX_ARCHIVE_BYTES = 1 << 30
_MAX_VOLUME_BYTES = 1 << 24


class Archive(Settings):
    """An archive whose folders are kept."""

    url: str
    """The publisher's address."""
    sha256: str
    """The archive's checksum."""
    root: str = "."
    """The folder in it whose content is kept."""
    patterns: tuple[str, ...] = ("**/*",)
    """The files to keep, as glob patterns below `root`."""


class NoduleVolumes(Settings):
    """Nodules of LIDC-IDRI, cut out at their native resolution."""

    url: str
    """The folder that has the folders `image` and `nodule_mask`."""
    sha256: str
    """The checksum of all images and then all masks, joined in the order of `nodules`."""
    nodules: tuple[str, ...]
    """The files' names, between `LIDC-IDRI-` and `.nii.gz`."""


class DataOrigins(Settings):
    """Where the data come from, by their path in QUORUM_REAL_DATA."""

    series: dict[str, dict[str, list[str]]] = Field(default_factory=dict)
    """The UIDs of series in the Imaging Data Commons, by subfolder."""
    papers: dict[str, str] = Field(default_factory=dict)
    """A paper, for all of its files."""
    files: dict[str, DownloadSource] = Field(default_factory=dict)
    """Other files."""
    archives: dict[str, Archive] = Field(default_factory=dict)
    """Archives."""
    volumes: dict[str, NoduleVolumes] = Field(default_factory=dict)
    """Volumes with their masks, which get a table of their places."""
    cubes: tuple[str, ...] = ()
    """The folder for NODE21's cubes."""


def download_test_data(
    *,
    out_folder: Path,
    sources: Path = SOURCES,
    index: Path | None = None,
    endpoint: str | None = None,
) -> None:
    """Download and verify the tests' public data: 1.5 GB. What is there already is kept.

    Args:
        out_folder: The folder for QUORUM_REAL_DATA.
        sources: A YAML file of `DataOrigins`.
        index: Another `idc_index.parquet`.
        endpoint: URL of another S3 server than that of the Imaging Data Commons.

    Raises:
        InputError: If some downloads have failed, once all others are done.
    """
    listed = DataOrigins.read(sources)
    writers: dict[str, Callable[[Path], None]] = {}
    for name, uids in listed.series.items():
        writers[name] = functools.partial(_write_series, uids, index, endpoint)
    for name, paper in listed.papers.items():
        writers[name] = functools.partial(_write_paper, paper)
    for name, download in listed.files.items():
        writers[name] = functools.partial(_write_files, [download])
    for name, archive in listed.archives.items():
        writers[name] = functools.partial(_write_archive, archive)
    for name, volumes in listed.volumes.items():
        writers[name] = functools.partial(_write_volumes, volumes)
    for name in listed.cubes:
        writers[name] = _write_cubes

    failed = []
    for name, write in writers.items():
        if (out_folder / name).exists():
            continue
        try:
            _store(write, out_folder / name)
        except (InputError, TransferError) as error:
            LOG.warning("warning: %s: %s", name, error)
            failed.append(name)
    if failed:
        what = (
            f"the test data {', '.join(failed)} couldn't be downloaded, so their tests are skipped"
        )
        raise InputError(
            what,
            "the publishers' servers to be reachable",
            "check your internet connection, and run `make test-data` again",
        )
    LOG.info("the tests' real data are in %s", out_folder)


def _store(write: Callable[[Path], None], target: Path) -> None:
    """Let `write` fill a folder, and store that atomically in the form that the target names."""
    target.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=target.parent) as temporary:
        folder = Path(temporary, "files")
        folder.mkdir()
        write(folder)
        result = Path(temporary, target.name)
        if target.name.endswith(".tar.xz"):
            with tarfile.open(result, "w:xz", preset=0) as archive:
                for path in sorted(folder.iterdir()):
                    archive.add(path, path.name)
        elif target.name.endswith(".nii.gz"):
            scan = open_series(folder)
            assert scan.voxels is not None
            write_volume(result, scan.voxels, scan.geometry)
        elif target.suffix:
            result = folder / target.name
        else:
            result = folder
        result.rename(target)


def _write_series(
    uids: Mapping[str, Sequence[str]], index: Path | None, endpoint: str | None, folder: Path
) -> None:
    for subfolder, series_uids in uids.items():
        for uid in series_uids:
            with tempfile.TemporaryDirectory() as temporary:
                series = fetch_public_series(uid, Path(temporary), index=index, endpoint=endpoint)
                shutil.copytree(series, folder / subfolder, dirs_exist_ok=True)


def _write_files(downloads: Sequence[DownloadSource], folder: Path) -> None:
    for download in downloads:
        for name, content in get_files(download, None, copy_setting="QUORUM_REAL_DATA").items():
            # The tests read files as they are published.
            if download.url.endswith(".gz"):
                (folder / f"{name}.gz").write_bytes(gzip.compress(content, compresslevel=1))
            else:
                (folder / name).write_bytes(content)


def _write_paper(name: str, folder: Path) -> None:
    paper = find_paper(name)
    assert paper.files is not None
    _write_files(paper.files.downloads, folder)
    if isinstance(paper.protocol, SubmissionSettings):
        # DeepLung numbers its series. The tests read its candidates in LUNA16's own format.
        candidates = read_submission(folder, paper.protocol, read_reference(folder))
        candidates.to_csv(folder / "submission_deeplung.csv.gz", index=False)


def _write_cubes(folder: Path) -> None:
    for name, content in get_cubes(read_checksums(), endpoint=None).items():
        (folder / name).write_bytes(content)


def _write_volumes(volumes: NoduleVolumes, folder: Path) -> None:
    client = HttpClient(_STALL_S)
    digest = hashlib.sha256()
    for published, kept in {"image": "images", "nodule_mask": "masks"}.items():
        (folder / kept).mkdir()
        for nodule in volumes.nodules:
            name = f"LIDC-IDRI-{nodule}.nii.gz"
            content = client.read(f"{volumes.url}/{published}/{name}", limit=_MAX_VOLUME_BYTES)
            digest.update(content)
            (folder / kept / name).write_bytes(content)
    if digest.hexdigest() != volumes.sha256:
        expected = f"the SHA-256 {volumes.sha256}"
        raise InputError(
            f"the test data from {volumes.url} has another checksum",
            expected,
            "run `make test-data` again; if the error stays, the publisher has changed the "
            "files, and workflow/tools/test_data.yaml needs the new checksum",
        )
    list_volumes(folder / "masks").to_csv(folder / "volumes.csv", index=False)


def _write_archive(archive: Archive, folder: Path) -> None:
    with tempfile.TemporaryDirectory() as temporary:
        path = Path(temporary, archive.url.rpartition("/")[2])
        HttpClient(_STALL_S).fetch(archive.url, path, limit=_MAX_ARCHIVE_BYTES)
        if sha256_file(path) != archive.sha256:
            expected = f"the SHA-256 {archive.sha256}"
            raise InputError(
                f"the test data from {archive.url} has another checksum",
                expected,
                "run `make test-data` again; if the error stays, the publisher has changed the "
                "file, and workflow/tools/test_data.yaml needs the new checksum",
            )
        # The unpacked folder exists only as long as something refers to this object.
        unpacked = unpack(path)
        root = unpacked.folder / archive.root
        for pattern in archive.patterns:
            files = [file for file in root.glob(pattern) if file.is_file()]
            if not files:
                raise InputError(
                    f"the archive of test data {archive.url} lacks files",
                    f"files that match {pattern}",
                    "correct that pattern in workflow/tools/test_data.yaml",
                )
            for file in files:
                target = folder / file.relative_to(root)
                target.parent.mkdir(parents=True, exist_ok=True)
                shutil.copy(file, target)


if __name__ == "__main__":
    run_step(download_test_data)
