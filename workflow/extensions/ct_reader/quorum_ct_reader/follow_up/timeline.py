"""Follow the nodules of one patient over any number of scans."""

import dataclasses
import datetime
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from quorum.images.dicom.series_info import SeriesInfo
from quorum.images.points import Point
from quorum_ct_reader.follow_up.growth import Change, NoduleComparer, NotShown
from quorum_ct_reader.follow_up.records import ScanRecord
from quorum_ct_reader.follow_up.registration import LungRegistration
from quorum_ct_reader.follow_up.resolution import NoduleView
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.measurements.lesions import Lesion
from quorum_ct_reader.measurements.size import NoduleMeasurements


@dataclass(frozen=True, kw_only=True)
class Observation:
    """A nodule in one of the scans."""

    examination: SeriesInfo = field(repr=False)
    not_shown: NotShown | None = None
    """Why its location isn't known in this scan. Then nothing else is."""
    view: NoduleView | None = field(default=None, repr=False)
    measurements: NoduleMeasurements | None = None
    """At this scan's own resolution; None if it couldn't be segmented."""
    change: Change | None = None
    """Since the latest earlier scan that shows its location; None in the first scan."""
    change_since_first: Change | None = None
    """Since the first scan in which it was segmented, if that is an even earlier one."""


def follow_nodule(
    lesion: Lesion,
    present: ScanRecord,
    registrations: Mapping[ScanRecord, LungRegistration],
    segmenter: RegionSegmenter,
) -> tuple[Observation, ...]:
    """Return a segmented lesion in each earlier scan of `registrations`, and in the present one."""
    assert lesion.segmentation
    sizes = lesion.segmentation.measurements
    comparer = NoduleComparer(
        segmenter, sizes.long_axis_mm, lesion.texture, lesion.is_indeterminate
    )
    observations = [
        _observe(earlier, locate_nodule(sizes, earlier, registration), comparer)
        for earlier, registration in registrations.items()
    ]
    view = present.view_at(sizes.center_lps_mm, sizes.long_axis_mm)
    observations.append(Observation(examination=present.examination, view=view, measurements=sizes))
    return _with_changes(observations, comparer)


def locate_nodule(
    nodule: NoduleMeasurements, earlier: ScanRecord, registration: LungRegistration
) -> Point | NotShown:
    """Return where a nodule of the present scan is in an earlier one, or why that isn't known."""
    radius_mm = nodule.long_axis_mm / 2
    location = registration.locate(nodule.center_lps_mm, radius_mm)
    # If the location wasn't found, its estimate still tells whether the scan reaches that far.
    if not earlier.shows(location or registration.estimate(nodule.center_lps_mm), radius_mm):
        return "outside the scan"
    return location or "not registered"


def days_between(earlier: datetime.date | None, later: datetime.date | None) -> int | None:
    """Return the days from one date to another; None unless both are known."""
    return (later - earlier).days if earlier and later else None


def _observe(
    record: ScanRecord, location: Point | NotShown, comparer: NoduleComparer
) -> Observation:
    """Return what is segmented at a location in an earlier scan, if that scan shows it."""
    if isinstance(location, str):
        return Observation(examination=record.examination, not_shown=location)
    view = record.view_at(location, comparer.long_axis_mm)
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
