"""Where NODE21's cubes are published, and their checksums. Dry runs import this module."""

import csv
from pathlib import Path

from quorum.core.paths import CONFIG

CHECKSUMS = CONFIG / "node21" / "cubes.csv"

_PUBLISHER = (
    "https://raw.githubusercontent.com/node21challenge/node21_generation_baseline/"
    "8815e8059c6f7ae1b5952381c8468ba08b9d210d/nodule_patches"
)


def read_checksums(path: Path = CHECKSUMS) -> dict[str, str]:
    """Return the SHA-256 of each cube, by the name of its file."""
    with open(path, encoding="utf-8", newline="") as stream:
        return {row["file"]: row["sha256"] for row in csv.DictReader(stream)}


def cube_url(name: str, endpoint: str | None) -> str:
    """Return the address of a cube, in a mirror's folder or else at the publisher."""
    return f"{(endpoint or _PUBLISHER).rstrip('/')}/{name}"


def series_of(name: str) -> str:
    """Return the series' UID in the name of a cube's file, `<UID>_dcm_<number>.mha`."""
    return name.partition("_")[0]
