"""Compare a scan's findings with the earlier scans that a user names."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from quorum.core.errors import InputError
from quorum.images.scans import Scan
from quorum.screening.follow_up.records import ScanRecord, record_scan
from quorum.screening.follow_up.timeline import (
    FollowedNodule,
    PatientScans,
    days_between,
    follow_nodules,
)
from quorum.screening.lungs.extent import lungs_of
from quorum.screening.masks.segmenter import RegionSegmenter


@dataclass(frozen=True)
class FollowUp:
    """A scan's segmented findings, followed back through earlier scans."""

    scans: PatientScans = field(repr=False)
    """The last is the present one."""
    nodules: dict[int, FollowedNodule]
    """By the rank of their finding in the present scan."""
    limitations: list[str]
    """What limits the comparison, a sentence each."""

    def with_ranks(self, new_by_old_rank: Mapping[int, int]) -> "FollowUp":
        """Return a copy for re-ranked findings.

        Each nodule gets its finding's new rank, and all are numbered anew from 1, in that order.
        """
        reranked = {new_by_old_rank[rank]: nodule for rank, nodule in self.nodules.items()}
        nodules = {
            rank: reranked[rank].with_rank(rank, number)
            for number, rank in enumerate(sorted(reranked), start=1)
        }
        return replace(self, nodules=nodules)


def compare_with_earlier(
    present: ScanRecord,
    earlier_scans: Sequence[Scan],
    segmenter: RegionSegmenter,
    *,
    is_same_patient: bool,
) -> FollowUp:
    """Measure a scan's findings in earlier scans. These aren't searched for other nodules.

    Args:
        present: The scan, with its findings.
        earlier_scans: If all have a date, in any order. Otherwise the oldest must come first.
        segmenter: The model that segmented the findings.
        is_same_patient: Whether the user vouches that all are of one person.

    Raises:
        InputError: If an earlier scan is dated later, or seems to be of someone else.
    """
    earlier_records = [
        record_scan(scan, lungs_of(scan, is_required=False)) for scan in earlier_scans
    ]
    remarks = [
        sentence
        for scan, record in zip(earlier_scans, earlier_records, strict=True)
        for sentence in _doubts_about(scan, record, present)
    ]
    if all(record.examination.study_date for record in earlier_records):
        earlier_records.sort(key=lambda record: str(record.examination.study_date))
    scans = PatientScans([*earlier_records, present])

    limitations = []
    for earlier in earlier_records:
        _require_earlier(earlier, present)
        differences = ", and ".join(scans.differences(present, earlier))
        if not differences:
            continue
        doubt = f"{_name(earlier)} and this one may be of two people: {differences}"
        if not is_same_patient:
            raise InputError(
                doubt,
                "scans of one patient that show the same part of the lungs",
                "correct --previous; if it is the same person, add --same-patient True",
            )
        limitations.append(f"They were compared as you asked, but {doubt}.")
    limitations += remarks
    nodules = follow_nodules(scans, segmenter)
    return FollowUp(scans, {nodule.latest_finding.rank: nodule for nodule in nodules}, limitations)


def _name(earlier: ScanRecord) -> str:
    date = earlier.examination.study_date
    return f"the earlier scan of {date}" if date else "the earlier scan"


def _doubts_about(scan: Scan, earlier: ScanRecord, present: ScanRecord) -> list[str]:
    """Return what must be said about an earlier scan, a sentence each. `earlier` is its record."""
    remarks = list(scan.remarks)
    if scan.repairs:
        remarks.append(f"{scan.repairs}.")
    if np.array_equal(earlier.overview.image_hu, present.overview.image_hu):
        remarks.append("it has the same images as this one, so nothing can have changed.")
    elif days_between(earlier.examination.study_date, present.examination.study_date) == 0:
        remarks.append(
            "it has the same date as this one, so it can't show that a nodule is stable over time."
        )
    return [f"About {_name(earlier)}: {remark}" for remark in remarks]


def _require_earlier(earlier: ScanRecord, present: ScanRecord) -> None:
    days = days_between(earlier.examination.study_date, present.examination.study_date)
    if days is not None and days < 0:
        raise InputError(
            f"the earlier scan was made {-days} days after this one",
            "an earlier scan of the same patient",
            "exchange --image and --previous",
        )
