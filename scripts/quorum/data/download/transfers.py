"""What a source says about the series and files to download."""

from dataclasses import dataclass
from typing import NamedTuple


class RemoteSeries(NamedTuple):
    """What the public index says of a series: columns of the table `series`."""

    series_uid: str
    num_instances: int
    num_bytes: int
    bucket: str
    crdc_series_uuid: str
    url: str


@dataclass(frozen=True)
class StoredFile:
    """A file as its source states it.

    Attributes:
        name: A plain file name.
        num_bytes: Its size.
        md5: Empty if it is unknown.
        url: Empty if the file comes only inside an archive.
    """

    name: str
    num_bytes: int
    md5: str
    url: str = ""
