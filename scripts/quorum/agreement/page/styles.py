"""The colours of readers and the units of a structure, the same in every figure and table."""

import colorsys
from collections.abc import Sequence
from dataclasses import dataclass

from matplotlib.colors import to_hex

from quorum.metrics.scale import MICROMETRE, UM_PER_MM, is_microscopic, length_factor

# Visible both on paper and on an image.
_COLORS = ("#2f9bff", "#f5b800", "#22c55e", "#e85fd8", "#ff4d4d", "#14d0d0", "#9d7bff", "#ff8c42")
# Steps of the golden ratio keep any number of further hues apart.
_HUE_STEP = 0.618034
_FIRST_HUE = 0.2
_MM3_PER_ML = 1000


@dataclass(frozen=True)
class Units:
    """How a structure's lengths and volumes are shown.

    Attributes:
        length: `mm`, `µm` or `pixels`.
        size_noun: `volume`, or `area` in 2D.
        size: The unit of that.
        size_factor: Converts a table's `volume_mm3` to it.
    """

    length: str
    size_noun: str
    size: str
    size_factor: float = 1.0

    @staticmethod
    def of(unit: str, typical_mm3: float, *, is_2d: bool, pixel_mm: float = 1.0) -> Units:
        """Return the units for a structure of some size, given the column `unit` of its rows."""
        size_noun, power, num_axes = ("area", "²", 2) if is_2d else ("volume", "³", 3)
        if unit != "mm":
            return Units("pixels", size_noun, "pixels" if is_2d else "voxels")
        if is_microscopic(pixel_mm):
            return Units(MICROMETRE, size_noun, f"{MICROMETRE}{power}", UM_PER_MM**num_axes)
        if is_2d or typical_mm3 < _MM3_PER_ML:
            return Units("mm", size_noun, f"mm{power}")
        return Units("mm", size_noun, "ml", 1 / _MM3_PER_ML)

    @property
    def length_factor(self) -> float:
        """Converts a table's lengths to `length`."""
        return length_factor(self.length)

    def describe_length(self, length_mm: float) -> str:
        """Return a setting's length with its unit, such as `0.5 µm`."""
        return f"{length_mm * self.length_factor:g} {self.length}"


def reader_colors(names: Sequence[str]) -> dict[str, str]:
    """Return a distinct colour for each name."""
    colors = list(_COLORS[: len(names)])
    for number in range(len(names) - len(colors)):
        hue = (_FIRST_HUE + number * _HUE_STEP) % 1
        colors.append(to_hex(colorsys.hls_to_rgb(hue, 0.62, 0.55)))
    return dict(zip(names, colors, strict=True))
