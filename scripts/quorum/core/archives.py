"""Unpack an archive of a user's images: zip, tar with any compression, or one gzipped file."""

import functools
import gzip
import lzma
import shutil
import tarfile
import tempfile
import weakref
import zipfile
import zlib
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import IO, NamedTuple

from quorum.core.errors import reading

SUFFIXES = (".zip", ".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tar.xz")

ARCHIVE_ERRORS = (
    tarfile.TarError,
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
    EOFError,
    OSError,
    ValueError,
    # A password, or a compression that Python doesn't know.
    RuntimeError,
)
"""What reading a damaged archive raises."""

# ASSUME: a CT series has less than 4 GB (LIDC-IDRI's largest has 0.4 GB).
MAX_UNPACKED_BYTES = 4 << 30
"""For an archive and all archives inside it, together."""
_BLOCK_BYTES = 1 << 20
# Even an empty file takes space on the disk.
_BYTES_PER_FILE = 4096
# So that an archive isn't unpacked for its survey, and again to be read.
_NUM_KEPT_ARCHIVES = 4


@dataclass
class _Budget:
    """What an archive and those inside it have unpacked to. One that is unpacked again is free."""

    used_bytes: int = 0
    bytes_by_archive: Counter[Path] = field(default_factory=Counter)


class UnpackedArchive:
    """A temporary folder with an archive's files. It is deleted when nothing refers to this.

    Args:
        path: The archive.
        outer: The archive that it came out of, if any. They share `MAX_UNPACKED_BYTES`.
        parent: Where to make the folder; by default among the system's temporary files.
    """

    def __init__(
        self, path: Path, outer: UnpackedArchive | None, parent: Path | None = None
    ) -> None:
        self.folder: Path = Path(tempfile.mkdtemp(prefix="quorum-", dir=parent))
        weakref.finalize(self, shutil.rmtree, self.folder, ignore_errors=True)
        self._name: Path = outer._name / path.relative_to(outer.folder) if outer else path
        self._budget: _Budget = outer._budget if outer else _Budget()
        self._num_bytes = 0

    def reserve(self, num_bytes: int) -> None:
        """Count bytes before they are written; raise a ValueError if they exceed the budget."""
        self._num_bytes += num_bytes
        new_bytes = max(0, self._num_bytes - self._budget.bytes_by_archive[self._name])
        if self._budget.used_bytes + new_bytes > MAX_UNPACKED_BYTES:
            raise ValueError(f"it unpacks to more than {MAX_UNPACKED_BYTES >> 30} GB in all")
        self._budget.used_bytes += new_bytes
        self._budget.bytes_by_archive[self._name] += new_bytes


class LocatedFile(NamedTuple):
    """A file on the disk, and the unpacked archive that must be kept for as long as it is used."""

    path: Path
    archive: UnpackedArchive | None


def is_archive(path: Path) -> bool:
    """Return whether a path is a file that `unpack` can read."""
    name = path.name.lower()
    return (name.endswith(SUFFIXES) or _is_gzipped_file(name)) and path.is_file()


def locate(folder: Path, name: str) -> LocatedFile:
    """Return where a file is on the disk, after unpacking the archives on the way to it.

    `name` is relative to `folder`, and may lead through archives, as in `a.zip/CT/1.dcm`.

    Raises:
        InputError: As for `unpack`.
    """
    *parents, file_name = PurePosixPath(name).parts
    archive = None
    for parent in parents:
        folder = folder / parent
        if is_archive(folder):
            archive = unpack(folder, archive)
            folder = archive.folder
    return LocatedFile(folder / file_name, archive)


def unpack(path: Path, outer: UnpackedArchive | None = None) -> UnpackedArchive:
    """Return an archive's files. The few archives that were used last aren't unpacked again.

    `outer` is the archive that this one came out of, if any.

    Raises:
        InputError: If the archive is damaged, too large, or has a file outside its folder.
    """
    return _unpack_version(path, outer, path.stat().st_mtime_ns)


def unpack_below(path: Path, parent: Path) -> UnpackedArchive:
    """Do `unpack` anew below a folder, from where the files can be moved without a copy."""
    return _extract(path, UnpackedArchive(path, None, parent))


@functools.lru_cache(maxsize=_NUM_KEPT_ARCHIVES)
def _unpack_version(
    path: Path, outer: UnpackedArchive | None, _modified_ns: int
) -> UnpackedArchive:
    """Unpack an archive. Its time of modification is only there to be part of the cache's key."""
    return _extract(path, UnpackedArchive(path, outer))


def _extract(path: Path, archive: UnpackedArchive) -> UnpackedArchive:
    fix = (
        "download the archive again; or unpack it yourself, and give Quorum the unpacked folder "
        "instead"
    )
    with reading(path, "a complete zip or tar archive without a password", fix, ARCHIVE_ERRORS):
        if _is_gzipped_file(path.name.lower()):
            _unpack_gzip(path, archive)
        # A tar that ends with a zip file can pass for a zip itself.
        elif zipfile.is_zipfile(path) and not tarfile.is_tarfile(path):
            _unpack_zip(path, archive)
        else:
            _unpack_tar(path, archive)
    return archive


def _is_gzipped_file(name: str) -> bool:
    """Return whether a file must be unzipped alone: it is gzipped, but neither tar nor NIfTI."""
    return name.endswith(".gz") and not name.endswith((".tar.gz", ".nii.gz"))


def _unpack_gzip(path: Path, target: UnpackedArchive) -> None:
    with gzip.open(path) as packed:
        _write_member(packed, path.stem, target)


def _unpack_zip(path: Path, target: UnpackedArchive) -> None:
    with zipfile.ZipFile(path) as archive:
        target.reserve(sum(_BYTES_PER_FILE + member.file_size for member in archive.infolist()))
        archive.extractall(target.folder)


def _unpack_tar(path: Path, target: UnpackedArchive) -> None:
    """Unpack a tar archive into a folder, up to the size limit, and never outside the folder.

    Only plain files are written: a link becomes a copy of the member that it points to. tarfile's
    own safe extraction would keep links, which not every file system has.
    """
    # A tar has no table of contents: listing it first would decompress it twice.
    with tarfile.open(path) as archive:
        for member in archive:
            if packed := _open_member(archive, member):
                with packed:
                    _write_member(packed, member.name, target)


def _write_member(packed: IO[bytes] | gzip.GzipFile, name: str, target: UnpackedArchive) -> None:
    target.reserve(_BYTES_PER_FILE)
    path = _path_inside(target.folder, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path, "wb") as unpacked:
        while block := packed.read(_BLOCK_BYTES):
            target.reserve(len(block))
            unpacked.write(block)


def _open_member(archive: tarfile.TarFile, member: tarfile.TarInfo) -> IO[bytes] | None:
    """Return the content of a file or a link; None for a folder or a device."""
    try:
        return archive.extractfile(member)
    except KeyError as error:
        raise ValueError(f"the link {member.name} leads outside the archive") from error


def _path_inside(folder: Path, name: str) -> Path:
    """Return where a member belongs. As with `tar`, a leading slash is dropped."""
    target = (folder / name.lstrip("/")).resolve()
    if not target.is_relative_to(folder.resolve()):
        raise ValueError(f"its file {name} would be unpacked outside the archive's folder")
    return target
