"""Join a cohort's tables to patients with their nodules, and sort them by urgency."""

import dataclasses
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TypeVar

import pandas as pd

from quorum.screening.series.visits import possibly_latest

INDETERMINATE = "Indeterminate opacity"
NOT_MEASURED = "Not measured"
NOT_READ = "Not read"
LUNGS_IN_DOUBT = "Lungs in doubt"
NO_FINDINGS = "No findings"

# ASSUME: what nobody has measured or read may be a cancer, so it comes before category 3 (choice).
# An indeterminate opacity may be a large one, so it comes before 4A.
URGENCIES = (
    "Lung-RADS 4X",
    "Lung-RADS 4B",
    INDETERMINATE,
    "Lung-RADS 4A",
    NOT_MEASURED,
    NOT_READ,
    LUNGS_IN_DOUBT,
    "Lung-RADS 3",
    "Lung-RADS 2",
    "Lung-RADS 1",
    NO_FINDINGS,
)
"""The most urgent first."""


@dataclass(frozen=True)
class SeriesRow:
    """The columns of the table `cohort_scans` that the worklist needs."""

    patient_id: str | None
    series_uid: str
    date: str | None
    status: str
    are_lungs_in_doubt: bool | None
    limitations: str | None
    timeline: str | None


@dataclass(frozen=True)
class FindingRow:
    """The columns of the table `cohort_details` that the worklist needs."""

    patient_id: str
    series_uid: str
    date: str | None
    rank: int
    kind: str
    side: str
    texture: str | None
    probability: float | None
    diameter_mm: float | None
    lung_rads: str | None
    brock_risk_low: float | None
    brock_risk_high: float | None


@dataclass(frozen=True)
class TimelineRow:
    """The columns of the table `cohort_timelines` that the worklist needs."""

    patient_id: str
    nodule: int
    series_uid: str
    date: str
    rank: int | None
    in_scan: str
    diameter_mm: float | None
    tight_volume_mm3: float | None
    in_earlier: str | None
    compared_volume_mm3: float | None
    growth: float | None
    is_beyond_error: bool | None
    doubling_time_days: float | None
    lung_rads: str | None

    @property
    def is_gone(self) -> bool:
        """Whether this scan shows that the nodule has disappeared."""
        return self.compared_volume_mm3 == 0

    @property
    def is_conclusive(self) -> bool:
        """Whether this row can be trusted to describe the nodule.

        That is so if this scan lists the nodule, shows that it is gone, or was compared with an
        earlier mask of it. Otherwise, what was segmented at its location may be a fragment, or a
        vessel.
        """
        is_compared = self.in_earlier == "segmented" and self.lung_rads is not None
        return self.rank is not None or is_compared or self.is_gone


@dataclass(frozen=True)
class Nodule:
    """A finding of a patient, over all dates.

    Attributes:
        finding: As in the latest scan that lists it.
        timeline: One row per scan, the oldest first; empty if it wasn't followed.
    """

    finding: FindingRow
    timeline: tuple[TimelineRow, ...] = ()

    @property
    def last_seen(self) -> TimelineRow | None:
        """The latest row that is conclusive; None if there is none."""
        # Not always the last row: a later scan may not cover the nodule's location.
        seen = [row for row in self.timeline if row.is_conclusive]
        return seen[-1] if seen else None

    @property
    def urgency(self) -> str:
        """One of `URGENCIES`. Scans after the last conclusive one can only raise it."""
        if self.finding.kind == "indeterminate opacity":
            return INDETERMINATE
        last_seen = self.last_seen
        if last_seen is None:
            return _urgency_of(self.finding.lung_rads)
        urgency = NO_FINDINGS if last_seen.is_gone else _urgency_of(last_seen.lung_rads)
        later_rows = self.timeline[self.timeline.index(last_seen) + 1 :]
        later_urgencies = [_urgency_of(row.lung_rads) for row in later_rows if row.lung_rads]
        return _most_urgent([urgency, *later_urgencies])

    @property
    def sort_key(self) -> tuple[int, bool, float]:
        """Lowest for the most urgent: by category, then growing or new ones, then by diameter."""
        last_seen = self.last_seen
        # A nodule is new if it was absent from the earlier scan, growing if it has a doubling time.
        is_changing = last_seen is not None and (
            last_seen.in_earlier == "absent" or last_seen.doubling_time_days is not None
        )
        diameter_mm = (last_seen or self.finding).diameter_mm or 0
        return URGENCIES.index(self.urgency), not is_changing, -diameter_mm


@dataclass(frozen=True)
class Patient:
    """A patient's series, the oldest first, and nodules, the most urgent first."""

    patient_id: str
    series: tuple[SeriesRow, ...]
    nodules: tuple[Nodule, ...]

    @property
    def read_series(self) -> list[SeriesRow]:
        """The series that were read, the oldest first."""
        return [series for series in self.series if series.status == "read"]

    @property
    def latest_series(self) -> list[SeriesRow]:
        """The latest series that was read; if the order is unknown several, the worst first."""
        worst_first = [nodule.finding.series_uid for nodule in self.nodules]
        worst_first += [series.series_uid for series in self.series]
        latest = possibly_latest(self.read_series, lambda series: series.date)
        return sorted(latest, key=lambda series: worst_first.index(series.series_uid))

    def series_until(self, last: SeriesRow) -> list[SeriesRow]:
        """Return a series after those that are known to be earlier, one per date."""
        earlier_by_date: dict[str, SeriesRow] = {}
        for series in self.read_series:
            if not (series.date and last.date and series.date < last.date):
                continue
            if series.date not in earlier_by_date or series.timeline == "included":
                earlier_by_date[series.date] = series
        return [*earlier_by_date.values(), last]

    @property
    def is_order_unknown(self) -> bool:
        """Whether the dates leave the order of some series that were read open."""
        dates = [series.date for series in self.read_series]
        return len(dates) > 1 and (None in dates or len(set(dates)) < len(dates))

    @property
    def failed_series(self) -> list[SeriesRow]:
        """The series that should have been read, but couldn't be."""
        return [series for series in self.series if series.status == "failed"]

    @property
    def are_lungs_in_doubt(self) -> bool:
        """Whether the latest scan that was read has implausible lungs, which can hide a tumour."""
        return any(series.are_lungs_in_doubt for series in self.latest_series)

    @property
    def urgency(self) -> str:
        """The most urgent of the nodules' `URGENCIES`, an unread scan, and lungs in doubt."""
        urgencies = [NO_FINDINGS, *(nodule.urgency for nodule in self.nodules)]
        if self.failed_series or not self.read_series:
            urgencies.append(NOT_READ)
        if self.are_lungs_in_doubt:
            urgencies.append(LUNGS_IN_DOUBT)
        return _most_urgent(urgencies)

    @property
    def sort_key(self) -> tuple[int, list[tuple[int, bool, float]]]:
        """Lowest for the most urgent: by `urgency`, then by the most urgent nodule."""
        # The first nodule is the most urgent. The list is empty for a patient without any.
        return URGENCIES.index(self.urgency), [nodule.sort_key for nodule in self.nodules[:1]]


_Row = TypeVar("_Row", SeriesRow, FindingRow, TimelineRow)


def join_patients(
    scans: pd.DataFrame, findings: pd.DataFrame, timelines: pd.DataFrame
) -> list[Patient]:
    """Return the patients in `cohort_scans`, `cohort_details` and `cohort_timelines`."""
    findings_by_patient = _rows_by_patient(findings, FindingRow)
    timelines_by_patient = _rows_by_patient(timelines, TimelineRow)
    patients = []
    for patient_id, series in _rows_by_patient(scans, SeriesRow).items():
        nodules = _join_nodules(findings_by_patient[patient_id], timelines_by_patient[patient_id])
        nodules.sort(key=lambda nodule: nodule.sort_key)
        series.sort(key=lambda row: row.date or "")
        patients.append(Patient(patient_id, tuple(series), tuple(nodules)))
    return patients


def _rows_by_patient(table: pd.DataFrame, row_type: type[_Row]) -> defaultdict[str, list[_Row]]:
    """Return a table's rows by their patient's ID, with None for missing values."""
    columns = table[[field.name for field in dataclasses.fields(row_type)]]
    rows_by_patient = defaultdict(list)
    for values in columns.astype(object).where(columns.notna(), None).itertuples(index=False):
        row = row_type(*values)
        if row.patient_id:
            rows_by_patient[row.patient_id].append(row)
    return rows_by_patient


def _join_nodules(findings: Sequence[FindingRow], timelines: Sequence[TimelineRow]) -> list[Nodule]:
    """Return a nodule for each timeline of a patient, and for each finding that is in none."""
    timeline_by_number = defaultdict(list)
    for row in timelines:
        timeline_by_number[row.nodule].append(row)

    unfollowed = {(finding.series_uid, finding.rank): finding for finding in findings}
    nodules = []
    for timeline in timeline_by_number.values():
        # A row has a rank only if its scan lists the nodule. Those findings are taken out of
        # `unfollowed`, which leaves the findings that are in no timeline.
        listed = [unfollowed.pop((row.series_uid, row.rank)) for row in timeline if row.rank]
        nodules.append(Nodule(listed[-1], tuple(timeline)))
    return nodules + [Nodule(finding) for finding in unfollowed.values()]


def _urgency_of(lung_rads: str | None) -> str:
    """Return a category's urgency; of several possible ones, as in `2 or 4A`, the highest."""
    names = [f"Lung-RADS {category}" for category in (lung_rads or "").split(" or ")]
    return _most_urgent([name for name in names if name in URGENCIES] or [NOT_MEASURED])


def _most_urgent(urgencies: Iterable[str]) -> str:
    return min(urgencies, key=URGENCIES.index)
