"""Nodules grouped by reader, as tables: merged annotations, decisions, each reader's status.

A reader of a series is one of its reading sessions.
"""

import typing
from collections.abc import Iterable, Sequence
from enum import IntEnum
from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import InputError
from quorum.core.table_schemas import column_names, load_schema
from quorum.data.datasets.lidc.marks import AnnotationTables, marks_by_series, z_by_series
from quorum.data.datasets.lidc.nodule_table import Grouping
from quorum.data.datasets.lidc.reader_grouping import Action, Override, group_readers
from quorum.images.contours import split_annotation_id
from quorum.spreadsheets.reading import read_user_table

# ASSUME: a point belongs to a nodule if it is in the bounding box of its contours, extended by
# 3 mm, the size below which LIDC's readers only set a point (Armato 2011, doi 10.1118/1.3528204)
_POINT_REACH_MM = 3.0
# ASSUME: a merged annotation has the ratings of its largest fragment, the sum of the volumes and
# the largest diameter (our choice; fragments were rated separately)
_AGGREGATIONS = {
    "num_contours": "sum",
    "volume_mm3": "sum",
    "diameter_mm": "max",
    "min_row": "min",
    "max_row": "max",
    "min_column": "min",
    "max_column": "max",
    "min_z_mm": "min",
    "max_z_mm": "max",
}


class ReaderStatus(IntEnum):
    """How a reader marked a nodule."""

    MARKED = 1
    NOT_MARKED = 2
    OTHER_MARK = 3
    """Marked the location as a nodule under 3 mm, or as a non-nodule."""


def read_overrides(path: Path | None, annotation_ids: Iterable[str]) -> list[Override]:
    """Read the table `overrides`. Without a file, there are none.

    Raises:
        InputError: If a line has an unknown action or annotation, only one annotation, or an
            empty cell.
    """
    if path is None or not path.is_file():
        return []
    actions = typing.get_args(Action)
    known_ids = set(annotation_ids)
    overrides = []
    table = read_user_table(path, [column.name for column in load_schema("overrides").columns])
    for line, row in table.fillna("").iterrows():
        action, ids = row["action"].lower(), row["annotation_ids"].split()
        unknown_ids = [name for name in ids if name not in known_ids]
        if empty := [name for name in ("reason", "author", "date") if not row[name]]:
            raise InputError(
                f"{path}, line {line}, has no {empty[0]}",
                "a reason, an author and a date for each correction",
                "fill in that cell",
            )
        if action not in actions or len(ids) < 2 or unknown_ids:
            expected = f"an action ({' or '.join(actions)}) and two or more annotation IDs"
            if unknown_ids:
                expected += f" (there is no annotation {unknown_ids[0]})"
            raise InputError(
                f"{path}, line {line}, is not a valid correction of how annotations are grouped "
                f"into nodules: it has the action {action!r} for the annotations "
                f"{ids}",
                expected,
                "correct that line, or remove it if it was written for other annotation files",
            )
        overrides.append(Override(action, ids))
    return overrides


def group_by_reader(
    tables: AnnotationTables, overrides: Sequence[Override] = ()
) -> tuple[Grouping, pd.DataFrame]:
    """Group the annotations of all series with `group_readers`.

    Returns:
        The grouping, and the table `grouping_decisions`. The grouping has one annotation per reader
        and nodule: fragments are merged, and duplicates dropped.

    Raises:
        InputError: If the annotations have no sessions, or an override can't be followed.
    """
    if num_without_session := int(tables.annotations["session"].isna().sum()):
        raise InputError(
            "group_annotations.method is by_reader, which needs to know which annotations of a "
            f"scan are by the same radiologist, but {num_without_session} annotations have no "
            "reading session that says so",
            "annotations from LIDC-IDRI's original XML files, since only these record the reading "
            "sessions",
            "set read_annotations.xml in your config file to the path of those files, or set "
            "group_annotations.method to pylidc",
        )
    slice_z_mm = z_by_series(tables.slices)
    annotation_ids: list[str] = []
    labels: list[int] = []
    is_unresolved: list[bool] = []
    decisions = []
    for series in marks_by_series(tables):
        uid = series.series_uid
        groups = group_readers(series.marks, slice_z_mm[uid], overrides)
        decisions += [(uid, series.patient_id, *decision) for decision in groups.decisions]
        for label, nodule in enumerate(groups.nodules):
            for annotation_id in nodule:
                annotation_ids.append(annotation_id)
                labels.append(label)
                is_unresolved.append(groups.is_unresolved[label])
    grouping = Grouping(
        annotations=join_annotations(tables.annotations, annotation_ids),
        labels=np.array(labels, int),
        is_unresolved=np.array(is_unresolved, bool),
    )
    return grouping, pd.DataFrame(decisions, columns=column_names("grouping_decisions")).round(6)


def join_annotations(annotations: pd.DataFrame, annotation_ids: Sequence[str]) -> pd.DataFrame:
    """Return a row of the table `annotations` for each id; an id `a+b` combines two fragments."""
    by_id = annotations.set_index("annotation_id", drop=False)
    first_fragments = [split_annotation_id(annotation_id)[0] for annotation_id in annotation_ids]
    joined = by_id.loc[first_fragments].reset_index(drop=True)
    for row, annotation_id in enumerate(annotation_ids):
        fragment_ids = split_annotation_id(annotation_id)
        if len(fragment_ids) == 1:
            continue
        fragments = by_id.loc[fragment_ids].sort_values("volume_mm3", ascending=False)
        largest_fragment = fragments.iloc[0].to_dict()
        combined = {column: fragments[column].agg(how) for column, how in _AGGREGATIONS.items()}
        joined.loc[row] = largest_fragment | combined | {"annotation_id": annotation_id}
    return joined


def add_readers(
    nodules: pd.DataFrame,
    annotations: pd.DataFrame,
    sessions: pd.DataFrame,
    points: pd.DataFrame,
    series: pd.DataFrame,
) -> pd.DataFrame:
    """Return the nodules with `reader_sessions` and `reader_status`.

    Both are in the order of the readers' bits: first the sessions of `annotation_ids`, then the
    series' other sessions by number.

    Args:
        nodules: The result of `describe_nodules`.
        annotations: The merged annotations of `group_by_reader`.
        sessions: Table `xml_sessions`.
        points: Table `points`.
        series: Table `series`.
    """
    session_of = dict(zip(annotations["annotation_id"], annotations["session"], strict=True))
    used_sessions = sessions[sessions["is_used"]].sort_values("session")
    sessions_of_series = used_sessions.groupby("series_uid")["session"].agg(list).to_dict()
    pixel_mm = series.set_index("series_uid")["pixel_spacing_mm"].to_dict()
    points_of_series = dict(list(points.groupby("series_uid")))
    no_points = points[:0]

    reader_sessions = []
    reader_status = []
    for _, nodule in nodules.iterrows():
        uid = nodule["series_uid"]
        marked = [int(session_of[name]) for name in nodule["annotation_ids"]]
        others = [int(other) for other in sessions_of_series.get(uid, []) if other not in marked]
        near_points = _points_near(nodule, points_of_series.get(uid, no_points), pixel_mm[uid])
        sessions_with_point = set(near_points["session"])
        statuses = [ReaderStatus.MARKED for _ in marked]
        for session in others:
            has_point = session in sessions_with_point
            statuses.append(ReaderStatus.OTHER_MARK if has_point else ReaderStatus.NOT_MARKED)
        reader_sessions.append(marked + others)
        reader_status.append([int(status) for status in statuses])
    return nodules.assign(reader_sessions=reader_sessions, reader_status=reader_status)


def _points_near(nodule: pd.Series, points: pd.DataFrame, pixel_mm: float) -> pd.DataFrame:
    """Return the rows of `points` inside a nodule's box, widened by `_POINT_REACH_MM`."""
    reach_px = _POINT_REACH_MM / pixel_mm
    is_near = np.ones(len(points), bool)
    for axis, reach in (("row", reach_px), ("column", reach_px), ("z_mm", _POINT_REACH_MM)):
        low = nodule[f"min_{axis}"] - reach
        high = nodule[f"max_{axis}"] + reach
        positions = points[axis].to_numpy(float, na_value=np.nan)
        is_near &= (low <= positions) & (positions <= high)
    return points[is_near]
