"""Check that a downloaded series is complete: every file is valid, unique and has all its bytes."""

import hashlib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from quorum.core.files import sha256_file
from quorum.core.http import TransferError
from quorum.data.download.transfers import StoredFile
from quorum.images.dicom.files import open_header
from quorum.images.limits import BadFile

_KEYWORDS = ("SOPInstanceUID", "SeriesInstanceUID", "ImagePositionPatient")


@dataclass(frozen=True)
class FileRecord:
    """A row of the table `manifest`."""

    series_uid: str
    name: str
    sop_instance_uid: str
    z_mm: float | None
    num_bytes: int
    sha256: str


def check_listing(files: Sequence[StoredFile], *, num_instances: int, num_bytes: int) -> None:
    """Raise a TransferError unless the numbers of files and bytes are those of the index."""
    if len({file.name for file in files}) != len(files):
        raise TransferError("the download server lists two files with the same name in this series")
    if len(files) != num_instances:
        raise TransferError(
            f"the download server lists {len(files)} files for this series, but the index of the "
            f"Imaging Data Commons says {num_instances}"
        )
    listed_bytes = sum(file.num_bytes for file in files)
    if listed_bytes != num_bytes:
        raise TransferError(
            f"the download server lists {listed_bytes} bytes for this series, but the index of the "
            f"Imaging Data Commons says {num_bytes}"
        )


def inspect_file(path: Path, stored: StoredFile, series_uid: str) -> FileRecord:
    """Return the record of a downloaded file, or raise a TransferError if it isn't as stated."""
    num_bytes = path.stat().st_size
    if num_bytes != stored.num_bytes:
        raise TransferError(
            f"the downloaded file {path.name} has {num_bytes} bytes instead of {stored.num_bytes}"
        )
    if stored.md5 and _md5_file(path) != stored.md5:
        raise TransferError(
            f"the downloaded file {path.name} is damaged: it has a different MD5 checksum than the "
            "server states"
        )
    try:
        with open_header(path, _KEYWORDS) as (_, header):
            position = header.get("ImagePositionPatient")
            record = FileRecord(
                series_uid=str(header.SeriesInstanceUID),
                name=path.name,
                sop_instance_uid=str(header.SOPInstanceUID),
                z_mm=float(position[2]) if position else None,
                num_bytes=num_bytes,
                sha256=sha256_file(path),
            )
    except BadFile as error:
        raise TransferError(f"{path.name} is not a readable DICOM file ({error})") from error
    if record.series_uid != series_uid:
        raise TransferError(
            f"the downloaded file {path.name} belongs to another series ({record.series_uid[:64]}) "
            "than the one that was requested"
        )
    return record


def describe_duplicate_instance(records: Iterable[FileRecord]) -> str | None:
    """Return a message that names two files with the same SOPInstanceUID; None if all differ."""
    names_by_instance: dict[str, str] = {}
    for record in records:
        first_name = names_by_instance.setdefault(record.sop_instance_uid, record.name)
        if first_name != record.name:
            return (
                f"the downloaded files {first_name} and {record.name} are the same instance: both "
                f"have the SOPInstanceUID {record.sop_instance_uid}"
            )
    return None


def _md5_file(path: Path) -> str:
    with open(path, "rb") as stream:
        return hashlib.file_digest(stream, lambda: hashlib.md5(usedforsecurity=False)).hexdigest()
