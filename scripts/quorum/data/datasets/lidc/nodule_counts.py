"""How LUNA16 chose LIDC-IDRI's scans, and merged their annotations into nodules."""

import numpy as np
import pandas as pd
from scipy.sparse.csgraph import connected_components

_LUNA16_MAX_THICKNESS_MM = 2.5
# ASSUME: LUNA16 dropped series whose slice spacing varies by more than a tenth, or that have two
# slices at the same z; this yields exactly its 888 series (Setio 2017, doi
# 10.1016/j.media.2017.06.015, says inconsistent spacing or missing slices)
_LUNA16_MAX_SPACING_RANGE = 0.1


def luna16_series(series: pd.DataFrame, slices: pd.DataFrame) -> set[str]:
    """Return the series that LUNA16 keeps: thin, evenly spaced, with one slice per z."""
    is_thin = series["slice_thickness_mm"] <= _LUNA16_MAX_THICKNESS_MM
    has_one_slice_per_z = series["num_instances"] == series["num_slices"]
    eligible_uids = series.loc[is_thin & has_one_slice_per_z, "series_uid"]
    eligible_slices = slices[slices["series_uid"].isin(eligible_uids)]
    steps_mm = eligible_slices.groupby("series_uid")["z_mm"].diff()
    steps_by_series = steps_mm.groupby(eligible_slices["series_uid"])
    step_range_mm = steps_by_series.max() - steps_by_series.min()
    is_uneven = step_range_mm > _LUNA16_MAX_SPACING_RANGE * steps_by_series.median()
    return set(is_uneven.index[~is_uneven])


def merge_by_radii(annotations: pd.DataFrame, series: pd.DataFrame) -> pd.DataFrame:
    """Group annotations by LUNA16's rule: their centres are closer than the sum of their radii.

    The radius is that of a sphere with the annotation's volume, the centre that of its bounding box
    (Setio 2017, doi 10.1016/j.media.2017.06.015).

    Returns:
        One row per group: `series_uid` and `num_marks`.
    """
    pixel_mm = dict(zip(series["series_uid"], series["pixel_spacing_mm"], strict=True))
    rows = []
    for uid, marks in annotations.groupby("series_uid"):
        low = marks[["min_row", "min_column", "min_z_mm"]].to_numpy(float)
        high = marks[["max_row", "max_column", "max_z_mm"]].to_numpy(float)
        centers_mm = (low + high) / 2 * (pixel_mm[uid], pixel_mm[uid], 1.0)
        radii_mm = np.cbrt(3 * marks["volume_mm3"].to_numpy(float) / (4 * np.pi))
        distances_mm = np.linalg.norm(centers_mm[:, None] - centers_mm[None], axis=-1)
        _, labels = connected_components(distances_mm < radii_mm[:, None] + radii_mm[None])
        rows += [(uid, num_marks) for num_marks in np.bincount(labels)]
    return pd.DataFrame(rows, columns=["series_uid", "num_marks"])
