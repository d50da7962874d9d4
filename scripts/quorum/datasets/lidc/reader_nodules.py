"""Nodules grouped by reader, as tables: merged annotations, decisions, each reader's status.

A reader of a series is one of its reading sessions. Each reader has marked a nodule (status 1), not
marked it (2), or marked the place as a nodule under 3 mm or a non-nodule (3).
"""

from pathlib import Path

import numpy as np
import pandas as pd

from quorum.core.errors import InputError
from quorum.core.table_schemas import column_names
from quorum.core.tables import read_table
from quorum.datasets.lidc.marks import marks_by_series, z_by_series
from quorum.datasets.lidc.reader_grouping import group_readers
from quorum.images.outlines import pieces_of

MARKED, NOT_MARKED, OTHER_MARK = 1, 2, 3
ACTIONS = ("together", "apart")
# ASSUME: a point belongs to a nodule if it lies in the bounding box of its outlines, extended by
# 3 mm, the size below which LIDC's readers only set a point (Armato 2011, doi 10.1118/1.3528204)
POINT_REACH_MM = 3.0


def read_overrides(path, annotation_ids) -> list:
    """Return the reviewed decisions as (action, annotation ids); none without a file."""
    if not path or not Path(path).is_file():
        return []
    known, overrides = set(annotation_ids), []
    for number, row in enumerate(read_table(path, "overrides").itertuples(), 2):
        unknown = [name for name in row.annotation_ids if name not in known]
        if row.action not in ACTIONS or len(row.annotation_ids) < 2 or unknown:
            raise InputError(
                f"{path}, line {number}, has the decision {row.action!r} on {row.annotation_ids}",
                f"one of {', '.join(ACTIONS)} and two or more of the source's annotations"
                + (f" (unknown: {unknown[0]})" if unknown else ""),
                "correct the line, or remove it if it belongs to another source",
            )
        overrides.append((row.action, list(row.annotation_ids)))
    return overrides


def group_by_reader(annotations, contours, slices, series, *, overrides=(), joins=True) -> tuple:
    """Group annotations by reader; without `joins`, a reader's pieces of a nodule aren't merged.

    Returns the annotations, one row per reader and nodule (pieces merged, duplicates dropped); for
    each row, the nodule within its series, and whether that has an open refused link; and the table
    grouping_decisions.
    """
    if annotations["session"].isna().any():
        raise InputError(
            f"{int(annotations['session'].isna().sum())} annotations have no reading session",
            "annotations from the XML, the only source with sessions",
            "set read_annotations.source to xml, or group_annotations.method to pylidc",
        )
    z_of, members, decisions = z_by_series(slices), [], []
    for (patient_id, uid), _, marks in marks_by_series(annotations, contours, series):
        groups = group_readers(marks, z_of[uid], overrides, joins=joins)
        decisions += [(uid, patient_id, *decision) for decision in groups.decisions]
        nodules = enumerate(zip(groups.nodules, groups.is_unresolved, strict=True))
        members += [(name, label, is_open) for label, (own, is_open) in nodules for name in own]
    names, labels, is_open = zip(*members, strict=True) if members else ([], [], [])
    decisions = pd.DataFrame(decisions, columns=column_names("grouping_decisions")).round(6)
    joined = join_annotations(annotations, names)
    return joined, np.array(labels, int), np.array(is_open, bool), decisions


def join_annotations(annotations, names: list) -> pd.DataFrame:
    """Return one row per name; names with several pieces get their combined extent."""
    # ASSUME: a merged annotation has the ratings of its largest piece, the sum of the volumes and
    # the largest diameter (our choice; pieces were rated separately)
    indexed = annotations.set_index("annotation_id", drop=False)
    rows = indexed.loc[[pieces_of(name)[0] for name in names]].reset_index(drop=True)
    combined = {"num_contours": "sum", "volume_mm3": "sum", "diameter_mm": "max"}
    combined |= {f"{end}_{k}": end for k in ("row", "column", "z_mm") for end in ("min", "max")}
    for place, name in enumerate(names):
        if "+" in name:
            pieces = indexed.loc[pieces_of(name)].sort_values("volume_mm3", ascending=False)
            whole = {column: pieces[column].agg(how) for column, how in combined.items()}
            rows.loc[place] = pieces.iloc[0].to_dict() | whole | {"annotation_id": name}
    return rows


def add_readers(nodules, annotations, sessions, points, series) -> pd.DataFrame:
    """Return the nodules with reader_sessions and reader_status, in the order of the readers' bits.

    First come the sessions of annotation_ids, then the series' others by number. `annotations` are
    those merged by `group_by_reader`.
    """
    session_of = dict(zip(annotations["annotation_id"], annotations["session"], strict=True))
    used = sessions[sessions["is_used"]].sort_values("session")
    sessions_of = used.groupby("series_uid")["session"].agg(list).to_dict()
    pixel_mm = series.set_index("series_uid")["pixel_spacing_mm"].to_dict()
    points_of, readers, statuses = dict(list(points.groupby("series_uid"))), [], []
    for nodule in nodules.itertuples():
        uid = nodule.series_uid
        marked = [int(session_of[name]) for name in nodule.annotation_ids]
        rest = [int(s) for s in sessions_of.get(uid, []) if s not in marked]
        near, reach_px = points_of.get(uid, points[:0]), POINT_REACH_MM / pixel_mm[uid]
        for axis, reach in (("row", reach_px), ("column", reach_px), ("z_mm", POINT_REACH_MM)):
            low, high = getattr(nodule, f"min_{axis}"), getattr(nodule, f"max_{axis}")
            near = near[near[axis].between(low - reach, high + reach)]
        readers.append(marked + rest)
        others = np.where(np.isin(rest, near["session"]), OTHER_MARK, NOT_MARKED).tolist()
        statuses.append([MARKED] * len(marked) + others)
    return nodules.assign(reader_sessions=readers, reader_status=statuses)
