"""Where NODE21's cubes are published, and their checksums. Dry runs import this module."""

import csv
from pathlib import Path

from quorum.core.paths import CONFIG

CHECKSUMS = CONFIG / "node21" / "cubes.csv"

COMMIT = "8815e8059c6f7ae1b5952381c8468ba08b9d210d"

_PUBLISHER = "https://github.com/node21challenge/node21_generation_baseline/archive"


def read_checksums(path: Path = CHECKSUMS) -> dict[str, str]:
    """Return the SHA-256 of each cube, by the name of its file."""
    with open(path, encoding="utf-8", newline="") as stream:
        return {row["file"]: row["sha256"] for row in csv.DictReader(stream)}


def archive_url(endpoint: str | None) -> str:
    """Return the address of the commit's zip file, in a mirror's folder or else at GitHub.

    GitHub may compress it differently at any time, so only the cubes in it have checksums.
    """
    return f"{(endpoint or _PUBLISHER).rstrip('/')}/{COMMIT}.zip"


def series_of(name: str) -> str:
    """Return the series' UID in the name of a cube's file, `<UID>_dcm_<number>.mha`."""
    return name.partition("_")[0]
