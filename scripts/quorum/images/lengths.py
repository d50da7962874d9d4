"""Units of length, as files spell them. A length without a known unit is unknown."""

import math
import unicodedata
from collections.abc import Iterable, Sequence
from typing import TypeAlias

import numpy as np

Steps: TypeAlias = tuple[float | None, float | None, float | None]
"""The spacing along z, y and x [mm]; None where it is unknown."""

UNKNOWN_STEPS: Steps = (None, None, None)

# Inches are missing on purpose: dots per inch say how to print a picture, not what it shows.
_MM_BY_SPELLINGS = {
    "pm picometer": 1e-9,
    "å a angstrom ångström": 1e-7,
    "nm nanometer": 1e-6,
    "μm um micron micrometer": 1e-3,
    "mm millimeter": 1.0,
    "cm centimeter": 10.0,
    "dm decimeter": 100.0,
    "m meter": 1000.0,
}
_MM_PER_UNIT = {name: mm for names, mm in _MM_BY_SPELLINGS.items() for name in names.split()}


def length_mm(value: float, unit: str) -> float | None:
    """Return a length in mm; None if it is impossible, or its unit is none of length.

    Example:
        >>> length_mm(500, "Microns"), length_mm(1, "pixel"), length_mm(0, "mm")
        (0.5, None, None)
    """
    # Unicode has two signs each for µ and Å.
    name = unicodedata.normalize("NFKC", unit).strip().lower()
    mm_per_unit = _MM_PER_UNIT.get(name.removesuffix("s").replace("metre", "meter"))
    return value * mm_per_unit if mm_per_unit and 0 < value < math.inf else None


def unless_placeholder(spacing_mm: Sequence[float]) -> Sequence[float | None]:
    """Return a spacing, unless it is 1 along all axes, which programs write if they know none."""
    return UNKNOWN_STEPS if set(spacing_mm) == {1} else spacing_mm


def spacing_line(steps_mm: Iterable[float | None]) -> str:
    """Return the line of a quorum.yaml for a spacing, with the axis' letter where it is unknown.

    Example:
        >>> spacing_line((None, 1e-5, 0.25))
        'spacing_mm: [Z, 0.00001, 0.25]'
    """
    # YAML would read 1e-05 as text.
    texts = (
        np.format_float_positional(step, 6, fractional=False, trim="-") if step else letter
        for step, letter in zip(steps_mm, "ZYX", strict=True)
    )
    return f"spacing_mm: [{', '.join(texts)}]"
