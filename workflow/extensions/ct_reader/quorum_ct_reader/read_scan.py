"""The command `quorum read`."""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import tyro

from quorum.chest.series.files import without_format
from quorum.chest.series.patient_files import has_several_patients
from quorum.core.errors import InputError
from quorum.core.files import make_new_folder
from quorum.core.output_folders import check_output_folder
from quorum.core.provenance import step
from quorum.images.limits import is_uid
from quorum.images.points import Point
from quorum_ct_reader import reading
from quorum_ct_reader.guidelines.risk import RiskFactors
from quorum_ct_reader.many_patients import read_patients
from quorum_ct_reader.masks.regions import Corners
from quorum_ct_reader.models.loading import load_models
from quorum_ct_reader.outputs.console import print_summary, progress_bar
from quorum_ct_reader.outputs.folder import write_outputs
from quorum_ct_reader.settings import ReadingConfig

_PUBLIC_SERIES = Path("results", "public_series")
_NO_RISK_FACTORS = RiskFactors()


@step
def read_scan(
    *,
    image: Path,
    series_uid: str = "",
    previous: Annotated[Sequence[Path], tyro.conf.UseAppendAction] = (),
    same_patient: bool = False,
    patient: RiskFactors = _NO_RISK_FACTORS,
    point_lps_mm: Annotated[Sequence[Point], tyro.conf.UseAppendAction] = (),
    box_lps_mm: Annotated[Sequence[Corners], tyro.conf.UseAppendAction] = (),
    whole_scan: bool = False,
    models: Path | None = None,
    index: Path | None = None,
    endpoint: str | None = None,
    out_folder: Path | None = None,
    config: ReadingConfig,
    threads: int = 0,
) -> None:
    """Read a chest CT: find, segment, measure and rate its nodules, and write a report.

    Not a medical device: the results are for research, and never for a patient's care.

    The series is checked and resampled like the training data. The detector finds candidates in the
    lungs, and a network segments the crop around each candidate or click. No candidate is lost:
    where no whole nodule can be segmented, it is listed with only its position.

    Without a CT of your own, name a series of the Imaging Data Commons by its SeriesInstanceUID. It
    is downloaded to results/public_series, which needs `pip install ".[public]"`.

    Several patients are read one after the other: each gets a folder, and findings.csv lists all.

    Source: quorum_ct_reader/guidelines/lung_rads.yaml and fleischner.yaml; DICOM PS3.3 C.7.6.2.

    Args:
        image: A folder with one CT series' DICOM files in any layout, a zip or tar archive of it,
            or a volume in HU (.mhd, .nii, .nii.gz, .nrrd).
        series_uid: Chooses one of several series in the folder.
        previous: An earlier scan of the same patient, in which each nodule is measured too. It can
            be repeated; without dates, name the oldest first.
        same_patient: Whether to compare earlier scans even if their IDs or their anatomy differ.
        patient: What the Brock model needs to know.
        point_lps_mm: A click on a nodule: x y z. It can be repeated. With clicks, boxes or the
            whole scan, no detector runs.
        box_lps_mm: A box to segment: x0 y0 z0 x1 y1 z1. It can be repeated.
        whole_scan: Whether to segment everywhere. A network that was trained on crops around
            nodules has seen little else, so it also includes vessels and walls.
        models: A folder of `quorum export onnx`, whose models replace the pretrained ones. Use
            models that weren't trained on this patient.
        index: Another release's `idc_index.parquet`, for public series.
        endpoint: URL of another S3 server than the public one.
        out_folder: Folder to write; by default a new one, results/read_scan/<name>. It gets
            report.html, findings.csv (table `main_findings`), and
            details.csv with all their columns (table `scan_findings`).
            In mask.nii.gz, on the scan's own grid, each finding's voxels have its rank.
            With earlier scans, it gets timeline.csv (table `nodule_timeline`).
            For a DICOM series, finding-<rank>.seg.dcm and finding.sr.dcm hold the masks and
            measurements for a PACS. The folder regions has regions.csv (table `predicted_regions`)
            and each region's image, probability, mask and tight mask as NIfTI.
        config: What is listed.
        threads: Number of threads for the networks; 0 for one per core.

    Raises:
        InputError: If a scan can't be used or shows no lungs, a model doesn't fit it, a point lies
            outside it, or the folder can't be filled.
    """
    if not series_uid and has_several_patients(image):
        if previous or point_lps_mm or box_lps_mm or patient != _NO_RISK_FACTORS:
            raise InputError(
                f"{image} contains scans of several patients",
                "scans of one patient, because you gave earlier scans, points, boxes or risk "
                "factors, which belong to one person",
                "pass the folder of that one patient, or choose one series with --series-uid and "
                "its SeriesInstanceUID",
            )
        reader = reading.ScanReader(load_models(models, threads), config)
        read_patients(image, reader, out_folder or _new_folder(image), whole_scan=whole_scan)
        return
    if out_folder is not None:
        check_output_folder(out_folder, source=image)

    def on_disk(scan: Path) -> Path:
        """Return a scan's path; if it is the UID of a public series, download that first."""
        if not _is_public_uid(scan):
            return scan
        # It needs the extra `public`.
        from quorum.data.download.public_series import fetch_public_series

        return fetch_public_series(scan.name, _PUBLIC_SERIES, index=index, endpoint=endpoint)

    path = on_disk(image)
    earlier_paths = [on_disk(scan) for scan in previous]
    with progress_bar() as on_stage:
        result = reading.read_scan(
            path,
            series_uid=series_uid,
            previous=earlier_paths,
            same_patient=same_patient,
            patient=patient,
            points_lps_mm=point_lps_mm,
            boxes_lps_mm=box_lps_mm,
            whole_scan=whole_scan,
            models=models,
            config=config,
            threads=threads,
            on_stage=on_stage,
        )
        on_stage("outputs")
        out_folder = out_folder or _new_folder(image)
        write_outputs(result, out_folder)
    print_summary(result, out_folder)


def _new_folder(image: Path) -> Path:
    return make_new_folder(Path("results", "read_scan", without_format(image.resolve().name)))


def _is_public_uid(path: Path) -> bool:
    """Return whether what a user named as a scan is no file or folder, but has a UID's form."""
    return "." in path.name and is_uid(str(path)) and not path.exists()
