"""Write a reading's folder: tables, the report, NIfTI, and DICOM SEG and SR."""

import contextlib
import dataclasses
from collections.abc import Iterator
from pathlib import Path

from quorum.core.advice import install_package
from quorum.core.data_kinds import label_of
from quorum.core.errors import DiskError, InputError
from quorum.core.files import raise_for_disk_error, remove
from quorum.core.logs import LOG
from quorum.core.output_folders import fill_folder
from quorum.core.provenance import record_inputs
from quorum.core.tables import write_table
from quorum.images.image_files import write_volume
from quorum_ct_reader.measurements.collecting import origin_of
from quorum_ct_reader.outputs.main_findings import main_columns
from quorum_ct_reader.outputs.mask import write_mask
from quorum_ct_reader.outputs.page import write_report
from quorum_ct_reader.outputs.timeline import timeline_rows
from quorum_ct_reader.reading import ScanReading


def write_outputs(result: ScanReading, out_folder: Path) -> None:
    """Fill a reading's folder. Only the tables of findings are required to succeed.

    Raises:
        InputError: If the folder can't be filled, or the disk is full.
    """
    for network in result.models.networks:
        record_inputs(**{f"{network.metadata.role}_model": network.path})
    with fill_folder(out_folder) as folder:
        details = result.table()
        write_table(main_columns(details), folder / "findings.csv", "main_findings")
        write_table(details, folder / "details.csv", "scan_findings")
        with _skipped_on_failure(folder, "mask.nii.gz"):
            write_mask(folder / "mask.nii.gz", result.findings, result.scan)
        with _skipped_on_failure(folder, "regions"):
            _write_regions(result, folder / "regions")
        if result.follow_up:
            with _skipped_on_failure(folder, "timeline.csv"):
                rows = timeline_rows(result.findings, result.follow_up)
                write_table(rows, folder / "timeline.csv", "nodule_timeline")
        with _skipped_on_failure(folder, "report.html"):
            write_report(folder / "report.html", result)
        with _skipped_on_failure(folder, "*.dcm"):
            _write_dicom(result, folder)


@contextlib.contextmanager
def _skipped_on_failure(folder: Path, pattern: str) -> Iterator[None]:
    """Let an optional output fail without stopping the command.

    If the `with` block raises an error, the files in `folder` that match the glob pattern are
    removed, and the error is only logged.

    Raises:
        InputError: If the disk is full, or the folder isn't writable.
    """
    try:
        yield
    except Exception as error:
        raise_for_disk_error(error, folder / pattern)
        for path in folder.glob(pattern):
            remove(path)
        LOG.warning(
            "the output file %s can't be made, but the other outputs are still written; the cause "
            "is %r",
            pattern,
            error,
        )


def _write_regions(result: ScanReading, folder: Path) -> None:
    """Write regions.csv, and each region's image, probability and two masks as NIfTI."""
    origin = origin_of(result.scan, result.models.segmentation.metadata)
    rows = [
        {
            **dataclasses.asdict(origin),
            "region": prediction.region.name,
            "point_lps_mm": list(click_lps_mm) if click_lps_mm else None,
            "num_parts": num_nodules,
        }
        for prediction, click_lps_mm, num_nodules in result.regions
    ]
    write_table(rows, folder / "regions.csv", "predicted_regions")
    for segmented in result.regions:
        prediction = segmented.prediction
        region = prediction.region
        note = label_of(result.scan.data_kind).prefix + region.name
        volumes = {
            "image": prediction.image,
            "probability": prediction.probability,
            "mask": prediction.mask,
            "tight": prediction.tight,
        }
        for name, volume in volumes.items():
            write_volume(folder / f"{region.name}.{name}.nii.gz", volume, region.geometry, note)


def _write_dicom(result: ScanReading, folder: Path) -> None:
    """Write the segmented findings of a DICOM scan as SEG and SR; log what can't be made."""
    segmented = [finding for finding in result.findings if finding.segmentation]
    if not segmented or not result.scan.is_dicom:
        return
    try:
        # pip doesn't install highdicom with Quorum: see docs/install.md.
        from quorum_ct_reader.outputs.dicom import write_findings

        failures = write_findings(segmented, result.scan, folder)
    except ModuleNotFoundError as error:
        failures = [
            (
                "no DICOM SEG and SR files were written, because a Python package is missing; to "
                f"get them, run: {install_package(error.name)}"
            )
        ]
    except DiskError:
        raise
    except InputError as error:
        failures = [f"no DICOM SEG and SR files were written: {error}"]
    for failure in failures:
        LOG.warning(failure)
