"""Check that a downloaded series is complete: every file is valid, unique and has all its bytes."""

import dataclasses
import hashlib
from pathlib import Path

from quorum.core.files import sha256_file
from quorum.images.dicom_files import open_header
from quorum.images.limits import BadFile
from quorum.sources.transfers import StoredFile, TransferError

KEYWORDS = ["SOPInstanceUID", "SeriesInstanceUID", "ImagePositionPatient"]


@dataclasses.dataclass(frozen=True)
class FileRecord:
    """A file's entry in the manifest."""

    name: str
    sop_instance_uid: str
    z_mm: float | None
    num_bytes: int
    sha256: str


def inspect_file(path: Path, stored: StoredFile, series_uid: str) -> FileRecord:
    """Return the record of a downloaded file, or raise a TransferError if it isn't as stated."""
    num_bytes = path.stat().st_size
    if num_bytes != stored.num_bytes:
        raise TransferError(f"{path.name} has {num_bytes} bytes instead of {stored.num_bytes}")
    with open(path, "rb") as stream:
        md5 = hashlib.file_digest(stream, lambda: hashlib.md5(usedforsecurity=False))
    if stored.md5 and md5.hexdigest() != stored.md5:
        raise TransferError(f"{path.name} has a different MD5 than the source states")
    try:
        with open_header(path, KEYWORDS) as (_, header):
            uid, sop = str(header.SeriesInstanceUID), str(header.SOPInstanceUID)
            position = header.get("ImagePositionPatient")
            z_mm = float(position[2]) if position else None
    except BadFile as error:
        raise TransferError(f"{path.name} is not a readable DICOM file ({error})") from error
    if uid != series_uid:
        raise TransferError(f"{path.name} belongs to another series ({uid[:64]})")
    return FileRecord(path.name, sop, z_mm, num_bytes, sha256_file(path))


def inspect_or_remove(path: Path, stored: StoredFile, series_uid: str) -> FileRecord:
    """Return a file's record, or remove the file and raise."""
    try:
        return inspect_file(path, stored, series_uid)
    except TransferError:
        path.unlink()
        raise


def doubled_instance(records: list) -> str:
    """Return which two files have the same SOPInstanceUID, or an empty string."""
    seen: dict[str, str] = {}
    for record in records:
        other = seen.setdefault(record.sop_instance_uid, record.name)
        if other != record.name:
            return f"{other} and {record.name} are the same instance ({record.sop_instance_uid})"
    return ""


def check_listing(stored: list[StoredFile], *, num_instances: int, num_bytes: int):
    """Raise a TransferError unless the numbers of files and bytes match the index."""
    if len({item.name for item in stored}) != len(stored):
        raise TransferError("the source lists two files with the same name")
    if len(stored) != num_instances:
        raise TransferError(f"the source lists {len(stored)} files, but the index {num_instances}")
    total = sum(item.num_bytes for item in stored)
    if total != num_bytes:
        raise TransferError(f"the source lists {total} bytes, but the index {num_bytes}")
