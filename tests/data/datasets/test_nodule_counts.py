"""LUNA16's choice of scans, and its merging of annotations."""

import numpy as np
import pandas as pd
from annotation_factory import make_series, make_slices

from quorum.data.datasets.lidc.nodule_counts import (
    luna16_series,
    merge_by_radii,
)


def test_luna_keeps_thin_even_series_with_one_slice_at_each_z():
    uids = ("1.1", "1.2", "1.3", "1.4")
    series = make_series(uids)
    slices = make_slices(uids)
    # 1.2 is too thick, 1.3 has two files at one z, and 1.4 has an uneven step.
    series["slice_thickness_mm"] = [2.5, 3.0, 1.0, 1.0]
    series.loc[2, "num_instances"] += 1
    slices.loc[(slices["series_uid"] == "1.4") & (slices["slice_index"] > 9), "z_mm"] += 1.0
    assert luna16_series(series, slices) == {"1.1"}


def ball(row: int, diameter_mm: float) -> dict[str, object]:
    """An annotation with a ball's volume at a row (0.5 mm per pixel)."""
    annotation = {
        "series_uid": "1.2.3",
        "volume_mm3": np.pi / 6 * diameter_mm**3,
    }
    for axis, position in (("row", row), ("column", 10), ("z_mm", 0.0)):
        annotation |= {f"min_{axis}": position, f"max_{axis}": position}
    return annotation


def test_marks_closer_than_the_sum_of_their_radii_are_merged():
    marks = pd.DataFrame(
        [
            ball(row=0, diameter_mm=6),
            ball(row=11, diameter_mm=6),
            ball(row=24, diameter_mm=6),
            ball(row=24, diameter_mm=6),
        ]
    )
    groups = merge_by_radii(marks, make_series())
    # The radii add up to 6 mm. Rows 0 and 11 are 5.5 mm apart, but rows 11 and 24 are 6.5 mm.
    assert sorted(groups["num_marks"]) == [2, 2]


def nodules(*groups) -> pd.DataFrame:
    """Return a table of one series' nodules, given the annotations' ids of each."""
    return pd.DataFrame(
        {
            "series_uid": "1.2.3",
            "patient_id": "P",
            "annotation_ids": [list(group) for group in groups],
            "num_annotations": [len(group) for group in groups],
        }
    )
