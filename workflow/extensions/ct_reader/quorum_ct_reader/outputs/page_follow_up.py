"""What a report holds of earlier scans: pictures of each nodule, and landmarks for the viewer."""

import itertools
from collections.abc import Sequence

from quorum.images.points import Point, rounded_point
from quorum_ct_reader.findings import Finding
from quorum_ct_reader.follow_up.earlier_scans import FollowUp
from quorum_ct_reader.follow_up.records import ScanRecord
from quorum_ct_reader.outputs.key_images import close_up_image, close_up_side_mm

_LANDMARK_SPACING_MM = 30.0


def close_ups(findings: Sequence[Finding], follow_up: FollowUp) -> dict[int, list[bytes]]:
    """Return each followed finding's JPEGs by its rank: one per scan showing it, oldest first."""
    side_by_rank_mm = {finding.rank: close_up_side_mm(finding) for finding in findings}
    pictures: dict[int, list[bytes]] = {rank: [] for rank in follow_up.nodules}
    for rank, observations in follow_up.nodules.items():
        for record, observation in zip(follow_up.records, observations, strict=True):
            if observation.view:
                scan = record.whole.as_scan()
                center = observation.view.center_lps_mm
                caption = _undated_caption(record, follow_up)
                picture = close_up_image(scan, center, side_by_rank_mm[rank], caption)
                pictures[rank].append(picture)
    return pictures


def landmarks(follow_up: FollowUp) -> list[tuple[Point, Point]]:
    """Return locations [mm, LPS] in the present scan, each with the same in the one before."""
    pairs = _grid_landmarks(follow_up)
    for *_, earlier, present in follow_up.nodules.values():
        if earlier.view and present.view:
            pairs.append((present.view.center_lps_mm, earlier.view.center_lps_mm))
    return pairs


def caption_of(earlier: ScanRecord) -> str:
    """Return what the viewer labels an earlier scan with."""
    date = earlier.examination.study_date
    return f"earlier, {date}" if date else "earlier"


def _undated_caption(record: ScanRecord, follow_up: FollowUp) -> str:
    """Return the label of a scan's pictures. They are shared, and a date may identify a patient."""
    present = follow_up.records[-1]
    if record is present:
        return "now"
    then, now = record.examination.study_date, present.examination.study_date
    return f"{(now - then).days} days earlier" if then and now else "earlier"


def _grid_landmarks(follow_up: FollowUp) -> list[tuple[Point, Point]]:
    """Return a grid of points over the present lungs, and their locations in the previous scan."""
    *_, earlier, present = follow_up.records
    registration = follow_up.registrations[earlier]
    grid = present.overview.geometry
    step_vox = round(_LANDMARK_SPACING_MM / grid.spacing_mm[0])
    voxels = itertools.product(*(range(0, length, step_vox) for length in grid.shape))
    points = [rounded_point(grid.index_to_lps(voxel)) for voxel in voxels]
    return [(point, registration.estimate(point)) for point in points]
