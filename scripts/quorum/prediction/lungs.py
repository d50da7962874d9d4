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


class Lungs(NamedTuple):
    """Both lungs: bool (z, y, x), on this grid, whose axes point to +z, +y, +x.

    `middle` is the column in the middle of the body: a lung can be missing. `reach` is where
    nodules can be: in the lungs' convex hulls or close to them.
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


def lungs_of(scan) -> Lungs:
    """Return a scan's lungs; none if it is too small to show both.

    InputError if it is wide enough and shows none.
    """
    image, _, geometry = read_whole(scan, SPACING_MM)
    middle = body_middle(image)
    try:
        lungs = find_lungs(image, geometry.spacing_mm)
    except InputError:
        if min(image.shape[1:]) * SPACING_MM >= MIN_CHEST_MM:
            raise
        return Lungs(np.zeros(image.shape, bool), geometry, middle, np.ones(image.shape, bool))
    reach = ndimage.binary_dilation(fill_sides(lungs, middle), iterations=BESIDE_VOX)
    return Lungs(lungs, geometry, middle, reach)


def limits_of(scan, about: dict, lungs: Lungs) -> list:
    """Return what limits the reading of a scan, a sentence each; `about` is from `open_series`."""
    spacing_mm, notes = scan.raster.geometry.spacing_mm[0], []
    if round(spacing_mm, 2) > MAX_SPACING_MM:
        notes.append(f"Thick slices, {spacing_mm:.3g} mm apart: small nodules can be missed, and "
                     "volumes are imprecise.")  # fmt: skip
    ends_cm2 = lungs.mask[[0, -1]].sum((1, 2)) * SPACING_MM**2 / 100
    cut = [name for name, area in zip(("lower", "upper"), ends_cm2, strict=True)
           if area > MAX_END_CM2]  # fmt: skip
    if cut:
        notes.append(f"Partial scan: the lungs continue beyond its {' and '.join(cut)} end.")
    if not lungs.mask.any():
        notes.append("No lungs found: this looks like a part of a scan.")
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
