"""List the files of a series in the Imaging Data Commons' public S3 buckets."""

import re
from urllib.parse import quote
from xml.etree import ElementTree

from quorum.core.errors import InputError
from quorum.images.limits import checked_file_name
from quorum.sources.transfers import HttpClient, StoredFile, TransferError

FOLDER = re.compile(r"[A-Za-z0-9][A-Za-z0-9.-]{1,99}")
MD5 = re.compile(r"[0-9a-f]{32}")  # the ETag of an object stored in parts isn't an MD5
MAX_PAGE_BYTES = 4 << 20  # a page lists 1,000 objects


def list_files(client: HttpClient, endpoint: str, row) -> list[StoredFile]:
    """Return the files of a series, sorted by name; `endpoint` is empty for the public server."""
    place, found, page = bucket_url(endpoint, row), [], {}
    while page is not None and len(found) <= row.num_instances:  # never endless
        query = {"list-type": 2, "prefix": f"{row.crdc_series_uuid}/", **page}
        text = client.read(place, limit=MAX_PAGE_BYTES, **query)
        try:
            if b"<!DOCTYPE" in text:
                raise ValueError("entities")
            tree = ElementTree.fromstring(text)
            if not tree.tag.endswith("ListBucketResult"):
                raise ValueError("a page")
            objects = tree.findall("{*}Contents")
            found += [stored_file(place, one, row.series_uid) for one in objects]
        except (ElementTree.ParseError, ValueError) as error:
            raise TransferError(f"no listing of {row.url}: invalid answer from {place}") from error
        token = tree.findtext("{*}NextContinuationToken")
        page = {"continuation-token": token} if token else None
    return sorted(found, key=lambda item: item.name)


def stored_file(place: str, item, uid: str) -> StoredFile:
    """Return an object, an element of a listing, as a StoredFile."""
    key, size, etag = (item.findtext(f"{{*}}{name}", "") for name in ("Key", "Size", "ETag"))
    name = checked_file_name(key.rpartition("/")[2], f"the bucket's listing of {uid}")
    md5 = etag.strip('"').lower()
    return StoredFile(name, int(size), md5 if MD5.fullmatch(md5) else "", f"{place}/{quote(key)}")


def bucket_url(endpoint: str, row) -> str:
    """Return the URL of a series' bucket, or raise an InputError if it is invalid."""
    for part in (row.bucket, row.crdc_series_uuid):
        if not FOLDER.fullmatch(part):
            raise InputError(
                f"the index gives {part[:80]!r} as the location of the series {row.series_uid}",
                "a bucket and a folder of letters, digits, dots and dashes",
                "install the version of idc-index-data pinned in envs/constraints.txt",
            )
    if endpoint:
        return f"{endpoint.rstrip('/')}/{row.bucket}"
    return f"https://{row.bucket}.s3.amazonaws.com"
