"""Simulate a CT scan at a lower dose: more noise, as it comes out of the reconstruction.

Slices are projected, photons are counted by chance, and the change of the projections is
reconstructed and added. The image itself keeps its resolution. The noise that a scan already has
tells how many photons its full dose was. Projections and reconstruction are scikit-image's, with
parallel rays.

Source: Zabic et al. 2013, A low dose simulation tool for CT systems, doi 10.1118/1.4789628.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from skimage.measure import block_reduce
from skimage.transform import iradon, iradon_sart, radon, resize

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum_low_dose.kernels import Kernel

# Attenuation at 70 keV (NIST XCOM).
_WATER_PER_MM = 0.0193
_HU_RANGE = (-1024, 3071)
_FILTERS = {"sharp": "ramp", "soft": "hann"}
# Of SART (Andersen 1984).
_NUM_ITERATIONS = 2
# ASSUME: the detector's electronic noise is that of 5 photons (choice).
_ELECTRONIC_NOISE_PHOTONS = 5.0
# ASSUME: neighbouring slices within 8 mm attenuate alike (choice; saves half of the time).
_REPROJECT_EVERY_MM = 8.0
# ASSUME: a slice with this many pixels along a side shows how much each ray is attenuated (choice).
_MIN_PROJECTED_SIDE_PX = 128
_AIR_HU = -1000

# ASSUME: 1 % of a scan, in squares of 8 pixels, shows nothing but noise; so do those that vary by
# up to 1.3 times as much (choice).
_SQUARE_PX = 8
_PLAIN_QUANTILE = 0.01
_PLAIN_TOLERANCE = 1.3
_MAX_AIR_HU = -950
# ASSUME: a scan that seems to have no noise has 10 HU (choice).
_DEFAULT_NOISE_HU = 10.0
# The reconstruction's noise is measured with this many photons per ray, on this many slices.
_REFERENCE_PHOTONS = 1e6
_NUM_REFERENCE_SLICES = 5


class SquareStatistics(NamedTuple):
    """Standard deviation and mean of each square of 8 x 8 pixels: (slices, rows, columns)."""

    std_hu: FloatArray
    mean_hu: FloatArray


def simulate_dose(
    image_hu: Array,
    spacing_mm: Sequence[float],
    dose: float,
    rng: np.random.Generator,
    kernel: Kernel = "sharp",
    electronic_noise: float = _ELECTRONIC_NOISE_PHOTONS,
) -> NDArray[np.int16]:
    """Return a scan as it would be at a lower dose [HU].

    It already has the noise of the full dose, so only what is missing is added.

    Args:
        image_hu: The scan, (z, y, x).
        spacing_mm: Its voxels, along z, y and x.
        dose: The share of the full dose.
        rng: The source of the noise.
        kernel: How the added noise is reconstructed.
        electronic_noise: The detector's standard deviation [photons].
    """
    if dose >= 1:
        return np.asarray(image_hu, np.int16)
    slice_spacing_mm, _, pixel_mm = spacing_mm
    # Variances add up, and that of photon noise is proportional to 1 / dose. The missing noise is
    # thus that of a scan at dose / (1 - dose).
    full_tube_output = _estimate_tube_output(image_hu, pixel_mm, kernel, rng)
    tube_output = full_tube_output * dose / (1 - dose)
    # The variance from electronic noise goes with 1 / dose², so 1 / dose² - 1 is missing. The scan
    # above would give ((1 - dose) / dose)²; their ratio is (1 + dose) / (1 - dose).
    electronic_noise *= np.sqrt((1 + dose) / (1 - dose))
    slices_per_projection = max(1, int(_REPROJECT_EVERY_MM // slice_spacing_mm))

    noisy_hu = np.empty(image_hu.shape, np.float32)
    for index, plane_hu in enumerate(image_hu):
        # To save time, the slices in between reuse the last sinogram.
        if index % slices_per_projection == 0:
            sinogram = _project_coarsely(plane_hu, pixel_mm)
        # Scanners raise the tube's current for slices that attenuate more.
        photons = float(tube_output * np.exp(sinogram).mean())
        sinogram_noise = count_photons(sinogram, photons, rng, electronic_noise) - sinogram
        noisy_hu[index] = plane_hu + reconstruct(sinogram_noise, plane_hu.shape, pixel_mm, kernel)
    pixels: NDArray[np.int16] = np.rint(noisy_hu.clip(*_HU_RANGE)).astype(np.int16)
    return pixels


def project(plane_hu: Array, pixel_mm: float) -> FloatArray:
    """Return the attenuation along each ray through a slice (y, x): float64 (position, angle)."""
    relative_to_water = np.maximum(1 + np.asarray(plane_hu, float) / 1000, 0)  # air is 0, water 1
    attenuation = relative_to_water * _WATER_PER_MM * pixel_mm
    sinogram: FloatArray = radon(attenuation, _angles_deg(max(attenuation.shape)), circle=False)
    return sinogram


def reconstruct(
    sinogram: FloatArray, shape: Sequence[int], pixel_mm: float, kernel: Kernel = "sharp"
) -> FloatArray:
    """Return the slice (y, x) of this shape that a sinogram (position, angle) shows.

    Its values are HU above air, so that a sinogram of noise gives noise to add to an image.
    """
    side = max(shape)
    angles = _angles_deg(side)
    if kernel == "iterative":
        square = None
        for _ in range(_NUM_ITERATIONS):
            square = iradon_sart(sinogram, angles, square)
        square = _crop_center(np.asarray(square), (side, side))
    else:
        filter_name = _FILTERS[kernel]
        square = iradon(sinogram, angles, output_size=side, filter_name=filter_name, circle=False)
    # From attenuation per pixel to HU: water is 1000 HU above air.
    return _crop_center(square, shape) / (_WATER_PER_MM * pixel_mm) * 1000


def count_photons(
    sinogram: FloatArray, photons: float, rng: np.random.Generator, electronic_noise: float
) -> FloatArray:
    """Return a sinogram (position, angle) as a detector measures it, with noise.

    Args:
        sinogram: The true attenuation along each ray, from `project`.
        photons: How many each ray starts with.
        rng: The source of the noise.
        electronic_noise: The detector's standard deviation [photons].
    """
    counts = rng.poisson(photons * np.exp(-sinogram))
    signal = counts + electronic_noise * rng.standard_normal(sinogram.shape)
    measured: FloatArray = -np.log(np.maximum(signal, 1) / photons)
    return measured


def square_statistics(image_hu: Array) -> SquareStatistics:
    """Return the statistics of the squares that tile each slice of an image (z, y, x)."""
    num_slices, height, width = image_hu.shape
    num_rows = height // _SQUARE_PX
    num_columns = width // _SQUARE_PX
    tiled = image_hu[:, : num_rows * _SQUARE_PX, : num_columns * _SQUARE_PX]
    squares = tiled.reshape(num_slices, num_rows, _SQUARE_PX, num_columns, _SQUARE_PX).astype(float)
    return SquareStatistics(squares.std(axis=(2, 4)), squares.mean(axis=(2, 4)))


def _project_coarsely(plane_hu: Array, pixel_mm: float) -> FloatArray:
    """Return nearly the result of `project`, from larger pixels: only the photons depend on it."""
    side = max(plane_hu.shape)
    factor = side // _MIN_PROJECTED_SIDE_PX
    if factor < 2:
        return project(plane_hu, pixel_mm)
    coarse_hu = block_reduce(np.maximum(plane_hu, _AIR_HU), factor, np.mean, cval=_AIR_HU)
    num_positions = math.ceil(math.sqrt(2) * side)
    return np.asarray(
        resize(project(coarse_hu, factor * pixel_mm), (num_positions, side), mode="edge")
    )


def _estimate_tube_output(
    image_hu: Array, pixel_mm: float, kernel: Kernel, rng: np.random.Generator
) -> float:
    """Estimate the tube's output at full dose from the noise of a scan (z, y, x).

    The result is the photons per ray for a slice that attenuates nothing. Scanners adapt the tube's
    current to the patient, so that all slices have similar noise: a real slice gets this number
    times its mean of exp(attenuation). To find the number, noise is simulated with
    `_REFERENCE_PHOTONS`, and compared with the scan's own noise in squares without structure.
    """
    scan_noise_hu, is_plain = _measure_noise(image_hu)
    plainest_slices = np.argsort(-is_plain.sum(axis=(1, 2)), kind="stable")
    ratios: list[float] = []
    for index in plainest_slices[:_NUM_REFERENCE_SLICES]:
        if not is_plain[index].any():
            break
        sinogram = _project_coarsely(image_hu[index], pixel_mm)
        sinogram_noise = (
            count_photons(sinogram, _REFERENCE_PHOTONS, rng, electronic_noise=0.0) - sinogram
        )
        noise = reconstruct(sinogram_noise, image_hu[index].shape, pixel_mm, kernel)
        reference_noise_hu = square_statistics(noise[None]).std_hu[0]
        is_plain_square = is_plain[index]
        # The variance goes with 1 / photons, so these are ratios of photons too.
        variance_ratios = np.square(
            reference_noise_hu[is_plain_square] / scan_noise_hu[index][is_plain_square]
        )
        ratios.extend(variance_ratios / np.exp(sinogram).mean())
    return _REFERENCE_PHOTONS * float(np.median(ratios or 1.0))


def _measure_noise(image_hu: Array) -> tuple[FloatArray, BoolArray]:
    """Return the noise [HU] in each square of a scan (z, y, x), and which squares are plain.

    A plain square is in the body and shows only noise, no structure: it varies hardly more than
    the calmest ones. Both results are (slices, rows, columns), as in `square_statistics`.
    """
    std_hu, mean_hu = square_statistics(image_hu)
    is_body = mean_hu > _MAX_AIR_HU
    is_plain = is_body & (std_hu > 0)
    if is_plain.any():
        is_plain &= std_hu <= _PLAIN_TOLERANCE * np.quantile(std_hu[is_plain], _PLAIN_QUANTILE)
    else:
        # Nothing in the body varies, so the scan gets a default noise.
        is_plain = is_body
        std_hu = np.full(std_hu.shape, _DEFAULT_NOISE_HU)
    # Squares that were chosen for their low variation would understate the noise. So it is measured
    # at the same place in the next slice, which the last slice doesn't have.
    next_std_hu = np.roll(std_hu, -1, axis=0)
    if len(image_hu) > 1:
        is_plain[-1] = False
    return next_std_hu, is_plain & (next_std_hu > 0)


def _angles_deg(num_pixels: int) -> FloatArray:
    """Return the angles of the projections, evenly over half a turn: (num_pixels,)."""
    return np.linspace(0, 180, num_pixels, endpoint=False)


def _crop_center(plane: FloatArray, shape: Sequence[int]) -> FloatArray:
    height, width = shape
    top = (plane.shape[0] - height) // 2
    left = (plane.shape[1] - width) // 2
    return plane[top : top + height, left : left + width]
