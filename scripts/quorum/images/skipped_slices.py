"""Find the slices that a reader left out of a mask, and tell them from the space between lesions.

A mask that skips slices shows cuts through something that goes on: the two sides of a gap look
alike, and the gap is narrow beside them. Separate lesions taper towards the space between them.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import BoolArray, IntArray
from quorum.images.lesions import label_components
from quorum.images.mask import Mask

# ASSUME: slices were skipped if at least half of the labelled ones stand alone, and those on both
# sides of a gap usually show the same thing: the smaller is half inside the larger (choice).
_MIN_LONE_SHARE = 0.5
_MIN_CONTAINMENT = 0.5
_MAX_LONE_SLICES = 2
# ASSUME: a part of a mask lacks slices only if at least 16 voxels are on each side of the gap. A
# single gap also needs sides with a Dice of 0.5, and is at most two slices wide (choice).
_MIN_FACE_VOX = 16
_MIN_FACES_DICE = 0.5
_MAX_FORGOTTEN_SLICES = 2
# ASSUME: where a lesion ends, its last slice is over 15 % smaller than the one before (choice).
_MIN_LEVEL_GROWTH = 0.85
# ASSUME: a structure on one slice is a key slice if it is five times as wide as the slice is thick,
# and may be one from twice on. A slab of under five slices is too thin to tell (choice).
KEY_SLICE_WIDTH = 5
POSSIBLE_KEY_SLICE_WIDTH = 2
_MIN_SLICES = 5
# ASSUME: a structure is cut if a side of the gap has half the area of that part's largest slice,
# and a quarter of the smaller side faces the other (tuned on the benchmark's training cases).
_MIN_CUT_AREA_SHARE = 0.5
_MIN_CUT_CONTAINMENT = 0.25


class LoneSlices(NamedTuple):
    """The slices of a mask, of which no two are neighbours.

    Attributes:
        axis: The axis that they are stacked along.
        indices: Where they are along it.
        width: The diameter of their largest connected component, in thicknesses of a slice.
    """

    axis: int
    indices: IntArray
    width: float

    def others(self, shape: tuple[int, ...]) -> Mask:
        """Return all other slices of an image."""
        is_other = np.ones(shape, bool)
        np.moveaxis(is_other, self.axis, 0)[self.indices] = False
        return Mask.of(is_other)


class Interruption(NamedTuple):
    """Empty slices in the middle of a structure.

    Attributes:
        axis: The axis that they are stacked along.
        missing: In each of them, what the slices on both sides have in common.
    """

    axis: int
    missing: Mask

    @property
    def thickness_vox(self) -> int:
        """The number of slices."""
        return int(self.missing.inside.shape[self.axis])


def skipped_in_structures(structures: Sequence[Mask]) -> Mask | None:
    """Return where a reader skipped slices of a volume's structures; None if nowhere."""
    if not structures or min(structures[0].shape) == 1:
        return None
    shape = structures[0].shape
    if len(structures) > 1 and (together := _every_few_slices(Mask.merge(shape, structures))):
        return together
    skipped = [slices for slices in map(skipped_slices, structures) if slices]
    return Mask.merge(shape, skipped) if skipped else None


def skipped_slices(mask: Mask) -> Mask | None:
    """Return the empty slices that a reader skipped, along any axis; None if there are none.

    If the mask is on every few slices, these are the whole slices in between, and as many as the
    widest gap has beyond both ends. There the structure must have ended, or another slice would be
    labelled. If only a part of it lacks slices, such as one lesion, they are those around the part.
    """
    if skipped := _every_few_slices(mask):
        return skipped
    gaps = [gap for axis in range(3) for gap in _gaps_in_parts(mask, axis)]
    return Mask.merge(mask.shape, gaps).without(mask) if gaps else None


def find_interruptions(mask: Mask, spacing_mm: Sequence[float]) -> Iterator[Interruption]:
    """Yield where a structure, or one of its lesions, ends with a cut and soon goes on.

    This finds more than `skipped_slices`, whose slices no model learns from: these are only shown
    to the user.
    """
    for axis in range(3):
        drawn = np.moveaxis(mask.inside, axis, 0)
        if len(drawn) < 3 or min(mask.shape) == 1:
            continue
        pixel_mm = math.sqrt(math.prod(spacing_mm) / spacing_mm[axis])
        for sides, outline in _separate_parts(drawn):
            for gap in _find_gaps(drawn[:, *sides] & outline):
                if gap.interrupts(spacing_mm[axis] / pixel_mm):
                    box = list(sides)
                    box.insert(axis, slice(gap.start, gap.stop))
                    missing = np.repeat(gap.before[-1:] & gap.after[:1], gap.num_slices, axis=0)
                    yield Interruption(axis, mask.part(box, np.moveaxis(missing, 0, axis)))


def key_slices(
    structures: Sequence[Mask], spacing_mm: Sequence[float], min_width: float
) -> LoneSlices | None:
    """Return the only slices on which some structures are drawn, if they are wide and stand alone.

    `min_width` is as in `LoneSlices`. The first or last slice may show the end of a structure, and
    so doesn't count.
    """
    if not structures or min(structures[0].shape) < _MIN_SLICES:
        return None
    mask = Mask.merge(structures[0].shape, structures)
    for axis in range(3):
        slices = np.moveaxis(mask.inside, axis, 0)
        indices = np.flatnonzero(slices.any(axis=(1, 2))) + mask.box[axis].start
        ends = [0, mask.shape[axis] - 1]
        if not indices.size or (np.diff(indices) == 1).any() or np.isin(indices, ends).all():
            continue
        area_vox = np.bincount(label_components(mask.inside)[mask.inside]).max()
        area_mm2 = area_vox * math.prod(spacing_mm) / spacing_mm[axis]
        width = math.sqrt(4 * area_mm2 / math.pi) / spacing_mm[axis]
        if width >= min_width:
            return LoneSlices(axis, indices, width)
    return None


def outside_key_slices(structures: Sequence[Mask], spacing_mm: Sequence[float]) -> Mask | None:
    """Return what a reader who is known to skip slices left out, if they drew only key slices.

    Beside fully drawn structures, one that is on a single slice must be clearly too wide for that.
    """
    of_each = (key_slices([mask], spacing_mm, KEY_SLICE_WIDTH) for mask in structures)
    of_all = key_slices(structures, spacing_mm, POSSIBLE_KEY_SLICE_WIDTH)
    found = of_all or next(filter(None, of_each), None)
    return found.others(structures[0].shape) if found else None


class _Gap(NamedTuple):
    """The empty slices between two runs of labelled ones, which are (slices, rows, columns)."""

    start: int
    stop: int
    before: BoolArray
    after: BoolArray

    @property
    def num_slices(self) -> int:
        return self.stop - self.start

    @property
    def faces(self) -> tuple[Mask, Mask]:
        return Mask.of(self.before[-1:]), Mask.of(self.after[:1])

    @property
    def width_vox(self) -> float:
        return math.sqrt(max(face.num_voxels for face in self.faces))

    @property
    def is_narrow_cut(self) -> bool:
        first, second = self.faces
        is_large = min(first.num_voxels, second.num_voxels) >= _MIN_FACE_VOX
        is_narrow = self.num_slices <= self.width_vox
        return is_large and is_narrow and first.containment(second) >= _MIN_CONTAINMENT

    def interrupts(self, slice_px: float) -> bool:
        """Return whether it cuts through a structure. A slice is as thick as `slice_px` pixels."""
        first, second = self.faces
        if min(first.num_voxels, second.num_voxels) < _MIN_FACE_VOX:
            return False
        is_cut = any(
            face.num_voxels >= _MIN_CUT_AREA_SHARE * np.count_nonzero(run, axis=(1, 2)).max()
            for face, run in ((first, self.before), (second, self.after))
        )
        is_narrow = self.num_slices * slice_px <= self.width_vox
        return is_cut and is_narrow and first.containment(second) >= _MIN_CUT_CONTAINMENT

    @property
    def is_forgotten(self) -> bool:
        """Whether it is a slice or two, and the structure doesn't taper towards it."""
        if self.num_slices > _MAX_FORGOTTEN_SLICES or not self.is_narrow_cut:
            return False
        growths = [
            np.count_nonzero(run[0]) / np.count_nonzero(run[1])
            for run in (self.before[::-1], self.after)
            if len(run) > 1
        ]
        growth = max(growths, default=1)
        # Two blocks with flat ends are more likely than two forgotten slices.
        goes_on = growth >= _MIN_LEVEL_GROWTH if self.num_slices == 1 else growth > 1
        return bool(goes_on) and Mask.dice(*self.faces) >= _MIN_FACES_DICE


def _find_gaps(slices: BoolArray) -> list[_Gap]:
    labelled = np.flatnonzero(slices.any(axis=(1, 2)))
    runs = np.split(labelled, np.flatnonzero(np.diff(labelled) > 1) + 1)
    return [
        _Gap(
            start=int(before[-1]) + 1,
            stop=int(after[0]),
            before=slices[before[0] : before[-1] + 1],
            after=slices[after[0] : after[-1] + 1],
        )
        for before, after in itertools.pairwise(runs)
    ]


def _every_few_slices(mask: Mask) -> Mask | None:
    for axis in range(3):
        slices = np.moveaxis(mask.inside, axis, 0)
        gaps = _find_gaps(slices)
        if not (gaps and _are_every_few(gaps)):
            continue
        labelled = np.flatnonzero(slices.any(axis=(1, 2))) + mask.box[axis].start
        widest_gap = max(gap.num_slices for gap in gaps)
        is_skipped = np.zeros(mask.shape, bool)
        along_axis = np.moveaxis(is_skipped, axis, 0)
        along_axis[max(labelled[0] - widest_gap, 0) : labelled[-1] + widest_gap + 1] = True
        along_axis[labelled] = False
        return Mask.of(is_skipped)
    return None


def _are_every_few(gaps: Sequence[_Gap]) -> bool:
    """Return whether a mask's labelled slices are cuts through something that goes on."""
    lengths = [len(gaps[0].before), *(len(gap.after) for gap in gaps)]
    # Pairs of slices count too, if they recur. Only two of them may well be two thin structures.
    max_length = _MAX_LONE_SLICES if len(gaps) > 1 else 1
    if sum(length for length in lengths if length <= max_length) < _MIN_LONE_SHARE * sum(lengths):
        return False
    containment = np.median([Mask.containment(*gap.faces) for gap in gaps])
    # The more often gaps recur, the wider they may be.
    are_narrow = np.median([gap.num_slices / gap.width_vox for gap in gaps]) <= len(gaps)
    return bool(containment >= _MIN_CONTAINMENT and are_narrow)


def _gaps_in_parts(mask: Mask, axis: int) -> Iterator[Mask]:
    """Yield boxes around the skipped slices of each part that is separate, seen along an axis."""
    drawn = np.moveaxis(mask.inside, axis, 0)
    if len(drawn) < 3 or min(drawn.shape) == 1:
        return
    solid = _without_lines(drawn)
    for sides, outline in _separate_parts(solid):
        gaps = _find_gaps(solid[:, *sides] & outline)
        for skipped in _skipped_ranges(gaps, drawn[:, *sides], outline):
            # The structure may bulge between its labelled slices.
            margin = skipped.stop - skipped.start + 1
            box = [slice(side.start - margin, side.stop + 1 + margin) for side in sides]
            box.insert(axis, skipped)
            yield _filled_in_image(mask, box)


def _separate_parts(slices: BoolArray) -> Iterator[tuple[tuple[slice, ...], BoolArray]]:
    """Yield the box and the outline of each part that is separate, seen across the slices."""
    parts, _ = scipy.ndimage.label(slices.any(axis=0))
    for number, sides in enumerate(scipy.ndimage.find_objects(parts), start=1):
        outline = parts[sides] == number
        if np.count_nonzero(outline) >= _MIN_FACE_VOX:
            yield sides, outline


def _filled_in_image(mask: Mask, box: Sequence[slice]) -> Mask:
    """Return a box that is given within a mask's own, as far as the image reaches."""
    ends = np.array([(side.start, side.stop) for side in box])
    ends += np.array([side.start for side in mask.box])[:, None]
    clipped = ends.clip(0, np.array(mask.shape)[:, None])
    return Mask.filled(mask.shape, [slice(*pair) for pair in clipped.tolist()])


def _skipped_ranges(gaps: Sequence[_Gap], drawn: BoolArray, outline: BoolArray) -> Iterator[slice]:
    """Yield a part's skipped slices: those around its lone slices, and single forgotten ones."""
    for gap in gaps:
        if gap.is_forgotten and not (drawn[gap.start : gap.stop] & outline).any():
            yield slice(gap.start, gap.stop)
    for below, above in itertools.pairwise(gaps):
        if len(below.after) <= _MAX_LONE_SLICES and below.is_narrow_cut and above.is_narrow_cut:
            yield from (slice(gap.start, gap.stop) for gap in (below, above))
            # Beyond a lone slice, the structure may go on until the next one would be due.
            if len(below.before) <= _MAX_LONE_SLICES and below is gaps[0]:
                first = below.start - len(below.before)
                yield slice(first - below.num_slices, first)
            if len(above.after) <= _MAX_LONE_SLICES and above is gaps[-1]:
                stop = above.stop + len(above.after)
                yield slice(stop, stop + above.num_slices)


def _without_lines(slices: BoolArray) -> BoolArray:
    """Return the voxels that are a corner of a labelled square of 2 x 2 within their slice.

    A slice that was drawn in another plane crosses the skipped ones as a line.
    """
    pairs = slices[:, 1:] & slices[:, :-1]
    return pairs[:, :, 1:] & pairs[:, :, :-1]
