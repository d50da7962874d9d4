"""Read a chest CT: find, segment, measure and rate its nodules.

Not a medical device: the results are for research, and never for a patient's care.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal, TypeAlias

import pandas as pd

from quorum.chest.peaks import MAX_CANDIDATES
from quorum.chest.series.opening import open_series
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.tables import make_table
from quorum.images.points import Point
from quorum.images.scans import Scan
from quorum_ct_reader.candidates.masses import find_masses
from quorum_ct_reader.candidates.nodules import find_nodules
from quorum_ct_reader.caveats import KNOWN_MISSES, TOO_MANY_CANDIDATES
from quorum_ct_reader.findings import Finding, assess
from quorum_ct_reader.follow_up.earlier_scans import FollowUp, compare_with_earlier
from quorum_ct_reader.follow_up.records import record_scan
from quorum_ct_reader.guidelines.risk import RiskFactors
from quorum_ct_reader.lungs.extent import Lungs, limitations_of, lungs_of
from quorum_ct_reader.masks.regions import Corners, candidate_regions, requested_regions
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.measurements.collecting import (
    ScanLesionCollector,
    SegmentedRegion,
    origin_of,
    shorten,
)
from quorum_ct_reader.measurements.lesions import Lesion
from quorum_ct_reader.measurements.ratings import rate_nodule
from quorum_ct_reader.models.loading import ScreeningModels, load_models
from quorum_ct_reader.models.metadata import RatingMetadata
from quorum_ct_reader.models.network import Network
from quorum_ct_reader.settings import ReadingConfig

Stage: TypeAlias = Literal[
    "series", "lungs", "candidates", "masks", "measurements", "follow-up", "guidelines", "outputs"
]
"""The stages of a reading, in their order. Each has a folder in this package."""


@dataclass(frozen=True)
class ScanReading:
    """What was found in a scan, and what must be said with it."""

    findings: list[Finding]
    """In the order of their ranks. Even if there are none, cancer is not excluded."""
    limitations: list[str]
    """What limits the reading of this scan, a sentence each."""
    known_misses: str
    """What can be missed in any scan. Show it wherever the findings are shown."""
    num_omitted: int
    """The number of findings beyond `ReadingConfig.max_findings`."""
    min_probability: float | None
    """Candidates below this aren't listed; None if no detector searched the lungs."""
    scan: Scan = field(repr=False)
    """The scan, with its voxels and geometry."""
    lungs: Lungs = field(repr=False)
    regions: list[SegmentedRegion] = field(repr=False)
    """All that the network predicted, also where there is no finding."""
    models: ScreeningModels = field(repr=False)
    """The models that were used."""
    follow_up: FollowUp | None = field(default=None, repr=False)
    """The findings in earlier scans, if any were given."""

    def table(self) -> pd.DataFrame:
        """Return the findings as the table `scan_findings`."""
        limitations = " ".join(self.limitations) or None
        rows = [finding.row | {"limitations": limitations} for finding in self.findings]
        return make_table(rows, "scan_findings")


def read_scan(
    path: str | Path,
    *,
    series_uid: str = "",
    previous: str | Path | Sequence[str | Path] = (),
    same_patient: bool = False,
    patient: RiskFactors | None = None,
    points_lps_mm: Sequence[Point] = (),
    boxes_lps_mm: Sequence[Corners] = (),
    whole_scan: bool = False,
    models: str | Path | None = None,
    config: ReadingConfig | None = None,
    threads: int = 0,
    on_stage: Callable[[Stage], None] = LOG.debug,
) -> ScanReading:
    """Find, segment, measure and rate the nodules in a chest CT. No file is written.

    The series is checked and resampled like the training data. The detector finds candidates in
    the lungs, and a network segments the crop around each. No candidate is lost: one inside an
    earlier finding is added to that finding's `candidates`, and where no whole nodule of at least
    3 mm can be segmented, the finding has only its location. A second network finds masses. If the
    first can't segment one whole, it is an indeterminate opacity, with the second's coarser mask.

    Examples:
        >>> reading = quorum.read_scan("my_scan")  # LIDC-IDRI-0001
        >>> finding = reading.findings[0]
        >>> finding.side, finding.probability > 0.5
        ('left', True)
        >>> caveats = [*reading.limitations, reading.known_misses]  # show these with any result

    Args:
        path: A folder with one CT series' DICOM files in any layout, a zip or tar archive of it, or
            a volume in HU (.mhd, .nii, .nii.gz, .nrrd).
        series_uid: Chooses one of several series in the folder.
        previous: One or more earlier scans of the patient, in which each nodule is measured too.
            If they have no dates, name the oldest first.
        same_patient: Whether to compare them even if their IDs or their anatomy differ.
        patient: What the Brock model needs to know, beyond the age and sex in the header.
        points_lps_mm: Clicks on nodules. With clicks, boxes or `whole_scan`, no detector runs.
        boxes_lps_mm: Boxes to segment.
        whole_scan: Whether to segment everywhere. A network that was trained on crops around
            nodules has seen little else, so it also includes vessels and walls.
        models: A folder of `quorum export onnx`, whose models replace the pretrained ones. They
            should not have been trained on this patient.
        config: Further settings.
        threads: Number of threads for the networks; 0 for one per core.
        on_stage: Called with the name of each stage as it begins, to show the progress.

    Raises:
        InputError: If a scan can't be used or shows no lungs, a model doesn't fit it, a point lies
            outside it, or there is neither a detector nor a region.
    """
    reader = ScanReader(load_models(models, threads), config or ReadingConfig())
    on_stage("series")
    scan = open_series(path, series_uid)
    earlier_paths = [previous] if isinstance(previous, str | Path) else previous
    return reader.read(
        scan,
        earlier=[_open_earlier(earlier_path, scan) for earlier_path in earlier_paths],
        same_patient=same_patient,
        patient=patient,
        points_lps_mm=points_lps_mm,
        boxes_lps_mm=boxes_lps_mm,
        whole_scan=whole_scan,
        on_stage=on_stage,
    )


@dataclass(frozen=True)
class ScanReader:
    """Models that are loaded once, to read any number of scans."""

    models: ScreeningModels
    config: ReadingConfig

    def read(
        self,
        scan: Scan,
        *,
        earlier: Sequence[Scan] = (),
        same_patient: bool = False,
        patient: RiskFactors | None = None,
        points_lps_mm: Sequence[Point] = (),
        boxes_lps_mm: Sequence[Corners] = (),
        whole_scan: bool = False,
        on_stage: Callable[[Stage], None] = LOG.debug,
    ) -> ScanReading:
        """Return the findings in an opened scan. `read_scan` describes the arguments and errors."""
        config = self.config
        has_clicks = len(points_lps_mm) + len(boxes_lps_mm) > 0
        models = self.models.for_clicks() if has_clicks or whole_scan else self.models
        models.check_data_kind(scan.data_kind)
        if not (models.detection or has_clicks or whole_scan):
            raise InputError(
                "the models that you chose include no detector that could find nodules, and you "
                "gave no region to segment",
                "a model that detects nodules, or a point, a box or the whole scan to segment",
                "mark a nodule with --point-lps-mm or --box-lps-mm, or add --whole-scan True",
            )

        on_stage("lungs")
        lungs = lungs_of(scan, is_required=not has_clicks)
        limitations = limitations_of(scan, lungs)
        for limitation in limitations:
            LOG.warning(limitation)

        on_stage("candidates")
        masses = find_masses(models.masses, scan) if models.masses else []
        candidates = []
        if models.detection:
            candidates = find_nodules(models.detection, scan, config.min_probability)
        if len(candidates) == MAX_CANDIDATES:
            LOG.warning(TOO_MANY_CANDIDATES)
            limitations.append(TOO_MANY_CANDIDATES)

        on_stage("masks")
        segmenter = RegionSegmenter(models.segmentation)
        regions = requested_regions(
            scan, segmenter.metadata, points_lps_mm, boxes_lps_mm, whole_scan
        )
        regions += candidate_regions(scan, segmenter.metadata, masses, candidates)
        collector = ScanLesionCollector(scan, lungs, origin_of(scan, segmenter.metadata))
        # One region after the other, because a candidate inside a known lesion needs no mask.
        for region in regions:
            if not collector.merge_if_known(region):
                prediction, masks = segmenter.segment(scan, region, lungs)
                collector.add(region, prediction, masks)
        collector.log_counts(len(regions))

        on_stage("measurements")
        lesions = shorten(collector.lesions, config.max_findings)
        lesions = [_with_ratings(lesion, scan, models.rating) for lesion in lesions]

        follow_up = None
        if earlier:
            on_stage("follow-up")
            follow_up = compare_with_earlier(
                record_scan(scan, lungs), lesions, earlier, segmenter, is_same_patient=same_patient
            )
            limitations += follow_up.limitations

        on_stage("guidelines")
        patient = (patient or RiskFactors()).completed(scan.info.age_years, scan.info.sex)
        num_nodules = sum(lesion.is_nodule for lesion in collector.lesions)
        findings, follow_up = assess(lesions, follow_up, patient, num_nodules)
        return ScanReading(
            findings=findings,
            limitations=limitations,
            known_misses=KNOWN_MISSES,
            num_omitted=len(collector.lesions) - len(findings),
            min_probability=_min_probability(models, config),
            scan=scan,
            lungs=lungs,
            regions=collector.segmented,
            models=models,
            follow_up=follow_up,
        )


def _min_probability(models: ScreeningModels, config: ReadingConfig) -> float | None:
    if models.detection is None:
        return None
    if config.min_probability is None:
        return models.detection.metadata.min_probability
    return config.min_probability


def _open_earlier(path: str | Path, scan: Scan) -> Scan:
    earlier = open_series(path, before=scan.info.study_date)
    if earlier.data_kind != scan.data_kind:
        raise InputError(
            f"the two scans are different kinds of data: the earlier scan {path} is a "
            f"{earlier.data_kind}, but --image is a {scan.data_kind}",
            "two scans of one patient, both real or both simulated",
            "pass an earlier CT of the same patient as --previous",
        )
    return earlier


def _with_ratings(lesion: Lesion, scan: Scan, rater: Network[RatingMetadata] | None) -> Lesion:
    """Return a lesion with its ratings. An indeterminate opacity gets none: it is no nodule."""
    if rater is None or lesion.segmentation is None or lesion.is_indeterminate:
        return lesion
    return replace(lesion, ratings=rate_nodule(rater, scan, lesion.segmentation))
