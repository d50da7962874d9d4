"""Make the consensus of label maps a label map.

A method combines each structure alone. Where readers dispute the border between two structures, it
may give a voxel to both, or to neither. Here, each such voxel gets one label.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple, TypeAlias

import numpy as np
import scipy  # loads its parts on first use

from quorum.agreement.consensus import ConsensusMethod
from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import Geometry
from quorum.images.mask import Mask
from quorum.images.voxel_positions import DECIMALS, positions_mm

MasksByReader: TypeAlias = Mapping[int, Mask]
"""The masks of one structure, by their readers, counted from 0."""


class _Candidates(NamedTuple):
    """The open voxels that one structure may get. All are (voxels,)."""

    voxels: IntArray
    """Their indices in the flattened image."""
    shares: FloatArray
    """The share of the structure's readers who gave them its label."""
    first_readers: FloatArray
    """The first of these readers; infinite if there is none."""


def exclusive_structures(drawn: Sequence[MasksByReader], shape: tuple[int, ...]) -> list[int]:
    """Return the structures that have voxels, and overlap no other in any reader's masks."""
    present = [number for number, masks in enumerate(drawn) if _has_voxels(masks)]
    if len(present) < 2:
        return present
    by_reader: dict[int, dict[int, Mask]] = defaultdict(dict)
    for number in present:
        for reader, mask in drawn[number].items():
            by_reader[reader][number] = mask
    overlapping = set()
    for masks in by_reader.values():
        counts = _count_masks(list(masks.values()), shape)
        overlapping |= {k for k, mask in masks.items() if (counts[mask.box][mask.inside] > 1).any()}
    return [number for number in present if number not in overlapping]


def settle_labels(
    combined: Sequence[Mask],
    drawn: Sequence[MasksByReader],
    geometry: Geometry,
    method: ConsensusMethod,
) -> list[Mask]:
    """Return masks that don't overlap, and have no gaps where readers only disagree on the label.

    Each such voxel gets the label with the most votes. A tie goes to the label with the nearest
    undisputed voxel [mm], and if that ties too, to the earliest reader's. So the result doesn't
    depend on the order of the structures.

    Args:
        combined: The method's consensus of each of some `exclusive_structures`.
        drawn: The readers' masks of these.
        geometry: The image's.
        method: It says how many readers must label a voxel for it not to be background.
    """
    shape = geometry.shape
    num_claims = _count_masks(combined, shape)
    num_votes = _count_masks([mask for masks in drawn for mask in masks.values()], shape)
    is_labelled = num_votes >= method.votes_to_keep_label(len(set().union(*drawn)))
    is_shared = num_claims > 1
    is_gap = (num_claims == 0) & is_labelled
    if not (is_shared.any() or is_gap.any()):
        return list(combined)

    candidates = [
        _find_candidates(mask, masks, is_shared, is_gap)
        for mask, masks in zip(combined, drawn, strict=True)
    ]
    structures = np.repeat(range(len(candidates)), [len(each.voxels) for each in candidates])
    voxels, shares, first_readers = map(np.concatenate, zip(*candidates, strict=True))

    def with_voxels(masks: Sequence[Mask], is_won: BoolArray) -> list[Mask]:
        return [_add(mask, voxels[is_won & (structures == k)]) for k, mask in enumerate(masks)]

    # The label with the most votes wins.
    _, rows = np.unique(voxels, return_inverse=True)
    best_shares = np.zeros(rows.max() + 1)
    np.maximum.at(best_shares, rows, shares)
    is_best = shares == best_shares[rows]
    is_tied = is_best & (np.bincount(rows, is_best)[rows] > 1)
    unshared = [Mask(shape, mask.box, mask.inside & ~is_shared[mask.box]) for mask in combined]
    undisputed = with_voxels(unshared, is_best & ~is_tied)

    # Of tied labels, the nearest wins.
    distances_mm = np.zeros(len(voxels))
    for number, mask in enumerate(undisputed):
        is_own = is_tied & (structures == number)
        if is_own.any():
            distances_mm[is_own] = _distances_mm(voxels[is_own], mask, geometry)
    # `lexsort` sorts by its last key first, and `unique` finds the first of each voxel.
    order = np.lexsort((first_readers, distances_mm, ~is_tied, voxels))
    _, firsts = np.unique(voxels[order], return_index=True)
    is_first = np.zeros(len(voxels), bool)
    is_first[order[firsts]] = True
    return with_voxels(undisputed, is_tied & is_first)


def _has_voxels(masks: MasksByReader) -> bool:
    return any(mask.num_voxels for mask in masks.values())


def _count_masks(masks: Sequence[Mask], shape: tuple[int, ...]) -> IntArray:
    """Return how many of the masks have each voxel: (z, y, x)."""
    counts = np.zeros(shape, np.min_scalar_type(len(masks)))
    for mask in masks:
        counts[mask.box] += mask.inside
    return counts


def _find_candidates(
    combined: Mask, drawn: MasksByReader, is_shared: BoolArray, is_gap: BoolArray
) -> _Candidates:
    """Return the shared voxels of a structure's consensus, and the gaps that a reader gave it."""
    box = Mask.merge(combined.shape, [combined, *drawn.values()]).box
    masks = np.stack([mask.within(box) for mask in drawn.values()])
    is_open = (is_shared[box] & combined.within(box)) | (is_gap[box] & masks.any(axis=0))
    votes = masks[:, is_open]
    readers = np.where(votes, np.array(list(drawn))[:, None], np.inf)
    voxels = np.ravel_multi_index(_indices(Mask(combined.shape, box, is_open)), combined.shape)
    return _Candidates(voxels, votes.mean(axis=0), readers.min(axis=0))


def _distances_mm(voxels: IntArray, mask: Mask, geometry: Geometry) -> FloatArray:
    """Return how far voxels of the flattened image are from a mask; infinite if it is empty."""
    surface = mask.inside & ~scipy.ndimage.binary_erosion(mask.inside)
    surface_mm = positions_mm(_indices(Mask(mask.shape, mask.box, surface)), geometry)
    tree = scipy.spatial.KDTree(surface_mm)
    distances_mm: FloatArray
    distances_mm, _ = tree.query(positions_mm(np.unravel_index(voxels, mask.shape), geometry))
    return distances_mm.round(DECIMALS)


def _indices(mask: Mask) -> tuple[IntArray, ...]:
    """Return a mask's voxels on its whole grid, as `np.nonzero` does."""
    pairs = zip(np.nonzero(mask.inside), mask.box, strict=True)
    return tuple(indices + side.start for indices, side in pairs)


def _add(mask: Mask, voxels: IntArray) -> Mask:
    """Return a mask with further voxels, given by their indices in the flattened image."""
    if not len(voxels):
        return mask.tightened()
    indices = np.array(np.unravel_index(voxels, mask.shape))
    start, stop = indices.min(axis=1), indices.max(axis=1) + 1
    added = np.zeros(stop - start, bool)
    added[tuple(indices - start[:, None])] = True
    box = tuple(map(slice, start.tolist(), stop.tolist()))
    return Mask.merge(mask.shape, [mask, Mask(mask.shape, box, added)]).tightened()
