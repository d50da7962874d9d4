"""List the files of a series in the Imaging Data Commons' public S3 buckets."""

import re
from urllib.parse import quote
from xml.etree import ElementTree

from quorum.core.errors import InputError
from quorum.core.http import HttpClient, TransferError
from quorum.data.download.buckets import url_of_bucket
from quorum.data.download.transfers import RemoteSeries, StoredFile
from quorum.images.limits import checked_file_name

_BUCKET_OR_FOLDER = re.compile(r"[A-Za-z0-9][A-Za-z0-9.-]{1,99}")
_MD5 = re.compile(r"[0-9a-f]{32}")
# A page lists 1,000 objects.
_MAX_PAGE_BYTES = 4 << 20


def list_files(client: HttpClient, endpoint: str | None, series: RemoteSeries) -> list[StoredFile]:
    """Return the files of a series, sorted by name; without `endpoint`, on the public server.

    Raises:
        TransferError: If the server doesn't answer with a listing.
        InputError: If the index or the listing has a name that isn't safe to use.
    """
    url = bucket_url(endpoint, series)
    query = {"list-type": "2", "prefix": f"{series.crdc_series_uuid}/"}
    files: list[StoredFile] = []
    # Read page by page. Stop once there are more files than the index states: such a listing is
    # wrong, and might never end.
    while len(files) <= series.num_instances:
        content = client.read(url, limit=_MAX_PAGE_BYTES, query=query)
        try:
            page = _parse_page(content)
            files += [_stored_file(url, item, series) for item in page.findall("{*}Contents")]
        except (ElementTree.ParseError, ValueError) as error:
            raise TransferError(
                f"the files of {series.url} can't be listed, because {url} sent an invalid answer"
            ) from error
        token = page.findtext("{*}NextContinuationToken")
        if not token:
            break
        query["continuation-token"] = token
    return sorted(files, key=lambda file: file.name)


def bucket_url(endpoint: str | None, series: RemoteSeries) -> str:
    """Return the URL of a series' bucket, or raise an InputError if its location is invalid."""
    for name in (series.bucket, series.crdc_series_uuid):
        if not _BUCKET_OR_FOLDER.fullmatch(name):
            raise InputError(
                f"the index of the Imaging Data Commons gives {name[:80]!r} as the download "
                f"location of the series {series.series_uid}, which isn't a valid location",
                "a name of letters, digits, dots and dashes",
                "install the tested version of the index: pip install -c envs/constraints.txt "
                "idc-index-data",
            )
    return url_of_bucket(series.bucket, endpoint)


def _parse_page(content: bytes) -> ElementTree.Element:
    """Return one page of S3's XML listing of a bucket. Raises a ValueError for anything else."""
    if b"<!DOCTYPE" in content:
        raise ValueError(
            "it declares a document type (DOCTYPE), which is refused because it can be used for "
            "attacks"
        )
    page = ElementTree.fromstring(content)
    if not page.tag.endswith("ListBucketResult"):
        raise ValueError("it isn't a list of a bucket's files")
    return page


def _stored_file(url: str, item: ElementTree.Element, series: RemoteSeries) -> StoredFile:
    """Return the file that a <Contents> element of a listing describes. `url` is the bucket's."""
    key = item.findtext("{*}Key", "")
    etag = item.findtext("{*}ETag", "").strip('"').lower()
    origin = f"the bucket's listing of {series.series_uid}"
    return StoredFile(
        name=checked_file_name(key.rpartition("/")[2], origin),
        num_bytes=int(item.findtext("{*}Size", "")),
        # The ETag of an object that was stored in parts isn't an MD5.
        md5=etag if _MD5.fullmatch(etag) else "",
        url=f"{url}/{quote(key)}",
    )
