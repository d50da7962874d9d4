"""A crop's position in the chest, which some networks take as an input.

The position has three channels:

    z   -1 at the lowest slice of the full series, 1 at its highest
    y   LPS y / 200 mm, positive towards the back
    x   LPS x / 200 mm, positive towards the left
"""

from collections.abc import Sequence

import numpy as np
import pandas as pd
from numpy.typing import ArrayLike

from quorum.core.arrays import FloatArray
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry

# ASSUME: the patient is centred in the scanner, so LPS x and y are measured from the centre of the
# chest, about 200 mm from the skin (choice; the cubes come without lung masks). A chest CT covers
# the lung from top to bottom, so z is a fraction of the series.
HALF_WIDTH_MM = 200.0


def sample_positions(
    centers_lps_mm: ArrayLike,
    series_uids: Sequence[str],
    *,
    slices: pd.DataFrame,
    spacing_mm: float,
) -> FloatArray:
    """Return each sample's position in the chest, and its change per voxel: float32 (n, 2, 3).

    `[:, 0]` is the position of the sample's centre, from about -1 to 1 across the chest, and
    `[:, 1]` is the change per voxel. The last axis is (z, y, x).

    Args:
        centers_lps_mm: The samples' centres: (n, 3), as x, y, z.
        series_uids: The series of each sample.
        slices: Table `slices`, which says where each series begins and ends.
        spacing_mm: The edge length of a sample's voxel.

    Raises:
        InputError: If the table `slices` lacks a series.
    """
    ends_mm = slices.groupby("series_uid")["z_mm"].agg(["min", "max"])
    if missing := sorted(set(series_uids) - set(ends_mm.index)):
        raise InputError(
            "Quorum's table of slice positions (slices.parquet) has no rows for the series "
            f"{missing[0]} (series without rows: {len(missing)})",
            "a table that covers the series of all selected nodules",
            "add --forcerun list_series to your training command, which writes that table again",
        )
    bottom_mm, top_mm = ends_mm.loc[list(series_uids)].to_numpy().T
    half_height_mm = np.maximum((top_mm - bottom_mm) / 2, spacing_mm)
    half_width_mm = np.full_like(half_height_mm, HALF_WIDTH_MM)
    half_size_mm = np.stack([half_height_mm, half_width_mm, half_width_mm], 1)

    x_mm, y_mm, z_mm = np.asarray(centers_lps_mm, float).reshape(-1, 3).T
    offset_mm = np.stack([z_mm - (top_mm + bottom_mm) / 2, y_mm, x_mm], 1)
    return np.stack([offset_mm / half_size_mm, spacing_mm / half_size_mm], 1).astype(np.float32)


def position_in_scan(cube: Geometry, scan: Geometry) -> FloatArray:
    """Return the row (2, 3) of `sample_positions` for a cube in a new scan."""
    center_lps_mm = cube.index_to_lps((np.array(cube.shape) - 1) / 2)
    ends_mm = [scan.index_to_lps((index, 0, 0))[2] for index in (0, scan.shape[0] - 1)]
    slices = pd.DataFrame({"series_uid": "new", "z_mm": ends_mm})
    rows = sample_positions(center_lps_mm, ["new"], slices=slices, spacing_mm=cube.spacing_mm[0])
    return rows.squeeze(0)
