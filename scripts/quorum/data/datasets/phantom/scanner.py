"""The phantom scanner: from a chest, its vessels and nodules to noisy, blurred slices in HU."""

import functools
import math
from collections.abc import Iterator, Sequence

import numpy as np
from numpy.typing import NDArray
from scipy import ndimage

from quorum.core.arrays import FloatArray, paste
from quorum.data.datasets.phantom.chest import Chest, Surfaces, surfaces_at_nodes
from quorum.data.datasets.phantom.nodules import Body
from quorum.data.datasets.phantom.slab import AXIAL_PIXELS, NODE_STEP_PX, Slab
from quorum.data.datasets.phantom.vessels import Tubes, draw_tubes

AIR_HU = -1000.0
_FAT_HU = -100.0
_LEAN_TISSUE_HU = 45.0
_VESSEL_HU = 50.0
_MARROW_HU = 170.0
_CORTEX_ABOVE_MARROW_HU = 450
# ASSUME: lung is -865 HU in the middle, and 40 HU denser at the back, with a fine texture of 12 HU
# (supine adults at full inspiration)
_LUNG_HU = -865.0
_LUNG_GRADIENT_HU = 40.0
_LUNG_TEXTURE_HU = 12.0
# ASSUME: the in-plane point spread function is a Gaussian with a sigma of 0.6 mm (a standard
# kernel, MTF 50 % at about 3 line pairs per cm)
_BLUR_SIGMA_MM = 0.6
# ASSUME: noise power rises with frequency and ends at 0.6 of the Nyquist frequency (filtered back
# projection: ramp times a smooth apodisation)
_NOISE_CUTOFF = 0.6
_HU_RANGE = (-1024, 3071)


def render_slices(
    chest: Chest,
    slab: Slab,
    tubes: Tubes,
    bodies: Sequence[Body],
    texture: FloatArray,
    first_slice: int = 0,
) -> FloatArray:
    """Return the slab's window without noise, blurred in plane: float32 (z, y, x) [HU].

    Args:
        chest: The anatomy.
        slab: The slices.
        tubes: The vessels.
        bodies: The nodules.
        texture: The result of `lung_texture`.
        first_slice: The number of the slab's first slice, as the bodies count slices.
    """
    step = slab.node_step_px
    vessel_share = draw_tubes(tubes, slab)
    surfaces = np.stack(surfaces_at_nodes(chest, slab), axis=1)
    y_mm = slab.y_of(slab.rows).astype(np.float32)
    plain_lung_hu = _LUNG_HU + (_LUNG_GRADIENT_HU * y_mm / chest.half_depth_mm)[:, None]
    # `texture` has the nodes of whole slices; only those of the window are needed.
    window_texture = texture[:, slab.node_rows // step][:, :, slab.node_columns // step]
    corner = (slab.rows[0], slab.columns[0])
    sigma_px = _BLUR_SIGMA_MM / slab.pixel_mm

    image = np.empty_like(vessel_share)
    for index in range(len(image)):
        slice_surfaces = Surfaces(*interpolate_nodes(surfaces[index], step))
        lung_hu = plain_lung_hu + _LUNG_TEXTURE_HU * interpolate_nodes(window_texture[index], step)
        plane = _render_tissues(slice_surfaces, lung_hu, vessel_share[index])
        _render_nodules(plane, first_slice + index, bodies, corner)
        image[index] = plane
    ndimage.gaussian_filter(image, sigma_px, output=image, mode="nearest", truncate=3, axes=(1, 2))
    return image


def interpolate_nodes(nodes: FloatArray, step_px: int = NODE_STEP_PX) -> FloatArray:
    """Return float32 values at every pixel, interpolated linearly between a slice's nodes.

    `nodes` is (..., rows, columns), `step_px` apart. The pixels end before the last node of each
    axis.
    """
    # First fill in the columns of those rows that have nodes, then the rows between them.
    node_rows = _interpolate_rows(nodes.swapaxes(-1, -2), step_px).swapaxes(-1, -2)
    return _interpolate_rows(node_rows, step_px)


def lung_texture(slab: Slab, rng: np.random.Generator) -> FloatArray:
    """Return smooth random structure with a standard deviation of 1.

    Returns:
        float32 (slices, nodes, nodes), for whole slices, so that it doesn't depend on the window.
        It is periodic along each axis.
    """
    num_nodes = slab.num_pixels // slab.node_step_px + 1
    white_noise = rng.standard_normal((len(slab.z_mm), num_nodes, num_nodes), np.float32)
    smooth = ndimage.gaussian_filter(white_noise, (1.0, 0.6, 0.6), mode="wrap", truncate=3)
    texture: FloatArray = smooth / smooth.std()
    return texture


def noise_slices(
    shape: tuple[int, int], *, sigma_hu: float, correlation: float, rng: np.random.Generator
) -> Iterator[FloatArray]:
    """Yield a CT's correlated noise for one slice after another: float32 (rows, columns) [HU].

    Each slice shows one periodic field at a random offset. That has the same local statistics as
    filtering new noise for each, at a fraction of the cost.

    Args:
        shape: The numbers of rows and columns. The noise of a pixel doesn't depend on them.
        sigma_hu: The noise's standard deviation.
        correlation: That between neighbouring slices; overlapping thick slices share photons.
        rng: The source of randomness.
    """
    field = np.tile(sigma_hu * _filtered_noise(rng), (2, 2))

    def draw() -> FloatArray:
        row, column = rng.integers(AXIAL_PIXELS, size=2)
        return field[row : row + shape[0], column : column + shape[1]]

    noise = draw()
    while True:
        yield noise
        noise = correlation * noise + math.sqrt(1 - correlation**2) * draw()


def to_pixels(image_hu: FloatArray) -> NDArray[np.int16]:
    """Return HU as integers within a CT scanner's range."""
    pixels: NDArray[np.int16] = np.clip(np.rint(image_hu), *_HU_RANGE).astype(np.int16)
    return pixels


def _interpolate_rows(nodes: FloatArray, step_px: int) -> FloatArray:
    """Return `step_px` rows for each row of (..., rows, columns) but the last, as float32."""
    nodes = np.ascontiguousarray(nodes, np.float32)
    fractions = np.arange(step_px, dtype=np.float32)[:, None] / step_px
    # (..., rows - 1, step_px, columns)
    rows: FloatArray = fractions * np.diff(nodes, axis=-2)[..., None, :]
    rows += nodes[..., :-1, None, :]
    return rows.reshape(*nodes.shape[:-2], -1, nodes.shape[-1])


def _render_tissues(
    surfaces: Surfaces, lung_hu: FloatArray, vessel_share: FloatArray
) -> FloatArray:
    """Return one slice of the body without nodules [HU]. Each tissue covers the earlier ones.

    All arrays are (rows, columns). `vessel_share` is the part of each pixel that vessels fill.
    """
    shares = Surfaces(*(np.clip(0.5 - distance, 0, 1) for distance in surfaces))
    plane = _FAT_HU + (_LEAN_TISSUE_HU - _FAT_HU) * shares.lean_tissue
    # Bone is denser at its surface, within about 3 pixels.
    cortex = np.clip(1 - np.abs(surfaces.bone + 2.0) / 3.0, 0, 1)
    plane += shares.bone * (_MARROW_HU + _CORTEX_ABOVE_MARROW_HU * cortex - plane)
    plane = AIR_HU + shares.skin * (plane - AIR_HU)
    plane += shares.lung * (lung_hu - plane)
    plane += shares.airway * (AIR_HU - plane)
    plane += vessel_share * np.maximum(_VESSEL_HU - plane, 0)
    return plane.astype(np.float32, copy=False)


def _render_nodules(
    plane: FloatArray, slice_index: int, bodies: Sequence[Body], corner: tuple[int, int]
) -> None:
    """Insert the nodules, in place, into a slice that begins at the row and column `corner`.

    `plane` is that slice in HU: (y, x).
    """
    for body in bodies:
        index = slice_index - body.start_zyx[0]
        if 0 <= index < len(body.share):
            start = np.subtract(body.start_zyx[1:], corner)
            share = paste(body.share[index], start, plane.shape)
            hu = paste(body.hu[index], start, plane.shape)
            plane += share * (hu - plane)


def _filtered_noise(rng: np.random.Generator) -> FloatArray:
    """Return one slice of periodic noise with unit variance: float32 (rows, columns)."""
    white_noise = rng.standard_normal((AXIAL_PIXELS, AXIAL_PIXELS), np.float32)
    filtered = np.fft.irfft2(np.fft.rfft2(white_noise) * _noise_amplitudes())
    noise: FloatArray = (filtered / filtered.std()).astype(np.float32)
    return noise


@functools.cache
def _noise_amplitudes() -> FloatArray:
    """Return the noise's relative amplitude at each frequency of `rfft2`."""
    # In units of the Nyquist frequency.
    frequency = 2 * np.hypot(np.fft.fftfreq(AXIAL_PIXELS)[:, None], np.fft.rfftfreq(AXIAL_PIXELS))
    apodisation = np.cos(np.pi / 2 * frequency / _NOISE_CUTOFF) * (frequency < _NOISE_CUTOFF)
    # Power ~ frequency, so amplitude ~ its root; the offset leaves some low-frequency noise.
    amplitudes: FloatArray = (np.sqrt(frequency + 0.02) * apodisation).astype(np.float32)
    return amplitudes
