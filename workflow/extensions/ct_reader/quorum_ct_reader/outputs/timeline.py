"""The table `nodule_timeline`: each nodule in each scan of a patient."""

import dataclasses
from collections.abc import Sequence

from quorum.core.table_schemas import column_names
from quorum.core.tables import Row
from quorum_ct_reader.follow_up.earlier_scans import FollowUp
from quorum_ct_reader.follow_up.timeline import Observation
from quorum_ct_reader.guidelines.applying import lung_rads_in_scan
from quorum_ct_reader.measurements.lesions import Lesion


def timeline_rows(findings: Sequence[Lesion], follow_up: FollowUp) -> list[Row]:
    """Return a row for each followed finding in each scan, the oldest scan first."""
    followed = [finding for finding in findings if finding.rank in follow_up.nodules]
    return [
        _row(number, finding, follow_up.nodules[finding.rank], scan_index)
        for number, finding in enumerate(followed, start=1)
        for scan_index in range(len(follow_up.records))
    ]


def _row(number: int, finding: Lesion, observations: Sequence[Observation], scan_index: int) -> Row:
    observation = observations[scan_index]
    columns = column_names("nodule_timeline")
    examination = observation.examination
    values: Row = {
        "nodule": number,
        "series_uid": examination.series_uid,
        "date": examination.study_date.isoformat() if examination.study_date else None,
        "rank": finding.rank if observation is observations[-1] else None,
        "side": finding.side,
        "texture": finding.texture,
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
    if category := lung_rads_in_scan(finding, observations[: scan_index + 1]):
        values["lung_rads"] = category.answer
        values["lung_rads_rule"] = category.rule
    return {name: values.get(name) for name in columns}
