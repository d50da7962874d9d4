"""Summarise groups of annotations as the table `nodules`."""

from collections.abc import Iterable
from dataclasses import dataclass

import numpy as np
import pandas as pd
from pandas.api.typing import DataFrameGroupBy

from quorum.chest.rating_scales import RATINGS
from quorum.core.arrays import BoolArray, IntArray
from quorum.core.files import sha256_text

_CENTER_COLUMNS = {"row": "center_row_px", "column": "center_column_px", "z_mm": "center_z_mm"}


@dataclass(frozen=True)
class Grouping:
    """Which annotations belong to the same nodule.

    Attributes:
        annotations: Table `annotations`.
        labels: Each annotation's nodule, numbered within its series, (annotations,).
        is_unresolved: Whether the grouping of its nodule is in doubt, (annotations,).
    """

    annotations: pd.DataFrame
    labels: IntArray
    is_unresolved: BoolArray


def describe_nodules(grouping: Grouping) -> pd.DataFrame:
    """Return the table `nodules`, sorted by patient, series, height and id.

    It lacks `reader_sessions` and `reader_status`, which only the XML can provide.
    """
    annotations = grouping.annotations.assign(
        label=grouping.labels, is_unresolved=grouping.is_unresolved
    )
    ids_by_nodule = annotations.groupby(["series_uid", "label"])["annotation_id"].agg(sort_ids)
    num_annotations = ids_by_nodule.map(len).to_numpy()

    # Group the rows again, nodule by nodule in the order of its sorted ids, so that its lists of
    # ratings line up with its `annotation_ids`.
    row_of = {name: row for row, name in enumerate(annotations["annotation_id"])}
    rows = [row_of[name] for ids in ids_by_nodule for name in ids]
    nodule_of_row = np.repeat(np.arange(len(num_annotations)), num_annotations)
    groups = annotations.iloc[rows].groupby(nodule_of_row)

    nodules = groups[["series_uid", "patient_id", "is_unresolved"]].first()
    nodules["annotation_ids"] = list(ids_by_nodule)
    nodules["num_annotations"] = num_annotations
    nodules["sample_id"] = list(map(sample_id, nodules["series_uid"], ids_by_nodule))
    nodules["diameter_mm"] = groups["diameter_mm"].mean().round(6)
    nodules["volume_mm3"] = groups["volume_mm3"].mean().round(6)
    nodules = nodules.join([_describe_extent(groups), _describe_ratings(groups)])
    order = ["patient_id", "series_uid", "center_z_mm", "sample_id"]
    return nodules.sort_values(order, ignore_index=True)


def sample_id(series_uid: str, annotation_ids: Iterable[str]) -> str:
    """Return a nodule's stable id: 8 hex digits each from hashes of its series and annotations."""
    series_digest = sha256_text(series_uid)
    annotations_digest = sha256_text(" ".join(sort_ids(annotation_ids)))
    return f"{series_digest[-8:]}-{annotations_digest[:8]}"


def sort_ids(annotation_ids: Iterable[str]) -> list[str]:
    """Return annotation ids in order: numerically if all are digits, otherwise as text."""
    ids = [str(annotation_id) for annotation_id in annotation_ids]
    if all(annotation_id.isdigit() for annotation_id in ids):
        return sorted(ids, key=int)
    return sorted(ids)


def _describe_extent(groups: DataFrameGroupBy) -> pd.DataFrame:
    """Return the bounding box of all contours of each nodule, and its centre."""
    # ASSUME: a nodule's centre is the centre of the box around all its readers' contours, so that a
    # cube around it never cuts off a nodule that fits (the lidc-vois volumes are centred this way)
    columns = {}
    for axis, center_column in _CENTER_COLUMNS.items():
        low = groups[f"min_{axis}"].min()
        high = groups[f"max_{axis}"].max()
        columns[f"min_{axis}"] = low
        columns[f"max_{axis}"] = high
        columns[center_column] = (low + high) / 2
    return pd.DataFrame(columns)


def _describe_ratings(groups: DataFrameGroupBy) -> pd.DataFrame:
    """Return each rating's values by reader, and their median."""
    columns = {}
    for rating in RATINGS:
        by_nodule = groups[rating]
        # `obj` is the ungrouped column, and `groups.indices` has each nodule's rows in it.
        values = by_nodule.obj.to_numpy(dtype=float, na_value=np.nan)
        columns[f"{rating}_values"] = [values[rows].tolist() for rows in groups.indices.values()]
        columns[f"{rating}_median"] = by_nodule.median()
    return pd.DataFrame(columns)
