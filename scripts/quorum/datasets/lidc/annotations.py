"""Measure annotations from their outlines: extent, diameter, volume, anomalies."""

import numpy as np
import pandas as pd

from quorum.core.errors import InputError
from quorum.core.logs import progress
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.marks import pixel_ranges
from quorum.datasets.lidc.ratings import RATINGS, is_out_of_range
from quorum.images.outlines import outlines_by_annotation, slice_masks


def describe_annotations(marks, contours, series) -> pd.DataFrame:
    """Return the table annotations: marks, with ids and ratings, and measurements of outlines."""
    unknown = sorted(set(marks["series_uid"]) - set(series["series_uid"]))
    if unknown:
        raise InputError(
            f"{len(unknown)} annotated series are not in the series table, such as {unknown[0]}",
            "a row of series.csv for every annotated series",
            "recreate series.csv with the rule list_series",
        )
    outlines = outlines_by_annotation(contours, marks["annotation_id"])
    spacings = series.set_index("series_uid")[["slice_spacing_mm", "pixel_spacing_mm"]]
    spacings = {uid: (float(z), float(xy)) for uid, z, xy in spacings.itertuples()}
    found = [
        describe_outlines(outlines[row.annotation_id], *spacings[row.series_uid])
        for row in progress(list(marks.itertuples()), "annotations")
    ]
    names = [name for name in column_names("annotations") if name not in marks]
    found = pd.DataFrame(found, index=marks.index, columns=names)
    rated = marks[list(RATINGS)].to_dict("records")
    found["has_rating_out_of_range"] = [is_out_of_range(ratings) for ratings in rated]
    return pd.concat([marks, found], axis=1)


def describe_outlines(outlines: list, slice_spacing_mm: float, pixel_spacing_mm: float) -> dict:
    """Return the columns of the annotations table derived from one reader's outlines."""
    row_range, column_range = pixel_ranges(outlines)
    masks = slice_masks(outlines, row_range, column_range)
    num_voxels = {z_mm: int(mask.sum()) for z_mm, mask in masks.items()}
    z_mm = list(num_voxels)
    # ASSUME: each slice counts with the series' median spacing, including the ends; uneven z occur
    # in 4 of 1018 series (FACTS: measured from pylidc's slice positions)
    voxel_mm3 = pixel_spacing_mm**2 * slice_spacing_mm
    return {
        "num_contours": len(outlines),
        "min_row": row_range[0],
        "max_row": row_range[1] - 1,
        "min_column": column_range[0],
        "max_column": column_range[1] - 1,
        "min_z_mm": z_mm[0],
        "max_z_mm": z_mm[-1],
        "diameter_mm": round(max_diameter_px(outlines) * pixel_spacing_mm, 6),
        "volume_mm3": round(sum(num_voxels.values()) * voxel_mm3, 6),
        # A slice is skipped if the gap has room for at least one more slice.
        "has_skipped_slices": bool(np.any(np.diff(z_mm) > 1.5 * slice_spacing_mm)),
        "has_empty_outline": min(num_voxels.values()) == 0,
    }


def max_diameter_px(outlines: list) -> float:
    """Return the largest distance between two points of an outline, in pixels.

    Same as pylidc's `Annotation.diameter`: it includes exclusions, and may cross the outside or a
    cavity. Outlines with a single point have none; 0 if there are no others.
    """
    # SciPy's pdist takes several times as long for so few points.
    squares = (
        np.subtract.outer(one.rows, one.rows) ** 2
        + np.subtract.outer(one.columns, one.columns) ** 2
        for one in outlines
    )
    return float(np.sqrt(max(own.max() for own in squares)))
