"""Build the tables from the chosen XML files, including what was not used, and why."""

import bisect
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Literal, NamedTuple, TypeAlias

import numpy as np
import pandas as pd

from quorum.chest.rating_scales import RATINGS
from quorum.core.files import sha256_text
from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.data.datasets.lidc.marks import z_by_series
from quorum.data.datasets.lidc.ratings import is_out_of_range
from quorum.data.datasets.lidc.xml_parser import Message, Roi, Session, UnreadableRoi, XmlMark

# The XML's z matches a slice exactly in all 77,000 cases, except for one misfiled session, which is
# off by 0.1 mm and more.
_MAX_Z_DEVIATION_MM = 0.05
_MAX_QUOTED_CHARACTERS = 40
_MARK_COLUMNS = ["annotation_id", "series_uid", "patient_id", "session", "mark_id", *RATINGS]

_MarkKind: TypeAlias = Literal["annotation", "small_nodule", "non_nodule"]
_RemarkLevel: TypeAlias = Literal["session", "mark", "rating", "contour"]


class FileDecision(NamedTuple):
    """Whether a file is used. If it isn't, there is a reason, and maybe a detail."""

    message: Message
    reason: str = ""
    detail: str = ""

    @property
    def is_used(self) -> bool:
        """Whether its marks go into the tables."""
        return not self.reason


@dataclass(frozen=True)
class XmlTables:
    """All that the XML files say.

    Attributes:
        marks: The ids and ratings of the table `annotations`; see `describe_annotations`.
        contours: Table `contours`.
        points: Table `points`: nodules under 3 mm, and non-nodules.
        sessions: Table `xml_sessions`.
        files: Table `xml_files`.
        remarks: Table `xml_remarks`: what is unused or unusual.
    """

    marks: pd.DataFrame
    contours: pd.DataFrame
    points: pd.DataFrame
    sessions: pd.DataFrame
    files: pd.DataFrame
    remarks: pd.DataFrame


def tabulate(
    decisions: Sequence[FileDecision], series: pd.DataFrame, slices: pd.DataFrame
) -> XmlTables:
    """Return the tables of all files, given the tables `series` and `slices`."""
    patient_of = dict(zip(series["series_uid"], series["patient_id"], strict=True))
    slice_z_mm = z_by_series(slices)
    used = [decision.message for decision in decisions if decision.is_used]
    used.sort(key=lambda message: (patient_of[message.series_uid], message.series_uid))

    rows = _Rows()
    rows.remarks += [_file_remark(decision) for decision in decisions if not decision.is_used]
    for message in used:
        uid = message.series_uid
        for session in message.sessions:
            collector = _SessionCollector(
                rows, message, session, patient_of[uid], slice_z_mm[uid].tolist()
            )
            collector.collect(all_messages=used)

    by_name = sorted(decisions, key=lambda decision: decision.message.name)
    files = [_file_row(decision) for decision in by_name]
    return XmlTables(
        marks=pd.DataFrame(rows.marks, columns=_MARK_COLUMNS),
        contours=pd.DataFrame(rows.contours, columns=column_names("contours")),
        points=pd.DataFrame(rows.points, columns=column_names("points")),
        sessions=pd.DataFrame(rows.sessions, columns=column_names("xml_sessions")),
        files=pd.DataFrame(files, columns=column_names("xml_files")),
        remarks=pd.DataFrame(rows.remarks, columns=column_names("xml_remarks")),
    )


def crosses_itself(rows: Sequence[int], columns: Sequence[int]) -> bool:
    """Return whether two edges of a closed contour intersect, other than at their end points."""
    points = np.array([rows, columns], np.int64).T
    edges = np.roll(points, -1, axis=0) - points
    # Edge i runs from point i to the next. offsets[i, j] runs from point i to point j.
    offsets = points - points[:, None]
    cross_products = edges[:, :1] * offsets[..., 1] - edges[:, 1:] * offsets[..., 0]
    # [i, j]: on which side of edge i the start and the end of edge j lie; -1, 1, or 0 on its line.
    side_of_start = np.sign(cross_products)
    side_of_end = np.roll(side_of_start, -1, axis=1)
    # Two edges cross if the line of each separates the ends of the other.
    separates = side_of_start * side_of_end < 0
    return bool((separates & separates.T).any())


@dataclass
class _Rows:
    marks: list[Row] = field(default_factory=list)
    contours: list[Row] = field(default_factory=list)
    points: list[Row] = field(default_factory=list)
    sessions: list[Row] = field(default_factory=list)
    remarks: list[Row] = field(default_factory=list)


@dataclass(frozen=True)
class _SessionCollector:
    """Adds one reading session to the rows of the tables."""

    rows: _Rows
    message: Message
    session: Session
    patient_id: str
    slice_z_mm: list[float]

    def collect(self, all_messages: Sequence[Message]) -> None:
        """Add the session's row to the tables and, unless the session is misfiled, its marks.

        A session is misfiled if none of its marks lies on a slice: it belongs to another series.
        Its remark then names the session with the same marks among `all_messages`, if any.
        """
        marks = self.session.marks
        z_mm = [roi.z_mm for mark in marks for roi in mark.readable_rois]
        is_misfiled = bool(z_mm) and not any(self._is_on_slice(z) for z in z_mm)
        if is_misfiled:
            kinds = []
            reason = "on_no_slice"
            detail = f"none of its {len(marks)} marks lies on a slice"
            detail += self._describe_duplicate(all_messages)
            self._remark("session", "", reason, detail)
        else:
            kinds = [self._add_mark(mark) for mark in self._distinct_marks()]
            reason = ""
            detail = ""
        self.rows.sessions.append(
            {
                **self._session_ids(),
                "file": self.message.name,
                "reader": self.session.reader or None,
                "num_annotations": kinds.count("annotation"),
                "num_small_nodules": kinds.count("small_nodule"),
                "num_non_nodules": kinds.count("non_nodule"),
                "is_blank": not marks,
                "is_used": not is_misfiled,
                "reason": reason or None,
                "detail": detail or None,
            }
        )

    def _describe_duplicate(self, all_messages: Sequence[Message]) -> str:
        """Return a phrase that names another file's session with the same marks, if any."""
        for other in all_messages:
            for session in other.sessions:
                if other is not self.message and session.marks == self.session.marks:
                    return f"; session {session.number} of {other.name} has the same marks"
        return ""

    def _distinct_marks(self) -> list[XmlMark]:
        """Return the marks without those that repeat an earlier one point by point."""
        first_of: dict[object, XmlMark] = {}
        for mark in self.session.marks:
            # A mark without points repeats no other, so its position replaces them.
            content = (mark.is_nodule, mark.rois or mark.position)
            first = first_of.setdefault(content, mark)
            if first is not mark:
                self._remark("mark", mark.mark_id, "same_mark_twice", f"same as {first.mark_id}")
        return list(first_of.values())

    def _add_mark(self, mark: XmlMark) -> _MarkKind | None:
        """Add a mark, and return its kind; None if it can't be used."""
        kind = _kind_of(mark)
        ratings = self._usable_ratings(mark, kind)
        rois = self._usable_rois(mark, kind)
        if not rois:
            self._remark("mark", mark.mark_id, "no_usable_contour", kind)
            return None
        if kind == "annotation":
            self._add_annotation(mark, ratings, rois)
        else:
            # The first point, if there are several.
            self._add_point(mark, kind, rois[0])
        return kind

    def _add_point(self, mark: XmlMark, kind: _MarkKind, roi: Roi) -> None:
        """Add a row to the table `points`, at the first point of `roi`."""
        position = {"row": roi.rows[0], "column": roi.columns[0], "z_mm": roi.z_mm}
        self.rows.points.append(
            {**self._session_ids(), "mark_id": mark.mark_id, "kind": kind, **position}
        )

    def _add_annotation(
        self, mark: XmlMark, ratings: dict[str, int | None], rois: list[Roi]
    ) -> None:
        """Add a mark's row to the annotations, and a row for each of its contours."""
        if not ratings:
            detail = f"{len(rois)} contours"
            self._remark("mark", mark.mark_id, "contours_without_ratings", detail, is_used=True)
        series_digest = sha256_text(self.message.series_uid)[-8:]
        annotation_id = f"{series_digest}-s{self.session.number}-{mark.position:03d}"
        self.rows.marks.append(
            {
                "annotation_id": annotation_id,
                **self._session_ids(),
                "mark_id": mark.mark_id or str(mark.position),
                **ratings,
            }
        )
        # By ascending z, then in the file's order.
        for index, roi in enumerate(sorted(rois, key=lambda roi: roi.z_mm)):
            self.rows.contours.append(
                {
                    "annotation_id": annotation_id,
                    "series_uid": self.message.series_uid,
                    "contour_index": index,
                    "z_mm": roi.z_mm,
                    "is_inclusion": roi.is_inclusion,
                    "rows": np.array(roi.rows, np.int32),
                    "columns": np.array(roi.columns, np.int32),
                }
            )

    def _usable_ratings(self, mark: XmlMark, kind: _MarkKind) -> dict[str, int | None]:
        """Return a mark's ratings, with None for one that isn't an integer; remark on all faults.

        A mark that is only a point keeps no ratings. Ratings outside their scale are kept.
        """
        if mark.ratings and kind != "annotation":
            detail = str(list(mark.ratings.values()))
            self._remark("rating", mark.mark_id, "ratings_of_one_point", detail)
            return {}
        ratings: dict[str, int | None] = {}
        for name, value in mark.ratings.items():
            if isinstance(value, str):
                ratings[name] = None
                detail = f"{name} = {value[:_MAX_QUOTED_CHARACTERS]!r}"
                self._remark("rating", mark.mark_id, "rating_is_no_number", detail)
            else:
                ratings[name] = value
        if is_out_of_range(ratings):
            detail = ", ".join(f"{name} = {value}" for name, value in ratings.items())
            self._remark("rating", mark.mark_id, "rating_out_of_range", detail, is_used=True)
        return ratings

    def _usable_rois(self, mark: XmlMark, kind: _MarkKind) -> list[Roi]:
        """Return a mark's contours or points that can be used; remark on all faults."""
        usable = []
        for roi in mark.rois:
            if isinstance(roi, UnreadableRoi):
                self._remark("contour", mark.mark_id, roi.reason, f"z {roi.z_text} mm")
                continue
            detail = f"z {roi.z_mm} mm"
            if not self._is_on_slice(roi.z_mm):
                self._remark("contour", mark.mark_id, "z_on_no_slice", detail)
            elif kind != "annotation":
                usable.append(roi)
            elif len(roi.rows) == 1:
                # ASSUME: a single point among a nodule's contours encloses nothing and is left out,
                # as in pylidc (pylidc 0.2.3: none of its 41,406 contours has only one point)
                self._remark("contour", mark.mark_id, "contour_of_one_point", detail)
            else:
                usable.append(roi)
                if anomaly := _anomaly_of(roi):
                    self._remark("contour", mark.mark_id, anomaly, detail, is_used=True)
        return usable

    def _is_on_slice(self, z_mm: float) -> bool:
        # The nearest slice is either the one just below this z or the one just above.
        above = bisect.bisect_left(self.slice_z_mm, z_mm)
        neighbours = self.slice_z_mm[max(above - 1, 0) : above + 1]
        return any(abs(z - z_mm) <= _MAX_Z_DEVIATION_MM for z in neighbours)

    def _session_ids(self) -> Row:
        return {
            "series_uid": self.message.series_uid,
            "patient_id": self.patient_id,
            "session": self.session.number,
        }

    def _remark(
        self, level: _RemarkLevel, mark_id: str, reason: str, detail: str, *, is_used: bool = False
    ) -> None:
        """Add a row to the table `xml_remarks`; `is_used` says that the item is kept anyway."""
        self.rows.remarks.append(
            {
                "level": level,
                "file": self.message.name,
                "series_uid": self.message.series_uid,
                "session": self.session.number,
                "mark_id": mark_id,
                "reason": reason,
                "is_used": is_used,
                "detail": detail,
            }
        )


def _kind_of(mark: XmlMark) -> _MarkKind:
    if not mark.is_nodule:
        return "non_nodule"
    has_contour = any(len(roi.rows) > 1 for roi in mark.readable_rois)
    return "annotation" if has_contour else "small_nodule"


def _anomaly_of(contour: Roi) -> str | None:
    """Return the reason in `xml_remarks` for a contour that is usable but odd; else None."""
    if len(contour.rows) == 2:
        return "contour_of_two_points"
    if crosses_itself(contour.rows, contour.columns):
        return "contour_crosses_itself"
    return None


def _file_row(decision: FileDecision) -> Row:
    message = decision.message
    return {
        "file": message.name,
        "root": message.root,
        "message_uid": message.message_uid,
        "series_uid": message.series_uid,
        "num_sessions": len(message.sessions),
        "is_used": decision.is_used,
        "reason": decision.reason,
        "detail": decision.detail,
    }


def _file_remark(decision: FileDecision) -> Row:
    """Return the row of the table `xml_remarks` that says why a file is unused."""
    return {
        "level": "file",
        "file": decision.message.name,
        "series_uid": decision.message.series_uid,
        "mark_id": "",
        "reason": decision.reason,
        "is_used": False,
        "detail": decision.detail,
    }
