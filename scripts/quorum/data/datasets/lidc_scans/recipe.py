"""What the list of samples stores in order to read one later."""

from dataclasses import dataclass
from pathlib import Path
from typing import TypeAlias

from pydantic import PositiveFloat

Ball: TypeAlias = tuple[float, float, float, PositiveFloat]
"""x, y, z (LPS) and diameter [mm]."""


@dataclass(frozen=True)
class ScanRecipe:
    """Where a scan is: a folder of DICOM files, an archive of one, or a volume."""

    path: Path
