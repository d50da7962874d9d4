"""All masks of an image as one integer map, so that memory doesn't grow with the structures."""

import functools
from dataclasses import dataclass

import numpy as np
import scipy  # Loads its parts on first use.
from numpy.typing import DTypeLike

from quorum.core.arrays import Array, BoolArray, IntArray, ReaderBits
from quorum.images.geometry import Geometry, joint_box
from quorum.images.mask import Mask
from quorum.images.resampling import resample_labels


@dataclass(frozen=True, eq=False)
class LabelMap:
    """Every reader's mask of every structure.

    A voxel's value is a row of a table, which says who put it into which structures. With one
    reader and exclusive structures, this is an ordinary label map. Each overlap of structures, and
    each way in which readers disagree, is a further row.

    So whatever depends on the masks voxel by voxel, such as a soft target, can be computed on the
    small table, and then looked up.
    """

    values: IntArray
    """(z, y, x), of `label_dtype`."""
    table: ReaderBits
    """(value, structure): bit k is set if reader k + 1 drew it. Row 0 is the background."""

    @staticmethod
    def empty(shape: tuple[int, ...], num_structures: int = 1) -> LabelMap:
        """Return the map of an image (z, y, x) in which nothing is labelled."""
        return LabelMap(np.zeros(shape, np.uint8), np.zeros((1, num_structures), np.uint8))

    @staticmethod
    def from_readers(readers: ReaderBits | BoolArray) -> LabelMap:
        """Return the map of masks (structure, z, y, x) with a bit per reader; bool for one."""
        bits = readers.astype(np.uint8) if readers.dtype == bool else readers
        builder = LabelMapBuilder(bits.shape[1:], len(bits), bits.dtype)
        for structure, structure_bits in enumerate(bits):
            for reader in _readers_in(structure_bits):
                builder.add(Mask.of((structure_bits >> reader & 1) > 0), structure, reader)
        return builder.build()

    @property
    def shape(self) -> tuple[int, ...]:
        """The image's size along z, y, x."""
        return self.values.shape

    @property
    def num_structures(self) -> int:
        """The number of structures, including those without a voxel."""
        return int(self.table.shape[1])

    @functools.cached_property
    def counts(self) -> IntArray:
        """The number of voxels with each value: (value,)."""
        return _count_values(self.values, len(self.table))

    def to_readers(self) -> ReaderBits:
        """Return all masks as one array (structure, z, y, x). That suits few structures."""
        return np.stack([bits[self.values] for bits in self.table.T])

    def readers(self, structure: int, box: tuple[slice, ...]) -> ReaderBits:
        """Return the readers' masks of one structure, in a box: (z, y, x)."""
        bits = self.table[:, structure]
        if np.count_nonzero(bits) != 1:
            return bits[self.values[box]]
        # As in an ordinary label map. Comparing is several times as fast as looking up.
        value = int(bits.argmax())
        readers: ReaderBits = (self.values[box] == value) * bits[value]
        return readers

    def union(self) -> ReaderBits:
        """Return each reader's masks of all structures together: (z, y, x)."""
        joined: ReaderBits = np.bitwise_or.reduce(self.table, axis=1)[self.values]
        return joined

    def mask(self, structure: int, reader: int | None = None) -> Mask:
        """Return the voxels that one reader, or by default any, put into a structure."""
        box = self.box(structure)
        if reader is not None:
            return Mask(self.shape, box, (self.readers(structure, box) >> reader & 1) > 0)
        return Mask(self.shape, box, self.readers(structure, box) > 0)

    def masks(self) -> list[Mask]:
        """Return the `mask` of each structure."""
        return [self.mask(structure) for structure in range(self.num_structures)]

    def box(self, structure: int, margin: int = 0) -> tuple[slice, ...]:
        """Return the box around a structure, with a margin [voxels], but inside the image.

        An empty structure has the box around the first voxel.
        """
        values = np.flatnonzero(self.table[:, structure])
        boxes = [box for value in values if (box := self._value_boxes[value - 1])]
        return tuple(
            slice(max(side.start - margin, 0), min(side.stop + margin, length))
            for side, length in zip(
                joint_box(boxes or [(slice(0, 1),) * 3]), self.shape, strict=True
            )
        )

    def without(self, is_erased: BoolArray) -> LabelMap:
        """Return the map with some voxels (z, y, x) turned into background."""
        if not is_erased.any():
            return self
        return _without_unused_rows(self.values * ~is_erased, self.table)

    def resampled(self, geometry: Geometry, grid: Geometry) -> LabelMap:
        """Return the map, which has `geometry`, on a parallel grid.

        Each reader's labels are resampled alone, by `resample_labels`. Where structures overlap,
        their combination is a label. So exclusive structures stay exclusive.
        """
        builder = LabelMapBuilder(grid.shape, self.num_structures, self.table.dtype)
        for reader in _readers_in(self.table):
            table, new_values = np.unique(self.table >> reader & 1, axis=0, return_inverse=True)
            labels = new_values.astype(label_dtype(len(table)))[self.values]
            reader_map = LabelMap(resample_labels(labels, geometry, grid), table)
            for structure in range(self.num_structures):
                builder.add(reader_map.mask(structure), structure, reader)
        return builder.build()

    @functools.cached_property
    def _value_boxes(self) -> list[tuple[slice, ...] | None]:
        """The box around each value from 1 on; None if no voxel has it."""
        return list(scipy.ndimage.find_objects(self.values, len(self.table)))


class LabelMapBuilder:
    """Collects masks, one at a time, into a `LabelMap`.

    Args:
        shape: The image's size along z, y, x.
        num_structures: How many structures there are.
        dtype: The `reader_dtype` of the table.
    """

    def __init__(
        self, shape: tuple[int, ...], num_structures: int, dtype: DTypeLike = np.uint8
    ) -> None:
        self._values: IntArray = np.zeros(shape, np.uint8)
        self._rows: list[ReaderBits] = [np.zeros(num_structures, dtype)]
        self._value_of_row = {self._rows[0].tobytes(): 0}

    def add(self, mask: Mask, structure: int, reader: int = 0) -> None:
        """Add voxels to a reader's mask of a structure. Both are counted from 0."""
        old_values = self._values[mask.box][mask.inside]
        new_value_of = np.zeros(len(self._rows), np.int32)
        is_present = np.zeros(len(self._rows), bool)
        is_present[old_values] = True
        for value in np.flatnonzero(is_present):
            row = self._rows[value].copy()
            row[structure] |= 1 << reader
            new_value_of[value] = self._value_of(row)
        dtype = label_dtype(len(self._rows))
        self._values = self._values.astype(dtype, copy=False)
        self._values[mask.box][mask.inside] = new_value_of.astype(dtype)[old_values]

    def build(self) -> LabelMap:
        """Return the map, with only those rows that its voxels have."""
        return _without_unused_rows(self._values, np.stack(self._rows))

    def _value_of(self, row: ReaderBits) -> int:
        """Return the value of a row of the table, which is appended if it is new."""
        value = self._value_of_row.setdefault(row.tobytes(), len(self._rows))
        if value == len(self._rows):
            self._rows.append(row)
        return value


def label_dtype(num_values: int) -> np.dtype[np.integer]:
    """Return the smallest type for a map with so many values that PyTorch can index with."""
    for dtype in (np.uint8, np.int16):
        if num_values <= np.iinfo(dtype).max + 1:
            return np.dtype(dtype)
    return np.dtype(np.int32)


def are_exclusive(table: ReaderBits) -> bool:
    """Return whether no reader put a voxel into two structures, given tables (..., structure)."""
    num_marks = np.bitwise_count(table).sum(axis=-1)
    num_readers = np.bitwise_count(np.bitwise_or.reduce(table, axis=-1))
    return bool((num_marks == num_readers).all())


def _without_unused_rows(values: IntArray, table: ReaderBits) -> LabelMap:
    is_used = _count_values(values, len(table)) > 0
    is_used[0] = True
    if is_used.all():
        return LabelMap(values, table)
    new_value_of = (np.cumsum(is_used) - 1).astype(label_dtype(int(is_used.sum())))
    return LabelMap(new_value_of[values], table[is_used])


def _readers_in(bits: ReaderBits) -> list[int]:
    """Return the readers, counted from 0, whose bit is set anywhere."""
    used = int(np.bitwise_or.reduce(bits, axis=None))
    return [reader for reader in range(used.bit_length()) if used >> reader & 1]


def _count_values(values: Array, num_values: int) -> IntArray:
    # Slice by slice, because bincount copies its input as int64. Most voxels are background.
    counts = np.zeros(num_values, np.int64)
    for plane in values:
        counts += np.bincount(plane[plane != 0], minlength=num_values)
    counts[0] = values.size - counts.sum()
    return counts
