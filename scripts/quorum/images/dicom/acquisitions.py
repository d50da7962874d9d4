"""Keep one acquisition among parallel slices that show the same place more than once.

A series may hold duplicates, breathing phases, several echoes, or a second scan. Slices of two
acquisitions must never alternate in a volume: a nodule that moved between them is torn apart.
"""

import posixpath
from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Sequence
from itertools import chain, pairwise
from typing import NamedTuple, TypeAlias

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.dicom.files import ACQUISITION_ELEMENTS, SliceHeader
from quorum.images.dicom.image_kinds import is_average
from quorum.images.dicom.series_geometry import SAME_POSITION_MM, positions_along_normal
from quorum.images.limits import BadFile

PixelDigest: TypeAlias = Callable[[SliceHeader], bytes]
"""Returns the same for two slices only if they have the same values."""
_Slices: TypeAlias = list[SliceHeader]

# ASSUME: up to five slices that repeat others are strays, and no acquisition of their own
# (LIDC-IDRI-0418 and 0979 have five).
MAX_STRAY_SLICES = 5
MAX_STRAY_SHARE = 0.1
"""At most this share of the positions may have different slices that no element tells apart."""
MIN_REPEATED_SHARE = 0.8
"""An acquisition repeats another if this share of its slices do. Otherwise it continues it."""
MAX_REPEAT_STEPS = 0.75
"""A CT slice repeats one of another acquisition within this share of that one's spacing."""
MAX_STEP_CHANGE = 0.2
"""Slices are staggered if most steps differ from the next by more than this share."""


class Acquisition(NamedTuple):
    """Slices in ascending order, one per position, and how many others were dropped."""

    slices: _Slices
    num_duplicates: int
    num_different: int


def one_acquisition(stack: Sequence[SliceHeader], digest: PixelDigest) -> Acquisition:
    """Return the largest acquisition among slices of one layout; of equal ones, the first.

    Acquisitions are told apart by `ACQUISITION_ELEMENTS`, and failing that by their folders,
    their encodings or the order of their InstanceNumbers. Only repeated slices are decoded.

    Raises:
        BadFile: If there are several acquisitions that nothing tells apart.
    """
    slices = _without_duplicate_files(stack, digest)
    for index in range(len(ACQUISITION_ELEMENTS)):
        labels = [header.acquisition[index] for header in slices]
        slices = _without_repeats(_group(slices, labels))
    for divide in (_by_folder, _by_encoding, _by_sweep):
        slices = _divided_if_repeated(slices, divide)
    slices = _one_per_position(slices, digest)

    num_duplicates = _count_duplicates(stack, slices, digest)
    return Acquisition(slices, num_duplicates, len(stack) - len(slices) - num_duplicates)


def by_position(slices: Sequence[SliceHeader]) -> list[_Slices]:
    """Return the slices at each position, ascending. Each group is in storage order."""
    positions_mm = positions_along_normal(slices)
    order = np.argsort(positions_mm, kind="stable")
    starts = np.flatnonzero(np.diff(positions_mm[order]) >= SAME_POSITION_MM) + 1
    return [
        sorted((slices[index] for index in indices), key=_storage_order)
        for indices in np.split(order, starts)
    ]


def _group(slices: _Slices, labels: Iterable[Hashable]) -> list[_Slices]:
    groups = defaultdict(list)
    for header, label in zip(slices, labels, strict=True):
        groups[label].append(header)
    return list(groups.values())


def _number(header: SliceHeader) -> int:
    return header.instance_number or 0


def _storage_order(header: SliceHeader) -> tuple[int, tuple[str, ...], str]:
    return _number(header), header.acquisition, header.path


def _distinct(slices: _Slices, digest: PixelDigest) -> _Slices:
    """Return the first of each set of slices with the same values."""
    if len(slices) == 1:
        return slices
    return [duplicates[0] for duplicates in _group(slices, map(digest, slices))]


def _without_duplicate_files(stack: Sequence[SliceHeader], digest: PixelDigest) -> _Slices:
    """Return the slices without those that equal another in position, numbers and values."""
    slices = sorted(stack, key=_storage_order)
    labels = [(header.position_lps_mm, _number(header), header.acquisition) for header in slices]
    return [header for alike in _group(slices, labels) for header in _distinct(alike, digest)]


def _without_repeats(groups: list[_Slices]) -> _Slices:
    """Return the best group of slices, and what the others add beyond it.

    All slices are returned if the groups aren't acquisitions, such as one per gantry rotation.
    """
    everything = list(chain.from_iterable(groups))
    if len(groups) == 1:
        return everything
    position_of = dict(zip(everything, positions_along_normal(everything), strict=True))
    is_ct = everything[0].is_ct

    best, *others = sorted(groups, key=_preference)
    kept = list(best)
    kept_mm = np.array([position_of[header] for header in best])
    has_repetition = False
    for group in others:
        positions_mm = np.array([position_of[header] for header in group])
        is_repeat = _are_repeats(positions_mm, kept_mm, is_ct=is_ct)
        if is_repeat.mean() >= MIN_REPEATED_SHARE:
            has_repetition = True
        else:
            kept += [group[index] for index in np.flatnonzero(~is_repeat)]
            kept_mm = np.append(kept_mm, positions_mm[~is_repeat])

    # If a repeated scan is pieced together, its pieces may be from different repetitions.
    is_ambiguous = has_repetition and len(kept) > len(best)
    are_strays = len(everything) - len(kept) <= min(MAX_STRAY_SLICES, MAX_STRAY_SHARE * len(kept))
    return everything if is_ambiguous or are_strays else kept


def _preference(group: _Slices) -> tuple[bool, int, tuple[int, tuple[str, ...], str]]:
    """Return a key that is lowest for the group to keep."""
    num_positions = len({header.position_lps_mm for header in group})
    return is_average(group[0]), -num_positions, min(map(_storage_order, group))


def _are_repeats(positions_mm: FloatArray, kept_mm: FloatArray, *, is_ct: bool) -> BoolArray:
    """Return which positions (n,) show what the slices at `kept_mm` (m,) show already."""
    distances_mm = np.abs(positions_mm[:, None] - kept_mm).min(axis=1)
    is_repeat: BoolArray = distances_mm < SAME_POSITION_MM
    steps_mm = np.diff(np.sort(kept_mm))
    steps_mm = steps_mm[steps_mm >= SAME_POSITION_MM]
    # MR acquires the odd and the even slices of one volume in turn.
    if is_ct and len(steps_mm):
        is_between = (kept_mm.min() < positions_mm) & (positions_mm < kept_mm.max())
        is_repeat |= is_between & (distances_mm < MAX_REPEAT_STEPS * steps_mm.min())
    return is_repeat


def _divided_if_repeated(slices: _Slices, divide: Callable[[_Slices], list[_Slices]]) -> _Slices:
    """Return the slices without repeats, by a division that may mean nothing.

    So it is only tried if the positions show a repetition, and must leave a whole acquisition.
    """
    num_repetitions = max(map(len, by_position(slices)))
    if num_repetitions == 1 and not _are_staggered(slices):
        return slices
    kept = _without_repeats(divide(slices))
    return kept if len(kept) >= len(slices) // max(2, num_repetitions) else slices


def _by_folder(slices: _Slices) -> list[_Slices]:
    return _group(slices, [posixpath.dirname(header.path) for header in slices])


def _by_encoding(slices: _Slices) -> list[_Slices]:
    return _group(slices, [header.transfer_syntax for header in slices])


def _by_sweep(slices: _Slices) -> list[_Slices]:
    """Return the runs of InstanceNumbers in which the table moves in one direction."""
    if len(set(map(_number, slices))) < len(slices):
        return [slices]
    ordered = sorted(slices, key=_number)
    sweeps = [[ordered[0]]]
    last_step_mm = 0.0
    for header, step_mm in zip(ordered[1:], np.diff(positions_along_normal(ordered)), strict=True):
        if abs(step_mm) < SAME_POSITION_MM or step_mm * last_step_mm < 0:
            sweeps.append([header])
            last_step_mm = 0.0
        else:
            sweeps[-1].append(header)
            last_step_mm = step_mm
    return sweeps


def _are_staggered(slices: _Slices) -> bool:
    """Return whether slices seem to alternate between scans, by their steps and their numbers."""
    ascending = [group[0] for group in by_position(slices)]
    number_steps = np.diff([_number(header) for header in ascending])
    if (number_steps > 0).all() or (number_steps < 0).all():
        return False
    steps_mm = np.diff(positions_along_normal(ascending))
    changes = [abs(a - b) > MAX_STEP_CHANGE * max(a, b) for a, b in pairwise(steps_mm)]
    return bool(sum(changes) > len(steps_mm) / 2)


def _one_per_position(slices: _Slices, digest: PixelDigest) -> _Slices:
    """Return one slice per position, ascending; raise BadFile if that would mix acquisitions."""
    groups = by_position(slices)
    if len(groups) == 1:
        return groups[0][:1]
    groups = [_distinct(group, digest) for group in groups]
    doubled = [group for group in groups if len(group) > 1]
    are_strays = len(doubled) <= max(1, MAX_STRAY_SHARE * len(groups))
    are_numbered = all(len(set(map(_number, group))) == len(group) for group in doubled)
    if not (are_strays and are_numbered) or _are_staggered(slices):
        raise BadFile(
            "mixed acquisitions",
            "it mixes several acquisitions, such as breathing phases, and nothing in their headers "
            "tells them apart",
        )
    return [_fitting_slice(groups, index) for index in range(len(groups))]


def _fitting_slice(groups: list[_Slices], index: int) -> SliceHeader:
    """Return the slice to keep at one position.

    It is the only one whose InstanceNumber is between those of the single slices below and above.
    Failing that, it is the one with the lowest, as in pylidc.
    """
    candidates = groups[index]
    if len(candidates) == 1:
        return candidates[0]
    below = [_number(group[0]) for group in groups[:index] if len(group) == 1]
    above = [_number(group[0]) for group in groups[index:] if len(group) == 1]
    if not below or not above:
        return candidates[0]
    low, high = sorted((below[-1], above[0]))
    fitting = [header for header in candidates if low < _number(header) < high]
    return fitting[0] if len(fitting) == 1 else candidates[0]


def _count_duplicates(stack: Sequence[SliceHeader], kept: _Slices, digest: PixelDigest) -> int:
    """Return how many of the dropped slices have the position and the values of a kept one."""
    kept_at = {header.position_lps_mm: header for header in kept}
    pairs = [(header, kept_at.get(header.position_lps_mm, header)) for header in stack]
    return sum(
        header is not twin
        and header.acquisition == twin.acquisition
        and digest(header) == digest(twin)
        for header, twin in pairs
    )
