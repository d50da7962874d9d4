"""Download series from The Cancer Imaging Archive, with its NBIA REST API (version 4).

This is slower than the public bucket: the server creates one zip per series while sending it, so a
download can't resume. The size is limited, members are checked before they are written (no path
leaves the folder), and every file is checked against the archive's MD5. Files and bytes must match
the index: a series that the archive has revised since the index's release is refused.

Source: https://wiki.cancerimagingarchive.net, "TCIA REST API Guide" (NBIA Search REST API v4).
"""

import csv
import io
import json
import re
import zipfile
import zlib
from pathlib import Path

from quorum.images.limits import checked_file_name
from quorum.sources.transfers import HttpClient, StoredFile, TransferError

PUBLIC_ENDPOINT = "https://services.cancerimagingarchive.net/nbia-api/services/v4"
HASHES = "md5hashes.csv"
MD5 = re.compile(r"[0-9a-fA-F]{32}")
# A series' zip can't be larger than its files plus this margin for headers and licence.
ALLOWANCE_BYTES = 16 << 20
MAX_MEMBERS = 20_000


def fetch_archive(client: HttpClient, endpoint: str, row, folder: Path) -> list[StoredFile]:
    """Download a series' zip and unpack its DICOM files; return what they should be."""
    there = {path.name: path.stat().st_size for path in folder.glob("*.dcm")}
    # A killed job may have completed them.
    if (len(there), sum(there.values())) == (row.num_instances, row.num_bytes):
        return [StoredFile(name, size, "") for name, size in sorted(there.items())]
    place, wanted = (endpoint or PUBLIC_ENDPOINT).rstrip("/"), {"SeriesInstanceUID": row.series_uid}
    limit, archive = int(row.num_bytes) + ALLOWANCE_BYTES, folder / f".{row.series_uid}.zip"
    try:
        listed = json.loads(client.read(f"{place}/getSeries", limit=ALLOWANCE_BYTES, **wanted))
        listed = {one["SeriesInstanceUID"]: int(one["ImageCount"]) for one in listed}
    except (ValueError, TypeError, KeyError) as error:
        raise TransferError(f"{place} returned no list of series") from error
    if listed.get(row.series_uid) != row.num_instances:
        raise TransferError(
            f"{place} lists {listed.get(row.series_uid, 'no')} images of the series, but the index "
            f"{row.num_instances}"
        )
    try:
        client.fetch(f"{place}/getImageWithMD5Hash", archive, limit=limit, **wanted)
        return unpack(archive, folder, max_bytes=limit)
    except (zipfile.BadZipFile, zlib.error, EOFError) as error:
        raise TransferError(f"{place} sent an invalid zip file ({error})") from error
    finally:
        archive.unlink(missing_ok=True)


def unpack(archive: Path, folder: Path, *, max_bytes: int) -> list[StoredFile]:
    """Check every member of a zip, then write its DICOM files; return the archive's MD5 list."""
    with zipfile.ZipFile(archive) as content:
        members = content.infolist()
        if len(members) > MAX_MEMBERS or sum(member.file_size for member in members) > max_bytes:
            raise TransferError(f"the archive unpacks to more than {max_bytes} bytes")
        for member in members:
            checked_file_name(member.filename, "the archive")
        hashes, stored = read_hashes(content), []
        for member in members:
            if member.filename.lower().endswith(".dcm"):
                if member.filename not in hashes:
                    raise TransferError(f"the archive states no MD5 for {member.filename}")
                content.extract(member, folder)
                md5 = hashes[member.filename]
                stored.append(StoredFile(member.filename, member.file_size, md5))
    return sorted(stored, key=lambda item: item.name)


def read_hashes(content: zipfile.ZipFile) -> dict:
    """Return the archive's own list of MD5 by file name."""
    try:
        text = content.read(HASHES).decode("utf-8", errors="replace")
    except KeyError:
        raise TransferError(f"the archive has no {HASHES}") from None
    rows = [row for row in csv.reader(io.StringIO(text)) if len(row) >= 2]
    return {row[0].strip(): row[1].strip().lower() for row in rows if MD5.fullmatch(row[1].strip())}
