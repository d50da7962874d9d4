"""One phantom patient on a real series' grid, and its slices as the scanner produces them."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from quorum.core.arrays import FloatArray
from quorum.core.seeding import seeded_rng
from quorum.data.datasets.lidc.latent import Latent
from quorum.data.datasets.lidc.nodules import Nodule
from quorum.data.datasets.phantom import scanner
from quorum.data.datasets.phantom.chest import Chest, fit_chest, make_chest
from quorum.data.datasets.phantom.nodules import Body, Tissue, make_body, place_site, sample_latent
from quorum.data.datasets.phantom.slab import AXIAL_PIXELS, NODE_STEP_PX, Slab
from quorum.data.datasets.phantom.vessels import Tubes, grow_vessels

# A cube is 40 mm high.
_CUBE_HALF_HEIGHT_MM = 20.0
# For the blur, and for interpolation between pixels.
_WINDOW_MARGIN_MM = 5.0
# For interpolation between slices, which may be thick.
_HEIGHT_MARGIN_MM = 8.0
# Rendering this many takes about 150 MB.
_SLICES_PER_CHUNK = 16
# The standard deviation of the correlated noise.
_NOISE_HU = 25.0
_MAX_NOISE_CORRELATION = 0.9


@dataclass(frozen=True)
class Patient:
    """Everything in front of the scanner.

    Attributes:
        slab: The slices to render, placed in the patient.
        chest: The anatomy.
        tubes: The vessels.
        latents: The nodules' true surfaces, by sample_id.
        bodies: The nodules as the scanner sees them.
    """

    slab: Slab
    chest: Chest
    tubes: Tubes
    latents: dict[str, Latent]
    bodies: list[Body]


def needed_slices(nodules: Sequence[Nodule], z_mm: FloatArray) -> FloatArray:
    """Return the z [mm] of the slices that the nodules' cubes span, and one more at each end.

    `z_mm` has all slices of the series, ascending: (slices,).
    """
    low_mm = min(
        min(nodule.center_z_mm - _CUBE_HALF_HEIGHT_MM, nodule.min_z_mm) for nodule in nodules
    )
    high_mm = max(
        max(nodule.center_z_mm + _CUBE_HALF_HEIGHT_MM, nodule.max_z_mm) for nodule in nodules
    )
    first_inside = int(np.searchsorted(z_mm, low_mm, "left"))
    start = first_inside - 1
    first_above = int(np.searchsorted(z_mm, high_mm, "right"))
    stop = first_above + 1
    return z_mm[max(start, 0) : stop]


def make_patient(
    nodules: Sequence[Nodule], slab: Slab, z_range_mm: tuple[float, float], seed: int
) -> Patient:
    """Build a chest around the nodules of one series.

    Args:
        nodules: The nodules, as real readers drew them.
        slab: The slices to render. They are moved in the patient, so that the nodules are in lung.
        z_range_mm: The lowest and the highest slice of the full series.
        seed: Seed of the anatomy and of the nodules' surfaces.
    """
    uid = nodules[0].series_uid
    chest = make_chest(AXIAL_PIXELS * slab.pixel_mm, z_range_mm, seeded_rng(seed, uid, "chest"))
    centers_mm = np.column_stack(
        [
            slab.x_of([nodule.center_column_px for nodule in nodules]),
            slab.y_of([nodule.center_row_px for nodule in nodules]),
            [nodule.center_z_mm for nodule in nodules],
        ]
    )
    radii_mm = np.array([nodule.diameter_mm / 2 for nodule in nodules])
    chest, image_center_mm = fit_chest(chest, centers_mm, radii_mm)
    slab = replace(slab, center_mm=image_center_mm)

    latents = {}
    bodies = []
    for nodule in sorted(nodules, key=lambda nodule: nodule.sample_id):
        rng = seeded_rng(seed, nodule.sample_id)
        latent = sample_latent(nodule.contours, slab, rng)
        site = place_site(latent, slab, chest, rng)
        chest = chest.with_site(site)
        bodies.append(make_body(latent, slab, _tissue_of(nodule), rng))
        latents[nodule.sample_id] = latent
    tubes = grow_vessels(chest, slab, seeded_rng(seed, uid, "vessels"))
    return Patient(slab, chest, tubes, latents, bodies)


def scan_patient(
    patient: Patient,
    nodules: Sequence[Nodule],
    cube_mm: Sequence[float] | None,
    rng: np.random.Generator,
) -> Iterator[NDArray[np.int16]]:
    """Yield each slice from the lowest up, (rows, columns) [HU].

    With `cube_mm`, only what cubes of this size (z, y, x) around the nodules need is rendered, and
    the rest is air; see also `slice_shape`. The pixels inside the cubes don't depend on that.
    """
    slab = patient.slab
    shape = slice_shape(nodules, slab.pixel_mm, cube_mm)
    first_chunk = replace(slab, z_mm=slab.z_mm[:_SLICES_PER_CHUNK])
    # The texture is periodic, so all chunks can share it without a seam.
    texture = scanner.lung_texture(first_chunk, rng)
    noise_planes = scanner.noise_slices(
        shape, sigma_hu=_NOISE_HU, correlation=_noise_correlation(slab), rng=rng
    )
    for start in range(0, len(slab.z_mm), _SLICES_PER_CHUNK):
        z_mm = slab.z_mm[start : start + _SLICES_PER_CHUNK]
        noise = [next(noise_planes) for _ in z_mm]
        image = np.full((len(z_mm), *shape), scanner.AIR_HU, np.int16)
        shown = _nodules_near(z_mm, nodules, cube_mm)
        for window in _separate_windows(shown, slab.pixel_mm, cube_mm):
            chunk = replace(slab, z_mm=z_mm, window=window)
            clean = scanner.render_slices(
                patient.chest, chunk, patient.tubes, patient.bodies, texture, first_slice=start
            )
            for index, plane in enumerate(image):
                plane[window] = scanner.to_pixels(clean[index] + noise[index][window])
        yield from image


def slice_shape(
    nodules: Sequence[Nodule], pixel_mm: float, cube_mm: Sequence[float] | None
) -> tuple[int, int]:
    """Return the numbers of rows and columns of `scan_patient`'s slices.

    They end with the last cube, which nearly halves the files. They start where the real slices
    do, since the readers' contours count pixels from there.
    """
    rows, columns = _needed_window(nodules, pixel_mm, cube_mm)
    return rows.stop, columns.stop


def _nodules_near(
    z_mm: FloatArray, nodules: Sequence[Nodule], cube_mm: Sequence[float] | None
) -> Sequence[Nodule]:
    """Return the nodules whose cubes need some of these ascending slices; without cubes, all."""
    if cube_mm is None:
        return nodules
    reach_mm = cube_mm[0] / 2 + _HEIGHT_MARGIN_MM
    return [
        nodule
        for nodule in nodules
        if z_mm[0] - reach_mm <= nodule.center_z_mm <= z_mm[-1] + reach_mm
    ]


def _separate_windows(
    nodules: Sequence[Nodule], pixel_mm: float, cube_mm: Sequence[float] | None
) -> list[tuple[slice, slice]]:
    """Return windows that hold the nodules' cubes, and share no column: often one in each lung."""
    groups: list[list[Nodule]] = []
    stop_column = 0
    for nodule in sorted(nodules, key=lambda nodule: nodule.center_column_px):
        _, columns = _needed_window([nodule], pixel_mm, cube_mm)
        if columns.start >= stop_column:
            groups.append([])
        groups[-1].append(nodule)
        stop_column = columns.stop
    return [_needed_window(group, pixel_mm, cube_mm) for group in groups]


def _needed_window(
    nodules: Sequence[Nodule], pixel_mm: float, cube_mm: Sequence[float] | None
) -> tuple[slice, slice]:
    """Return the rows and the columns that the nodules' cubes need; without cubes, all."""
    if cube_mm is None:
        return slice(0, AXIAL_PIXELS), slice(0, AXIAL_PIXELS)
    reach_px = (max(cube_mm[1:]) / 2 + _WINDOW_MARGIN_MM) / pixel_mm
    rows = _between_nodes([nodule.center_row_px for nodule in nodules], reach_px)
    columns = _between_nodes([nodule.center_column_px for nodule in nodules], reach_px)
    return rows, columns


def _between_nodes(centers_px: Sequence[float], reach_px: float) -> slice:
    """Return the range of rows (or columns) that covers all centres, plus `reach_px` at each end.

    It is widened to multiples of `NODE_STEP_PX`, so that it begins and ends at the slab's nodes.
    """
    start = int(np.floor((min(centers_px) - reach_px) / NODE_STEP_PX)) * NODE_STEP_PX
    stop = int(np.ceil((max(centers_px) + reach_px) / NODE_STEP_PX)) * NODE_STEP_PX
    return slice(max(start, 0), min(stop, AXIAL_PIXELS))


def _tissue_of(nodule: Nodule) -> Tissue:
    """Return a nodule's median texture and calcification; `Tissue`'s default for an unrated one."""
    medians = {rating: nodule.median_ratings[rating] for rating in Tissue._fields}
    return Tissue(**{rating: value for rating, value in medians.items() if not np.isnan(value)})


def _noise_correlation(slab: Slab) -> float:
    """Return the correlation of the noise in neighbouring slices.

    It is their overlap as a share of their thickness, up to `_MAX_NOISE_CORRELATION`.
    """
    if len(slab.z_mm) == 1:
        return 0.0
    spacing_mm = np.median(np.diff(slab.z_mm))
    return float(np.clip(1 - spacing_mm / slab.thickness_mm, 0, _MAX_NOISE_CORRELATION))
