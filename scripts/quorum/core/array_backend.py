"""The few operations that let the same code work on NumPy's arrays and on a GPU's tensors."""

from collections.abc import Sequence
from typing import Any, TypeAlias

import numpy as np

from quorum.core.arrays import FloatArray

DeviceArray: TypeAlias = Any
"""Float32 values (channel, z, y, x) where a network has left them: an array, or a tensor.

Slicing, arithmetic, `len` and `sum(0)` work alike on both. For the rest, there is `ArrayBackend`.
"""


class ArrayBackend:
    """NumPy's operations. A subclass has torch's, so that large outputs can stay on their GPU."""

    def zeros_like(self, values: DeviceArray, shape_vox: Sequence[int]) -> DeviceArray:
        """Return zeros (channel, *shape_vox) with the device and the channels of some values."""
        return np.zeros((len(values), *shape_vox), np.float32)

    def add_weighted(self, total: DeviceArray, values: DeviceArray, weights: FloatArray) -> None:
        """Add values, times the weights (z, y, x) of their voxels, to a total in place."""
        for channel_total, channel_values in zip(total, values, strict=True):
            channel_total += channel_values * weights

    def highest(self, values: DeviceArray) -> FloatArray:
        """Return each channel's highest value: (channel,)."""
        highest: FloatArray = values.max(axis=(1, 2, 3))
        return highest

    def highest_by_voxel(self, values: DeviceArray) -> DeviceArray:
        """Return each voxel's highest value: (z, y, x)."""
        return values.max(axis=0)

    def to_device_of(self, values: DeviceArray, array: FloatArray) -> DeviceArray:
        """Return an array on the device of some values."""
        return array

    def to_numpy(self, values: DeviceArray) -> FloatArray:
        """Return values of any shape as an array, which may share their memory."""
        return np.asarray(values)
