"""A file that a paper or a data set gets from its publisher."""

from typing import Annotated, Self, TypeAlias

from pydantic import Field, model_validator

from quorum.core.errors import InputError
from quorum.core.settings import Settings

UNKNOWN_CHECKSUM = "unknown"

_FilePattern: TypeAlias = Annotated[str, Field(pattern=r"^[\w\[*?][\w\[\]*?.-]*$")]


class DownloadSource(Settings):
    """One address, and the files that are needed from it."""

    url: str = Field(pattern="^https?://")
    """The publisher's address. A file that ends in `.gz` or `.zip` is unpacked."""
    names: tuple[_FilePattern, ...] = Field(min_length=1)
    """The names of the unpacked files to keep, without folders; `*`, `?` and `[]` are wildcards."""
    sha256: str | None = Field(default=None, pattern=f"^([0-9a-f]{{64}}|{UNKNOWN_CHECKSUM})$")
    """The SHA-256 of these files, unpacked, and joined in the order of their names.

    With `unknown`, nothing is verified; the log says so, and gives the value to put here.
    """
    md5: str | None = Field(default=None, pattern="^[0-9a-f]{32}$")
    """Their MD5 instead, if the publisher states that."""
    is_unpacked: bool = False
    """Whether these files are archives, to be unpacked once they are verified."""

    @model_validator(mode="after")
    def _require_one_checksum(self) -> Self:
        if (self.sha256 is None) == (self.md5 is None):
            raise InputError(
                f"the settings for the download {self.url} don't give exactly one checksum",
                "one checksum, with which the downloaded file is verified",
                "write either `sha256: ...` or `md5: ...` next to that url, but not both",
            )
        return self


class PublishedFiles(Settings):
    """The files that a paper or a data set needs."""

    downloads: tuple[DownloadSource, ...] = Field(min_length=1)
    """Where they are published."""
    licence: str | None = None
    """Their licence."""
