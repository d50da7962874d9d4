"""Build the tables from the selected XML files, including what was not used, and why."""

import bisect

import numpy as np
import pandas as pd

from quorum.core.files import sha256_text
from quorum.core.table_schemas import column_names
from quorum.datasets.lidc.ratings import RATINGS, is_out_of_range
from quorum.images.contours import Contour

# The XML's z matches a slice exactly in all 77,000 places, except for one stray session, which is
# off by 0.1 mm and more.
MAX_Z_DEVIATION_MM = 0.05
KINDS = ("annotation", "small_nodule", "non_nodule")
COLUMNS = {
    "marks": ["annotation_id", "series_uid", "patient_id", "session", "mark_id", *RATINGS],
    "contours": column_names("contours"),
    "points": column_names("points"),
    "sessions": column_names("xml_sessions"),
    "files": column_names("xml_files"),
    "remarks": column_names("xml_remarks"),
}


def tabulate(decisions: list, others: list, patient_of: dict, z_of: dict) -> dict:
    """Return the tables of all files by name, see COLUMNS.

    `decisions` has each XML file's Message, the reason why it isn't used, and details, both empty
    if it is; `others` are the names of other files, `patient_of` and `z_of` the patient and
    ascending slice z of each series.
    """
    files = [
        (one.name, one.root, one.message_uid, one.series_uid, len(one.sessions), not reason, reason,
         detail)
        for one, reason, detail in decisions
    ]  # fmt: skip
    files += [(name, "", "", "", 0, False, "no_xml", "") for name in others]
    used = [message for message, reason, _ in decisions if not reason]
    used.sort(key=lambda message: (patient_of[message.series_uid], message.series_uid))
    collector = Collector(used, patient_of, z_of)
    for name, _, _, uid, _, is_used, reason, detail in files:
        if not is_used:
            collector.where = name, uid, None
            collector.remark("file", "", reason, detail)
    for message in used:
        for session in message.sessions:
            collector.add_session(message, session)
    rows = {**collector.rows, "files": sorted(files)}
    frames = {name: pd.DataFrame(rows[name], columns=COLUMNS[name]) for name in COLUMNS}
    for column in ("reader", "reason", "detail"):
        frames["sessions"][column] = frames["sessions"][column].replace("", None)
    return frames


class Collector:
    """Collects the rows of the tables, session by session."""

    def __init__(self, used: list, patient_of: dict, z_of: dict):
        self.used, self.patient_of, self.z_of = used, patient_of, z_of
        self.rows = {name: [] for name in COLUMNS}
        self.where = ()  # file, series and session that are being read

    def remark(self, level: str, mark_id: str, reason: str, detail: str, *, is_used: bool = False):
        """Note what is unused or unusual."""
        self.rows["remarks"].append((level, *self.where, mark_id, reason, is_used, detail))

    def add_session(self, message, session):
        """Add one session's rows, unless it belongs to another series."""
        uid, reason, detail = message.series_uid, "", ""
        self.where = message.name, uid, session.number
        outlines = [one for mark in session.marks for one in mark.outlines]
        places = [one.z_mm for one in outlines if isinstance(one, Contour)]
        kinds = []
        if places and not any(map(self.is_on_slice, places)):
            reason = "on_no_slice"
            detail = f"none of its {len(session.marks)} marks lies on a slice"
            detail += self.same_marks_elsewhere(message, session)
            self.remark("session", "", reason, detail)
        else:
            kinds = [self.add_mark(mark) for mark in self.unique_marks(session.marks)]
        head = uid, self.patient_of[uid], session.number, message.name, session.reader
        about = not session.marks, not reason, reason, detail
        self.rows["sessions"].append((*head, *map(kinds.count, KINDS), *about))

    def is_on_slice(self, z_mm: float) -> bool:
        """Return whether a slice of the series lies within 0.05 mm of z."""
        slice_z_mm = self.z_of[self.where[1]]
        right = bisect.bisect_left(slice_z_mm, z_mm)
        near = slice_z_mm[max(right - 1, 0) : right + 1]
        return any(abs(z - z_mm) <= MAX_Z_DEVIATION_MM for z in near)

    def same_marks_elsewhere(self, message, session) -> str:
        """Return a phrase naming another file's session with the same marks, or an empty string."""
        for other in self.used:
            for candidate in other.sessions:
                if other is not message and candidate.marks == session.marks:
                    return f"; session {candidate.number} of {other.name} has the same marks"
        return ""

    def unique_marks(self, marks: tuple) -> list:
        """Return a session's marks without those whose outlines are those of an earlier one."""
        first = {}
        for mark in marks:
            same = first.setdefault((mark.is_nodule, mark.outlines or mark.position), mark)
            if same is not mark:
                self.remark("mark", mark.mark_id, "same_mark_twice", f"same as {same.mark_id}")
        return list(first.values())

    def add_mark(self, mark) -> str | None:
        """Add a mark; return its kind, or None if it can't be used.

        A nodule is an annotation if any outline has two points, otherwise a small nodule.
        """
        readable = [one for one in mark.outlines if isinstance(one, Contour)]
        is_outlined = mark.is_nodule and any(len(one.rows) > 1 for one in readable)
        kind = KINDS[0 if is_outlined else 1 if mark.is_nodule else 2]
        ratings = self.usable_ratings(mark, kind)
        outlines = [one for one in mark.outlines if self.is_usable(one, mark, kind)]
        if not outlines:
            self.remark("mark", mark.mark_id, "no_usable_outline", kind)
            return None
        uid = self.where[1]
        where = uid, self.patient_of[uid], self.where[2]
        if kind != "annotation":
            # The first point if there are several.
            place = outlines[0].rows[0], outlines[0].columns[0], outlines[0].z_mm
            self.rows["points"].append((*where, mark.mark_id, kind, *place))
            return kind
        if not ratings:
            detail = f"{len(outlines)} outlines"
            self.remark("mark", mark.mark_id, "outlined_without_ratings", detail, is_used=True)
        name = f"{sha256_text(uid)[-8:]}-s{where[2]}-{mark.position:03d}"
        values = [ratings.get(rating) for rating in RATINGS]
        self.rows["marks"].append((name, *where, mark.mark_id or str(mark.position), *values))
        # By ascending z, then in the file's order.
        for index, one in enumerate(sorted(outlines, key=lambda outline: outline.z_mm)):
            points = np.array([one.rows, one.columns], np.int32)
            self.rows["contours"].append((name, uid, index, one.z_mm, one.is_inclusion, *points))
        return kind

    def usable_ratings(self, mark, kind: str) -> dict:
        """Return a mark's ratings; None for one that is no number."""
        if mark.ratings and kind != "annotation":
            detail = str(list(mark.ratings.values()))
            self.remark("rating", mark.mark_id, "ratings_of_one_point", detail)
            return {}
        ratings = dict(mark.ratings)
        for name, value in mark.ratings.items():
            if isinstance(value, str):
                detail, ratings[name] = f"{name} = {value[:40]!r}", None
                self.remark("rating", mark.mark_id, "rating_is_no_number", detail)
        if is_out_of_range(ratings):
            values = ", ".join(f"{name} = {value}" for name, value in ratings.items())
            self.remark("rating", mark.mark_id, "rating_out_of_range", values, is_used=True)
        return ratings

    def is_usable(self, outline, mark, kind: str) -> bool:
        """Return whether an outline can be used; note what is unusual."""
        if not isinstance(outline, Contour):
            reason, z_mm = outline
            self.remark("outline", mark.mark_id, reason, f"z {z_mm} mm")
            return False
        reason, is_used = "", True
        if not self.is_on_slice(outline.z_mm):
            reason, is_used = "z_on_no_slice", False
        elif kind == "annotation" and len(outline.rows) == 1:
            # ASSUME: a single point among a nodule's outlines encloses nothing and is left out, as
            # in pylidc (pylidc 0.2.3: none of its 41,406 contours has only one point)
            reason, is_used = "outline_of_one_point", False
        elif kind == "annotation" and len(outline.rows) == 2:
            reason = "outline_of_two_points"
        elif kind == "annotation" and crosses_itself(outline.rows, outline.columns):
            reason = "outline_crosses_itself"
        if reason:
            self.remark("outline", mark.mark_id, reason, f"z {outline.z_mm} mm", is_used=is_used)
        return is_used


def crosses_itself(rows, columns) -> bool:
    """Return whether two edges of a closed outline intersect, other than at their end points."""
    points = np.array([rows, columns], np.int64).T
    steps = np.roll(points, -1, axis=0) - points
    # On which side of each edge each point lies: (edges, points), zero on its line.
    across = points - points[:, None]
    side = np.sign(steps[:, :1] * across[..., 1] - steps[:, 1:] * across[..., 0])
    apart = side * np.roll(side, -1, axis=1) < 0
    return bool((apart & apart.T).any())
