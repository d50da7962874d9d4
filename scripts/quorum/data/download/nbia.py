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

from quorum.core.http import HttpClient, TransferError
from quorum.data.download.transfers import RemoteSeries, StoredFile
from quorum.images.limits import checked_file_name

_PUBLIC_ENDPOINT = "https://nbia.cancerimagingarchive.net/nbia-api/services/v4"
_HASHES_NAME = "md5hashes.csv"
_MD5 = re.compile(r"[0-9a-fA-F]{32}")
# A series' zip can't be larger than its files plus this margin for headers and licence.
_MARGIN_BYTES = 16 << 20
_MAX_MEMBERS = 20_000


def fetch_archive(
    client: HttpClient, endpoint: str | None, series: RemoteSeries, folder: Path
) -> list[StoredFile]:
    """Download a series' zip, unpack its DICOM files to a folder, and return their sizes and MD5s.

    Raises:
        TransferError: If the archive's series isn't the index's, or the zip is damaged.
        InputError: If a member's name isn't safe to use.
    """
    # An earlier job may have unpacked all files before it was killed. Their MD5s are then unknown.
    present = [StoredFile(path.name, path.stat().st_size, md5="") for path in folder.glob("*.dcm")]
    present_bytes = sum(file.num_bytes for file in present)
    if (len(present), present_bytes) == (series.num_instances, series.num_bytes):
        return sorted(present, key=lambda file: file.name)

    url = (endpoint or _PUBLIC_ENDPOINT).rstrip("/")
    _check_image_count(client, url, series)
    max_bytes = series.num_bytes + _MARGIN_BYTES
    archive = folder / f".{series.series_uid}.zip"
    query = {"SeriesInstanceUID": series.series_uid}
    try:
        client.fetch(f"{url}/getImageWithMD5Hash", archive, limit=max_bytes, query=query)
        return _unpack(archive, folder, max_bytes)
    except (zipfile.BadZipFile, zlib.error, EOFError) as error:
        raise TransferError(f"{url} sent an invalid zip file ({error})") from error
    finally:
        archive.unlink(missing_ok=True)


def _check_image_count(client: HttpClient, url: str, series: RemoteSeries) -> None:
    """Raise a TransferError unless the archive has as many images of a series as the index."""
    query = {"SeriesInstanceUID": series.series_uid}
    try:
        listing = json.loads(client.read(f"{url}/getSeries", limit=_MARGIN_BYTES, query=query))
        counts = {entry["SeriesInstanceUID"]: int(entry["ImageCount"]) for entry in listing}
    except (ValueError, TypeError, KeyError) as error:
        raise TransferError(
            f"the download server {url} returned no list of series when Quorum asked for one"
        ) from error
    count = counts.get(series.series_uid, "no")
    if count != series.num_instances:
        raise TransferError(
            f"{url} lists {count} images of the series, but the index of the Imaging Data Commons "
            f"says {series.num_instances}"
        )


def _unpack(archive: Path, folder: Path, max_bytes: int) -> list[StoredFile]:
    """Check every member of a zip, then write its DICOM files to a folder, and list them."""
    with zipfile.ZipFile(archive) as content:
        members = content.infolist()
        if len(members) > _MAX_MEMBERS or sum(member.file_size for member in members) > max_bytes:
            raise TransferError(
                "the downloaded zip file of the series has too many files, or unpacks to more than "
                f"the expected {max_bytes} bytes"
            )
        for member in members:
            checked_file_name(member.filename, "the archive")

        hashes = _read_hashes(content)
        files = []
        for member in members:
            if not member.filename.lower().endswith(".dcm"):
                continue
            if member.filename not in hashes:
                raise TransferError(
                    f"the downloaded zip file states no MD5 checksum for {member.filename}, so "
                    "that file can't be verified"
                )
            content.extract(member, folder)
            files.append(StoredFile(member.filename, member.file_size, hashes[member.filename]))
    return sorted(files, key=lambda file: file.name)


def _read_hashes(content: zipfile.ZipFile) -> dict[str, str]:
    """Return the archive's own list of MD5 by file name."""
    try:
        text = content.read(_HASHES_NAME).decode("utf-8", errors="replace")
    except KeyError:
        raise TransferError(
            f"the downloaded zip file has no {_HASHES_NAME}, the list of checksums by which its "
            "files are verified"
        ) from None
    hashes = {}
    for row in csv.reader(io.StringIO(text)):
        # A row is a file name and its MD5. Any other row, such as the heading, is skipped.
        if len(row) >= 2 and _MD5.fullmatch(row[1].strip()):
            hashes[row[0].strip()] = row[1].strip().lower()
    return hashes
