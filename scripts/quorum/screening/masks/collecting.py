"""Segment the regions of all candidates and clicks, and collect one finding per lesion."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from quorum.core.logs import log_counts, progress
from quorum.images.scans import Scan
from quorum.screening.candidates.masses import Mass
from quorum.screening.candidates.nodules import Candidate
from quorum.screening.findings import Finding, Origin
from quorum.screening.lungs.extent import Lungs
from quorum.screening.masks.regions import (
    Corners,
    Point,
    Region,
    box_region,
    point_region,
    whole_scan_region,
)
from quorum.screening.masks.segmenter import RegionPrediction, RegionSegmenter
from quorum.screening.measurements.size import NoduleMask
from quorum.screening.models.metadata import ChestMetadata


class SegmentedRegion(NamedTuple):
    """A region that the network was applied to."""

    prediction: RegionPrediction
    """On a grid that may have grown, and moved, to hold a mass."""
    click_lps_mm: Point | None
    """The candidate or the user's click; None for boxes and whole scans."""
    num_nodules: int
    """The number of segmented findings in it."""


def users_regions(
    scan: Scan,
    model: ChestMetadata,
    points: Sequence[Point],
    boxes: Sequence[Corners],
    whole_scan: bool,
) -> list[Region]:
    """Return the regions that the user asked for: around points, in boxes, and the whole scan."""
    regions = []
    for number, point in enumerate(points, start=1):
        regions.append(point_region(scan, point, model, name=f"point{number}"))
    for number, box in enumerate(boxes, start=1):
        regions.append(box_region(scan, box, model, name=f"box{number}"))
    if whole_scan:
        regions.append(whole_scan_region(scan, model))
    return regions


def candidate_regions(
    scan: Scan, model: ChestMetadata, masses: Sequence[Mass], candidates: Sequence[Candidate]
) -> list[Region]:
    """Return the crops around each mass, in which it may get a finer mask, and each candidate."""
    by_name = {
        mass.name: Candidate(
            mass.segmentation.measurements.center_lps_mm, mass.segmentation.probability
        )
        for mass in masses
    }
    for number, candidate in enumerate(candidates, start=1):
        by_name[f"candidate{number}"] = candidate
    return [
        point_region(scan, center_lps_mm, model, name=name, probability=probability)
        for name, (center_lps_mm, probability) in by_name.items()
    ]


def segment_regions(
    scan: Scan,
    lungs: Lungs,
    regions: Sequence[Region],
    segmenter: RegionSegmenter,
    masses: Sequence[Mass],
) -> tuple[list[Finding], list[SegmentedRegion]]:
    """Segment each region; return the findings, and the regions that were segmented.

    Each of the `masses` has a region of its name.
    """
    mass_by_region = {mass.name: mass for mass in masses}
    collector = _FindingCollector(scan, lungs, segmenter)
    for region in progress(regions, "regions"):
        is_from_user = region.probability is None  # only a network's candidate has one
        if is_from_user:
            collector.add_users_region(region)
        else:
            collector.add_candidate(region, mass_by_region.get(region.name))

    findings = collector.findings
    segmented = collector.segmented
    num_empty = sum(not region.num_nodules for region in segmented)
    dropped = {"inside another finding": len(regions) - len(segmented), "not segmented": num_empty}
    log_counts(
        "regions", came_in=len(regions), dropped=dropped, went_out=len(segmented) - num_empty
    )
    if not scan.is_side_known:
        findings = [replace(finding, side="unknown") for finding in findings]
    return findings, segmented


def origin_of(scan: Scan, model: ChestMetadata) -> Origin:
    """Return the origin of what a model segments in a scan."""
    return Origin(scan.series_uid, scan.data_kind, model.experiment, model.fold, model.seed)


def shorten(findings: Sequence[Finding], max_findings: int) -> list[Finding]:
    """Return the first `max_findings` by `_importance`, and every later one with a candidate.

    So only findings in a user's regions are ever dropped, the smallest first.
    """
    listed = [
        finding
        for index, finding in enumerate(sorted(findings, key=_importance))
        if index < max_findings or finding.candidates
    ]
    dropped = {"smaller": len(findings) - len(listed)}
    log_counts("findings", came_in=len(findings), dropped=dropped, went_out=len(listed))
    return listed


@dataclass
class _FindingCollector:
    """Segments the regions of a scan one after the other, and collects their findings."""

    scan: Scan
    lungs: Lungs
    segmenter: RegionSegmenter
    findings: list[Finding] = field(default_factory=list)
    segmented: list[SegmentedRegion] = field(default_factory=list)

    def add_users_region(self, region: Region) -> None:
        """Add a finding for each nodule that is segmented at a click, in a box or in the scan."""
        prediction, nodules = self.segmenter.segment(self.scan, region, self.lungs)
        self.segmented.append(SegmentedRegion(prediction, region.click_lps_mm, len(nodules)))
        for nodule in nodules:
            self.findings.append(self._finding(region, nodule.measurements.center_lps_mm, nodule))

    def add_candidate(self, region: Region, mass: Mass | None) -> None:
        """Add a network's candidate: to the finding that it is in, or else as a new one.

        If no whole nodule is segmented at it, the new finding has only its place. A `mass` keeps
        its own, coarser mask, unless the nodule segmented at its centre has about its volume.
        """
        click_lps_mm = region.click_lps_mm
        assert click_lps_mm is not None, "a candidate is a point"
        if (index := self._index_at(click_lps_mm)) is not None:
            self._merge_into(index, region)
            return

        prediction, nodules = self.segmenter.segment(self.scan, region, self.lungs)
        nodules = [nodule for nodule in nodules if nodule.is_whole_nodule]
        keeps_mass_mask = False
        if mass and not mass.is_matched_by(nodules):
            prediction = mass.prediction
            nodules = [mass.segmentation]
            keeps_mass_mask = True
        self.segmented.append(SegmentedRegion(prediction, click_lps_mm, len(nodules)))

        if not nodules:
            self.findings.append(self._finding(region, click_lps_mm, nodule=None))
        for nodule in nodules:
            center_lps_mm = nodule.measurements.center_lps_mm
            # A candidate just outside a known finding can lead to the same lesion.
            if (index := self._index_at(center_lps_mm)) is not None:
                self._merge_into(index, region)
            else:
                finding = self._finding(region, center_lps_mm, nodule)
                self.findings.append(replace(finding, is_indeterminate=keeps_mass_mask))

    def _index_at(self, point_lps_mm: Point) -> int | None:
        """Return the index of the first finding whose mask contains a point."""
        for index, finding in enumerate(self.findings):
            if finding.contains(point_lps_mm):
                return index
        return None

    def _merge_into(self, index: int, region: Region) -> None:
        """Add a region to a finding's `candidates`. The higher of both probabilities stays."""
        finding = self.findings[index]
        probability = finding.probability
        if probability is not None and region.probability is not None:
            probability = max(probability, region.probability)
        candidates = (*finding.candidates, region.name)
        self.findings[index] = replace(finding, candidates=candidates, probability=probability)

    def _finding(self, region: Region, center_lps_mm: Point, nodule: NoduleMask | None) -> Finding:
        return Finding(
            center_lps_mm=center_lps_mm,
            side=self.lungs.side_of(center_lps_mm),
            probability=region.probability,
            region=region.name,
            candidates=() if region.probability is None else (region.name,),
            segmentation=nodule,
            origin=origin_of(self.scan, self.segmenter.metadata),
        )


def _importance(finding: Finding) -> tuple[bool, float, float]:
    """Return the key that sorts the user's own first, and then by probability and volume."""
    volume_mm3 = finding.segmentation.measurements.volume_mm3 if finding.segmentation else 0
    is_from_detector = finding.probability is not None
    return is_from_detector, -(finding.probability or 0), -volume_mm3
