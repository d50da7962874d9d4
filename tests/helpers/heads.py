"""A simulated head in two modalities, which can be scanned in any position."""

import numpy as np
import SimpleITK as sitk
from scipy import ndimage

from quorum.images.alignment.volumes import Volume
from quorum.images.geometry import Geometry

GRID = Geometry.regular((20, 44, 40), (4, 2, 2), (-30, 10, 5))
FLAT_GRID = Geometry.regular((1, 88, 80), (1, 1, 1))
VALUES = {"T1": (0, 300, 600, 900), "T2": (0, 900, 200, 500)}
"""Of the air and of three tissues."""


def tissues(grid: Geometry = GRID, transform: sitk.Transform | None = None) -> Volume:
    """Return the labels 0 to 3 of a head that fills a grid, at the points after a transform."""
    noise = np.random.default_rng(0).standard_normal(grid.shape)
    pattern = ndimage.gaussian_filter(noise, 5 / np.array(grid.spacing_mm))
    offsets = [
        (index - (n - 1) / 2) / n
        for index, n in zip(np.indices(grid.shape), grid.shape, strict=True)
    ]
    is_head = np.linalg.norm(offsets, axis=0) < 0.4
    labels = is_head * (1 + np.digitize(pattern, np.percentile(pattern[is_head], [33, 67])))
    return Volume(Volume(labels.astype(np.uint8), grid).labels_on_grid(grid, transform), grid)


def head(modality: str, grid: Geometry = GRID, transform: sitk.Transform | None = None) -> Volume:
    """Return an image of `tissues`. Registering it as the fixed image should give the transform."""
    values = np.float32(VALUES[modality])[tissues(grid).values]
    moved = np.nan_to_num(Volume(values, grid).on_grid(grid, transform))
    noise = np.random.default_rng(sum(VALUES[modality])).normal(0, 10, grid.shape)
    return Volume((moved + noise).astype(np.int16), grid)


def motion(grid: Geometry = GRID, angle: float = 0.2) -> sitk.Transform:
    """Return a rotation and a shift, which keep a 2D image in its plane."""
    is_3d = grid.shape[0] > 1
    return sitk.Euler3DTransform(grid.center_lps_mm, 0.1 * is_3d, 0, angle, (5, -4, 3 * is_3d))


def bend(grid: Geometry = GRID) -> sitk.Transform:
    """Return a wave of up to 4 mm along x."""
    y_mm = np.indices(grid.shape)[1] * grid.spacing_mm[1]
    field = sitk.GetImageFromArray(4 * np.sin(y_mm / 14)[..., None] * [1, 0, 0], isVector=True)
    field.SetSpacing(grid.spacing_mm[::-1])
    field.SetOrigin(grid.origin_lps_mm)
    return sitk.DisplacementFieldTransform(field)


def error_mm(found: sitk.Transform, true: sitk.Transform, grid: Geometry = GRID) -> float:
    """Return the mean distance between two transforms of the points in the head."""
    points = [grid.index_to_lps(index) for index in np.argwhere(tissues(grid, true).values)[::97]]
    errors = [np.subtract(found.TransformPoint(p), true.TransformPoint(p)) for p in points]
    return float(np.linalg.norm(errors, axis=1).mean())
