"""A CT of a chest made of ellipsoids, on which the lungs can be found."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
import SimpleITK as sitk

NODULE_LPS_MM = (70.0, 0.0, 0.0)
_VOXEL_MM = 5.0
_LUNG_X_MM = {"right": -70, "left": 70}
_AIR_HU = -1000
_LUNG_HU = -850
_NODULE_HU = 30
_TISSUE_HU = 40


def write_chest(
    path: Path,
    *,
    lungs: Sequence[str] = ("right", "left"),
    radius_mm: float = 10,
    shift_mm: float = 0.0,
    scale: float = 1.0,
) -> Path:
    """Write a body of 300 x 210 mm with lungs of 1.4 litres each, and a nodule in the left one.

    Args:
        path: The volume's file to write, which is returned.
        lungs: The sides that have a lung.
        radius_mm: The nodule's.
        shift_mm: How far to the left the patient lies.
        scale: Enlarges everything.
    """
    # The voxels' positions [mm], with the body's centre at 0. Divisors below are semi-axes [mm].
    z, y, x = (index * _VOXEL_MM for index in np.ogrid[-20:21, -30:31, -35:36])
    hu = np.full((z.size, y.size, x.size), _AIR_HU, np.int16)
    is_body = (x / 150) ** 2 + (y / 105) ** 2 < 1
    hu[np.broadcast_to(is_body, hu.shape)] = _TISSUE_HU
    for side in lungs:
        is_lung = ((x - _LUNG_X_MM[side]) / 50) ** 2 + (y / 75) ** 2 + (z / 90) ** 2 < 1
        hu[is_lung] = _LUNG_HU
    if "left" in lungs:
        is_nodule = (x - NODULE_LPS_MM[0]) ** 2 + y**2 + z**2 < radius_mm**2
        hu[is_nodule] = _NODULE_HU

    image = sitk.GetImageFromArray(hu)
    image.SetSpacing([_VOXEL_MM * scale] * 3)
    image.SetOrigin((x.min() * scale + shift_mm, y.min() * scale, z.min() * scale))
    sitk.WriteImage(image, path)
    return path


def crop_volume(path: Path, *, x=slice(None), y=slice(None), z=slice(None)) -> Path:
    """Overwrite a volume's file with some columns (x), rows (y) and slices (z); return its path."""
    sitk.WriteImage(sitk.ReadImage(path)[x, y, z], path)
    return path


def fill_with_tissue(path: Path, box: tuple[slice, ...]) -> Path:
    """Replace the lung in a box (z, y, x) [voxels] of a volume's file by soft tissue."""
    image = sitk.ReadImage(path)
    hu = sitk.GetArrayFromImage(image)
    hu[box] = np.where(hu[box] == _LUNG_HU, _TISSUE_HU, hu[box])
    filled = sitk.GetImageFromArray(hu)
    filled.CopyInformation(image)
    sitk.WriteImage(filled, path)
    return path
