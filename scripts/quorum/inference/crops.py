"""An image as a network sees it, and the crops that it gets."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Self

import numpy as np

from quorum.core.array_backend import NUMPY, ArrayBackend, DeviceArray
from quorum.core.arrays import BoolArray, FloatArray
from quorum.images.geometry import tight_box


@dataclass(frozen=True, eq=False)
class NetworkImage:
    """An image with the orientation, the scale and the spacing of a model's training samples."""

    values: DeviceArray
    """(channel, z, y, x)."""
    coverage: BoolArray
    """Where it has data, (z, y, x)."""
    box: tuple[slice, ...] | None = None
    """The box around its data, if `coverage` also leaves out voxels that readers ignored."""
    backend: ArrayBackend = NUMPY
    """Where its values and its crops are."""

    @property
    def shape_vox(self) -> tuple[int, ...]:
        """Its size along z, y and x."""
        return self.coverage.shape

    def on_device(self, backend: ArrayBackend) -> Self:
        """Return the image with its values on a network's device."""
        return replace(self, values=backend.from_numpy(self.values), backend=backend)

    def crop(
        self, start: Sequence[int], crop_vox: Sequence[int], constants: Sequence[float] = ()
    ) -> FloatArray:
        """Return one of its `crops` as an array: float32 (channel, z, y, x)."""
        return self.backend.to_numpy(self.crops([start], crop_vox, constants)[0])

    def crops(
        self,
        starts: Sequence[Sequence[int]],
        crop_vox: Sequence[int],
        constants: Sequence[float] = (),
    ) -> DeviceArray:
        """Return a network's input: float32 (crop, channel, z, y, x).

        As in training, the nearest voxel is repeated outside the box around the covered ones.

        Args:
            starts: Each crop's first voxel (z, y, x), which may be outside the image.
            crop_vox: Their size.
            constants: The values of further channels, such as clinical data.
        """
        num_channels = len(self.values)
        crops = self.backend.zeros((len(starts), num_channels + len(constants), *crop_vox))
        for crop, start in zip(crops, starts, strict=True):
            self._copy_into(crop[:num_channels], start)
        for channel, constant in enumerate(constants, num_channels):
            crops[:, channel] += float(constant)
        return crops

    @cached_property
    def covered_box(self) -> tuple[slice, ...]:
        """The box around its data."""
        if self.box:
            return self.box
        if not self.coverage.any():
            return tuple(slice(0, side) for side in self.shape_vox)
        return tight_box(self.coverage, margin=0)

    def _copy_into(self, crop: DeviceArray, start: Sequence[int]) -> None:
        axes = map(_overlap, start, crop.shape[1:], self.covered_box)
        in_image, in_crop = zip(*axes, strict=True)
        crop[:, *in_crop] = self.values[:, *in_image]
        for axis, side in enumerate(in_crop, start=1):
            planes = crop.swapaxes(0, axis)
            if side.start > 0:
                planes[: side.start] = planes[side.start]
            if side.stop < len(planes):
                planes[side.stop :] = planes[side.stop - 1]


def _overlap(start: int, size: int, covered: slice) -> tuple[slice, slice]:
    """Return the covered voxels of a crop's axis, in the image and in the crop; or the nearest."""
    first, last = np.clip([start, start + size - 1], covered.start, covered.stop - 1).tolist()
    offset = min(max(first - start, 0), size - 1)
    return slice(first, last + 1), slice(offset, offset + last + 1 - first)
