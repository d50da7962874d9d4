"""Find the lungs in a CT, and what limits its reading: thick slices, contrast, missing parts."""

from typing import NamedTuple

import numpy as np
import pydicom
from scipy import ndimage

from quorum.core.errors import InputError
from quorum.images.dicom_pixels import local_path
from quorum.images.geometry import Geometry
from quorum.images.lungs import body_middle, fill_sides, find_lungs, read_whole
from quorum.images.resampling import resample_all

SPACING_MM = 2.0
# ASSUME: lungs of more than 20 cm2 in the first or last slice continue outside the scan (choice)
MAX_END_CM2 = 20.0
# ASSUME: thin slices are at most 2.5 mm apart, as in LUNA16 (Setio 2017, arXiv 1612.08012)
MAX_SPACING_MM = 2.5
# ASSUME: a smaller field of view can't hold both lungs (choice)
MIN_CHEST_MM = 200.0
# ASSUME: masses reach up to 8 mm beyond their lung's convex hull (a tumour of 39 mm at the wall was
# outlined with a Dice of 0.91, and of 0.88 with 4 mm)
BESIDE_VOX = 4
# ASSUME: an adult's lungs have 1 to 10 litres, and each side at least 15 % of that (choice)
MIN_PLAUSIBLE_ML = 1000
MAX_PLAUSIBLE_ML = 10000
MIN_SIDE_SHARE = 0.15
# ASSUME: lungs of more than 5 cm2 on the image's sides are cut by the field of view (choice)
MAX_EDGE_CM2 = 5.0


class Lungs(NamedTuple):
    """Both lungs: bool (z, y, x), on this grid, whose axes point to +z, +y, +x.

    `middle` is the column in the middle of the body: a lung can be missing. `reach` is where
    nodules can be: in the lungs' convex hulls or close to them; anywhere if the lungs are in doubt.
    """

    mask: np.ndarray
    geometry: Geometry
    middle: int
    reach: np.ndarray

    def reach_on(self, grid: Geometry) -> np.ndarray:
        """Return where nodules can be on another grid: bool (z, y, x)."""
        return resample_all(self.reach.astype(np.float32), self.geometry, grid) >= 0.5

    def side_of(self, point_lps_mm) -> str:
        """Return the side of a point: left or right of the body's middle."""
        if not self.mask.any():
            return "unknown"
        return "left" if self.geometry.lps_to_index(point_lps_mm)[2] > self.middle else "right"

    def box_lps_mm(self, margin_mm: float) -> tuple:
        """Return two opposite corners of the box around the lungs, or of everything without any."""
        places = np.argwhere(self.mask) if self.mask.any() else np.array([[0] * 3, self.mask.shape])
        margin = margin_mm / SPACING_MM
        low, high = places.min(0) - margin, places.max(0) + margin
        low, high = (np.clip(end, 0, np.array(self.mask.shape) - 1) for end in (low, high))
        return self.geometry.index_to_lps(low), self.geometry.index_to_lps(high)


def lungs_of(scan, *, is_required: bool = True) -> Lungs:
    """Return a scan's lungs; none if it is too small to show both.

    InputError if it is wide enough and shows none, unless they aren't required.
    """
    image, coverage, geometry = read_whole(scan, SPACING_MM)
    middle = body_middle(image)
    try:
        lungs = find_lungs(image, geometry.spacing_mm, coverage > 0)
    except InputError:
        if is_required and min(image.shape[1:]) * SPACING_MM >= MIN_CHEST_MM:
            raise
        return Lungs(np.zeros(image.shape, bool), geometry, middle, np.ones(image.shape, bool))
    if _doubts(lungs, middle):
        return Lungs(lungs, geometry, middle, np.ones(image.shape, bool))
    reach = ndimage.binary_dilation(fill_sides(lungs, middle), iterations=BESIDE_VOX)
    return Lungs(lungs, geometry, middle, reach)


def _doubts(mask: np.ndarray, middle: int) -> list[str]:
    """Return why these may not be the patient's whole lungs, a sentence each."""
    if not mask.any():
        return ["No lungs found: this looks like a part of a scan, or no chest."]
    volume_ml = mask.sum() * SPACING_MM**3 / 1000
    right_share = mask[:, :, :middle].sum() / mask.sum()
    doubts = []
    if volume_ml < MIN_PLAUSIBLE_ML:
        doubts.append(
            f"Only {volume_ml:.0f} ml of lung were found: a child, a partial scan, collapsed "
            "lungs, or a mistake. The rest wasn’t searched."
        )
    if volume_ml > MAX_PLAUSIBLE_ML:
        doubts.append(f"Implausible lungs of {volume_ml:.0f} ml: findings may lie outside them.")
    if min(right_share, 1 - right_share) < MIN_SIDE_SHARE:
        side = "right" if right_share < 0.5 else "left"
        doubts.append(
            f"Little or no aerated lung was found on the {side}: it may be removed, collapsed, or "
            "filled by fluid or tumour. What holds no air wasn’t searched."
        )
    return doubts


def limits_of(scan, about: dict, lungs: Lungs) -> list:
    """Return what limits the reading of a scan, a sentence each; `about` is from `open_series`."""
    spacing_mm = scan.raster.geometry.spacing_mm[0]
    notes = _doubts(lungs.mask, lungs.middle)
    if round(spacing_mm, 2) > MAX_SPACING_MM:
        notes.append(f"Thick slices, {spacing_mm:.3g} mm apart: small nodules can be missed, and "
                     "volumes are imprecise.")  # fmt: skip
    ends_cm2 = lungs.mask[[0, -1]].sum((1, 2)) * SPACING_MM**2 / 100
    cut = [name for name, area in zip(("lower", "upper"), ends_cm2, strict=True)
           if area > MAX_END_CM2]  # fmt: skip
    if cut:
        notes.append(f"Partial scan: the lungs continue beyond its {' and '.join(cut)} end.")
    num_edge_voxels = lungs.mask[:, [0, -1], :].sum() + lungs.mask[:, :, [0, -1]].sum()
    if num_edge_voxels * SPACING_MM**2 / 100 > MAX_EDGE_CM2:
        notes.append("The field of view cuts the lungs: a part of them isn’t shown.")
    if about["reason"]:
        notes.append(f"About the series: {about['reason']}.")
    if contrast := header_of(scan, ["ContrastBolusAgent"]).get("ContrastBolusAgent"):
        notes.append(f"Contrast agent ({contrast}): densities are higher than without.")
    return notes


def header_of(scan, names: list, index: int = 0) -> pydicom.Dataset:
    """Return some attributes of a scan's slice; none if it isn't DICOM."""
    if scan.first_row["kind"] != "dicom":
        return pydicom.Dataset()
    path = local_path(scan.root, scan.rows["path"].iloc[index])
    return pydicom.dcmread(path, stop_before_pixels=True, specific_tags=names)
