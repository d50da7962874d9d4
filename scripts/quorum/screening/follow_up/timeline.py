"""Follow the nodules of one patient over any number of scans."""

import dataclasses
import datetime
from collections.abc import Sequence
from dataclasses import dataclass, field

from quorum.images.dicom.series_info import SeriesInfo, binary_sex
from quorum.images.points import Point
from quorum.screening.follow_up.growth import Change, NoduleComparer, NotShown
from quorum.screening.follow_up.records import RecordedFinding, ScanRecord
from quorum.screening.follow_up.registration import Registration
from quorum.screening.follow_up.resolution import View
from quorum.screening.masks.segmenter import RegionSegmenter
from quorum.screening.measurements.size import Measurements


@dataclass(frozen=True, kw_only=True)
class Observation:
    """A nodule in one of the scans."""

    examination: SeriesInfo = field(repr=False)
    not_shown: NotShown | None = None
    """Why its location isn't known in this scan. Then nothing else is."""
    view: View | None = field(default=None, repr=False)
    finding: RecordedFinding | None = None
    """None in the earlier scans, which aren't searched."""
    measurements: Measurements | None = None
    """At this scan's own resolution; None if it couldn't be segmented."""
    change: Change | None = None
    """Since the latest earlier scan that shows its location; None in the first scan."""
    change_since_first: Change | None = None
    """Since the first scan in which it was segmented, if that is an even earlier one."""


@dataclass(frozen=True)
class FollowedNodule:
    """A nodule in all scans of a patient."""

    number: int
    """From 1, in the order of the findings' ranks."""
    latest_finding: RecordedFinding
    observations: tuple[Observation, ...]
    """One per scan, the oldest first."""

    @property
    def latest_change(self) -> Change | None:
        """Its change in the latest scan."""
        return self.observations[-1].change

    def with_rank(self, rank: int, number: int) -> "FollowedNodule":
        """Return a copy with a new `number`, whose finding in the latest scan has a new `rank`."""
        *earlier, latest = self.observations
        finding = dataclasses.replace(self.latest_finding, rank=rank)
        observations = (*earlier, dataclasses.replace(latest, finding=finding))
        return FollowedNodule(number, finding, observations)


class PatientScans:
    """The scans of one patient, which are registered to each other as needed.

    Args:
        records: The oldest first.
    """

    def __init__(self, records: Sequence[ScanRecord]) -> None:
        self.records = tuple(records)
        self._registrations: dict[tuple[ScanRecord, ScanRecord], Registration] = {}

    def registration(self, source: ScanRecord, target: ScanRecord) -> Registration:
        """Return the map from one scan's locations to another's. It is computed only once."""
        if (source, target) not in self._registrations:
            self._registrations[source, target] = Registration(source, target)
        return self._registrations[source, target]

    def differences(self, source: ScanRecord, target: ScanRecord) -> list[str]:
        """Return what suggests that two scans are of different people, a phrase each."""
        differences = _header_differences(source.examination, target.examination)
        if self.registration(source, target).shows_other_lungs:
            differences.append(
                "the vessels in their lungs don’t match (or the registration failed)"
            )
        return differences

    def locate(
        self, nodule: Measurements, source: ScanRecord, target: ScanRecord
    ) -> Point | NotShown:
        """Return where a nodule of one scan is in another, or why that isn't known."""
        registration = self.registration(source, target)
        radius_mm = nodule.long_axis_mm / 2
        location = registration.locate(nodule.center_lps_mm, radius_mm)
        # If the location wasn't found, its estimate still tells whether the scan reaches that far.
        if not target.shows(location or registration.estimate(nodule.center_lps_mm), radius_mm):
            return "outside the scan"
        return location or "not registered"


def follow_nodules(scans: PatientScans, segmenter: RegionSegmenter) -> list[FollowedNodule]:
    """Return the last scan's nodules, each measured in all scans that show its location."""
    *earlier_records, present = scans.records
    nodules = []
    for number, finding in enumerate(present.findings, start=1):
        comparer = NoduleComparer(
            segmenter,
            finding.measurements.long_axis_mm,
            finding.texture,
            is_indeterminate=finding.kind == "indeterminate opacity",
        )
        observations = [
            _observe(earlier, scans.locate(finding.measurements, present, earlier), comparer)
            for earlier in earlier_records
        ]
        observations.append(_listed(present, finding, comparer))
        nodules.append(FollowedNodule(number, finding, _with_changes(observations, comparer)))
    return nodules


def days_between(earlier: datetime.date | None, later: datetime.date | None) -> int | None:
    """Return the days from one date to another; None unless both are known."""
    return (later - earlier).days if earlier and later else None


def _header_differences(first: SeriesInfo, second: SeriesInfo) -> list[str]:
    """Return in what the patients differ, without the values, which may identify them."""
    pairs = {
        "patient IDs": (first.patient_id, second.patient_id),
        "birth dates": (first.birth_date, second.birth_date),
        "sexes": (binary_sex(first), binary_sex(second)),
    }
    return [
        f"their {label} differ"
        for label, (value, other) in pairs.items()
        if value and other and value != other
    ]


def _view(record: ScanRecord, location_lps_mm: Point, long_axis_mm: float) -> View:
    return View(location_lps_mm, record.cube_around(location_lps_mm, long_axis_mm), record.lungs)


def _listed(record: ScanRecord, finding: RecordedFinding, comparer: NoduleComparer) -> Observation:
    """Return the observation of a finding in the scan that lists it."""
    return Observation(
        examination=record.examination,
        view=_view(record, finding.measurements.center_lps_mm, comparer.long_axis_mm),
        finding=finding,
        measurements=finding.measurements,
    )


def _observe(
    record: ScanRecord, location: Point | NotShown, comparer: NoduleComparer
) -> Observation:
    """Return what is segmented at a location in an earlier scan, if that scan shows it."""
    if isinstance(location, str):
        return Observation(examination=record.examination, not_shown=location)
    view = _view(record, location, comparer.long_axis_mm)
    nodule = comparer.segment(view)
    measurements = nodule.measurements if nodule else None
    return Observation(examination=record.examination, view=view, measurements=measurements)


def _with_changes(
    observations: Sequence[Observation], comparer: NoduleComparer
) -> tuple[Observation, ...]:
    """Return a nodule's observations, each with its changes."""
    completed: list[Observation] = []
    for observation in observations:
        if observation.view:
            observation = dataclasses.replace(
                observation,
                change=_change_since_latest(completed, observation, comparer),
                change_since_first=_change_since_first(completed, observation, comparer),
            )
        completed.append(observation)
    return tuple(completed)


def _change_since_latest(
    earlier: Sequence[Observation], present: Observation, comparer: NoduleComparer
) -> Change | None:
    """Return the change since the latest scan that shows the location; None for the first scan.

    If no earlier scan shows it, the change says why the latest one doesn't.
    """
    if not earlier:
        return None
    shown = [observation for observation in earlier if observation.view]
    return _compare((shown or earlier)[-1], present, comparer)


def _change_since_first(
    earlier: Sequence[Observation], present: Observation, comparer: NoduleComparer
) -> Change | None:
    """Return the change since the first scan in which the nodule was segmented.

    It is None unless two earlier scans have it segmented, so it never repeats the latest change.
    """
    segmented = [observation for observation in earlier if observation.measurements]
    return _compare(segmented[0], present, comparer) if len(segmented) > 1 else None


def _compare(earlier: Observation, later: Observation, comparer: NoduleComparer) -> Change:
    """Return how a nodule changed between two observations.

    The change is "unclear" for an opacity, and if the nodule seems gone but was measured later.
    """
    days = days_between(earlier.examination.study_date, later.examination.study_date)
    if earlier.not_shown:
        return Change(earlier.not_shown, days)
    assert earlier.view is not None
    assert later.view is not None
    if comparer.is_indeterminate:
        return Change("unclear", days)
    change = comparer.compare(earlier.view, later.view, days)
    is_wrongly_gone = change.is_gone and later.measurements is not None
    return Change("unclear", days) if is_wrongly_gone else change
