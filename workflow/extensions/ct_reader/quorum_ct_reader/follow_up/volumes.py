"""Parts of a CT in memory, each with the resolution at which it shows the patient."""

import math
from dataclasses import dataclass, replace

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike, NDArray
from pydantic import PositiveFloat

from quorum.core.settings import Settings
from quorum.images.geometry import Geometry
from quorum.images.padding import OUTSIDE_HU
from quorum.images.scans import Raster, Scan, read_grid

# ASSUME: slices or pixels whose sizes differ by up to a fifth, such as 1 and 1.2 mm, are alike
# (choice).
MAX_ALIKE_RATIO = 1.2


class Reconstruction(Settings):
    """How sharply an image shows the patient."""

    slice_thickness_mm: PositiveFloat
    """The slices' thickness, or their distance if that is larger or the thickness unknown [mm]."""
    pixel_mm: PositiveFloat
    """The longer side of a pixel [mm]."""
    kernel: str = ""
    """The scanner's name of its convolution kernel; empty if unknown."""
    has_contrast_agent: bool = False
    """Whether the header names one."""

    def is_like(self, other: Reconstruction) -> bool:
        """Return whether slices, pixels, kernel and contrast agent are alike in both.

        Then a nodule's volumes can be compared without first matching the images' resolution.
        """
        return (
            are_alike(self.slice_thickness_mm, other.slice_thickness_mm)
            and are_alike(self.pixel_mm, other.pixel_mm)
            and self.kernel == other.kernel
            and self.has_contrast_agent == other.has_contrast_agent
        )

    def resampled(self, source: Geometry, grid: Geometry) -> Reconstruction:
        """Return the reconstruction of an image that was resampled from `source` to `grid`."""
        thickness_mm = self.slice_thickness_mm
        if grid.spacing_mm[0] != source.spacing_mm[0]:
            # Resampling averages slices with a triangular kernel, which blurs like a slice that is
            # √2 times as thick as its half width. Successive blurs add up in squares.
            half_width_mm = max(source.spacing_mm[0], grid.spacing_mm[0])
            thickness_mm = math.hypot(thickness_mm, math.sqrt(2) * half_width_mm)
        pixel_mm = max(self.pixel_mm, *grid.spacing_mm[1:])
        return self.replace(slice_thickness_mm=thickness_mm, pixel_mm=pixel_mm)


@dataclass(frozen=True, eq=False)
class ChestVolume:
    """A CT, or a box in it, on a regular grid whose axes point to +z, +y, +x."""

    image_hu: NDArray[np.int16]
    """(z, y, x); `OUTSIDE_HU` where nothing was scanned."""
    geometry: Geometry
    reconstruction: Reconstruction

    def as_scan(self) -> Scan:
        """Return it as a scan without files, to read grids from."""
        return Scan(Raster(self.geometry), pd.DataFrame(), voxels=self.image_hu)

    def shows(self, center_lps_mm: ArrayLike, radius_mm: float) -> bool:
        """Return whether a point was scanned, and also the six points at this distance from it."""
        steps_mm = radius_mm * np.vstack([np.zeros(3), np.eye(3), -np.eye(3)])
        points = np.asarray(center_lps_mm) + steps_mm
        voxels = np.rint([self.geometry.lps_to_index(point) for point in points]).astype(int)
        if (voxels < 0).any() or (voxels >= self.geometry.shape).any():
            return False
        return bool((self.image_hu[tuple(voxels.T)] != OUTSIDE_HU).all())

    def between(self, first_lps_mm: ArrayLike, last_lps_mm: ArrayLike) -> ChestVolume:
        """Return the part of the volume between two corners; the first has the lower indices."""
        first_voxel = np.floor(self.geometry.lps_to_index(first_lps_mm)).astype(int)
        last_voxel = np.ceil(self.geometry.lps_to_index(last_lps_mm)).astype(int)
        shape = np.array(self.geometry.shape)
        starts = first_voxel.clip(0, shape - 1)
        stops = (last_voxel + 1).clip(1, shape)
        image_hu = self.image_hu[tuple(map(slice, starts, stops))]
        corner_lps_mm = self.geometry.index_to_lps(starts)
        geometry = Geometry.regular(
            image_hu.shape, self.geometry.spacing_mm, corner_lps_mm, self.geometry.direction
        )
        return replace(self, image_hu=image_hu, geometry=geometry)

    def cube(self, center_lps_mm: ArrayLike, side_mm: float) -> ChestVolume:
        """Return the part of the volume in a cube, cut off at the volume's borders."""
        half_diagonal_mm = self.geometry.direction @ np.full(3, side_mm / 2)
        center = np.asarray(center_lps_mm)
        return self.between(center - half_diagonal_mm, center + half_diagonal_mm)

    def no_finer_than(self, spacing_mm: float) -> ChestVolume:
        """Return the volume with every spacing below `spacing_mm` resampled to `spacing_mm`."""
        own_spacing_mm = np.array(self.geometry.spacing_mm)
        if (own_spacing_mm >= spacing_mm).all():
            return self
        new_spacing_mm = np.maximum(own_spacing_mm, spacing_mm)
        extent_mm = (np.array(self.geometry.shape) - 1) * own_spacing_mm
        grid = Geometry.regular(
            extent_mm // new_spacing_mm + 1,
            new_spacing_mm.tolist(),
            self.geometry.index_to_lps((0, 0, 0)),
            self.geometry.direction,
        )
        image_hu, coverage = read_grid(self.as_scan(), grid)
        return ChestVolume(
            np.where(coverage, image_hu, OUTSIDE_HU).astype(np.int16),
            grid,
            self.reconstruction.resampled(self.geometry, grid),
        )


def are_alike(first_mm: float, second_mm: float) -> bool:
    """Return whether two sizes of voxels differ by no more than `MAX_ALIKE_RATIO`."""
    return max(first_mm, second_mm) <= MAX_ALIKE_RATIO * min(first_mm, second_mm)
