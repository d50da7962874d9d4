"""What follows the size of an image's voxels, so that microscopy needs no settings."""

import statistics
from collections.abc import Iterable

MICROMETRE = "µm"
UM_PER_MM = 1000

# ASSUME: surface Dice at 1 mm, the nodules' grid, as smaller distances aren't resolved (choice).
_TOLERANCE_MM = 1.0
# ASSUME: pixels below 0.03 mm are a microscope's; those of mammograms have 0.05 mm (choice).
_MAX_MICROSCOPIC_MM = 0.03


def pixel_size_mm(spacing_mm: Iterable[float]) -> float:
    """Return the side of a pixel within the slices, given the spacing along z, y and x."""
    return float(statistics.median(spacing_mm))


def is_microscopic(pixel_mm: float) -> bool:
    """Return whether lengths on a grid with such pixels are better given in micrometres."""
    return pixel_mm < _MAX_MICROSCOPIC_MM


def length_factor(unit: str) -> int:
    """Return what converts a table's lengths to the unit that a page shows them in."""
    return UM_PER_MM if unit == MICROMETRE else 1


def default_tolerance_mm(pixel_mm: float) -> float:
    """Return the tolerance of the surface Dice: 1 mm or, under a microscope, one pixel."""
    return pixel_mm if is_microscopic(pixel_mm) else _TOLERANCE_MM
