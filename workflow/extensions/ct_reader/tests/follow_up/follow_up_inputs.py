"""Make another scan of the same patient from an opened one, with a known change."""

import datetime
from dataclasses import replace

import numpy as np
from scipy import ndimage

from quorum.images.geometry import Geometry
from quorum.images.scans import Raster, Scan

AIR_HU = -1024
LUNG_HU = -850
NOISE_HU = 25
TABLE_SHIFT_MM = (12.3, -140.7, 1500.9)
"""Another day's scan has other coordinates."""


def years_earlier(scan: Scan, num_years: int) -> Scan:
    """Return the same voxels as another series, made years before and at another table position."""
    date = scan.info.study_date - datetime.timedelta(days=365 * num_years)
    geometry = replace(scan.geometry, origin_lps_mm=scan.geometry.origin_lps_mm + TABLE_SHIFT_MM)
    return replace(
        scan,
        raster=Raster(geometry),
        rows=scan.rows.assign(series_uid=f"{scan.series_uid}.{num_years}"),
        info=replace(scan.info, study_date=date, series_uid=f"{scan.series_uid}.{num_years}"),
    )


def with_scaled_nodule(scan: Scan, center_lps_mm, *, radius_mm: float, volume_ratio: float) -> Scan:
    """Return a scan in which a ball around a point has `volume_ratio` times its volume.

    The deformation fades out in the surrounding lung, and ends at three times `radius_mm`.
    """
    spacing_mm = np.reshape(scan.geometry.spacing_mm, (3, 1, 1, 1))
    center_vox = scan.geometry.lps_to_index(center_lps_mm).reshape(3, 1, 1, 1)
    reach_mm = 3 * radius_mm
    box = _box_around(scan, center_lps_mm, reach_mm)
    offsets_vox = np.mgrid[box] - center_vox
    distances_mm = np.linalg.norm(offsets_vox * spacing_mm, axis=0)
    # 1 within the ball, falling to 0 at the reach.
    strength = np.interp(distances_mm, [radius_mm, reach_mm], [1, 0])
    # A voxel takes its value from nearer the centre if the ball grows, and vice versa.
    old_per_new_radius = volume_ratio ** (-1 / 3)
    stretch = 1 + strength * (old_per_new_radius - 1)
    corner_vox = np.reshape([side.start for side in box], (3, 1, 1, 1))
    sources_vox = center_vox + offsets_vox * stretch - corner_vox
    voxels = scan.voxels.copy()
    voxels[box] = ndimage.map_coordinates(scan.voxels[box], sources_vox, mode="nearest")
    return replace(scan, voxels=voxels)


def without_nodule(scan: Scan, center_lps_mm, *, radius_mm: float) -> Scan:
    """Return a scan in which a ball is filled with plain lung."""
    box = _box_around(scan, center_lps_mm, radius_mm)
    offsets_vox = np.moveaxis(np.mgrid[box], 0, -1) - scan.geometry.lps_to_index(center_lps_mm)
    is_in_ball = np.linalg.norm(offsets_vox * scan.geometry.spacing_mm, axis=-1) < radius_mm
    voxels = scan.voxels.copy()
    voxels[box][is_in_ball] = np.random.default_rng(0).normal(LUNG_HU, NOISE_HU, is_in_ball.sum())
    return replace(scan, voxels=voxels)


def only_slices(scan: Scan, start: int, stop: int) -> Scan:
    """Return a part of a scan; slices count from the lowest."""
    voxels = scan.voxels[start:stop]
    return _with_voxels(scan, voxels, scan.geometry.spacing_mm, first_index=(start, 0, 0))


def with_thick_slices(scan: Scan, num_averaged: int) -> Scan:
    """Return a scan whose slices are each the mean of several."""
    num_slices = len(scan.voxels) // num_averaged
    groups = scan.voxels[: num_slices * num_averaged].reshape(num_slices, num_averaged, -1)
    voxels = groups.mean(axis=1, dtype=np.float32).reshape(num_slices, *scan.voxels.shape[1:])
    thin_mm, *pixel_mm = scan.geometry.spacing_mm
    thick_mm = num_averaged * thin_mm
    middle_of_first = ((num_averaged - 1) / 2, 0, 0)
    thick = _with_voxels(scan, voxels, (thick_mm, *pixel_mm), middle_of_first)
    return replace(thick, info=replace(scan.info, slice_thickness_mm=thick_mm))


def with_shallower_breath(scan: Scan, shortening: float) -> Scan:
    """Return a scan that is shorter along z by the share `shortening`, bent, and has new noise.

    Each column is shifted along z by up to 10 mm, as one period of a sine from side to side.
    """
    num_slices, _, num_columns = scan.voxels.shape
    slice_mm, *_ = scan.geometry.spacing_mm
    source_slices = np.arange(0, num_slices - 1, 1 / (1 - shortening))
    bend_vox = 10 / slice_mm * np.sin(np.linspace(0, 2 * np.pi, num_columns))
    voxels = np.empty((len(source_slices), *scan.voxels.shape[1:]), np.float32)
    for column, bend in enumerate(bend_vox):
        # Linear interpolation between two slices; the clip keeps the upper one in the scan.
        positions = (source_slices + bend).clip(0, num_slices - 1.001)
        below = positions.astype(int)
        weight = (positions - below)[:, None]
        plane = scan.voxels[:, :, column].clip(min=AIR_HU)
        voxels[:, :, column] = (1 - weight) * plane[below] + weight * plane[below + 1]
    voxels += NOISE_HU * np.random.default_rng(0).standard_normal(voxels.shape, np.float32)
    return _with_voxels(scan, voxels, scan.geometry.spacing_mm, first_index=(0, 0, 0))


def _with_voxels(scan: Scan, voxels, spacing_mm, first_index) -> Scan:
    """Return a scan with other voxels (z, y, x), the first of which lies at an index of the old."""
    origin_lps_mm = scan.geometry.index_to_lps(first_index)
    geometry = Geometry.regular(voxels.shape, spacing_mm, origin_lps_mm, scan.geometry.direction)
    return replace(scan, raster=Raster(geometry), voxels=voxels.astype(np.int16))


def _box_around(scan: Scan, center_lps_mm, reach_mm: float) -> tuple[slice, ...]:
    """Return the slices (z, y, x) of a scan's voxels within `reach_mm` of a point, as a box."""
    center_vox = scan.geometry.lps_to_index(center_lps_mm)
    reach_vox = reach_mm / np.array(scan.geometry.spacing_mm)
    starts = np.floor(center_vox - reach_vox).astype(int).clip(min=0)
    stops = np.minimum(np.ceil(center_vox + reach_vox).astype(int) + 1, scan.geometry.shape)
    return tuple(map(slice, starts, stops))
