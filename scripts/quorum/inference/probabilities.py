"""Keep an image's probabilities tile by tile, and put them together one structure at a time."""

import math
from collections.abc import Iterator, Sequence
from typing import IO, NamedTuple

import numpy as np

from quorum.core.array_backend import ArrayBackend
from quorum.core.arrays import FloatArray
from quorum.images.resampling import interpolate
from quorum.images.tiles import Box, Tile

NEGLIGIBLE_PROBABILITY = 1e-5
"""A structure whose probability stays below this in a whole tile gets 0 there."""


class ProbabilityMaps:
    """The probabilities of all structures. For 100 in a whole CT, one array would take 60 GB.

    Args:
        shape_vox: The size of the grid that they are wanted on.
        num_structures: How many there are.
        storage: An empty binary file that holds the tiles, in memory or on the disk.
    """

    def __init__(self, shape_vox: tuple[int, ...], num_structures: int, storage: IO[bytes]) -> None:
        self._shape_vox = shape_vox
        self._storage = storage
        self._tiles: list[list[_StoredTile]] = [[] for _ in range(num_structures)]

    def __iter__(self) -> Iterator[FloatArray]:
        return map(self.of, range(len(self._tiles)))

    def add(self, tile: Tile, backend: ArrayBackend) -> None:
        """Store a tile. A large one is split first, since most structures are 0 in each part."""
        for box, values, weights in tile.split():
            for tiles, probability in zip(self._tiles, backend.to_numpy(values), strict=True):
                if probability.max() >= NEGLIGIBLE_PROBABILITY:
                    tiles.append(_StoredTile(box, weights, probability.shape, self._storage.tell()))
                    self._storage.write(probability.astype(np.float32, copy=False).tobytes())

    def of(self, structure: int) -> FloatArray:
        """Return one structure's probability: float32 (z, y, x)."""
        probability = np.zeros(self._shape_vox, np.float32)
        for tile in self._tiles[structure]:
            self._storage.seek(tile.offset)
            content = self._storage.read(math.prod(tile.shape_vox) * probability.itemsize)
            values = np.frombuffer(content, np.float32).reshape(tile.shape_vox)
            # Rounding may lift a sum of weights just above 1.
            probability[tile.box] = interpolate(values, tile.weights).clip(0, 1)
        return probability


class _StoredTile(NamedTuple):
    box: Box
    weights: Sequence[FloatArray]
    shape_vox: tuple[int, ...]
    offset: int
