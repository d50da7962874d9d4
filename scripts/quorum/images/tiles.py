"""Parts of a network's output for an image, and their interpolation on the network's device."""

import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple, TypeAlias

import numpy as np

from quorum.core.array_backend import ArrayBackend, DeviceArray
from quorum.core.arrays import FloatArray
from quorum.images.mask import relative_box

MAX_TILE_VOX = 1 << 19
"""The most voxels in a tile on the CPU. One window of coarse voxels may cover all of a large CT."""

# Turning a tile into masks takes a few copies of its channels, and of two more.
_BYTES_PER_VALUE = 16
_NUM_EXTRA_CHANNELS = 2
# Interpolating a larger tile multiplies more zeros, and a GPU is busy with this size.
_MAX_GPU_TILE_VOX = 1 << 24

Box: TypeAlias = tuple[slice, ...]


class Tile(NamedTuple):
    """A finished part of an image."""

    box: Box
    """Where it is on the target grid."""
    probabilities: DeviceArray
    """The blended values that it is interpolated from: (channel, z, y, x), on the image's grid."""
    weights: Sequence[FloatArray]
    """The `grid_weights` from these voxels to those of the box."""

    @staticmethod
    def whole(probabilities: DeviceArray, weights: Sequence[FloatArray]) -> Tile:
        """Return a whole image as one tile."""
        return Tile(tuple(slice(0, len(matrix)) for matrix in weights), probabilities, weights)

    @property
    def shape_vox(self) -> tuple[int, ...]:
        """The size of its box."""
        return tuple(map(len, self.weights))

    def part(self, box: Box) -> Tile:
        """Return the tile of a box inside this one's. It shares the probabilities' memory."""
        source, weights = [], []
        for matrix, rows in zip(self.weights, relative_box(box, self.box), strict=True):
            used = np.flatnonzero(matrix[rows].any(axis=0)).tolist()
            source.append(slice(used[0], used[-1] + 1))
            weights.append(matrix[rows, source[-1]])
        return Tile(box, self.probabilities[:, *source], weights)

    def split(self, gpu_bytes: int = 0) -> Iterator[Tile]:
        """Yield it in parts that suit the CPU or, unless it is 0, this memory of a GPU."""
        max_vox = MAX_TILE_VOX
        if gpu_bytes:
            voxel_bytes = (len(self.probabilities) + _NUM_EXTRA_CHANNELS) * _BYTES_PER_VALUE
            max_vox = min(gpu_bytes // voxel_bytes, _MAX_GPU_TILE_VOX)
        target_vox = math.prod(self.shape_vox)
        source_vox = math.prod(self.probabilities.shape[1:])
        if max(target_vox, source_vox) <= max_vox or target_vox == 1:
            yield self
            return
        axis = int(np.argmax(self.shape_vox))
        side = self.box[axis]
        middle = (side.start + side.stop + 1) // 2
        for half in (slice(side.start, middle), slice(middle, side.stop)):
            yield from self.part((*self.box[:axis], half, *self.box[axis + 1 :])).split(gpu_bytes)

    def interpolator(self, backend: ArrayBackend) -> Callable[[DeviceArray], DeviceArray]:
        """Return what takes a channel (z, y, x) to the box, on the device.

        A tile's matrices are small. For a whole image, `resampling.interpolate` is faster.
        """
        along_z, along_y, along_x = (
            None if _is_identity(matrix) else backend.from_numpy(matrix.astype(np.float32))
            for matrix in self.weights
        )

        def interpolate(values: DeviceArray) -> DeviceArray:
            if along_z is not None:
                values = (along_z @ values.reshape(len(values), -1)).reshape(-1, *values.shape[1:])
            if along_y is not None:
                values = along_y @ values
            if along_x is not None:
                values = values @ along_x.T
            return values

        return interpolate

    def nearest(self, channel: int, backend: ArrayBackend) -> FloatArray:
        """Return a channel in the box, from the nearest voxels. That keeps its narrow peaks."""
        values = backend.to_numpy(self.probabilities[channel])
        for axis, matrix in enumerate(self.weights):
            # Rounded, so that a header's last digits don't decide between two equally near voxels.
            values = values.take(matrix.round(3).argmax(axis=1), axis)
        return values

    def voxel_weights(self, backend: ArrayBackend) -> DeviceArray:
        """Return how much each of its voxels (z, y, x) counts in the box. Neighbours share some."""
        return outer(*(backend.from_numpy(matrix.sum(0, np.float32)) for matrix in self.weights))


def outer(along_z: DeviceArray, along_y: DeviceArray, along_x: DeviceArray) -> DeviceArray:
    """Return the outer product (z, y, x) of three vectors."""
    return along_z[:, None, None] * along_y[:, None] * along_x


def _is_identity(matrix: FloatArray) -> bool:
    num_rows, num_columns = matrix.shape
    # Each row adds up to 1.
    return num_rows == num_columns and bool((matrix.diagonal() == 1).all())
