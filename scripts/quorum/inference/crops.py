"""An image as a network sees it, and the crops that it gets."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from quorum.core.arrays import Array, BoolArray, FloatArray
from quorum.images.geometry import tight_box


@dataclass(frozen=True, eq=False)
class NetworkImage:
    """An image with the orientation, the scale and the spacing of a model's training samples."""

    values: Array
    """(channel, z, y, x)."""
    coverage: BoolArray
    """Where it has data, (z, y, x)."""
    box: tuple[slice, ...] | None = None
    """The box around its data, if `coverage` also leaves out voxels that readers ignored."""

    @property
    def shape_vox(self) -> tuple[int, ...]:
        """Its size along z, y and x."""
        return self.coverage.shape

    def crop(
        self, start: Sequence[int], crop_vox: Sequence[int], constants: Sequence[float] = ()
    ) -> FloatArray:
        """Return a network's input: float32 (channel, z, y, x).

        As in training, the nearest voxel is repeated outside the box around the covered ones.

        Args:
            start: The crop's first voxel (z, y, x), which may be outside the image.
            crop_vox: Its size.
            constants: The values of further channels, such as clinical data.
        """
        z, y, x = (
            np.arange(first, first + size).clip(side.start, side.stop - 1)
            for first, size, side in zip(start, crop_vox, self.covered_box, strict=True)
        )
        num_channels = len(self.values)
        crop = np.empty((num_channels + len(constants), *crop_vox), np.float32)
        inside = self.values[:, z[0] : z[-1] + 1, y[0] : y[-1] + 1, x[0] : x[-1] + 1]
        crop[:num_channels] = inside.take(z - z[0], 1).take(y - y[0], 2).take(x - x[0], 3)
        crop[num_channels:] = np.reshape(constants, (-1, 1, 1, 1))
        return crop

    @cached_property
    def covered_box(self) -> tuple[slice, ...]:
        """The box around its data."""
        if self.box:
            return self.box
        if not self.coverage.any():
            return tuple(slice(0, side) for side in self.shape_vox)
        return tight_box(self.coverage, margin=0)
