"""Measure how a nodule changed between two scans.

It is segmented anew in both, in the same way and at the same resolution. A change counts only if
the images show it too: a network can draw two different masks around the same tissue.
"""

import math
from dataclasses import dataclass
from typing import Literal, TypeAlias

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray, paste
from quorum.images.geometry import Geometry
from quorum.images.points import Point, rounded_point
from quorum.images.series_masks import to_series
from quorum_ct_reader.follow_up.error_limits import error_limit
from quorum_ct_reader.follow_up.resolution import NoduleView, match_resolution
from quorum_ct_reader.masks.regions import point_region
from quorum_ct_reader.masks.segmenter import RegionSegmenter
from quorum_ct_reader.measurements.size import MeasuredNodule, measured

NotShown: TypeAlias = Literal["outside the scan", "not registered"]
"""Why a nodule's location isn't known in a scan."""


GROWTH_MM = 1.5
"""A nodule grows if its diameter increases by more than this within 12 months (Lung-RADS v2022)."""

# ASSUME: a mask that is centred more than 3 mm outside a nodule's radius is of another structure
# (choice).
_LOCATION_TOLERANCE_MM = 3.0
# ASSUME: a nodule is new, or gone, if the other scan lacks half of its density above the lung's. It
# has changed if a fifth is lacking where only one mask is, as edges are blurred (choice).
_MIN_LACKING_OF_NODULE = 0.5
_MIN_LACKING_OF_RIM = 0.2
_CLICK_SHIFTS_MM = ((0, 0, 0), (0.5, 0, 0), (-0.5, 0.5, 0), (0, -0.5, 0.5), (0, 0, -0.5))
"""Tried in turn: a mask may run along a vessel at one click, and not at the next."""
# ASSUME: a nodule is at least 50 HU denser than the lung around it; at a click in plain lung, the
# network can segment noise (choice).
_MIN_CONTRAST_HU = 50
# ASSUME: a nodule with less than a third of its other volume is too small for the other's voxels,
# and so large a change shows in unequal crops too (choice).
_MAX_RATIO_FOR_EQUAL_CROPS = 3.0
_DENSITY_GRID_VOX = 48


@dataclass(frozen=True)
class Change:
    """A nodule compared with an earlier scan: columns of the table `scan_findings`."""

    in_earlier: Literal["segmented", "absent", "unclear"] | NotShown
    """What the earlier scan shows at its location. Sizes are known only if it was segmented."""
    interval_days: int | None = None
    """None unless both scans have a date."""
    previous_volume_mm3: float | None = None
    """The volume of its tight mask in the earlier scan."""
    compared_volume_mm3: float | None = None
    """The same in the later scan; 0 if it is gone."""
    compared_slices_mm: float | None = None
    """If the reconstructions are unlike, the slices' thickness at which both were measured."""
    growth: float | None = None
    """The relative change of the volume."""
    growth_limit: float | None = None
    """The relative change that the error of measurement explains."""
    is_beyond_error: bool | None = None
    doubling_time_days: float | None = None
    """Only for growth beyond the error, between two dates."""
    diameter_change_mm: float | None = None
    solid_diameter_change_mm: float | None = None

    @property
    def is_gone(self) -> bool:
        """Whether the later scan shows only lung at the nodule's location."""
        return self.compared_volume_mm3 == 0


@dataclass(frozen=True)
class NoduleComparer:
    """Measures one nodule in any of a patient's scans."""

    segmenter: RegionSegmenter
    long_axis_mm: float
    """The nodule's, in the scan that lists it."""
    texture: str | None
    is_indeterminate: bool = False
    """Whether the segmenter is known to find only a fragment of it, or to leak beyond it."""

    def segment(self, view: NoduleView) -> MeasuredNodule | None:
        """Segment the nodule at a view's centre; None if no whole nodule is found there.

        Slightly shifted clicks are tried until one gives a mask. An opacity is never segmented.
        """
        if self.is_indeterminate:
            return None
        clicks = (rounded_point(np.add(view.center_lps_mm, shift)) for shift in _CLICK_SHIFTS_MM)
        first_mask = next(filter(None, (self._segment_at(view, click) for click in clicks)), None)
        if first_mask is None:
            return None
        # A mask depends a little on the click, so segment again at the mask's centroid, which is
        # about the same spot of the nodule in every scan.
        return self._segment_at(view, first_mask.measurements.center_lps_mm) or first_mask

    def compare(self, earlier: NoduleView, later: NoduleView, days: int | None) -> Change:
        """Return how the nodule changed between two views that are this many days apart.

        Unlike reconstructions are first brought to one resolution. Unless the nodule is segmented
        in both views, it is new, gone or unclear.
        """
        reconstructions = (earlier.volume.reconstruction, later.volume.reconstruction)
        slices_mm = None
        if not reconstructions[0].is_like(reconstructions[1]):
            earlier, later = match_resolution(earlier, later)
            slices_mm = max(
                view.volume.reconstruction.slice_thickness_mm for view in (earlier, later)
            )
        before = _SegmentedView(earlier, self.segment(earlier))
        after = _SegmentedView(later, self.segment(later))
        if before.nodule is None or after.nodule is None:
            return _appearance(before, after, days)

        mask_before = self._no_finer_than(before.nodule, earlier, other=after.nodule)
        mask_after = self._no_finer_than(after.nodule, later, other=before.nodule)
        previous_mm3, volume_mm3 = _volumes_mm3(mask_before, mask_after)
        sizes_before = mask_before.measurements
        sizes_after = mask_after.measurements
        growth = volume_mm3 / previous_mm3 - 1
        smaller_diameter_mm = min(sizes_before.diameter_mm, sizes_after.diameter_mm)
        # The limit goes by the scans' own reconstructions, not by the matched ones.
        limit = error_limit(smaller_diameter_mm, self.texture, *reconstructions)
        diameter_change_mm = round(sizes_after.diameter_mm - sizes_before.diameter_mm, 1)
        solid_change_mm = round(sizes_after.solid_diameter_mm - sizes_before.solid_diameter_mm, 1)

        # A notable change of the masks counts only if the images' densities differ there too.
        if abs(growth) > limit or abs(diameter_change_mm) > GROWTH_MM:
            segmented_views = [
                _SegmentedView(earlier, mask_before),
                _SegmentedView(later, mask_after),
            ]
            smaller, larger = segmented_views if growth > 0 else reversed(segmented_views)
            if _lacking_share(larger, smaller) < _MIN_LACKING_OF_RIM:
                return Change("unclear", days)
        return Change(
            in_earlier="segmented",
            interval_days=days,
            previous_volume_mm3=previous_mm3,
            compared_volume_mm3=volume_mm3,
            compared_slices_mm=slices_mm,
            growth=growth,
            growth_limit=limit,
            is_beyond_error=abs(growth) > limit,
            doubling_time_days=doubling_time_days(growth, days)
            if days and growth > limit
            else None,
            diameter_change_mm=diameter_change_mm,
            solid_diameter_change_mm=solid_change_mm,
        )

    def _no_finer_than(
        self, nodule: MeasuredNodule, view: NoduleView, other: MeasuredNodule
    ) -> MeasuredNodule:
        """Return a view's nodule, segmented anew if the other scan's mask has larger voxels.

        A large nodule is segmented in an enlarged crop, and its mask depends on how much. Between
        unequal crops, a growth of 40 % can be measured as 6 %.

        The nodule stays as it is if the other has over `_MAX_RATIO_FOR_EQUAL_CROPS` times its
        volume, or if the new attempt gives no mask.
        """
        volume_ratio = other.measurements.volume_mm3 / nodule.measurements.volume_mm3
        if nodule.voxel_mm >= other.voxel_mm or volume_ratio > _MAX_RATIO_FOR_EQUAL_CROPS:
            return nodule
        enlargement = other.voxel_mm / self.segmenter.metadata.spacing_mm
        return self._segment_at(view, nodule.measurements.center_lps_mm, enlargement) or nodule

    def _segment_at(
        self, view: NoduleView, click_lps_mm: Point, enlargement: float = 1.0
    ) -> MeasuredNodule | None:
        """Return the nodule segmented at a click.

        It is None unless it is whole, lies at the view's centre, and is denser than the lung.
        """
        scan = view.volume.as_scan()
        region = point_region(
            scan, click_lps_mm, self.segmenter.metadata, name="follow-up", enlargement=enlargement
        )
        _, masks = self.segmenter.segment(scan, region, view.lungs)
        if not masks:
            return None
        nodule = measured(masks[0], scan)
        measurements = nodule.measurements
        distance_mm = math.dist(measurements.center_lps_mm, view.center_lps_mm)
        is_at_location = distance_mm < self.long_axis_mm / 2 + _LOCATION_TOLERANCE_MM
        is_visible = measurements.mean_hu >= view.lung_hu + _MIN_CONTRAST_HU
        return nodule if nodule.is_whole_nodule and is_at_location and is_visible else None


def doubling_time_days(growth: float, days: float) -> float:
    """Return the time in which a volume doubles, if it grew by this share within these days.

    Source: exponential growth, Schwartz 1961 (Cancer 14, 1272).
    """
    return days / math.log2(1 + growth)


@dataclass(frozen=True)
class _SegmentedView:
    """A view, and what was segmented in it."""

    view: NoduleView
    nodule: MeasuredNodule | None

    def mask_on(self, grid: Geometry) -> BoolArray:
        """Return the nodule's mask (z, y, x) on a grid; empty if there is none."""
        if self.nodule is None:
            return np.zeros(grid.shape, bool)
        on_grid = to_series(self.nodule.mask, self.nodule.geometry, grid)
        return paste(on_grid.array, on_grid.start, grid.shape)

    def density_above_lung_hu(self, grid: Geometry) -> FloatArray:
        """Return the image (z, y, x) minus the lung's density, which depends on the breath."""
        return self.view.image_on(grid) - self.view.lung_hu


def _appearance(before: _SegmentedView, after: _SegmentedView, days: int | None) -> Change:
    """Return the change of a nodule that was segmented in at most one of two scans.

    It is new ("absent" earlier) or gone (a growth of -1) only if the other scan really lacks its
    density. Otherwise the segmenter may have missed it, and the change is "unclear".
    """
    if after.nodule and _lacking_share(after, before) >= _MIN_LACKING_OF_NODULE:
        return Change("absent", days)
    if before.nodule and _lacking_share(before, after) >= _MIN_LACKING_OF_NODULE:
        previous_mm3 = before.nodule.measurements.tight_volume_mm3
        return Change("segmented", days, previous_mm3, compared_volume_mm3=0.0, growth=-1.0)
    return Change("unclear", days)


def _volumes_mm3(before: MeasuredNodule, after: MeasuredNodule) -> tuple[float, float]:
    """Return the volumes of the tight masks, or of the whole masks if a tight one is empty."""
    if before.tight.any() and after.tight.any():
        return before.measurements.tight_volume_mm3, after.measurements.tight_volume_mm3
    return before.measurements.volume_mm3, after.measurements.volume_mm3


def _lacking_share(larger: _SegmentedView, smaller: _SegmentedView) -> float:
    """Return the share of the larger nodule's extra tissue that the other image really lacks.

    The rim is the voxels in the mask of `larger` but not in that of `smaller`. In it, each image's
    density above the lung's is summed. The result is 0 if both sums are equal, and 1 if `smaller`
    shows only lung there.
    """
    assert larger.nodule is not None
    side_mm = 2 * larger.nodule.measurements.long_axis_mm + 2 * _LOCATION_TOLERANCE_MM
    shape = (_DENSITY_GRID_VOX,) * 3
    larger_grid = larger.view.grid(shape, side_mm / _DENSITY_GRID_VOX)
    smaller_grid = smaller.view.grid(shape, side_mm / _DENSITY_GRID_VOX)
    rim = larger.mask_on(larger_grid) & ~smaller.mask_on(smaller_grid)
    larger_sum_hu = larger.density_above_lung_hu(larger_grid)[rim].sum()
    smaller_sum_hu = smaller.density_above_lung_hu(smaller_grid)[rim].sum()
    return float(1 - smaller_sum_hu / larger_sum_hu) if larger_sum_hu > 0 else 0.0
