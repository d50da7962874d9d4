"""Find where one 2D image may lie in another, by trying all angles, magnifications and shifts."""

import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
from scipy import fft, ndimage

from quorum.core.arrays import Array, FloatArray
from quorum.images.alignment.edges import MIN_LENGTH_VOX, edge_directions
from quorum.images.alignment.matrices import affine_matrix, turn
from quorum.images.alignment.volumes import Volume, longest_side_mm, size_mm, upright_grid
from quorum.images.geometry import Geometry

# Between two steps, a point on the smaller image's rim moves by about three of these pixels.
_SIDE_PX = 40
_ANGLES = np.linspace(0, math.tau, 40, endpoint=False)
_ZOOM_STEP = 1.12
_MAX_FIELD_RATIO = 3.2
"""Of the sides that the two images show, if their magnifications differ."""
_MAX_TEMPLATE_SIDE_PX = 120
_MAX_SIDE_PX = 400
_MIN_ENERGY_SHARE = 0.5


class Placement(NamedTuple):
    """A matrix (4, 4) from one image's points to the other's, and their edges' correlation."""

    correlation: float
    matrix: FloatArray


def plausible_zooms(fixed: Geometry, moving: Geometry) -> list[float]:
    """Return the factors other than 1 by which the moving image may be enlarged."""
    same_field = math.log(size_mm(moving) / size_mm(fixed), _ZOOM_STEP)
    reach = math.log(_MAX_FIELD_RATIO, _ZOOM_STEP)
    steps = range(math.ceil(same_field - reach), math.floor(same_field + reach) + 1)
    return [_ZOOM_STEP**step for step in steps if step]


def placements(fixed: Volume, moving: Volume, zooms: Sequence[float]) -> list[Placement]:
    """Return the best shift for each angle and zoom, the best first. Both images lie in z = 0."""
    same_field = size_mm(moving.geometry) / size_mm(fixed.geometry)
    # The image that shows less is looked for in the other.
    forward = _search(fixed, moving, [zoom for zoom in zooms if zoom <= same_field])
    backward = _search(moving, fixed, [1 / zoom for zoom in zooms if zoom > same_field])
    inverted = (each._replace(matrix=np.linalg.inv(each.matrix)) for each in backward)
    return sorted([*forward, *inverted], key=lambda each: -each.correlation)


def _search(part: Volume, whole: Volume, zooms: Sequence[float]) -> Iterator[Placement]:
    if not zooms:
        return
    pixel_mm = max(
        size_mm(part.geometry) / _SIDE_PX,
        longest_side_mm(part.geometry) / _MAX_TEMPLATE_SIDE_PX,
        longest_side_mm(whole.geometry) / min(zooms) / _MAX_SIDE_PX,
    )
    template_grid = _square_around(part.geometry, pixel_mm)
    values = part.on_grid(template_grid)
    templates = (
        _turned(_as_complex(values)) * np.exp(2j * _ANGLES, dtype=np.complex64)[:, None, None]
    )
    footprint = _turned(np.isfinite(values[0]).astype(np.float32)).mean(axis=0)
    turns = [turn(angle, template_grid) for angle in _ANGLES]
    for zoom in zooms:
        grid = upright_grid(whole.geometry, zoom * pixel_mm)
        peaks = _peaks(templates, footprint, _as_complex(whole.on_grid(grid)))
        for matrix, (correlation, row, column) in zip(turns, peaks, strict=True):
            scaling = np.diag([zoom, zoom, 1])
            shift_mm = grid.index_to_lps((0, row, column)) - scaling @ template_grid.origin_lps_mm
            yield Placement(correlation, affine_matrix(scaling, shift_mm) @ matrix)


def _square_around(geometry: Geometry, pixel_mm: float) -> Geometry:
    """Return an upright grid that holds an image at any angle, but for its corners."""
    side_px = max(*upright_grid(geometry, pixel_mm).shape, 4) + 4
    origin_mm = geometry.center_lps_mm - np.array([1, 1, 0]) * (side_px - 1) / 2 * pixel_mm
    return Geometry.regular((1, side_px, side_px), [pixel_mm] * 3, origin_mm)


def _as_complex(values: FloatArray) -> Array:
    """Return a 2D image's `edge_directions` as complex numbers (y, x) of twice their angle."""
    # A narrow strip may have too few rows for a slope.
    if min(values.shape[1:]) < MIN_LENGTH_VOX:
        return np.zeros(values.shape[1:], np.complex64)
    _, along_x, across = edge_directions(values)[:, 0]
    directions: Array = math.sqrt(2) * along_x + 1j * across
    return directions


def _turned(square: Array) -> Array:
    """Return a square (y, x) after each of the rotations about its centre: (angle, y, x)."""
    middle = (len(square) - 1) / 2
    y, x = np.indices(square.shape) - middle
    sources = (x + 1j * y) * np.exp(-1j * _ANGLES)[:, None, None]
    turned: Array = ndimage.map_coordinates(
        square, [sources.imag + middle, sources.real + middle], order=1
    )
    return turned


def _peaks(
    templates: Array, footprint: FloatArray, image: Array
) -> Iterator[tuple[float, int, int]]:
    """Yield each template's best correlation with an image, and the row and column of its corner.

    A template's centre stays in the image.
    """
    half = len(footprint) // 2
    shape = [fft.next_fast_len(max(length + half, len(footprint))) for length in image.shape]
    offsets = [np.arange(length) - half for length in image.shape]

    def correlated(kernels: Array, values: Array) -> FloatArray:
        spectra = fft.fft2(kernels, shape).conj() * fft.fft2(values, shape)
        sums: FloatArray = fft.ifft2(spectra, overwrite_x=True).real
        return sums[..., offsets[0], :][..., offsets[1]]

    energy = max(float((np.abs(templates) ** 2).sum(axis=(1, 2)).mean()), 1)
    # An empty region of the image mustn't match by a few edges.
    local_energy = correlated(footprint, np.abs(image) ** 2).clip(min=_MIN_ENERGY_SHARE * energy)
    for correlations in correlated(templates, image) / np.sqrt(energy * local_energy):
        row, column = np.unravel_index(correlations.argmax(), correlations.shape)
        yield float(correlations[row, column]), int(row) - half, int(column) - half
