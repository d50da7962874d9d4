"""A binary mask that only stores the box around its voxels, so that hundreds fit into memory."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Self

import numpy as np

from quorum.core.arrays import BoolArray, FloatArray, IntArray
from quorum.images.geometry import joint_box, tight_box
from quorum.metrics.overlap import dice_of_counts


@dataclass(frozen=True, eq=False)
class Mask:
    """A binary mask on a grid (z, y, x)."""

    shape: tuple[int, ...]
    """The size of the whole grid."""
    box: tuple[slice, ...]
    """The box around its voxels. An empty mask has the grid's first voxel as its box."""
    inside: BoolArray
    """The part of the mask in that box."""

    @classmethod
    def of(cls, array: BoolArray) -> Self:
        """Return the mask of a whole array."""
        box = tight_box(array, margin=0)
        return cls(array.shape, box, array[box].copy())

    @classmethod
    def filled(cls, shape: tuple[int, ...], box: Sequence[slice]) -> Self:
        """Return the mask of all voxels in a box that lies inside a grid. It takes no memory."""
        return cls(shape, tuple(box), np.broadcast_to(True, [s.stop - s.start for s in box]))

    @classmethod
    def merge(cls, shape: tuple[int, ...], masks: Iterable[Mask]) -> Self:
        """Return the union of any number of masks on a grid of this shape."""
        filled = [mask for mask in masks if mask.num_voxels]
        if not filled:
            return cls(shape, (slice(0, 1),) * 3, np.zeros((1, 1, 1), bool))
        box = joint_box(mask.box for mask in filled)
        inside = np.zeros([side.stop - side.start for side in box], bool)
        for mask in filled:
            inside[relative_box(mask.box, box)] |= mask.inside
        return cls(shape, box, inside)

    @property
    def num_voxels(self) -> int:
        """The number of voxels inside."""
        return int(np.count_nonzero(self.inside))

    @property
    def center_vox(self) -> FloatArray:
        """The centroid of a mask that isn't empty, as a fractional index (z, y, x)."""
        means = []
        for axis, side in enumerate(self.box):
            counts = self.inside.sum(axis=tuple({0, 1, 2} - {axis}))
            means.append(counts @ np.arange(side.start, side.stop) / counts.sum())
        return np.array(means)

    def part(self, box: Sequence[slice], inside: BoolArray) -> Self:
        """Return another mask on this grid, whose box is counted from the corner of this one's."""
        shifted = tuple(
            slice(origin.start + side.start, origin.start + side.stop)
            for side, origin in zip(box, self.box, strict=True)
        )
        return type(self)(self.shape, shifted, inside)

    def tightened(self) -> Self:
        """Return a copy whose box is no larger than its voxels need."""
        box = tight_box(self.inside, margin=0)
        return self.part(box, self.inside[box].copy())

    def on_slices(self, sources: IntArray) -> Self:
        """Return the mask on other slices. `sources` has the slice that each copies, ascending."""
        shape = (len(sources), *self.shape[1:])
        along_z, *in_plane = self.box
        start, stop = np.searchsorted(sources, [along_z.start, along_z.stop]).tolist()
        inside = self.inside[sources[start:stop] - along_z.start]
        if not inside.any():
            return self.merge(shape, ())
        return type(self)(shape, (slice(start, stop), *in_plane), inside).tightened()

    def intersection(self, other: Mask) -> Self:
        """Return the voxels that are in both masks."""
        shared = self.inside & other.within(self.box)
        if not shared.any():
            return self.merge(self.shape, ())
        box = tight_box(shared, margin=0)
        return self.part(box, shared[box])

    def without(self, other: Mask) -> Self:
        """Return the voxels that aren't in another mask, in this mask's box."""
        return type(self)(self.shape, self.box, self.inside & ~other.within(self.box))

    def to_array(self) -> BoolArray:
        """Return the mask on the whole grid."""
        return self.within([slice(0, length) for length in self.shape])

    def within(self, box: Sequence[slice]) -> BoolArray:
        """Return the mask in any box of the grid. Each slice needs a start and a stop."""
        array = np.zeros([side.stop - side.start for side in box], bool)
        shared = [
            slice(max(side.start, other.start), min(side.stop, other.stop))
            for side, other in zip(self.box, box, strict=True)
        ]
        if all(side.start < side.stop for side in shared):
            array[relative_box(shared, box)] = self.inside[relative_box(shared, self.box)]
        return array

    def num_shared(self, other: Mask) -> int:
        """Return the number of voxels that are in both masks."""
        sides = zip(self.box, other.box, strict=True)
        if any(first.stop <= second.start or second.stop <= first.start for first, second in sides):
            return 0
        return int(np.count_nonzero(self.inside & other.within(self.box)))

    def is_truncated(self, coverage: BoolArray) -> bool:
        """Return whether it touches the grid's border, or a voxel (z, y, x) without coverage.

        An axis of length 1, such as z in a 2D image, has no border.
        """
        if not self.num_voxels:
            return False
        box = [
            slice(side.start - 1, side.stop + 1) if length > 1 else side
            for side, length in zip(self.box, self.shape, strict=True)
        ]
        has_data = Mask(self.shape, tuple(slice(0, n) for n in self.shape), coverage).within(box)
        if has_data.all():
            return False
        inside, is_missing = self.within(box), ~has_data
        for axis in range(3):
            planes, missing = inside.swapaxes(0, axis), is_missing.swapaxes(0, axis)
            if (planes[1:] & missing[:-1]).any() or (planes[:-1] & missing[1:]).any():
                return True
        return bool((inside & is_missing).any())

    def dice(self, other: Mask) -> float:
        """Return the Dice coefficient with another mask; 0 if both are empty."""
        num_total = self.num_voxels + other.num_voxels
        return float(dice_of_counts(self.num_shared(other), num_total, if_empty=0))

    def containment(self, other: Mask) -> float:
        """Return the share of the smaller of two masks that is in the larger; 0 if it is empty."""
        return self.num_shared(other) / max(min(self.num_voxels, other.num_voxels), 1)


def pack_masks(masks: Sequence[Mask]) -> tuple[IntArray, BoolArray]:
    """Return masks as two arrays for a file.

    Returns:
        Their boxes (mask, zyx, start and stop), and the voxels in these, one box after the other.
        If all masks fill their boxes, there are no voxels.
    """
    boxes = [[(side.start, side.stop) for side in mask.box] for mask in masks]
    voxels = np.zeros(0, bool)
    if not all(mask.inside.all() for mask in masks):
        voxels = np.concatenate([mask.inside.ravel() for mask in masks])
    return np.array(boxes, np.int32).reshape(-1, 3, 2), voxels


def unpack_masks(shape: tuple[int, ...], boxes: IntArray, voxels: BoolArray) -> list[Mask]:
    """Return the masks of `pack_masks`, on a grid of this shape.

    Raises:
        ValueError: If the boxes don't fit the grid or the voxels.
    """
    starts, stops = boxes.astype(np.int64).transpose(2, 0, 1)
    if not ((starts >= 0) & (starts < stops) & (stops <= shape)).all():
        raise ValueError("a stored object's mask is empty, or lies outside its image")
    slices = [tuple(map(slice, *box.T.tolist())) for box in boxes]
    if not voxels.size:
        return [Mask.filled(shape, box) for box in slices]
    sides = stops - starts
    parts = np.split(voxels, sides.prod(axis=1).cumsum()[:-1])
    return [
        Mask(shape, box, part.reshape(size))
        for box, part, size in zip(slices, parts, sides, strict=True)
    ]


def relative_box(inner: Sequence[slice], outer: Sequence[slice]) -> tuple[slice, ...]:
    """Return a box as counted from the corner of another."""
    return tuple(
        slice(side.start - origin.start, side.stop - origin.start)
        for side, origin in zip(inner, outer, strict=True)
    )
