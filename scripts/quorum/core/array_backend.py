"""The few operations that let the same code work on NumPy's arrays and on a GPU's tensors."""

from collections.abc import Sequence
from typing import Any, TypeAlias

import numpy as np
from numpy.typing import DTypeLike

from quorum.core.arrays import Array

DeviceArray: TypeAlias = Any
"""Values on a network's device: an array, or a tensor.

Slicing, arithmetic, comparisons, `@`, `reshape` and `sum` work alike on both. For the rest, there
is `ArrayBackend`.
"""


class ArrayBackend:
    """NumPy's operations. A subclass has torch's, so that large outputs can stay on their GPU.

    Of all operations, only `to_numpy` waits for a GPU.

    Attributes:
        gpu_bytes: The memory that one stage of a prediction may take on the GPU; 0 on the CPU.
    """

    gpu_bytes = 0

    def from_numpy(self, array: Array) -> DeviceArray:
        """Return an array on the device, which may share its memory."""
        return array

    def to_numpy(self, values: DeviceArray) -> Array:
        """Return values of any shape as an array, which may share their memory."""
        return np.asarray(values)

    def zeros(self, shape: Sequence[int], dtype: DTypeLike = np.float32) -> DeviceArray:
        """Return zeros on the device."""
        return np.zeros(shape, dtype)

    def zeros_like(self, values: DeviceArray, shape_vox: Sequence[int]) -> DeviceArray:
        """Return zeros (channel, *shape_vox) with the channels of some values."""
        return self.zeros((len(values), *shape_vox))

    def take(self, values: DeviceArray, channels: Sequence[int]) -> DeviceArray:
        """Return a copy of some channels of values (channel, ..)."""
        return values[channels]

    def concatenate(self, vectors: Sequence[DeviceArray]) -> DeviceArray:
        """Return vectors as one."""
        return np.concatenate(vectors)

    def add_weighted(self, total: DeviceArray, values: DeviceArray, weights: DeviceArray) -> None:
        """Add values (channel, z, y, x), times the weights (z, y, x), to a total in place."""
        for channel_total, channel_values in zip(total, values, strict=True):
            channel_total += channel_values * weights

    def fill(self, values: DeviceArray, mask: DeviceArray, value: int) -> None:
        """Set the values inside a mask, in place."""
        np.copyto(values, value, where=mask)

    def maximum(self, first: DeviceArray, second: DeviceArray) -> DeviceArray:
        """Return the higher of two values for each voxel."""
        return np.maximum(first, second)

    def highest(self, values: DeviceArray) -> DeviceArray:
        """Return the highest value (channel,) of each channel of values (channel, z, y, x)."""
        return values.max(axis=(1, 2, 3))

    def highest_by_voxel(self, values: DeviceArray) -> DeviceArray:
        """Return the highest value (z, y, x) of each voxel of values (channel, z, y, x)."""
        return values.max(axis=0)

    def count(self, masks: DeviceArray) -> DeviceArray:
        """Return the number of voxels (mask,) in each of the masks (mask, z, y, x)."""
        return np.array([np.count_nonzero(mask) for mask in masks], int)


NUMPY = ArrayBackend()


class Tally:
    """Sums or maxima, one per channel, of vectors that stay on a GPU until the result is read.

    Args:
        num_channels: The length of the result, which starts at 0.
        backend: Where the vectors are.
        combine: `np.add` or `np.maximum`.
    """

    def __init__(
        self, num_channels: int, backend: ArrayBackend, combine: np.ufunc = np.add
    ) -> None:
        self._backend = backend
        self._combine = combine
        self._result = np.zeros(num_channels)
        self._channels: list[int] = []
        self._vectors: list[DeviceArray] = []

    def add(self, channels: Sequence[int], vector: DeviceArray) -> None:
        """Add a value for each of some channels."""
        self._channels += channels
        self._vectors.append(vector)
        if not self._backend.gpu_bytes:
            self.read()

    def read(self) -> Array:
        """Return the result so far: float64 (channel,)."""
        if self._channels:
            values = self._backend.to_numpy(self._backend.concatenate(self._vectors))
            self._combine.at(self._result, self._channels, values)
        self._channels, self._vectors = [], []
        return self._result
