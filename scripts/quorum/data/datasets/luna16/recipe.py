"""What the list of samples stores in order to read one later."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Luna16Recipe:
    """A scan's .mhd file, and its findings, each as x, y, z (LPS) and diameter [mm].

    Attributes:
        path: The file.
        nodules: Those of the reference.
        doubtful: The nodules of 3 mm or more that fewer than three readers marked.
    """

    path: Path
    nodules: list[list[float]]
    doubtful: list[list[float]]
