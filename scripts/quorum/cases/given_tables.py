"""A table of images that a user gives instead of a folder."""

from pathlib import Path

_SUFFIXES = (".csv", ".tsv", ".xlsx")


def is_table(location: Path) -> bool:
    """Return whether a location is a table. It stands for its folder with the setting `files`."""
    return location.suffix.lower() in _SUFFIXES and location.is_file()
