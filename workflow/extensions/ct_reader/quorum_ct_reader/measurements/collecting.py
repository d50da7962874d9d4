"""Measure what was segmented at candidates and clicks, and collect each lesion once."""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from quorum.core.logs import log_counts
from quorum.images.points import Point
from quorum.images.scans import Scan
from quorum_ct_reader.candidates.masses import Mass
from quorum_ct_reader.lungs.extent import Lungs
from quorum_ct_reader.masks.regions import (
    ScanRegion,
)
from quorum_ct_reader.masks.segmenter import NoduleMask, RegionPrediction
from quorum_ct_reader.measurements.lesions import Lesion, Origin
from quorum_ct_reader.measurements.size import MeasuredNodule, measured
from quorum_ct_reader.models.metadata import Metadata

# ASSUME: the nodules' finer mask is of the same lesion if it has 0.6 to 4 times the mass's volume.
# Less is a fragment; more has leaked into the mediastinum or the wall (choice).
_SAME_LESION_VOLUME_RATIOS = (0.6, 4.0)


class SegmentedRegion(NamedTuple):
    """A region that the network was applied to."""

    prediction: RegionPrediction
    """On a grid that may have grown, and moved, to hold a mass."""
    click_lps_mm: Point | None
    """The candidate or the user's click; None for boxes and whole scans."""
    num_nodules: int
    """The number of segmented lesions in it."""


@dataclass
class ScanLesionCollector:
    """Takes the segmented regions of a scan one after the other, and collects their lesions."""

    scan: Scan
    lungs: Lungs
    origin: Origin
    lesions: list[Lesion] = field(default_factory=list)
    segmented: list[SegmentedRegion] = field(default_factory=list)

    def merge_if_known(self, region: ScanRegion) -> bool:
        """Add a network's candidate to the lesion that it is in; return whether there is one."""
        if region.probability is None or region.click_lps_mm is None:
            return False
        index = self._index_at(region.click_lps_mm)
        if index is not None:
            self._merge_into(index, region)
        return index is not None

    def add(
        self, region: ScanRegion, prediction: RegionPrediction, masks: Sequence[NoduleMask]
    ) -> None:
        """Measure the masks that were predicted for a region, and add their lesions."""
        nodules = [measured(mask, self.scan) for mask in masks]
        is_from_user = region.probability is None  # only a network's candidate has one
        if is_from_user:
            self.segmented.append(SegmentedRegion(prediction, region.click_lps_mm, len(nodules)))
            self.lesions += [self._users_lesion(region, nodule) for nodule in nodules]
        else:
            self._add_candidate(region, prediction, nodules)

    def log_counts(self, num_regions: int) -> None:
        """Log how many of all regions gave no lesion, and why."""
        num_merged = num_regions - len(self.segmented)
        num_empty = sum(not region.num_nodules for region in self.segmented)
        dropped = {"inside another finding": num_merged, "not segmented": num_empty}
        num_kept = len(self.segmented) - num_empty
        log_counts("regions", came_in=num_regions, dropped=dropped, went_out=num_kept)

    def _users_lesion(self, region: ScanRegion, nodule: MeasuredNodule) -> Lesion:
        """Return a lesion in a user's region. If it is cut off, it has only its location."""
        lesion = self._lesion(region, nodule.center_lps_mm, nodule)
        if nodule.is_truncated:
            return replace(lesion, segmentation=None, cut_off_mm3=nodule.measurements.volume_mm3)
        return lesion

    def _add_candidate(
        self, region: ScanRegion, prediction: RegionPrediction, nodules: list[MeasuredNodule]
    ) -> None:
        """Add a candidate's lesion. Without a whole nodule, it has only its location.

        A mass keeps its own, coarser mask, unless the nodule at its centre has about its volume.
        """
        click_lps_mm = region.click_lps_mm
        assert click_lps_mm is not None, "a candidate is a point"
        nodules = [nodule for nodule in nodules if nodule.is_whole_nodule]
        keeps_mass_mask = False
        if region.mass and not any(_has_volume_of(nodule, region.mass) for nodule in nodules):
            prediction = RegionPrediction.of_mass(region.mass, region.name)
            nodules = [measured(mask, self.scan) for mask in prediction.nodules()]
            keeps_mass_mask = True
        self.segmented.append(SegmentedRegion(prediction, click_lps_mm, len(nodules)))

        if not nodules:
            self.lesions.append(self._lesion(region, click_lps_mm, nodule=None))
        for nodule in nodules:
            center_lps_mm = nodule.measurements.center_lps_mm
            # A candidate just outside a known lesion can lead to the same lesion.
            if (index := self._index_at(center_lps_mm)) is not None:
                self._merge_into(index, region)
            else:
                lesion = self._lesion(region, center_lps_mm, nodule)
                self.lesions.append(replace(lesion, is_indeterminate=keeps_mass_mask))

    def _index_at(self, point_lps_mm: Point) -> int | None:
        """Return the index of the first lesion whose mask contains a point."""
        for index, lesion in enumerate(self.lesions):
            if lesion.contains(point_lps_mm):
                return index
        return None

    def _merge_into(self, index: int, region: ScanRegion) -> None:
        """Add a region to a lesion's `candidates`. The higher of both probabilities stays."""
        lesion = self.lesions[index]
        probability = lesion.probability
        if probability is not None and region.probability is not None:
            probability = max(probability, region.probability)
        candidates = (*lesion.candidates, region.name)
        self.lesions[index] = replace(lesion, candidates=candidates, probability=probability)

    def _lesion(
        self, region: ScanRegion, center_lps_mm: Point, nodule: MeasuredNodule | None
    ) -> Lesion:
        return Lesion(
            center_lps_mm=center_lps_mm,
            side=self.lungs.side_of(center_lps_mm) if self.scan.is_side_known else "unknown",
            probability=region.probability,
            region=region.name,
            candidates=() if region.probability is None else (region.name,),
            segmentation=nodule,
            origin=self.origin,
        )


def origin_of(scan: Scan, model: Metadata) -> Origin:
    """Return the origin of what a model segments in a scan."""
    return Origin(scan.series_uid, scan.data_kind, model.experiment, model.fold, model.seed)


def shorten(lesions: Sequence[Lesion], max_findings: int) -> list[Lesion]:
    """Return the first `max_findings` by `_importance`, and every later one with a candidate.

    So only lesions in a user's regions are ever dropped, the smallest first. The ranks follow
    this order until the guidelines are applied.
    """
    listed = [
        lesion
        for index, lesion in enumerate(sorted(lesions, key=_importance))
        if index < max_findings or lesion.candidates
    ]
    dropped = {"smaller": len(lesions) - len(listed)}
    log_counts("findings", came_in=len(lesions), dropped=dropped, went_out=len(listed))
    return [replace(lesion, rank=rank) for rank, lesion in enumerate(listed, start=1)]


def _has_volume_of(nodule: MeasuredNodule, mass: Mass) -> bool:
    min_ratio, max_ratio = _SAME_LESION_VOLUME_RATIOS
    mass_mm3 = int(mass.mask.sum()) * math.prod(mass.geometry.spacing_mm)
    return min_ratio <= nodule.measurements.volume_mm3 / mass_mm3 <= max_ratio


def _importance(lesion: Lesion) -> tuple[bool, float, float]:
    """Return the key that sorts the user's own first, and then by probability and volume."""
    nodule = lesion.segmentation
    volume_mm3 = nodule.measurements.volume_mm3 if nodule else lesion.cut_off_mm3 or 0
    is_from_detector = lesion.probability is not None
    return is_from_detector, -(lesion.probability or 0), -volume_mm3
