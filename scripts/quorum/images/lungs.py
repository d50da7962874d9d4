"""Find the lungs in a chest CT."""

import functools

import edt
import numpy as np
from scipy import ndimage
from scipy.spatial import ConvexHull

from quorum.core.errors import InputError
from quorum.images.geometry import tight_box, whole_geometry
from quorum.images.scans import read_grid

# ASSUME: lung is below -500 HU on a grid of about 2 mm (half-way between lung and soft tissue).
AIR_HU = -500
# ASSUME: an adult's lungs have more than 0.5 litres in a chest CT, also if it is cut off; each
# counted part has at least a tenth of the largest (a collapsed lung, but no bowel gas).
MIN_VOLUME_MM3, MIN_SHARE = 5e5, 0.1
# ASSUME: closing by 12 mm includes vessels, and nodules up to that size at the wall; larger ones
# still have their inner part inside.
CLOSING_MM = 12.0
MARGIN_MM = 14.0  # around the lungs
# ASSUME: soft tissue is above -300 HU (choice)
SOFT_HU = -300
# ASSUME: in an axial slice, parts of a lung have at least a fifth of its largest one; the trachea
# hasn't (choice).
MIN_PART = 0.2


@functools.lru_cache(maxsize=2)
def read_whole(scan, spacing_mm: float) -> tuple:
    """Return a Scan on a coarse grid: image, int16 [HU], coverage, uint8, and the grid.

    The last two scans are kept, because reading one takes seconds. Don't change the arrays.
    """
    grid = whole_geometry(scan.raster.geometry, spacing_mm)
    return *read_grid(scan, grid), grid


def read_lungs(scan, spacing_mm: float) -> tuple:
    """Return the part of a Scan around its lungs, on a coarse grid.

    Returns
    -------
    image : int16 (z, y, x) [HU]
    lungs : bool, same shape
        With everything that a mass at their wall can hide (see `fill_sides`).
    coverage : bool, same shape
    geometry : Geometry
    """
    image, coverage, grid = read_whole(scan, float(spacing_mm))
    lungs = fill_sides(find_lungs(image, grid.spacing_mm), body_middle(image)) & (coverage > 0)
    part = tight_box(lungs, margin=int(np.ceil(MARGIN_MM / spacing_mm)))
    geometry = grid.part([(side.start, side.stop) for side in part])
    return image[part], lungs[part], coverage[part] > 0, geometry


def find_lungs(image_hu: np.ndarray, spacing_mm) -> np.ndarray:
    """Return the lungs with their vessels and nodules: bool (z, y, x), like the image [HU].

    Air that isn't connected to the sides of the image; bronchi and the trachea are included.
    """
    labels, _ = ndimage.label(image_hu < AIR_HU)
    sizes = np.bincount(labels.ravel())
    sides = (labels[:, [0, -1]].ravel(), labels[:, :, [0, -1]].ravel())
    sizes[np.unique(np.concatenate([[0], *sides]))] = 0
    if sizes.max() * np.prod(spacing_mm) < MIN_VOLUME_MM3:
        raise InputError(
            f"no lungs were found (the largest enclosed air has "
            f"{sizes.max() * np.prod(spacing_mm) / 1e3:.0f} ml)",
            "a CT scan of the chest in HU",
            "choose another series",
        )
    lungs = (sizes >= MIN_SHARE * sizes.max())[labels]
    return close(lungs, CLOSING_MM, spacing_mm)


def body_middle(image_hu: np.ndarray) -> int:
    """Return the column in the middle of the body: a lung can be missing."""
    amount = np.cumsum((image_hu > SOFT_HU).sum((0, 1)))
    return int(np.searchsorted(amount, amount[-1] / 2))


def fill_sides(lungs: np.ndarray, middle: int) -> np.ndarray:
    """Return the lungs, each filled up to its convex hull in every axial slice.

    A mass at the wall, or one that divides the lung, is then inside. `middle` is the column between
    both lungs.
    """
    filled = lungs.copy()
    for plane, found in zip(lungs, filled, strict=True):
        for side in (slice(None, middle), slice(middle, None)):
            labels, _ = ndimage.label(plane[:, side])
            sizes = np.bincount(labels.ravel())
            sizes[0] = 0
            points = np.argwhere((sizes >= max(MIN_PART * sizes.max(), 1))[labels])
            if _spans_an_area(points):
                edges = ConvexHull(points).equations
                grid = np.indices(labels.shape).reshape(2, -1)
                inside = (edges[:, :2] @ grid + edges[:, 2:] < 1e-6).all(0)
                found[:, side] |= inside.reshape(labels.shape)
    return filled


def _spans_an_area(points: np.ndarray) -> bool:
    """Return whether pixels (n, 2) have a hull to fill: Qhull refuses points on one line."""
    if len(points) == 0 or np.ptp(points, axis=0).min() < 2:
        return False
    return bool(np.linalg.matrix_rank(points - points[0]) == 2)


def close(mask: np.ndarray, reach_mm: float, spacing_mm) -> np.ndarray:
    """Return a mask closed with a ball: gaps narrower than twice the reach are filled.

    The ball moves on every other voxel, which takes an eighth of the time.
    """
    reach_vox = [int(np.ceil(reach_mm / step / 2)) + 1 for step in spacing_mm]
    # The ends are repeated, so that a lung that the scan cuts off isn't eroded there.
    wide = np.pad(mask[::2, ::2, ::2], [(n, n) for n in reach_vox], mode="edge")
    # SciPy takes four times as long for whole lungs (but less for nodules, and in 2D).
    options = {"anisotropy": tuple(2 * np.array(spacing_mm)), "parallel": 1}
    near = edt.edt(~wide, **options) <= reach_mm
    closed = edt.edt(near, **options) > reach_mm
    for axis, (n, side) in enumerate(zip(reach_vox, mask.shape, strict=True)):
        closed = np.take(closed, np.arange(side) // 2 + n, axis)
    return mask | closed
