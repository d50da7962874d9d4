"""Cut crops out of a store on its device, with the same indices for image and masks."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np
import torch
from numpy.typing import ArrayLike
from torch import Tensor

from quorum.config.training import TrainingConfig
from quorum.config.types import Windows, list_windows
from quorum.core.errors import InputError
from quorum.data.samples.shards import SampleSet
from quorum.learning.networks.blocks.warping import affine_sources
from quorum.learning.training.added_inputs import append_channels
from quorum.learning.training.augmentation import by_channel, deform, normalize
from quorum.learning.training.batches import BatchSpec, fixed_spec
from quorum.learning.training.copies import to_device
from quorum.learning.training.store import LabelCrops, Store, StreamedStore

EVALUATION_BATCH_SIZE = 8
"""Crops per batch outside training."""


class CropBatch(NamedTuple):
    """A batch of crops."""

    inputs: Tensor
    """The image scaled to -1 .. 1, then the added inputs: float32 (batch, channel, z, y, x)."""
    masks: dict[str, Tensor]
    """The store's arrays besides image and coverage, by name: (batch, .., z, y, x).

    With a `label_map`, there is also its `label_table`.
    """
    is_valid: Tensor
    """Which voxels are covered and not hidden: bool (batch, z, y, x)."""

    @property
    def labels(self) -> LabelCrops:
        """Every reader's mask of every structure."""
        return LabelCrops.of(self.masks)


class CenterCrops(NamedTuple):
    """Some samples of a store, and the fields of their central `CropBatch`."""

    part: Store
    inputs: Tensor
    masks: dict[str, Tensor]
    is_valid: Tensor


def check_size(settings: TrainingConfig, samples: SampleSet) -> None:
    """Check that the crop fits into samples that are cut out. It may exceed whole images.

    Raises:
        InputError: If it doesn't.
    """
    shape_vox = samples.shape_vox
    sides = zip(settings.crop_vox, shape_vox, strict=True)
    if not samples.is_whole and any(side > whole for side, whole in sides):
        raise InputError(
            f"the network's input patch, the crop {list(settings.crop_vox)}, is larger than the "
            f"samples that were cut from the scans, {list(shape_vox)} voxels",
            "a crop that fits into those samples",
            "reduce train_model.crop_vox, or increase make_samples.shape_vox, in your config file",
        )


def center_crops(
    store: Store, settings: TrainingConfig, *, flip: Sequence[bool] = (False, False, False)
) -> Iterator[CenterCrops]:
    """Yield the central `crop_vox` of all samples in batches, flipped along (z, y, x) if asked."""
    crop_vox = settings.crop_vox
    for first in range(0, len(store), EVALUATION_BATCH_SIZE):
        part = store.part(first, min(first + EVALUATION_BATCH_SIZE, len(store)))
        is_flipped = torch.tensor([list(flip)] * len(part))
        starts = (part.columns["size_vox"] - torch.tensor(crop_vox)) // 2
        spec = fixed_spec(torch.arange(len(part)), starts, is_flipped)
        loaded, loaded_spec = read_crops(part, spec, crop_vox)
        yield CenterCrops(part, *crop_batch(loaded, loaded_spec, crop_vox, settings))


def crops_at(
    store: Store, rows: ArrayLike, starts: ArrayLike, settings: TrainingConfig
) -> CropBatch:
    """Return the `crop_vox` of some rows (batch,) of a store, from first voxels (batch, 3) on."""
    loaded, spec = read_crops(store, fixed_spec(rows, starts), settings.crop_vox)
    return crop_batch(loaded, spec, settings.crop_vox, settings)


def read_crops(store: Store, spec: BatchSpec, crop_vox: Sequence[int]) -> tuple[Store, BatchSpec]:
    """Return a store with a batch's crops (z, y, x) in memory, and the spec renumbered for it.

    A store that is in memory already is returned as it is. Of a streamed one, only the crops are
    read, with the margin that warping them needs.
    """
    if not isinstance(store, StreamedStore):
        return store, spec
    margin = torch.tensor(_warp_margin(spec, crop_vox, store.shape_vox))
    lower = spec.start - margin
    upper = spec.start + torch.tensor(crop_vox) + margin
    boxes = torch.stack([lower, upper], 1)
    visible_boxes = torch.stack(_visible_box(store, spec), 1)
    loaded = store.read_boxes(spec.sample, boxes, visible_boxes)
    return loaded, replace(spec, sample=torch.arange(len(loaded)))


def crop_batch(
    store: Store, spec: BatchSpec, crop_vox: Sequence[int], settings: TrainingConfig
) -> CropBatch:
    """Return a batch's crops, cut out of a store and augmented.

    Where the image isn't covered or is hidden, it repeats the nearest valid voxel, so that it
    reveals as little as possible about its coverage.

    Args:
        store: The samples, in memory; see `read_crops`.
        spec: Which of them to crop, where, and how to augment them.
        crop_vox: The size of the crops (z, y, x).
        settings: They give the window and the kind of inputs.
    """
    images = store.arrays["image"]
    cropper = _Cropper(store, spec, images.device)
    coordinates = _flipped_coordinates(crop_vox, spec.is_flipped, images.device)

    if spec.is_warped:
        warped = _sources(coordinates, spec, images.device)
        hu = cropper.interpolate(images, warped)
        # Masks aren't interpolated: they take the nearest voxel.
        coordinates = [coordinate.round().int() for coordinate in warped]
    else:
        hu = cropper.gather(images, cropper.flat_index(coordinates, cropper.readable)).float()

    window = settings.intensity_window
    inputs = normalize(_change_intensity(hu, spec, window), window)
    for row, change in spec.image_changes:
        inputs[row] = change(inputs[row])

    index = cropper.flat_index(coordinates, cropper.whole)
    is_visible = cropper.visible.contains(coordinates)
    if spec.transforms_seed is not None:
        # Importing MONAI takes seconds.
        from quorum.learning.training.user_transforms import apply_transforms

        transformed = apply_transforms(settings.transforms, inputs, spec.transforms_seed)
        inputs = transformed.images
        index = transformed.follow(index)
        is_visible = transformed.follow(is_visible) & (transformed.sources >= 0)

    masks = {
        name: cropper.gather(array, index)
        for name, array in store.arrays.items()
        if name != "image"
    }
    is_valid = is_visible & masks.pop("coverage").bool()
    if "label_map" in masks:
        masks["label_table"] = store.columns["label_table"][spec.sample]

    if settings.inputs == "coverage":
        inputs = is_valid[:, None].float() * 2 - 1
    return CropBatch(append_channels(inputs, store, spec, crop_vox), masks, is_valid)


class _Box(NamedTuple):
    """One box per crop. Corners are int32 (3, batch, 1, 1, 1); `upper` is past the last voxel."""

    lower: Tensor
    upper: Tensor

    def contains(self, coordinates: Sequence[Tensor]) -> Tensor:
        """Return which voxels are inside their crop's box: bool (batch, z, y, x).

        Args:
            coordinates: Along z, y and x; the three broadcast to that shape.
        """
        z, y, x = (
            (coordinates[axis] >= self.lower[axis]) & (coordinates[axis] < self.upper[axis])
            for axis in range(3)
        )
        return z & (y & x)

    def clamp(self, coordinate: Tensor, axis: int) -> Tensor:
        """Return coordinates along one axis, each moved to the nearest voxel inside the box."""
        first, last = self.lower[axis], self.upper[axis] - 1
        return coordinate.maximum(first.to(coordinate.dtype)).minimum(last.to(coordinate.dtype))


class _Cropper:
    """Looks up voxels of a batch's samples by their coordinates within the crops.

    As all coordinates are relative to the crops, crops that were read alone give exactly the same
    numbers as whole samples in memory. No shape depends on where a crop lies, or how it is warped.

    Attributes:
        visible: The part of each sample that has data, and isn't hidden.
        readable: As much of that as the store holds.
        whole: All of each sample that the store holds.
    """

    def __init__(self, store: Store, spec: BatchSpec, device: torch.device) -> None:
        origin = torch.zeros_like(spec.start)
        end = store.columns["size_vox"][spec.sample].long()
        # Only a store from `read_boxes` has this column: where each box begins in its sample.
        first = store.columns["corner"][spec.sample] if "corner" in store.columns else origin
        self._stored_vox = store.arrays["image"].shape[-3:]
        last = first + torch.tensor(self._stored_vox) - 1

        def stored_part(lower: Tensor, upper: Tensor) -> tuple[Tensor, Tensor]:
            return lower.clamp(first, last), (upper - 1).clamp(first, last) + 1

        visible = _visible_box(store, spec)
        corners = [*visible, *stored_part(*visible), *stored_part(origin, end), first]
        # One copy to the device for all of them. 32 bits take a quarter of the time of 64.
        relative = _by_axis(torch.stack(corners) - spec.start).int()
        relative = to_device(relative, device)
        self.visible = _Box(lower=relative[0], upper=relative[1])
        self.readable = _Box(lower=relative[2], upper=relative[3])
        self.whole = _Box(lower=relative[4], upper=relative[5])
        self._stored_origin = relative[6]
        self._rows = to_device(spec.sample, device)
        _, height, width = self._stored_vox
        self._strides = (height * width, width, 1)

    def flat_index(self, coordinates: Sequence[Tensor], box: _Box) -> Tensor:
        """Return where voxels are in a flattened stored volume: int32 (batch, z, y, x).

        Args:
            coordinates: Within the crops, along z, y and x; the three broadcast to that shape.
            box: A voxel outside it is replaced by the nearest one inside.
        """
        z, y, x = (self._offset(box.clamp(coordinates[axis], axis), axis) for axis in range(3))
        return z + (y + x)

    def gather(self, array: Tensor, index: Tensor) -> Tensor:
        """Return the crops (batch, .., z, y, x) of one of the store's arrays.

        Args:
            array: (sample, .., z, y, x), where `..` are any axes of channels.
            index: The result of `flat_index`.
        """
        return _take(array, self._positions(array, index))

    def interpolate(self, images: Tensor, sources: Sequence[Tensor]) -> Tensor:
        """Return the store's images, interpolated linearly: float32 (batch, channel, z, y, x).

        Args:
            images: (sample, channel, z, y, x).
            sources: Positions within the crops along z, y and x: float32 (batch, z, y, x) each.
        """
        offsets = []
        neighbours = []
        for axis, source in enumerate(sources):
            inside = self.readable.clamp(source, axis)
            below = inside.floor()
            offsets.append(self._offset(below.int(), axis))
            # Nothing is warped along an axis of one voxel, such as a slice's normal.
            if source.shape[1 + axis] > 1:
                weight = (inside - below)[:, None]
                # A voxel at the border has no next one, and needs none.
                neighbours.append((weight, weight.ceil().int() * self._strides[axis]))

        def blend(positions: Tensor, remaining: Sequence[tuple[Tensor, Tensor]]) -> Tensor:
            if not remaining:
                return _take(images, positions).float()
            (weight, step), *others = remaining
            return blend(positions, others).lerp_(blend(positions + step, others), weight)

        return blend(self._positions(images, sum(offsets[1:], start=offsets[0])), neighbours)

    def _offset(self, coordinate: Tensor, axis: int) -> Tensor:
        """Return what coordinates within the crops add to `flat_index`, along one axis."""
        return (coordinate - self._stored_origin[axis]).mul_(self._strides[axis])

    def _positions(self, array: Tensor, index: Tensor) -> Tensor:
        """Return where a `flat_index` is in a whole flattened array: (batch, .., z, y, x)."""
        # In the flattened array, each channel of each sample is one contiguous volume. So a voxel
        # is at its volume's start, plus its `index` within the volume.
        channel_shape = array.shape[1:-3]
        num_channels = channel_shape.numel()
        channels = torch.arange(num_channels, device=self._rows.device)
        volume_numbers = self._rows[:, None] * num_channels + channels  # (batch, channel)
        volume_starts = volume_numbers * self._stored_vox.numel()
        # 32 bits are enough for 8,000 cubes.
        dtype = torch.int32 if array.numel() < 1 << 31 else torch.int64
        positions = volume_starts.to(dtype)[:, :, None, None, None] + index[:, None].to(dtype)
        return positions.view(len(self._rows), *channel_shape, *index.shape[1:])


def _take(array: Tensor, positions: Tensor) -> Tensor:
    """Return `torch.take`, which itself refuses positions of 32 bits."""
    return array.reshape(-1).index_select(0, positions.reshape(-1)).view(positions.shape)


def _change_intensity(hu: Tensor, spec: BatchSpec, window: Windows) -> Tensor:
    """Return images with the batch's change of contrast, shift of intensity, and noise.

    The contrast is scaled about the lower end of each channel's window, which thus stays unchanged.
    The images and the result are float32 (batch, channel, z, y, x) [the samples' unit].
    """
    if spec.scale.any() or spec.shift_hu.any():
        lowest_hu = by_channel([lower for lower, _ in list_windows(window)], hu)
        scale = to_device(spec.scale, hu.device)[..., None, None, None]
        shift_hu = to_device(spec.shift_hu, hu.device)[..., None, None, None]
        hu = (hu - lowest_hu) * (1 + scale) + lowest_hu + shift_hu
    if np.any(spec.noise_std):
        generator = torch.Generator(hu.device).manual_seed(spec.noise_seed)
        noise = torch.randn(hu.shape, generator=generator, device=hu.device)
        hu = hu + by_channel(spec.noise_std, hu) * noise
    return hu


def _sources(coordinates: list[Tensor], spec: BatchSpec, device: torch.device) -> list[Tensor]:
    """Return where the voxels come from after the batch's rotation, scaling and deformation.

    The coordinates along z, y and x broadcast to (batch, z, y, x), the shape of the three results.
    """
    if spec.affine.numel():
        coordinates = affine_sources(coordinates, to_device(spec.affine, device))
    if spec.displacement.numel():
        coordinates = deform(coordinates, to_device(spec.displacement, device))
    return coordinates


def _warp_margin(spec: BatchSpec, crop_vox: Sequence[int], shape_vox: Sequence[int]) -> list[int]:
    """Return how many voxels along z, y and x are needed around the crops to warp them."""
    margin = torch.zeros(3)
    if spec.affine.numel():
        center_to_corner = (torch.tensor(crop_vox) - 1) / 2
        # Along each axis, how far from the centre the source of any crop's corner can lie.
        farthest = (spec.affine.abs() @ center_to_corner).amax(dim=0)
        margin += (farthest - center_to_corner).clamp(min=0)
    if spec.displacement.numel():
        margin += spec.displacement.abs().max()
    # A margin that reaches both ends of the sample is enough: a wider one only repeats its edge.
    # That is `spare`, unless a crop is translated past the border.
    spare = torch.tensor(shape_vox) - torch.tensor(crop_vox)
    to_farther_end = torch.maximum(spec.start, spare - spec.start)
    enough = torch.cat([spare[None], to_farther_end]).amax(0).clamp(min=0)
    return torch.minimum(margin.ceil().long(), enough).tolist()


def _visible_box(store: Store, spec: BatchSpec) -> tuple[Tensor, Tensor]:
    """Return the box of each sample that has data, without the end slices that the spec hides.

    These are its first voxel and the one past its last: each int64 (batch, 3), as z, y, x.
    """
    box = store.columns["coverage_box"][spec.sample].long()
    lower = box[:, :3].clone()
    upper = box[:, 3:].clone()
    # ASSUME: hidden ends leave at least half of the slices (a nodule of 3 slices stays a nodule).
    max_hidden = (upper[:, 0] - lower[:, 0]) // 4
    lower[:, 0] += torch.minimum(spec.hidden[:, 0], max_hidden)
    upper[:, 0] -= torch.minimum(spec.hidden[:, 1], max_hidden)
    return lower, upper


def _by_axis(values: Tensor) -> Tensor:
    """Turn (.., batch, 3) into (.., 3, batch, 1, 1, 1), which broadcasts with coordinates."""
    return values.mT[..., None, None, None]


def _coordinates(shape_vox: Sequence[int], device: torch.device) -> list[Tensor]:
    """Return the voxels' coordinates along z, y and x: int32 (z, 1, 1), (y, 1) and (x,)."""
    z, y, x = (torch.arange(side, dtype=torch.int32, device=device) for side in shape_vox)
    return [z[:, None, None], y[:, None], x]


def _flipped_coordinates(
    crop_vox: Sequence[int], is_flipped: Tensor, device: torch.device
) -> list[Tensor]:
    """Return `_coordinates` for each crop, reversed along the axes that it is flipped along.

    `is_flipped` is bool (batch, 3). The three results broadcast to (batch, z, y, x).
    """
    flips = to_device(_by_axis(is_flipped), device)
    return [
        torch.where(flips[axis], coordinate.flip(0), coordinate)
        for axis, coordinate in enumerate(_coordinates(crop_vox, device))
    ]
