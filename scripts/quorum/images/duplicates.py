"""Find images that are duplicates, even after compression, resizing or mirroring.

Perceptual hashes of photographs compare coarse shapes, which all chests or retinas share. This one
compares fine texture: the sign of the Laplacian of a thumbnail. Crops are found by MinHash
(Broder 1997, doi 10.1109/SEQUEN.1997.666900), if their values are unchanged. So are volumes of
which only a part is unchanged, as after clipping to a window.
"""

import hashlib
import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.
from numpy.typing import NDArray

from quorum.core.arrays import Array, IntArray, strips
from quorum.pages.pictures import resize_plane

_THUMBNAIL_PX = 32
# ASSUME: two images are duplicates if their textures have at least this cosine (choice). The most
# similar two of 1,000 chest X-rays of ChestX-ray14 have 0.72.
_MIN_SIMILARITY = 0.85
_MIN_TEXTURED_SHARE = 0.1
# Relative to the image's range. Anything smaller is rounding, or JPEG's noise in a black border.
_MIN_CONTRAST = 2e-3
_CENTRAL_SHARE = 1 / 8
# ASSUME: in a large set, an image is only compared with those in its leaf of each tree (choice).
_NUM_TREES = 32
_MAX_LEAF_SIZE = 128
# An image is a crop of another if its lowest hashes are all among that one's. With these numbers,
# a crop is found from about a sixth of the image on.
_NUM_HASHES = 256
_NUM_HASHES_OF_CROP = 32
# ASSUME: two volumes are duplicates if they share 32 of their lowest hashes, not counting those of
# more than 8 volumes (choice). This doesn't hold for 2D images, which can share burned-in text.
_MIN_SHARED_HASHES = 32
_MAX_VOLUMES_PER_HASH = 8
_ROWS_PER_STRIP = 48
_ODD_FACTOR = np.uint64(0x9E3779B97F4A7C15)


class PerceptualHash(NamedTuple):
    """What is compared of an image.

    Attributes:
        digest: That of its grey levels, scaled to 8 bits.
        texture: A unit vector. It is None for a drawing, or an image as small as a digit: these
            resemble others by chance, so only equal values count.
        hashes: The lowest hashes of its runs of 16 pixels, ascending; None if crops aren't sought.
        is_volume: Whether these hashes are of several slices.
    """

    digest: bytes
    texture: NDArray[np.float16] | None
    hashes: NDArray[np.uint64] | None = None
    is_volume: bool = False


def central_slices(num_slices: int) -> slice:
    """Return the slices that stand for a volume: the eighth in its middle."""
    margin = min(round(num_slices * (1 - _CENTRAL_SHARE) / 2), (num_slices - 1) // 2)
    return slice(margin, num_slices - margin)


def image_hash(image: Array) -> PerceptualHash | None:
    """Return the hash of an upright image (channel, z, y, x), which finds crops too."""
    return perceptual_hash(image[:, central_slices(image.shape[1])], whole=image[0])


def perceptual_hash(slab: Array, whole: Array | None = None) -> PerceptualHash | None:
    """Return the perceptual hash of `central_slices` (channel, z, y, x); None if they are blank.

    With the `whole` image (z, y, x), its crops can be found too.
    """
    plane = slab.mean(axis=(0, 1), dtype=np.float32)
    for strip in strips(plane):
        np.nan_to_num(strip, copy=False, posinf=0, neginf=0)
    if not np.ptp(plane):
        return None
    digest = _digest(plane)
    if _is_drawing(plane):
        return PerceptualHash(digest, None)
    hashes = None if whole is None else _lowest_hashes(whole)
    is_volume = whole is not None and len(whole) > 1
    if min(plane.shape) <= _THUMBNAIL_PX:
        return PerceptualHash(digest, None, hashes, is_volume)

    thumbnail = resize_plane(plane, _THUMBNAIL_PX, _THUMBNAIL_PX)
    detail = scipy.ndimage.laplace(thumbnail)[1:-1, 1:-1].ravel()
    is_textured = np.abs(detail) > _MIN_CONTRAST * np.ptp(thumbnail)
    if not is_textured.any():
        return PerceptualHash(digest, None)
    # Clipped, so that the few strong edges that all images of a kind share count little.
    limit = np.percentile(np.abs(detail[is_textured]), 25)
    texture = detail.clip(-limit, limit)
    texture /= np.linalg.norm(texture)
    return PerceptualHash(digest, texture.astype(np.float16), hashes, is_volume)


def find_duplicates(image_hashes: Mapping[str, PerceptualHash]) -> tuple[tuple[str, ...], ...]:
    """Return the groups of images that are duplicates, by the images' names.

    Up to 4,096 images, all pairs are compared. Beyond that, the time grows with n log n, and a pair
    that is only just similar enough may be missed.
    """
    from scipy.cluster.hierarchy import DisjointSet

    groups = DisjointSet(image_hashes)
    first_with_digest: dict[bytes, str] = {}
    for name, image in image_hashes.items():
        groups.merge(first_with_digest.setdefault(image.digest, name), name)

    names = [name for name in first_with_digest.values() if image_hashes[name].texture is not None]
    textures = np.array([image_hashes[name].texture for name in names], np.float32)
    for candidates in _candidate_groups(textures):
        for first, second in candidates[_link_similar(textures[candidates])]:
            groups.merge(names[first], names[second])
    for crop, original in _find_crops(image_hashes):
        groups.merge(crop, original)
    for pair in _find_partly_equal_volumes(image_hashes):
        groups.merge(*pair)
    return tuple(sorted(tuple(sorted(group)) for group in groups.subsets() if len(group) > 1))


def join_duplicates(
    patient_ids: Sequence[str], duplicate_groups: Sequence[int | None]
) -> dict[str, str]:
    """Return for each patient the first of those who are linked to them by duplicate images.

    Both arguments have an entry per sample.
    """
    if all(group is None for group in duplicate_groups):
        return {patient_id: patient_id for patient_id in patient_ids}
    from scipy.cluster.hierarchy import DisjointSet

    patients = DisjointSet(patient_ids)
    first_of_group: dict[int, str] = {}
    for patient_id, group in zip(patient_ids, duplicate_groups, strict=True):
        if group is not None:
            patients.merge(first_of_group.setdefault(group, patient_id), patient_id)
    groups = map(sorted, patients.subsets())
    return {patient_id: linked[0] for linked in groups for patient_id in linked}


def _candidate_groups(textures: Array) -> Iterator[IntArray]:
    """Yield the indices of textures (n, pixels) to compare: all, or the leaves of random trees.

    Source: Dasgupta and Sinha 2013, Randomized partition trees (arXiv 1302.1948).
    """
    if len(textures) < 2:
        return
    if len(textures) <= _NUM_TREES * _MAX_LEAF_SIZE:
        yield np.arange(len(textures))
        return
    rng = np.random.default_rng(0)
    depth = math.ceil(math.log2(len(textures) / _MAX_LEAF_SIZE))
    for _ in range(_NUM_TREES):
        directions = rng.standard_normal((depth, textures.shape[1]), np.float32)
        # Along a symmetric direction, an image has the same position in all its orientations.
        symmetric = np.sum(_rotated_and_mirrored(directions), axis=0)
        leaves: list[IntArray] = [np.arange(len(textures))]
        for positions in symmetric @ textures.T:
            ordered = [leaf[np.argsort(positions[leaf], kind="stable")] for leaf in leaves]
            leaves = [half for leaf in ordered for half in np.array_split(leaf, 2)]
        yield from leaves


def _link_similar(textures: Array) -> IntArray:
    """Return pairs of indices (pairs, 2) that link all textures that match in some orientation."""
    is_similar = np.zeros((len(textures), len(textures)), bool)
    for variant in _rotated_and_mirrored(textures):
        is_similar |= variant @ textures.T >= _MIN_SIMILARITY
    # A thousand copies of one image need a thousand links, not a million.
    pairs: IntArray = np.transpose(scipy.sparse.csgraph.minimum_spanning_tree(is_similar).nonzero())
    return pairs


def _lowest_hashes(image: Array) -> NDArray[np.uint64] | None:
    """Return the lowest hashes of an image's runs of pixels; None if it has too few different."""
    lowest = np.empty(0, np.uint64)
    rows = image.reshape(-1, image.shape[-1])
    # After the first strip, few hashes are low enough to be sorted.
    for first in range(0, len(rows), _ROWS_PER_STRIP):
        hashes = (
            rows[first : first + _ROWS_PER_STRIP].astype(np.float32).view(np.uint32) + _ODD_FACTOR
        )
        # Each step joins two runs to one of twice the length.
        for length in (1, 2, 4, 8):
            hashes = (hashes[:, :-length] >> 7) + hashes[:, length:]
            hashes *= _ODD_FACTOR
        if len(lowest) == _NUM_HASHES:
            hashes = hashes[hashes < lowest[-1]]
        ascending = np.sort(np.append(lowest, hashes))
        lowest = np.delete(ascending, np.flatnonzero(np.diff(ascending) == 0))[:_NUM_HASHES].copy()
    return lowest if len(lowest) == _NUM_HASHES else None


def _find_crops(image_hashes: Mapping[str, PerceptualHash]) -> Iterator[tuple[str, str]]:
    """Yield the names of each crop and of the image that it was cut from."""
    hashes_of = {}
    first_with_hashes: dict[bytes, str] = {}
    for name, image in image_hashes.items():
        if image.hashes is not None:
            # Of many equal images, only the first is compared with the others.
            first = first_with_hashes.setdefault(hashlib.sha256(image.hashes.data).digest(), name)
            hashes_of[first] = image.hashes
            yield name, first
    # Any one of a crop's hashes will do as its key. The lowest may be of a border that all have.
    names_by_key = defaultdict(list)
    for name, hashes in hashes_of.items():
        names_by_key[int(hashes[_NUM_HASHES_OF_CROP - 1])].append(name)
    for original, hashes in hashes_of.items():
        hash_set = set(hashes.tolist())
        for key in hash_set:
            for name in names_by_key.get(key, ()):
                if hash_set.issuperset(hashes_of[name][:_NUM_HASHES_OF_CROP].tolist()):
                    yield name, original


def _find_partly_equal_volumes(image_hashes: Mapping[str, PerceptualHash]) -> list[tuple[str, str]]:
    names_by_hash = defaultdict(list)
    for name, image in image_hashes.items():
        if image.is_volume and image.hashes is not None:
            for value in image.hashes.tolist():
                names_by_hash[value].append(name)
    rare = (names for names in names_by_hash.values() if len(names) <= _MAX_VOLUMES_PER_HASH)
    num_shared = Counter(pair for names in rare for pair in combinations(names, 2))
    return [pair for pair, count in num_shared.items() if count >= _MIN_SHARED_HASHES]


def _digest(plane: Array) -> bytes:
    lowest, extent = plane.min(), np.ptp(plane)
    digest = hashlib.sha256()
    for strip in strips(plane):
        digest.update(np.rint(255 * (strip - lowest) / extent).astype(np.uint8).tobytes())
    return digest.digest()


def _is_drawing(plane: Array) -> bool:
    num_textured = sum(np.count_nonzero(np.diff(strip, n=2)) for strip in strips(plane))
    return bool(num_textured < _MIN_TEXTURED_SHARE * plane[:, 2:].size)


def _rotated_and_mirrored(textures: Array) -> list[Array]:
    squares = textures.reshape(-1, _THUMBNAIL_PX - 2, _THUMBNAIL_PX - 2)
    return [
        np.rot90(side, turns, axes=(1, 2)).reshape(textures.shape)
        for side in (squares, squares[:, ::-1])
        for turns in range(4)
    ]
