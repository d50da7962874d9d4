"""Find the lungs in a CT, and what limits its reading: thick slices, contrast, missing parts."""

from dataclasses import dataclass
from typing import Literal, TypeAlias

import numpy as np
from numpy.typing import ArrayLike

from quorum.chest.lungs import body_middle, read_lung_masks, read_whole
from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, tight_box
from quorum.images.morphology import dilate
from quorum.images.resampling import resample_all
from quorum.images.scans import Scan

Side: TypeAlias = Literal["left", "right", "unknown"]

SPACING_MM = 2.0
"""Of the grid on which the lungs are found."""
# ASSUME: lungs of more than 20 cm2 in the first or last slice continue outside the scan (choice).
_MAX_END_CM2 = 20.0
# ASSUME: thin slices are at most 2.5 mm apart, as in LUNA16 (Setio 2017, arXiv 1612.08012).
MAX_SPACING_MM = 2.5
# ASSUME: a smaller field of view can't hold both lungs (choice).
MIN_CHEST_MM = 200.0
# ASSUME: masses reach up to 8 mm beyond their lung's convex hull (a tumour of 39 mm at the wall was
# segmented with a Dice of 0.91, and of 0.88 with 4 mm).
_BESIDE_VOX = 4
# ASSUME: an adult's lungs have 1 to 10 litres, and each side at least 15 % of that (choice).
_MIN_PLAUSIBLE_ML = 1000
_MAX_PLAUSIBLE_ML = 10000
_MIN_SIDE_SHARE = 0.15
# ASSUME: the left lung has about 47 % of the volume, and a lobe 10 to 25 %. Below 35 %, a side
# lacks about a large lobe (choice).
_MIN_BALANCED_SHARE = 0.35
# ASSUME: lungs of more than 5 cm2 on the image's sides are cut by the field of view (choice).
_MAX_EDGE_CM2 = 5.0


@dataclass(frozen=True, eq=False)
class Lungs:
    """Both lungs, on a grid of `SPACING_MM` whose axes point to +z, +y, +x."""

    mask: BoolArray
    """(z, y, x); empty if none were found."""
    geometry: Geometry
    middle: int
    """The column in the middle of the body: a lung can be missing."""
    reach: BoolArray
    """Where nodules can be: in or near the lungs' convex hulls; anywhere if they are in doubt."""

    @property
    def center_lps_mm(self) -> FloatArray:
        """The centre (x, y, z) of the box around the lungs."""
        first_corner, last_corner = self.box_lps_mm(margin_mm=0)
        return (first_corner + last_corner) / 2

    def reach_on(self, grid: Geometry) -> BoolArray:
        """Return where nodules can be on another grid: (z, y, x)."""
        return resample_all(self.reach, self.geometry, grid) >= 0.5

    def side_of(self, point_lps_mm: ArrayLike) -> Side:
        """Return on which side of the body's middle a point is."""
        if not self.mask.any():
            return "unknown"
        column = self.geometry.lps_to_index(point_lps_mm)[2]
        return "left" if column > self.middle else "right"

    def box_lps_mm(self, margin_mm: float) -> tuple[FloatArray, FloatArray]:
        """Return two opposite corners of the box around the lungs; without lungs, of the grid."""
        first_voxel = np.zeros(3)
        last_voxel = np.array(self.mask.shape) - 1
        if self.mask.any():
            box = tight_box(self.mask, margin=0)
            margin_vox = margin_mm / SPACING_MM
            first_voxel = np.maximum([side.start - margin_vox for side in box], first_voxel)
            last_voxel = np.minimum([side.stop - 1 + margin_vox for side in box], last_voxel)
        return self.geometry.index_to_lps(first_voxel), self.geometry.index_to_lps(last_voxel)


def lungs_of(scan: Scan, *, is_required: bool = True) -> Lungs:
    """Find a scan's lungs, and where nodules can be. If none are found, their mask is empty.

    Raises:
        InputError: If none are found although `is_required`, and the scan is wide enough for a
            chest.
    """
    image_hu, _, geometry = read_whole(scan, SPACING_MM)
    middle = body_middle(image_hu)
    try:
        mask, hulls = read_lung_masks(scan, SPACING_MM)
    except InputError:
        if is_required and min(image_hu.shape[1:]) * SPACING_MM >= MIN_CHEST_MM:
            raise
        mask = hulls = np.zeros(image_hu.shape, bool)
    if _doubts(mask, middle):
        reach = np.ones(image_hu.shape, bool)
    else:
        reach = dilate(hulls, steps=_BESIDE_VOX)
    return Lungs(mask, geometry, middle, reach)


def limitations_of(scan: Scan, lungs: Lungs) -> list[str]:
    """Return what limits the reading of a scan, a sentence each."""
    limitations = [*scan.remarks, *_doubts(lungs.mask, lungs.middle)]
    # The coarsest axis is taken as that of the slices, whichever way they were cut.
    slice_spacing_mm = max(scan.geometry.spacing_mm)
    if round(slice_spacing_mm, 2) > MAX_SPACING_MM:
        limitations.append(
            f"Thick slices, {slice_spacing_mm:.3g} mm apart: small nodules can be missed, and "
            "volumes are imprecise."
        )
    limitations += _missing_parts(lungs.mask)
    if scan.repairs:
        limitations.append(f"About the series: {scan.repairs}.")
    if scan.info.has_contrast_agent:
        limitations.append("With contrast agent: densities are higher than without.")
    return limitations


def _doubts(mask: BoolArray, middle: int) -> list[str]:
    """Return why these may not be the patient's whole lungs, a sentence each.

    `mask` is (z, y, x) on the lungs' grid. Columns before `middle` are the patient's right side.
    """
    if not mask.any():
        return [
            (
                "No lungs found: this looks like a part of a scan, or like another part of the "
                "body. Nothing was searched."
            )
        ]
    num_voxels = np.count_nonzero(mask)
    volume_ml = num_voxels * SPACING_MM**3 / 1000
    right_share = np.count_nonzero(mask[:, :, :middle]) / num_voxels
    doubts = []
    if volume_ml < _MIN_PLAUSIBLE_ML:
        doubts.append(
            f"Only {volume_ml:.0f} ml of lung were found. This may be a child, a partial scan, "
            "collapsed lungs, or a mistake in finding the lungs. The rest wasn’t searched."
        )
    if volume_ml > _MAX_PLAUSIBLE_ML:
        doubts.append(f"Implausible lungs of {volume_ml:.0f} ml: findings may lie outside them.")
    side = "right" if right_share < 0.5 else "left"
    smaller_share = min(right_share, 1 - right_share)
    if smaller_share < _MIN_SIDE_SHARE:
        doubts.append(
            f"Little or no aerated lung was found on the {side}: it may be removed, collapsed, or "
            "filled by fluid or tumour. Only aerated lung was searched."
        )
    elif smaller_share < _MIN_BALANCED_SHARE:
        doubts.append(
            f"Only {100 * smaller_share:.0f} % of the aerated lung is on the {side}: a lobe may be "
            "removed or collapsed, or fluid or tumour may take its place. Look at that side."
        )
    return doubts


def _missing_parts(mask: BoolArray) -> list[str]:
    """Return where the lungs continue outside the scan, a sentence each.

    `mask` is (z, y, x) on the lungs' grid, with the lowest slice first.
    """
    sentences = []
    end_slices = {"lower": mask[0], "upper": mask[-1]}
    cut_ends = [name for name, pixels in end_slices.items() if _area_cm2(pixels) > _MAX_END_CM2]
    if cut_ends:
        ends = " and ".join(cut_ends)
        sentences.append(f"Partial scan: the lungs continue beyond its {ends} end.")
    at_front_and_back_cm2 = _area_cm2(mask[:, [0, -1], :])
    at_sides_cm2 = _area_cm2(mask[:, :, [0, -1]])
    if at_front_and_back_cm2 + at_sides_cm2 > _MAX_EDGE_CM2:
        sentences.append("The field of view cuts the lungs: a part of them isn’t shown.")
    return sentences


def _area_cm2(pixels: BoolArray) -> float:
    """Return the area of a mask (y, x) on the lungs' grid."""
    return float(pixels.sum() * SPACING_MM**2 / 100)
