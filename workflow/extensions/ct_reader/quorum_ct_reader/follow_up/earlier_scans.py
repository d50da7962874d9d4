"""Compare a scan's findings with the earlier scans that a user names."""

from collections.abc import Sequence
from dataclasses import dataclass, field

import numpy as np

from quorum.core.errors import InputError
from quorum.images.dicom.series_info import SeriesInfo, binary_sex
from quorum.images.scans import Scan
from quorum_ct_reader.follow_up.records import ScanRecord, record_scan
from quorum_ct_reader.follow_up.registration import LungRegistration
from quorum_ct_reader.follow_up.timeline import Observation, days_between, follow_nodule
from quorum_ct_reader.lungs.extent import lungs_of
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.measurements.lesions import Lesion


@dataclass(frozen=True)
class FollowUp:
    """A scan's segmented findings, followed back through earlier scans."""

    records: list[ScanRecord] = field(repr=False)
    """The oldest scan first, and the present one last."""
    registrations: dict[ScanRecord, LungRegistration] = field(repr=False)
    """From the present scan to each earlier one."""
    nodules: dict[int, tuple[Observation, ...]]
    """Each finding in each of the scans, by its rank in the present one."""
    limitations: list[str]
    """What limits the comparison, a sentence each."""


def compare_with_earlier(
    present: ScanRecord,
    lesions: Sequence[Lesion],
    earlier_scans: Sequence[Scan],
    segmenter: RegionSegmenter,
    *,
    is_same_patient: bool,
) -> FollowUp:
    """Measure a scan's findings in earlier scans. These aren't searched for other nodules.

    Args:
        present: The scan.
        lesions: Its findings. Only the segmented ones are followed.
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

    registrations = {}
    limitations = []
    for earlier in earlier_records:
        _require_earlier(earlier, present)
        registrations[earlier] = LungRegistration(present, earlier)
        differences = _header_differences(present.examination, earlier.examination)
        if registrations[earlier].shows_other_lungs:
            differences.append(
                "the vessels in their lungs don’t match (or the registration failed)"
            )
        if not differences:
            continue
        doubt = (
            f"{_name(earlier)} and the current scan may be of two people: "
            f"{', and '.join(differences)}"
        )
        if not is_same_patient:
            raise InputError(
                doubt,
                "scans of one patient that show the same part of the lungs",
                "check that --previous is an earlier scan of the patient in --image; if you are "
                "sure that it is the same person, add --same-patient True",
            )
        limitations.append(f"They were compared as you asked, but {doubt}.")
    limitations += remarks
    nodules = {
        lesion.rank: follow_nodule(lesion, present, registrations, segmenter)
        for lesion in lesions
        if lesion.segmentation
    }
    return FollowUp([*earlier_records, present], registrations, nodules, limitations)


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


def _name(earlier: ScanRecord) -> str:
    date = earlier.examination.study_date
    return f"the earlier scan of {date}" if date else "the earlier scan"


def _doubts_about(scan: Scan, earlier: ScanRecord, present: ScanRecord) -> list[str]:
    """Return what must be said about an earlier scan, a sentence each. `earlier` is its record."""
    remarks = list(scan.remarks)
    if scan.repairs:
        remarks.append(f"{scan.repairs}.")
    if np.array_equal(earlier.overview.image_hu, present.overview.image_hu):
        remarks.append("it has the same images as the current scan, so nothing can have changed.")
    elif days_between(earlier.examination.study_date, present.examination.study_date) == 0:
        remarks.append(
            "it has the same date as the current scan, so it can't show that a nodule is stable "
            "over time."
        )
    return [f"About {_name(earlier)}: {remark}" for remark in remarks]


def _require_earlier(earlier: ScanRecord, present: ScanRecord) -> None:
    days = days_between(earlier.examination.study_date, present.examination.study_date)
    if days is not None and days < 0:
        raise InputError(
            f"the scan given as --previous was made {-days} days after the one given as --image",
            "an earlier scan of the same patient",
            "exchange --image and --previous",
        )
