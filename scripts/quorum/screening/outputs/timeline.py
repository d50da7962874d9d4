"""The table `nodule_timeline`: each nodule in each scan of a patient."""

import dataclasses
from collections.abc import Iterable

from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum.screening.follow_up.timeline import FollowedNodule
from quorum.screening.guidelines.applying import lung_rads_in_scan


def timeline_rows(nodules: Iterable[FollowedNodule]) -> list[Row]:
    """Return a row for each nodule in each scan, the oldest scan first."""
    return [_row(nodule, index) for nodule in nodules for index in range(len(nodule.observations))]


def _row(nodule: FollowedNodule, scan_index: int) -> Row:
    observation = nodule.observations[scan_index]
    columns = column_names("nodule_timeline")
    examination = observation.examination
    values: Row = {
        "nodule": nodule.number,
        "series_uid": examination.series_uid,
        "date": examination.study_date.isoformat() if examination.study_date else None,
        "rank": observation.finding.rank if observation.finding else None,
        "side": nodule.latest_finding.side,
        "texture": nodule.latest_finding.texture,
        "in_scan": observation.not_shown
        or ("segmented" if observation.measurements else "not segmented"),
    }
    if observation.measurements:
        values |= dataclasses.asdict(observation.measurements)
    if observation.view:
        values["center_lps_mm"] = list(observation.view.center_lps_mm)
    if observation.change:
        values |= dataclasses.asdict(observation.change)
    if since_first := observation.change_since_first:
        values["growth_since_first"] = since_first.growth
        values["doubling_time_since_first_days"] = since_first.doubling_time_days
    if category := lung_rads_in_scan(nodule, scan_index):
        values["lung_rads"] = category.answer
        values["lung_rads_rule"] = category.rule
    return {name: values.get(name) for name in columns}
