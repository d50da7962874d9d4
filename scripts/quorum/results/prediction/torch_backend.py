"""torch's version of the operations with which `quorum.inference` turns outputs into masks."""

from collections.abc import Sequence

import numpy as np
import torch
from numpy.typing import DTypeLike
from torch import Tensor

from quorum.core.array_backend import ArrayBackend
from quorum.core.arrays import Array
from quorum.learning.training.copies import to_device
from quorum.learning.training.devices import CPU
from quorum.learning.training.memory import MEGABYTE, device_memory

# A batch of windows, the tiles that they add to, those that wait, and a reserve.
_NUM_STAGES = 4
# With less, most windows would be predicted several times, to save less than the network takes.
_MIN_STAGE_MB = 128


class TorchBackend(ArrayBackend):
    """torch's operations on a device. On a GPU, they plan with the memory that is free now."""

    def __init__(self, device: torch.device = CPU) -> None:
        self._device = device
        if device != CPU:
            # After a training, torch's cache still holds most of the memory.
            torch.cuda.empty_cache()
            stage_mb = max(device_memory(device.type).free_mb // _NUM_STAGES, _MIN_STAGE_MB)
            self.gpu_bytes = stage_mb * MEGABYTE

    def from_numpy(self, array: Array) -> Tensor:
        """Return an array on the device, without waiting for it."""
        # Apple's GPU has no float64. torch takes no array that is flipped or read-only.
        dtype = np.float32 if array.dtype == np.float64 else array.dtype
        if min(array.strides) < 0 or not array.flags.writeable or dtype != array.dtype:
            array = np.array(array, dtype)
        return to_device(torch.from_numpy(array), self._device)

    def to_numpy(self, values: Tensor) -> Array:
        """Return a tensor as an array."""
        return values.cpu().numpy(force=True)

    def zeros(self, shape: Sequence[int], dtype: DTypeLike = np.float32) -> Tensor:
        """Return zeros on the device."""
        return torch.zeros(shape, dtype=getattr(torch, np.dtype(dtype).name), device=self._device)

    def zeros_like(self, values: Tensor, shape_vox: Sequence[int]) -> Tensor:
        """Return zeros (channel, *shape_vox) whose channels are laid out as those of the values."""
        # Adding arrays of different layouts takes several times as long.
        if values.stride(0) == 1:
            return values.new_zeros((*shape_vox, len(values))).movedim(-1, 0)
        return values.new_zeros((len(values), *shape_vox))

    def take(self, values: Tensor, channels: Sequence[int]) -> Tensor:
        """Return a copy of some channels of values (channel, ..), one after the other in memory."""
        taken = values.new_empty((len(channels), *values.shape[1:]))
        for copy, channel in zip(taken, channels, strict=True):
            copy.copy_(values[channel])
        return taken

    def concatenate(self, vectors: Sequence[Tensor]) -> Tensor:
        """Return vectors as one."""
        return torch.cat(list(vectors))

    def add_weighted(self, total: Tensor, values: Tensor, weights: Tensor) -> None:
        """Add values (channel, z, y, x), times the weights (z, y, x), to a total in place."""
        total.addcmul_(values, weights)

    def fill(self, values: Tensor, mask: Tensor, value: int) -> None:
        """Set the values inside a mask, in place."""
        values.masked_fill_(mask, value)

    def maximum(self, first: Tensor, second: Tensor) -> Tensor:
        """Return the higher of two values for each voxel."""
        return torch.maximum(first, second)

    def highest(self, values: Tensor) -> Tensor:
        """Return the highest value (channel,) of each channel of values (channel, z, y, x)."""
        # Axis by axis is faster if the channels are last in memory.
        return values.amax(1).amax(1).amax(1)

    def highest_by_voxel(self, values: Tensor) -> Tensor:
        """Return the highest value (z, y, x) of each voxel of values (channel, z, y, x)."""
        return values.amax(0)

    def count(self, masks: Tensor) -> Tensor:
        """Return the number of voxels (mask,) in each of the masks (mask, z, y, x)."""
        # Adding up Booleans as int64, torch's default, takes ten times as long.
        return masks.sum((1, 2, 3), dtype=torch.int32)
