"""Simple repairs of a reader's masks, each with how well it would make them fit the model's."""

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.data.samples.shards import MM
from quorum.images.mask import Mask
from quorum.results.label_checks.comparison import MasksBesideModel
from quorum.results.label_checks.suspicion import Cause

# ASSUME: a repair must raise some structure's Dice by this much (tuned on hippocampi).
MIN_GAIN = 0.15
# A shift is first sought on a grid of at most this many voxels, and then refined.
_MAX_CORRELATED_VOX = 1 << 16
# ASSUME: a predicted lesion is unlabelled if the reader's mask covers less of it (choice).
_MAX_COVERED_SHARE = 0.1
# Exchanging LPS and RAS mirrors both y and x.
_MIRRORED_AXES = ((2,), (1,), (0,), (1, 2))
_ENDS_IN_VOLUMES = (("right", "left"), ("anterior", "posterior"), ("inferior", "superior"))
_ENDS_IN_2D = (("left", "right"), ("up", "down"), ("", ""))


class Repair(NamedTuple):
    """A guess at what went wrong."""

    cause: Cause
    detail: str
    """The fault as a phrase."""
    dices: FloatArray
    """Each structure's Dice with the model's mask after the repair."""


def find_repairs(case: MasksBesideModel) -> list[Repair]:
    """Return the repairs that raise the Dice of some structure by at least `MIN_GAIN`."""
    dices = case.dices(case.drawn)
    if not (dices < 1 - MIN_GAIN).any():
        return []
    # Sparse masks can't be moved, since the model's masks end where nothing was labelled.
    kinds = [_swaps] if case.is_sparse else [_swaps, _mirrors, _shifts, _missing, _skipped_slices]
    repairs = (repair for kind in kinds for repair in kind(case, dices))
    return [repair for repair in repairs if (repair.dices - dices >= MIN_GAIN).any()]


def describe_swap(names: Sequence[str], pairs: Sequence[tuple[int, int]]) -> str:
    """Return the phrase for some pairs of structures that have each other's labels."""
    listed = ", and ".join(f"{names[first]} and {names[second]}" for first, second in pairs)
    return f"{listed} are swapped"


def _swaps(case: MasksBesideModel, dices: FloatArray) -> Iterator[Repair]:
    """Exchange each pair of labels that gains by it, the best first."""
    gains = {}
    for a, b in itertools.combinations(np.flatnonzero(dices < 1 - MIN_GAIN).tolist(), 2):
        crossed = case.drawn[a].dice(case.predicted[b]), case.drawn[b].dice(case.predicted[a])
        if max(crossed) - max(dices[a], dices[b]) >= MIN_GAIN:
            gains[a, b] = sum(crossed) - dices[a] - dices[b]
    masks = list(case.drawn)
    pairs: list[tuple[int, int]] = []
    for a, b in sorted(gains, key=gains.__getitem__, reverse=True):
        if {a, b}.isdisjoint(itertools.chain(*pairs)):
            masks[a], masks[b] = masks[b], masks[a]
            pairs.append((a, b))
    if pairs:
        yield Repair(Cause.SWAPPED, describe_swap(case.names, pairs), case.dices(masks))


def _mirrors(case: MasksBesideModel, _: FloatArray) -> Iterator[Repair]:
    for axes in _MIRRORED_AXES:
        if all(case.shape[axis] > 1 for axis in axes):
            ends = [_ends(case)[abs(case.steps[axis]).argmax()] for axis in axes]
            detail = "mirrored " + " and ".join("-".join(pair) for pair in ends)
            masks = [_mirrored(mask, axes) for mask in case.drawn]
            yield Repair(Cause.MIRRORED, detail, case.dices(masks))


def _shifts(case: MasksBesideModel, _: FloatArray) -> Iterator[Repair]:
    """Move all masks together, to where their mean Dice is highest."""
    drawn, predicted = (Mask.merge(case.shape, masks) for masks in (case.drawn, case.predicted))
    if not (drawn.num_voxels and predicted.num_voxels):
        return

    def dices_at(offset: IntArray) -> FloatArray:
        return case.dices([_shifted(mask, offset) for mask in case.drawn])

    offset = _best_correlation(drawn, predicted)
    moves = [
        sign * step for step in np.eye(3, dtype=int)[np.greater(case.shape, 1)] for sign in (-1, 1)
    ]
    best = dices_at(offset)
    # Uphill, one voxel at a time.
    for move in moves:
        while np.nansum(moved := dices_at(offset + move)) > np.nansum(best):
            offset, best = offset + move, moved
    yield Repair(Cause.SHIFTED, _describe_shift(case, -offset @ case.steps), best)


def _missing(case: MasksBesideModel, dices: FloatArray) -> Iterator[Repair]:
    """Add a structure that only the model has, or such lesions or objects of it."""
    for number in np.flatnonzero(dices < 1 - MIN_GAIN).tolist():
        name, drawn, predicted = case.names[number], case.drawn[number], case.predicted[number]
        if drawn.num_voxels:
            added = [
                each.mask.intersection(predicted)
                for each in case.objects
                if each.structure == name
                if each.mask.num_shared(drawn) < _MAX_COVERED_SHARE * each.mask.num_voxels
            ]
            detail = f"{name} is incomplete: the model finds {len(added)} more"
        else:
            added = [predicted]
            detail = f"{name} is not labelled"
        masks = list(case.drawn)
        masks[number] = Mask.merge(case.shape, [drawn, *added])
        yield Repair(Cause.MISSING, detail, case.dices(masks))


def _skipped_slices(case: MasksBesideModel, _: FloatArray) -> Iterator[Repair]:
    """Fill the empty slices between a structure's labelled ones, or between any labelled ones."""
    if case.shape[0] == 1:
        return
    everything = Mask.merge(case.shape, case.drawn)
    for axis in range(3):
        is_empty = _gaps(everything, axis)
        is_filled = np.zeros_like(is_empty)
        masks = []
        for drawn, predicted in zip(case.drawn, case.predicted, strict=True):
            is_gap = (is_empty | _gaps(drawn, axis)) & _has_voxels(predicted, axis)
            is_filled |= is_gap
            masks.append(Mask.merge(case.shape, [drawn, _on_slices(predicted, axis, is_gap)]))
        if is_filled.any():
            length = is_filled.sum() * np.linalg.norm(case.steps[axis])
            detail = f"slices are skipped, over {_length(length, case.unit)}"
            yield Repair(Cause.SKIPPED_SLICES, detail, case.dices(masks))


def _mirrored(mask: Mask, axes: tuple[int, ...]) -> Mask:
    box = list(mask.box)
    for axis in axes:
        box[axis] = slice(mask.shape[axis] - box[axis].stop, mask.shape[axis] - box[axis].start)
    return Mask(mask.shape, tuple(box), np.flip(mask.inside, axes))


def _shifted(mask: Mask, offset: IntArray) -> Mask:
    """Return a moved mask, whose box may leave the grid. It only serves to compute a Dice."""
    sides = zip(mask.box, offset.tolist(), strict=True)
    box = tuple(slice(side.start + step, side.stop + step) for side, step in sides)
    return Mask(mask.shape, box, mask.inside)


def _best_correlation(moving: Mask, fixed: Mask) -> IntArray:
    """Return roughly the offset (z, y, x) at which two masks share the most voxels."""
    num_axes = sum(length > 1 for length in moving.shape)
    excess = max(moving.inside.size, fixed.inside.size) / _MAX_CORRELATED_VOX
    stride = math.ceil(excess ** (1 / max(num_axes, 1)))
    small_fixed, small_moving = (
        mask.inside[::stride, ::stride, ::stride].astype(np.float32) for mask in (fixed, moving)
    )
    shared = scipy.signal.correlate(small_fixed, small_moving, method="fft")
    # Of equal offsets, as for a small mask inside a large one, the central one is taken.
    peak = np.argwhere(shared.round() == shared.max().round()).mean(axis=0)
    lag = np.rint(stride * (peak + 1 - small_moving.shape)).astype(int)
    corners = np.array([[side.start for side in mask.box] for mask in (fixed, moving)])
    offset: IntArray = lag + corners[0] - corners[1]
    return offset


def _has_voxels(mask: Mask, axis: int) -> BoolArray:
    """Return which of the grid's slices across an axis the mask touches."""
    has_voxels = np.zeros(mask.shape[axis], bool)
    has_voxels[mask.box[axis]] = mask.inside.any(axis=tuple({0, 1, 2} - {axis}))
    return has_voxels


def _gaps(mask: Mask, axis: int) -> BoolArray:
    """Return which slices are empty, although the mask has voxels before and after them."""
    has_voxels = _has_voxels(mask, axis)
    is_gap: BoolArray = scipy.ndimage.binary_fill_holes(has_voxels) & ~has_voxels
    return is_gap


def _on_slices(mask: Mask, axis: int, is_kept: BoolArray) -> Mask:
    along_axis = np.expand_dims(is_kept[mask.box[axis]], tuple({0, 1, 2} - {axis}))
    return Mask(mask.shape, mask.box, mask.inside & along_axis)


def _describe_shift(case: MasksBesideModel, vector: FloatArray) -> str:
    """Return a shift's size, and the directions that make up at least a third of it."""
    size = float(np.linalg.norm(vector))
    parts = zip(_ends(case), vector.tolist(), strict=True)
    directions = [ends[part > 0] for ends, part in parts if abs(part) >= size / 3]
    return f"shifted by {_length(size, case.unit)} ({', '.join(directions)})"


def _ends(case: MasksBesideModel) -> Sequence[tuple[str, str]]:
    return _ENDS_IN_VOLUMES if case.shape[0] > 1 else _ENDS_IN_2D


def _length(value: float, unit: str) -> str:
    return f"{value:.3g} mm" if unit == MM else f"{value:.0f} pixels"
