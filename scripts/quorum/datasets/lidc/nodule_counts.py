"""Definitions of "a nodule" that may explain the published counts for LIDC-IDRI."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple, TypeAlias

import numpy as np
import pandas as pd
from scipy.sparse.csgraph import connected_components

from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.datasets.lidc.ratings import NUM_READERS
from quorum.images.contours import pieces_of

_LUNA16_MAX_THICKNESS_MM = 2.5
# ASSUME: LUNA16 dropped series whose slice spacing varies by more than a tenth, or that have two
# slices at the same z; this yields exactly its 888 series (Setio 2017, doi
# 10.1016/j.media.2017.06.015, says inconsistent spacing or missing slices)
_LUNA16_MAX_SPACING_RANGE = 0.1

_Marks: TypeAlias = frozenset[str]
"""The marks of one nodule, as the XML's annotation ids."""


class _Group(NamedTuple):
    """A nodule of one grouping; `size` is its number of annotations."""

    series_uid: str
    patient_id: str
    size: int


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
        One row per group: `series_uid`, `num_marks` and `num_sessions`.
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
        for _, sessions in marks["session"].groupby(labels):
            rows.append((uid, len(sessions), sessions.nunique()))
    return pd.DataFrame(rows, columns=["series_uid", "num_marks", "num_sessions"])


def count_overlapping_readers(
    nodules: pd.DataFrame, decisions: pd.DataFrame, session_of: Mapping[str, int]
) -> pd.Series:
    """Return each nodule's number of readers if a mark counts for every nodule that it overlaps.

    Args:
        nodules: Table `nodules`, grouped by reader.
        decisions: Table `grouping_decisions`.
        session_of: The session of each annotation.
    """
    marks_by_nodule = [_all_pieces(ids) for ids in nodules["annotation_ids"]]
    readers = [{session_of[mark] for mark in marks} for marks in marks_by_nodule]
    nodule_of = {mark: index for index, marks in enumerate(marks_by_nodule) for mark in marks}
    # Overlapping marks are in different nodules only where the grouping refused their link.
    is_overlap = (decisions["decision"] == "refused_link") & (decisions["iou"] > 0)
    for linked_marks in decisions.loc[is_overlap, "annotation_ids"]:
        for mark in linked_marks:
            readers[nodule_of[mark]] |= {session_of[linked] for linked in linked_marks}
    return pd.Series([len(sessions) for sessions in readers], index=nodules.index)


def compare_four_reader_nodules(
    by_pylidc: pd.DataFrame,
    by_reader: pd.DataFrame,
    xml_id_of: Mapping[str, str],
    session_of: Mapping[str, int],
) -> pd.DataFrame:
    """Return the table `four_readers`: nodules with four annotations in one grouping only.

    Args:
        by_pylidc: Table `nodules`, by pylidc's rule and with pylidc's annotation ids.
        by_reader: Table `nodules`, grouped by reader.
        xml_id_of: The XML's id for each of pylidc's annotations.
        session_of: The session of each of the XML's annotations.
    """
    pylidc_marks = [
        frozenset(xml_id_of[name] for name in ids) for ids in by_pylidc["annotation_ids"]
    ]
    pylidc_groups = _groups_by_marks(pylidc_marks, by_pylidc)
    reader_groups = _groups_by_marks(map(_all_pieces, by_reader["annotation_ids"]), by_reader)

    rows = []
    for marks in _fours_only_in(pylidc_groups, reader_groups):
        num_readers = len({session_of[mark] for mark in marks})
        reason = f"its four marks come from {num_readers} readers; "
        reason += _why_not_four_readers(marks, reader_groups)
        rows.append(_four_readers_row(marks, pylidc_groups[marks], reason, is_in_pylidc=True))
    for marks in _fours_only_in(reader_groups, pylidc_groups):
        reason = _why_not_four_in_pylidc(marks, pylidc_groups)
        rows.append(_four_readers_row(marks, reader_groups[marks], reason, is_in_pylidc=False))
    table = pd.DataFrame(rows, columns=column_names("four_readers"))
    order = ["is_in_readers", "patient_id", "series_uid"]
    return table.sort_values(order, kind="stable", ignore_index=True)


def _all_pieces(annotation_ids: Sequence[str]) -> _Marks:
    """Return the marks of some annotations: `a+b` stands for the two marks `a` and `b`."""
    return frozenset(piece for name in annotation_ids for piece in pieces_of(name))


def _groups_by_marks(marks: Iterable[_Marks], nodules: pd.DataFrame) -> dict[_Marks, _Group]:
    """Return the rows of a table `nodules` by their marks, which are given in the same order."""
    groups = map(_Group, nodules["series_uid"], nodules["patient_id"], nodules["num_annotations"])
    return dict(zip(marks, groups, strict=True))


def _fours_only_in(groups: dict[_Marks, _Group], others: dict[_Marks, _Group]) -> list[_Marks]:
    """Return the marks of each group of four annotations that `others` lacks as a group of four."""
    other_fours = {marks for marks, group in others.items() if group.size == NUM_READERS}
    fours = [marks for marks, group in groups.items() if group.size == NUM_READERS]
    return [marks for marks in fours if marks not in other_fours]


def _groups_holding(marks: _Marks, groups: Collection[_Marks]) -> list[_Marks] | None:
    """Return the groups over which some marks are spread; None if a mark is in no group."""
    holding = [group for group in groups if not group.isdisjoint(marks)]
    return holding if marks <= frozenset().union(*holding) else None


def _why_not_four_readers(marks: _Marks, reader_groups: dict[_Marks, _Group]) -> str:
    """Return why one of pylidc's groups of four is no such nodule when grouped by reader."""
    holding = _groups_holding(marks, reader_groups)
    if holding is None:
        return "one reader drew it twice, and the smaller annotation was dropped"
    if len(holding) > 1:
        reader_counts = sorted(reader_groups[group].size for group in holding)
        listed_counts = " and ".join(str(size) for size in reader_counts)
        return f"by reader, it is {len(holding)} nodules, with {listed_counts} readers"
    return "two of them are pieces by the same reader"


def _why_not_four_in_pylidc(marks: _Marks, pylidc_groups: dict[_Marks, _Group]) -> str:
    """Return why a nodule of four readers is no group of four in pylidc."""
    holding = _groups_holding(marks, pylidc_groups)
    if holding is None:
        return "pylidc lacks one annotation, which was drawn but not rated"
    if len(holding) > 1:
        return f"pylidc splits it into {len(holding)} groups"
    if len(marks) > NUM_READERS and holding[0] == marks:
        # The surplus is taken to be one reader's, so the other three have one mark each.
        num_pieces = len(marks) - (NUM_READERS - 1)
        return f"one reader drew it in {num_pieces} pieces, which pylidc counts as readers"
    return f"pylidc merges it with other marks into a group of {len(holding[0])}"


def _four_readers_row(marks: _Marks, group: _Group, reason: str, *, is_in_pylidc: bool) -> Row:
    """Return a row of `four_readers`: a group of four that only one of both groupings has."""
    return {
        "series_uid": group.series_uid,
        "patient_id": group.patient_id,
        "is_in_pylidc": is_in_pylidc,
        "is_in_readers": not is_in_pylidc,
        "annotation_ids": sorted(marks),
        "reason": reason,
    }
