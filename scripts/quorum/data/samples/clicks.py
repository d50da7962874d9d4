"""Simulate a user's clicks: the centre of one reader's mask, and points at a distance from it."""

import hashlib

import numpy as np
from numpy.typing import ArrayLike, NDArray

from quorum.core.arrays import FloatArray
from quorum.data.samples.shards import SampleSet


def nodule_generator(sample_id: str, seed: int = 0) -> np.random.Generator:
    """Return a random generator for one nodule, independent of all other nodules."""
    digest = hashlib.sha256(f"{seed} {sample_id}".encode()).digest()
    return np.random.default_rng(int.from_bytes(digest[:8], "big"))


def click_points(
    samples: SampleSet, index: int, *, offsets_mm: ArrayLike, seed: int = 0
) -> FloatArray:
    """Return the clicks on one nodule.

    They start from the centroid of a random reader's mask, or from the cube's centre if no mask
    has a voxel. All go in one random direction, and stay inside the cube.

    Args:
        samples: The cubes.
        index: The nodule.
        offsets_mm: Each click's distance from the centroid, (n,).
        seed: With the nodule's id, it decides the reader and the direction.

    Returns:
        Fractional indices (z, y, x), (n, 3).
    """
    readers = samples.readers(index)[0]
    last_voxel = np.array(readers.shape) - 1
    generator = nodule_generator(samples.stable_id(index), seed)
    reader_order = generator.permutation(int(samples.num_readers[index]))
    # ASSUME: a user's click is like one reader's centre, shifted by 0 to 8 mm in any direction.
    direction = generator.normal(size=3)
    direction /= np.linalg.norm(direction)

    center = last_voxel / 2
    for reader in reader_order:
        voxels = np.argwhere(readers >> reader & 1)
        if len(voxels):
            center = voxels.mean(axis=0)
            break

    points = center + np.asarray(offsets_mm, float)[:, None] * direction / samples.spacing_mm
    clicks: FloatArray = np.clip(points, 0, last_voxel)
    return clicks


def crop_starts(points: ArrayLike, crop_vox: ArrayLike, cube_vox: ArrayLike) -> NDArray[np.int64]:
    """Return the first voxel of the crop around each point, moved to stay inside the cube.

    Args:
        points: Fractional indices (z, y, x), (n, 3).
        crop_vox: The crops' size, (z, y, x).
        cube_vox: The cube's size.

    Returns:
        Indices (z, y, x), (n, 3).
    """
    nearest_voxels = np.floor(np.asarray(points) + 0.5).astype(np.int64)
    starts = nearest_voxels - np.asarray(crop_vox) // 2
    inside: NDArray[np.int64] = np.clip(starts, 0, np.asarray(cube_vox) - np.asarray(crop_vox))
    return inside
