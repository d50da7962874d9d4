"""The slices that the phantom scanner renders, and where their pixels are in the patient."""

from dataclasses import dataclass

import numpy as np
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray, IntArray

AXIAL_PIXELS = 512
"""Rows, and columns, of a CT slice."""
NODE_STEP_PX = 4
"""Smooth anatomy is evaluated only at *nodes*, this far apart, and interpolated between them."""

_WHOLE_SLICE = (slice(None), slice(None))


@dataclass(frozen=True)
class Slab:
    """Consecutive slices of one series. Patient coordinates are LPS, from the chest's centre.

    Attributes:
        z_mm: The slices' ascending z, (slices,).
        pixel_mm: The size of a pixel.
        thickness_mm: The slice thickness.
        sign: -1 if rows and columns run against y and x, otherwise 1.
        center_mm: x and y of the image's centre, which lies between the central pixels.
        num_pixels: The number of rows, and of columns.
        node_step_px: The distance between nodes.
        window: The rows and the columns that are rendered; multiples of `node_step_px`.
    """

    z_mm: FloatArray
    pixel_mm: float
    thickness_mm: float
    sign: int = 1
    center_mm: tuple[float, float] = (0.0, 0.0)
    num_pixels: int = AXIAL_PIXELS
    node_step_px: int = NODE_STEP_PX
    window: tuple[slice, slice] = _WHOLE_SLICE

    @property
    def center_px(self) -> float:
        """The row, and the column, of the image's centre."""
        return (self.num_pixels - 1) / 2

    @property
    def rows(self) -> IntArray:
        """The rendered rows."""
        return np.arange(self.num_pixels)[self.window[0]]

    @property
    def columns(self) -> IntArray:
        """The rendered columns."""
        return np.arange(self.num_pixels)[self.window[1]]

    @property
    def node_rows(self) -> IntArray:
        """The rows of the nodes; the last one is just past the window."""
        return np.arange(self.rows[0], self.rows[-1] + 2, self.node_step_px)

    @property
    def node_columns(self) -> IntArray:
        """The columns of the nodes; the last one is just past the window."""
        return np.arange(self.columns[0], self.columns[-1] + 2, self.node_step_px)

    def x_of(self, column: ArrayLike) -> FloatArray:
        """Return x [mm] of columns."""
        offset_px = np.asarray(column, np.float64) - self.center_px
        return self.center_mm[0] + self.sign * offset_px * self.pixel_mm

    def y_of(self, row: ArrayLike) -> FloatArray:
        """Return y [mm] of rows."""
        offset_px = np.asarray(row, np.float64) - self.center_px
        return self.center_mm[1] + self.sign * offset_px * self.pixel_mm

    def column_of(self, x_mm: ArrayLike) -> FloatArray:
        """Return the fractional columns at these x."""
        offset_mm = np.asarray(x_mm, np.float64) - self.center_mm[0]
        return self.sign * offset_mm / self.pixel_mm + self.center_px

    def row_of(self, y_mm: ArrayLike) -> FloatArray:
        """Return the fractional rows at these y."""
        offset_mm = np.asarray(y_mm, np.float64) - self.center_mm[1]
        return self.sign * offset_mm / self.pixel_mm + self.center_px
