"""Find nodule candidates in any chest CT with a detector, a model of the task `detection`.

Example:
    scan = open_series("my_scan")
    candidates = find_nodules(load_models().detection, scan)
"""

import math
from typing import NamedTuple

import numpy as np

from quorum.chest.lungs import read_lungs
from quorum.chest.peaks import find_peaks
from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.images.geometry import Geometry
from quorum.images.points import Point
from quorum.images.scans import Scan, read_grid
from quorum_ct_reader.models.metadata import DetectionMetadata
from quorum_ct_reader.models.network import Network

MAX_SLAB_VOXELS = 24_000_000
"""Larger boxes around the lungs are searched in slabs of about this size, to save memory."""


class NoduleCandidate(NamedTuple):
    """A location where a detector sees a nodule."""

    center_lps_mm: Point
    probability: float


def find_nodules(
    detector: Network[DetectionMetadata], scan: Scan, min_probability: float | None = None
) -> list[NoduleCandidate]:
    """Return the candidates in a scan's lungs, the most probable first; at most 100.

    `min_probability` is the detector's own by default.

    Raises:
        InputError: If the scan shows no lungs.
    """
    crop = read_lungs(scan, detector.metadata.map_spacing_mm)
    if detector.metadata.output_stride == 1:
        return _search_image(detector, crop.image_hu, crop.lungs, crop.geometry, min_probability)
    return search_region(detector, scan, crop.lungs, crop.geometry, min_probability)


def search_region(
    detector: Network[DetectionMetadata],
    scan: Scan,
    region: BoolArray,
    grid: Geometry,
    min_probability: float | None = None,
) -> list[NoduleCandidate]:
    """Return the candidates in and near a region of a scan, the most probable first.

    Args:
        detector: The network.
        scan: A CT, or a part of one.
        region: Where to search: (z, y, x).
        grid: The region's grid, canonical and with the detector's `map_spacing_mm`.
        min_probability: The threshold; by default the detector's own.
    """
    image_hu = read_grid(scan, _subdivided(grid, detector.metadata.output_stride)).image
    return _search_image(detector, image_hu, region, grid, min_probability)


def _search_image(
    detector: Network[DetectionMetadata],
    image_hu: Array,
    region: BoolArray,
    grid: Geometry,
    min_probability: float | None,
) -> list[NoduleCandidate]:
    if min_probability is None:
        min_probability = detector.metadata.min_probability
    centers_vox, probabilities = find_peaks(_heat_map(detector, image_hu), region)

    candidates = []
    for center_vox, probability in zip(centers_vox, probabilities, strict=True):
        if probability >= min_probability:
            x, y, z = grid.index_to_lps(center_vox).tolist()
            candidates.append(NoduleCandidate((x, y, z), float(probability)))
    return candidates


def _subdivided(grid: Geometry, factor: int) -> Geometry:
    """Return the grid that divides each voxel into `factor` parts along each axis."""
    origin_lps_mm = grid.index_to_lps([(1 / factor - 1) / 2] * 3)
    shape = [side * factor for side in grid.shape]
    spacing_mm = [mm / factor for mm in grid.spacing_mm]
    return Geometry.regular(shape, spacing_mm, origin_lps_mm, grid.direction)


def _heat_map(detector: Network[DetectionMetadata], image_hu: Array) -> FloatArray:
    """Return an image's heat map (z, y, x). Slabs overlap, so a single pass gives the same."""
    metadata = detector.metadata
    stride = metadata.output_stride
    depth, height, width = (side // stride for side in image_hu.shape)
    context_vox = metadata.context_vox
    if context_vox is None:
        heat = detector.predict_volume(image_hu, metadata.shape_divisors)
        return heat[0, :depth, :height, :width]

    slab_vox = _slab_depth(image_hu, metadata.shape_divisors[0])
    slabs = []
    for start in range(0, len(image_hu), slab_vox):
        first = max(start - context_vox, 0)
        with_context = image_hu[first : start + slab_vox + context_vox]
        heat = detector.predict_volume(with_context, metadata.shape_divisors)
        num_skipped = (start - first) // stride
        slabs.append(heat[0, num_skipped : num_skipped + slab_vox // stride])
    return np.concatenate(slabs)[:depth, :height, :width]


def _slab_depth(image: Array, divisor: int) -> int:
    """Return the multiple of `divisor` that splits an image into the fewest, about equal slabs."""
    num_slabs = math.ceil(image.size / MAX_SLAB_VOXELS)
    return divisor * math.ceil(len(image) / num_slabs / divisor)
