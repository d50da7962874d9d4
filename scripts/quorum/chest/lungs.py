"""Find the lungs in a CT.

The thresholds are choices, checked on public chest and whole-body CTs on a grid of 2 mm.
"""

import functools
import itertools
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from scipy import ndimage
from scipy.spatial import ConvexHull

from quorum.core.arrays import BoolArray, FloatArray
from quorum.core.errors import InputError
from quorum.images.geometry import Geometry, tight_box, whole_geometry
from quorum.images.morphology import dilate_by_ball, erode
from quorum.images.resampling import resample_all
from quorum.images.scans import Scan, read_grid

Mask = NDArray[np.bool_]
Image = NDArray[np.int16]

MIN_SPACING_MM = 2.0
"""The lungs are never searched for on a finer grid."""
# ASSUME: lung is below -500 HU on a grid of about 2 mm (half-way between lung and soft tissue).
AIR_HU = -500
MARGIN_MM = 14.0  # around the lungs
# ASSUME: soft tissue is above -300 HU (choice)
SOFT_HU = -300
# ASSUME: a lung has the body on three of its four sides, even where the field of view cuts it.
MIN_BODY_SIDES = 3
# ASSUME: two voxels away from its walls, a fifth of a lung is above -925 HU, even with emphysema.
# Gas in the bowel is not (choice).
WALL_VOX = 2
GAS_HU = -925
MIN_PARENCHYMA_SHARE = 0.2
# ASSUME: an infant's lungs hold more than 50 ml of air (choice)
MIN_VOLUME_MM3 = 5e4
# ASSUME: a part of the lungs that a tumour or fluid cuts off has 2 % of the largest one's volume,
# and reaches above that one's lowest quarter, which the bowel doesn't (choice).
MIN_VOLUME_SHARE = 0.02
# ASSUME: if it is open to the air outside, as under the chin, it takes a tenth (choice).
MIN_OPEN_VOLUME_SHARE = 0.1
BASE_SHARE = 0.25
# ASSUME: 1 ml of gas in that lowest quarter, two voxels away from its walls, is bowel that seems to
# touch the lung through a thin diaphragm (choice, made on LIDC-IDRI-0007).
MIN_BOWEL_MM3 = 1e3
# ASSUME: the apices end within 20 mm of where the air's cross-section falls to 4 % of its largest.
NECK_AREA_SHARE = 0.04
APEX_MM = 20.0
# ASSUME: air that stays so narrow for another 60 mm is the throat, not a part of a lung that a
# tumour cuts off (choice, made on LCTSC-Test-S1-102).
MIN_THROAT_MM = 60.0
# ASSUME: closing by 12 mm includes vessels, and nodules up to that size at the wall; larger ones
# still have their inner part inside.
CLOSING_MM = 12.0
# ASSUME: in an axial slice, parts of a lung have at least a fifth of its largest one; the trachea
# hasn't (choice).
MIN_AREA_SHARE = 0.2


class LungCrop(NamedTuple):
    """The part of a scan around its lungs. All arrays are (z, y, x)."""

    image_hu: Image
    lungs: Mask
    """With everything that a mass at their wall can hide; see `fill_sides`."""
    coverage: Mask
    geometry: Geometry


class LungMasks(NamedTuple):
    """The lungs in all of a scan. Both masks are (z, y, x), on the grid of `read_whole`."""

    aerated: Mask
    """The result of `find_lungs`."""
    hulls: Mask
    """The result of `fill_sides`."""


@functools.lru_cache(maxsize=2)
def read_whole(scan: Scan, spacing_mm: float) -> tuple[Image, NDArray[np.uint8], Geometry]:
    """Return a scan on a coarse grid: the image in HU and its coverage (z, y, x), and the grid.

    The last two scans are kept, because reading one takes seconds. Don't change the arrays.
    """
    grid = whole_geometry(scan.raster.geometry, spacing_mm)
    image_hu, coverage = read_grid(scan, grid)
    return image_hu, coverage, grid


@functools.lru_cache(maxsize=2)
def read_lung_masks(scan: Scan, spacing_mm: float) -> LungMasks:
    """Return a scan's lungs. As for `read_whole`, the last two are kept: don't change the arrays.

    Raises:
        InputError: If the scan shows no lungs.
    """
    image_hu, coverage, grid = read_whole(scan, spacing_mm)
    aerated = find_lungs(image_hu, grid.spacing_mm, coverage > 0)
    return LungMasks(aerated, fill_sides(aerated, body_middle(image_hu)))


def read_lungs(scan: Scan, spacing_mm: float) -> LungCrop:
    """Return the part of a scan around its lungs, on a grid of this spacing.

    The lungs are never searched on a grid finer than `MIN_SPACING_MM`. For a finer one, their mask
    is interpolated.

    Raises:
        InputError: If the scan shows no lungs.
    """
    image_hu, coverage, grid = read_whole(scan, float(spacing_mm))
    is_covered = coverage > 0
    lungs = read_lung_masks(scan, max(float(spacing_mm), MIN_SPACING_MM)).hulls
    if spacing_mm < MIN_SPACING_MM:
        coarse_grid = whole_geometry(scan.raster.geometry, MIN_SPACING_MM)
        lungs = resample_all(lungs, coarse_grid, grid) >= 0.5
    lungs = lungs & is_covered
    box = tight_box(lungs, margin=int(np.ceil(MARGIN_MM / spacing_mm)))
    geometry = grid.part([(side.start, side.stop) for side in box])
    return LungCrop(image_hu[box], lungs[box], is_covered[box], geometry)


def find_lungs(image_hu: Image, spacing_mm: Sequence[float], coverage: Mask | None = None) -> Mask:
    """Return the aerated lungs with their vessels, nodules, bronchi and trachea.

    Lung is air inside the body that has the density of parenchyma. It may be open to the air
    outside, through an airway or where the field of view cuts it.

    Args:
        image_hu: A CT (z, y, x) with voxels of about 2 mm; z points to the head.
        spacing_mm: Size of a voxel along z, y and x.
        coverage: Where the scanner measured; by default, everywhere.

    Returns:
        A mask of the image's shape.

    Raises:
        InputError: If the image shows no lungs.
    """
    air = image_hu < AIR_HU
    open_air = _connected_to_sides(air)
    if coverage is None:
        coverage = np.ones(image_hu.shape, bool)
    # Beyond the field of view, the image only repeats its rim: that is no body.
    in_body = _within_body((image_hu > SOFT_HU) & coverage) & coverage
    # Enclosed air always counts; air that is open to the outside only where the body surrounds it.
    labels, _ = ndimage.label(air & (in_body | ~open_air))
    sizes = _lung_like_sizes(labels, image_hu, in_body)
    largest_mm3 = sizes.max() * np.prod(spacing_mm)
    if largest_mm3 < MIN_VOLUME_MM3:
        raise InputError(
            "no lungs were found in the scan (the largest region that looks like lung has only "
            f"{largest_mm3 / 1000.0:.0f} ml)",
            "a CT scan of the chest in HU",
            "choose a chest CT (if the folder has several series, with --series-uid), or give a "
            "nodule's position with --point-lps-mm X Y Z",
        )
    lungs = _without_bowel(_select_lungs(labels, sizes, open_air), image_hu, spacing_mm)
    areas = lungs.sum(axis=(1, 2))
    above_lungs = _first_slice_above_lungs(areas, spacing_mm[0])
    if (lungs & open_air).any() or _is_throat(areas, above_lungs, spacing_mm[0]):
        # The airway leads on to the mouth and the sinuses.
        lungs[above_lungs:] = False
    box = _box_for_closing(lungs, spacing_mm)
    lungs[box] = _close(lungs[box], spacing_mm)
    return lungs


def body_middle(image_hu: Image) -> int:
    """Return the column that divides the body's tissue into a left and a right half.

    It is found from the tissue and not from the lungs, because one lung can be missing.
    """
    return _quantile_index((image_hu > SOFT_HU).sum(axis=(0, 1)), 0.5)


def fill_sides(lungs: Mask, middle: int) -> Mask:
    """Return the lungs, each filled up to its convex hull in every axial slice.

    A mass at the wall, or one that divides the lung, is then inside.

    Args:
        lungs: A mask (z, y, x).
        middle: The column between both lungs.
    """
    filled = lungs.copy()
    for plane in filled:
        _fill_hull(plane[:, :middle])
        _fill_hull(plane[:, middle:])
    return filled


def bridge_gaps(lungs: Mask) -> Mask:
    """Return a lung mask (z, y, x), plus every voxel that has lung both above and below it.

    This adds a mass that fills a lung's whole width in some slices. It doesn't add the diaphragm,
    which has no lung below it.
    """
    return _from_first_on(lungs, axis=0) & _from_first_on(lungs[::-1], axis=0)[::-1]


def _quantile_index(counts: NDArray[np.intp], share: float) -> int:
    """Return the first index at which the running sum of `counts` reaches `share` of the total."""
    cumulative = np.cumsum(counts)
    return int(np.searchsorted(cumulative, share * cumulative[-1]))


def _connected_to_sides(mask: Mask) -> Mask:
    """Return the regions of a mask (z, y, x) that touch the first or last row or column."""
    labels, num_labels = ndimage.label(mask)
    is_connected = np.zeros(num_labels + 1, bool)
    is_connected[labels[:, [0, -1], :]] = True
    is_connected[labels[:, :, [0, -1]]] = True
    is_connected[0] = False
    return np.asarray(is_connected[labels], bool)


def _within_body(soft_tissue: Mask) -> Mask:
    """Return the voxels (z, y, x) that the body surrounds in their slice.

    The body is the largest connected region of soft tissue. It must lie on at least
    `MIN_BODY_SIDES` of a voxel's four sides: in front, behind, left and right.
    """
    # The erosion removes the table's shell and blankets.
    tissue = erode(soft_tissue, steps=1)
    labels, _ = ndimage.label(tissue)
    body = tissue & (labels == int(np.bincount(labels[tissue], minlength=1).argmax()))
    num_sides = np.zeros(body.shape, np.uint8)
    for axis in (1, 2):
        # One side if the body lies before the voxel on this axis, and one if it lies after it.
        num_sides += _from_first_on(body, axis)
        num_sides += np.flip(_from_first_on(np.flip(body, axis), axis), axis)
    return num_sides >= MIN_BODY_SIDES


def _from_first_on(mask: Mask, axis: int) -> Mask:
    """Return which voxels lie at or after a mask's first voxel, in each line along an axis."""
    # Plane by plane, this is many times faster than `np.logical_or.accumulate`.
    planes = np.moveaxis(mask, axis, 0).copy()
    for before, plane in itertools.pairwise(planes):
        plane |= before
    return np.moveaxis(planes, 0, axis)


def _lung_like_sizes(labels: NDArray[np.int32], image_hu: Image, in_body: Mask) -> NDArray[np.intp]:
    """Return the number of voxels of each labelled region of air, indexed by its label.

    A region that can't be lung gets 0: one that is mostly outside the body, or whose core has too
    little parenchyma, like gas in the bowel.
    """
    num_labels = labels.max() + 1

    def count(mask: Mask) -> NDArray[np.intp]:
        return np.bincount(labels[mask], minlength=num_labels)

    air = labels > 0
    core = erode(air, steps=WALL_VOX)
    sizes = count(air)
    is_in_body = count(air & in_body) > sizes / 2
    is_parenchyma = count(core & (image_hu > GAS_HU)) > MIN_PARENCHYMA_SHARE * count(core)
    return np.where(is_in_body & is_parenchyma, sizes, 0)


def _select_lungs(labels: NDArray[np.int32], sizes: NDArray[np.intp], open_air: Mask) -> Mask:
    """Return the mask (z, y, x) of the largest region of air and of the other parts of the lungs.

    Another region counts if it is large enough compared with the largest, and reaches above the
    largest one's lowest quarter. It must be larger if it is open to the air outside the body.

    Args:
        labels: Each voxel's region: (z, y, x).
        sizes: Each region's number of voxels, by its label.
        open_air: The air that is connected to that outside the body: (z, y, x).
    """
    largest = labels == int(sizes.argmax())
    areas_of_largest = np.count_nonzero(largest, axis=(1, 2))
    above_base = slice(_quantile_index(areas_of_largest, BASE_SHARE), None)
    shares = sizes / sizes.max()
    lungs = np.zeros(labels.shape, bool)
    for label in np.flatnonzero(shares >= MIN_VOLUME_SHARE).tolist():
        region = labels == label
        is_large = shares[label] >= MIN_OPEN_VOLUME_SHARE or not (region & open_air).any()
        if is_large and region[above_base].any():
            lungs |= region
    return lungs


def _without_bowel(lungs: Mask, image_hu: Image, spacing_mm: Sequence[float]) -> Mask:
    """Return a lung mask (z, y, x) without the bowel gas that clings to its base.

    In the lowest quarter, erosion splits the air into cores. A large core with hardly any
    parenchyma is bowel, and the air that is nearer to it than to another core is removed.
    """
    base = slice(_quantile_index(lungs.sum(axis=(1, 2)), BASE_SHARE) + 1)
    cores = erode(lungs[base], steps=WALL_VOX)
    labels, num_labels = ndimage.label(cores)
    sizes = np.bincount(labels[cores], minlength=num_labels + 1)
    num_parenchyma = np.bincount(labels[cores & (image_hu[base] > GAS_HU)], minlength=len(sizes))
    is_large = sizes * np.prod(spacing_mm) >= MIN_BOWEL_MM3
    is_bowel = is_large & (num_parenchyma <= MIN_PARENCHYMA_SHARE * sizes)
    # A core that reaches the base's top slice, [-1], is lung, however severe its emphysema.
    is_bowel[labels[-1]] = False
    if not is_bowel.any():
        return lungs

    bowel = is_bowel[labels]
    to_bowel_mm = _distance_to(bowel, spacing_mm)
    lung_cores = cores & ~bowel
    to_lung_mm = _distance_to(lung_cores, spacing_mm)
    # Only the parts that still reach the base's top slice are connected to the lungs, and stay.
    parts, _ = ndimage.label(lungs[base] & (to_lung_mm <= to_bowel_mm))
    remaining = lungs.copy()
    remaining[base] = (parts > 0) & np.isin(parts, parts[-1])
    return remaining


def _first_slice_above_lungs(areas: NDArray[np.intp], slice_spacing_mm: float) -> int:
    """Return the index of the slice `APEX_MM` above the neck, given each slice's area of air."""
    neck = int(areas.argmax())
    while neck < len(areas) and areas[neck] >= NECK_AREA_SHARE * areas.max():
        neck += 1
    return neck + int(np.ceil(APEX_MM / slice_spacing_mm))


def _is_throat(areas: NDArray[np.intp], first_slice: int, slice_spacing_mm: float) -> bool:
    """Return whether the air from a slice upwards is long and narrow; `areas` has one per slice."""
    areas_above = areas[first_slice:]
    num_slices = np.count_nonzero(areas_above)
    is_long = num_slices * slice_spacing_mm >= MIN_THROAT_MM
    return bool(is_long and areas_above.sum() / num_slices < NECK_AREA_SHARE * areas.max())


def _box_for_closing(mask: Mask, spacing_mm: Sequence[float]) -> tuple[slice, ...]:
    """Return a box outside which `_close` changes nothing.

    It starts at even indices, so that `_close` takes the same voxels as in the whole array.
    """
    box = tight_box(mask, margin=2 * int(np.ceil(CLOSING_MM / min(spacing_mm))))
    return tuple(slice(side.start - side.start % 2, side.stop) for side in box)


def _close(mask: Mask, spacing_mm: Sequence[float]) -> Mask:
    """Return a mask after morphological closing with a ball of radius `CLOSING_MM`.

    Gaps narrower than the ball are filled. The closing is computed on every second voxel along each
    axis, which takes an eighth of the time.
    """
    coarse_spacing_mm = tuple(2 * step for step in spacing_mm)
    pads = [int(np.ceil(CLOSING_MM / step)) + 1 for step in coarse_spacing_mm]
    # The ends are repeated, so that a lung that the scan cuts off isn't eroded there.
    coarse = np.pad(mask[::2, ::2, ::2], [(pad, pad) for pad in pads], mode="edge")
    dilated = dilate_by_ball(coarse, CLOSING_MM, coarse_spacing_mm)
    closed = ~dilate_by_ball(~dilated, CLOSING_MM, coarse_spacing_mm)
    # Back to the mask's grid: drop the pads, and repeat each voxel.
    for axis, pad in reversed(list(enumerate(pads))):
        closed = np.take(closed, np.arange(mask.shape[axis]) // 2 + pad, axis)
    return np.asarray(mask | closed, bool)


def _fill_hull(plane: Mask) -> None:
    """Fill the convex hull of the large parts of a 2D mask, in place."""
    if not plane.any():
        return
    plane = plane[tight_box(plane, margin=0)]
    labels, _ = ndimage.label(plane)
    sizes = np.bincount(labels[plane])
    is_large_by_label = sizes >= MIN_AREA_SHARE * sizes.max()
    points = _ends_of_rows(is_large_by_label.take(labels))
    if not _spans_an_area(points):
        return
    # Each edge's outward normal and its offset. Inside is negative.
    normal_y, normal_x, offsets = ConvexHull(points).equations.T
    rows = np.arange(points[0, 0], points[-1, 0] + 1)
    # (rows, edges). In each row, an edge limits the columns on one side, but for rounding.
    room = 1e-6 - offsets - rows[:, None] * normal_y
    is_first = normal_x < 0
    is_last = normal_x > 0
    first_columns = (room[:, is_first] / normal_x[is_first]).max(axis=1, keepdims=True)
    last_columns = (room[:, is_last] / normal_x[is_last]).min(axis=1, keepdims=True)
    columns = np.arange(plane.shape[1])
    plane[rows] |= (columns > first_columns) & (columns < last_columns)


def _ends_of_rows(plane: Mask) -> NDArray[np.intp]:
    """Return the first and the last pixel in each row of a 2D mask, as (row, column): (n, 2).

    These few points have the same convex hull as the whole mask.
    """
    rows = np.flatnonzero(plane.any(axis=1))
    first_columns = plane[rows].argmax(axis=1)
    last_columns = plane.shape[1] - 1 - plane[rows, ::-1].argmax(axis=1)
    return np.column_stack([np.tile(rows, 2), np.concatenate([first_columns, last_columns])])


def _spans_an_area(points: NDArray[np.intp]) -> bool:
    """Return whether pixels (n, 2) have a hull to fill: Qhull refuses points on one line."""
    is_at_most_two_pixels_wide = np.ptp(points, axis=0).min() < 2
    if is_at_most_two_pixels_wide:
        return False
    # On a slanted line, all offsets from the first point are parallel.
    down, right = (points - points[0]).T
    return bool((down * right[-1] != right * down[-1]).any())


def _distance_to(mask: BoolArray, spacing_mm: Sequence[float]) -> FloatArray:
    """Return each voxel's distance to a mask (z, y, x) [mm]; infinite if the mask is empty."""
    if not mask.any():
        return np.full(mask.shape, np.inf)
    distance_mm: FloatArray = ndimage.distance_transform_edt(~mask, sampling=spacing_mm)
    return distance_mm
