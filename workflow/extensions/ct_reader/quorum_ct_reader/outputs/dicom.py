"""Write a scan's findings as DICOM SEG and SR."""

from collections.abc import Sequence
from pathlib import Path

from quorum.core.data_kinds import label_of
from quorum.images.dicom_masks.exported_masks import (
    MAX_LABEL_LENGTH,
    MaskSize,
    NoduleMasks,
    Subject,
)
from quorum.images.dicom_masks.seg import write_dicom
from quorum.images.dicom_masks.sources import scan_headers
from quorum.images.scans import Scan
from quorum.images.series_masks import join_boxes, to_series
from quorum_ct_reader.caveats import KNOWN_MISSES
from quorum_ct_reader.findings import Finding


def write_findings(findings: Sequence[Finding], scan: Scan, folder: Path) -> list[str]:
    """Write `finding-<rank>.seg.dcm` for each finding, and `finding.sr.dcm` with their sizes.

    Each SEG has two segments: the mask as readers would draw it, and the tight one.

    Args:
        findings: At least one, and all with a segmentation.
        scan: The DICOM series that they were found in.
        folder: An existing folder.

    Returns:
        As for `write_dicom`.

    Raises:
        InputError: As for `scan_headers`.
    """
    headers = scan_headers(scan)
    origin = findings[0].origin
    run_label = f"{origin.experiment} fold {origin.fold} seed {origin.seed}"
    prefix = label_of(scan.data_kind).prefix
    # A finding from a user's click or box has no probability.
    is_automatic = all(finding.probability is not None for finding in findings)
    labels = [f"{prefix}{run_label}", f"{prefix}tight, {run_label}"]
    subjects = [Subject(label[:MAX_LABEL_LENGTH], run_label, is_automatic) for label in labels]

    nodules = [_masks_of_finding(finding, scan) for finding in findings]
    return write_dicom(headers, subjects, nodules, folder, comment=KNOWN_MISSES)


def _masks_of_finding(finding: Finding, scan: Scan) -> NoduleMasks:
    """Return a finding's mask and its tight mask on the scan's grid, with their sizes."""
    segmentation = finding.segmentation
    if segmentation is None:
        raise ValueError(
            f"finding {finding.rank} can't be written as DICOM SEG, because it has no "
            "segmentation; pass only segmented findings to write_findings"
        )
    resampled = [
        to_series(mask, segmentation.geometry, scan.geometry)
        for mask in (segmentation.mask, segmentation.tight)
    ]
    masks, start = join_boxes(resampled)
    measurements = segmentation.measurements
    sizes = [
        MaskSize(measurements.volume_mm3, measurements.long_axis_mm),
        MaskSize(measurements.tight_volume_mm3, measurements.tight_long_axis_mm),
    ]
    return NoduleMasks(f"finding-{finding.rank}", scan, masks, start, sizes, finding.kind)
