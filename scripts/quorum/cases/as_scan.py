"""A case's CT as an axial scan, and the way back for the masks of its crops."""

import numpy as np
import pandas as pd

from quorum.cases.case import FolderCase
from quorum.cases.grids import from_canonical
from quorum.cases.reading import CaseImage
from quorum.core.arrays import BoolArray, paste
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.images.padding import OUTSIDE_HU
from quorum.images.scans import Raster, Scan
from quorum.images.series_masks import to_series
from quorum.images.whole_series import axial_array, axial_geometry


def to_scan(case: FolderCase, image: CaseImage, repairs: str | None = None) -> Scan:
    """Return a case's CT in memory, with its axes ordered as in an axial scan."""
    hu = np.where(image.coverage, image.values[0], np.int16(OUTSIDE_HU))
    if hu.dtype != np.int16:
        hu = np.rint(hu).clip(max=np.iinfo(np.int16).max).astype(np.int16)
    # A series' UID would identify the patient.
    rows = pd.DataFrame([{"images_uid": "", "data_kind": case.data_kind}])
    return Scan(
        Raster(axial_geometry(image.geometry)),
        rows,
        repairs=repairs,
        voxels=axial_array(hu, image.geometry),
    )


def mask_on_grid(mask: BoolArray, crop: Geometry, grid: Geometry) -> Mask:
    """Return a crop's mask (z, y, x) on the grid of its scan's files, whatever their axes."""
    upright = axial_geometry(grid).canonical()
    placed = to_series(mask, crop, upright)
    return Mask.of(from_canonical(paste(placed.array, placed.start, upright.shape), grid))
