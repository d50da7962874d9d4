"""A user's own masks of a series: read them, find the lesions, resample them to a model's grid."""

from dataclasses import dataclass

import numpy as np
from scipy import ndimage

from quorum.core.errors import Dropped, InputError
from quorum.images.geometry import Geometry, flip_array
from quorum.images.image_files import read_image
from quorum.samples.from_files import outlined, refuse_other_grid
from quorum.samples.reader_masks import NativeMasks, paste, resample_readers
from quorum.samples.sample import MAX_READERS

# ASSUME: voxels that touch at a corner belong to one lesion, because readers draw slice by slice.
TOUCHING = np.ones((3, 3, 3), bool)
SAME_GRID_MM = 1e-2


@dataclass(frozen=True)
class Lesion:
    """A connected component of all readers' masks, on a region's grid."""

    readers: np.ndarray  # uint8 (z, y, x), bit k is the k-th reader who marked it
    num_readers: int
    center_lps_mm: np.ndarray  # (3,)
    diameter_mm: float  # of a sphere of equal volume: the readers' mean, on the masks' own grid
    is_truncated: bool  # whether it extends beyond the region


def read_mask(path) -> tuple:
    """Return an axial mask (z, y, x) and its Geometry, with axes towards +z, +y, +x."""
    image, geometry = read_image(path)
    if len(image) != 1:
        raise InputError(
            f"{path} has {len(image)} values per voxel",
            "one mask: one value per voxel",
            "write each reader's mask to a separate file",
        )
    flips = geometry.canonical_flips()
    return flip_array(image[0], flips), geometry.flipped(flips)


def read_readers(paths) -> tuple:
    """Return the masks of all readers as bits, uint8 (z, y, x), and their common Geometry."""
    if len(paths) > MAX_READERS:
        raise InputError(f"{len(paths)} masks", f"at most {MAX_READERS}", "leave some out")
    for k, path in enumerate(paths):
        mask, own = read_mask(path)
        if k == 0:
            bits, geometry = np.zeros(mask.shape, np.uint8), own
        try:
            refuse_other_grid(path, own, paths[0], geometry, SAME_GRID_MM / max(own.spacing_mm))
            bits |= outlined(np.nan_to_num(mask), path).astype(np.uint8) << np.uint8(k)
        except Dropped as dropped:
            fix = "export that mask again, on the series' grid"
            raise InputError(dropped.detail, "outlines, all on the same grid", fix) from dropped
    if not bits.any():
        raise InputError(
            f"the {len(paths)} masks are empty", "at least one lesion", "pass masks with lesions"
        )
    return bits, geometry


def covered_by(geometry: Geometry, grid: Geometry) -> np.ndarray:
    """Return which voxels of a parallel grid lie inside an image's extent: bool (z, y, x)."""
    places = geometry.positions_of(grid)
    inside = [axis.contains(place) for axis, place in zip(geometry.axes, places, strict=True)]
    return inside[0][:, None, None] & inside[1][:, None] & inside[2]


def find_lesions(bits, geometry: Geometry, grid: Geometry) -> list:
    """Return the lesions that touch a region's grid, parallel to the masks', the largest first."""
    labels, _ = ndimage.label(bits > 0, structure=TOUCHING)
    found = []
    for number, window in enumerate(ndimage.find_objects(labels), 1):
        part = np.where(labels[window] == number, bits[window], 0).astype(np.uint8)
        start = [axis.start for axis in window]
        lesion = place_lesion(part, start, geometry=geometry, grid=grid)
        if lesion.readers.any():
            found.append(lesion)
    return sorted(found, key=lambda lesion: -int((lesion.readers > 0).sum()))


def place_lesion(part, start, *, geometry: Geometry, grid: Geometry) -> Lesion:
    """Return one lesion on the region's grid, preserving each reader's volume (`resample_mask`).

    `part` has the readers' bits in its bounding box, uint8 (z, y, x), which begins at `start`.
    """
    # An empty border two kernels wide, even beyond the image's end.
    border = [int(np.ceil(2 * max(g, own) / own)) for g, own in
              zip(grid.spacing_mm, geometry.spacing_mm, strict=True)]  # fmt: skip
    padded = np.pad(part, [(b, b) for b in border])
    first = [s - b for s, b in zip(start, border, strict=True)]
    own = geometry.continued(first, padded.shape)
    marks = [k for k in range(MAX_READERS) if (part >> k & 1).any()]
    bits = np.zeros(padded.shape, np.uint8)
    for bit, k in enumerate(marks):
        bits |= (padded >> k & 1) << bit
    # On a grid around the whole lesion, so that its volume isn't squeezed into the region.
    block, first = resample_readers(NativeMasks(bits, len(marks), own), grid)
    readers = paste(block, first, grid.shape)
    is_truncated = np.count_nonzero(readers) < np.count_nonzero(block)
    voxel_mm3 = float(np.prod(geometry.spacing_mm))
    volumes = [int((part >> k & 1).sum()) * voxel_mm3 for k in marks]
    middle_mm = geometry.index_to_lps(np.argwhere(part).mean(0) + start)
    diameters = [(6 * volume / np.pi) ** (1 / 3) for volume in volumes]
    return Lesion(readers, len(marks), middle_mm, float(np.mean(diameters)), is_truncated)


def nearest_lesion(lesions: list, click_zyx_vox) -> list:
    """Return the lesion with the voxel nearest to the click, as a list; empty if there is none."""

    def distance(lesion):
        index = np.argwhere(lesion.readers)
        return ((index - np.asarray(click_zyx_vox)) ** 2).sum(1).min()

    return [min(lesions, key=distance)] if lesions else []
