"""Augmentations: their random choices, made on the CPU, and their effect on a batch's device.

`quorum.config.augmentation` declares them. Each `RandomTransformConfig` registers a
function here: with `sample_matrices` if it moves the voxels, and otherwise with `sample_changes`.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial, singledispatch
from typing import TypeAlias

import numpy as np
import torch
from numpy.random import Generator
from numpy.typing import ArrayLike
from torch import Tensor
from torch.nn import functional

from quorum.config.augmentation import (
    BiasFieldConfig,
    BlurConfig,
    ChannelContrastConfig,
    ChannelDropoutConfig,
    ElasticConfig,
    GammaConfig,
    LowResolutionConfig,
    RandomTransformConfig,
    RotationConfig,
    ScalingConfig,
)
from quorum.config.types import Window, Windows, list_windows
from quorum.core.arrays import BoolArray, FloatArray
from quorum.learning.training.copies import to_device

ImageChange: TypeAlias = Callable[[Tensor], Tensor]
"""Changes one image: float32 (channel, z, y, x), from -1 to 1. It must be picklable."""

# Voxels this many times as long as wide are slices, which stay apart (nnU-Net's ANISO_THRESHOLD).
_THICK_SLICE_RATIO = 3
# For a rotation about z, y and x: the two axes that it mixes.
_ROTATION_PLANES = ((1, 2), (0, 2), (0, 1))
_BIAS_FIELD_POINTS = 4
# A Gaussian kernel ends this many standard deviations from its centre.
_KERNEL_RADIUS_IN_SIGMAS = 3
# Keeps a constant image from being divided by 0.
_EPSILON = 1e-7


@dataclass(frozen=True)
class BatchGrid:
    """The number of crops in a batch, and their voxels."""

    batch_size: int
    crop_vox: tuple[int, int, int]
    spacing_mm: tuple[float, float, float]

    @property
    def is_resampled(self) -> BoolArray:
        """Whether each axis z, y, x may be interpolated: (3,). Thick or single slices may not."""
        spacing_mm = np.array(self.spacing_mm)
        has_neighbours = np.array(self.crop_vox) > 1
        finest_mm = spacing_mm[has_neighbours].min(initial=np.inf)
        is_fine: BoolArray = spacing_mm < _THICK_SLICE_RATIO * finest_mm
        return has_neighbours & is_fine


def sample_transforms(
    configs: Sequence[RandomTransformConfig], grid: BatchGrid, rng_of: Callable[[int], Generator]
) -> tuple[Tensor, list[tuple[int, ImageChange]]]:
    """Choose the crops that each augmentation changes, and how.

    Args:
        configs: The augmentations, in the order in which they apply.
        grid: The batch.
        rng_of: Returns the batch's generator for the number of a stream.

    Returns:
        The product of all `sample_matrices`, or an empty tensor if no crop is warped; and the
        changes of the images, each with its row in the batch.
    """
    affine = torch.empty(0)
    changes = []
    for config in configs:
        rng = rng_of(config.stream)
        is_changed = rng.random(grid.batch_size) < config.probability
        if not is_changed.any():
            continue
        if type(config) in sample_matrices.registry:
            sampled = sample_matrices(config, grid, rng)
            matrices = _as_float32(np.where(is_changed[:, None, None], sampled, np.eye(3)))
            affine = affine @ matrices if affine.numel() else matrices
        else:
            by_row = enumerate(sample_changes(config, grid, rng))
            changes += [(row, change) for row, change in by_row if is_changed[row]]
    return affine, changes


@singledispatch
def sample_matrices(config: RandomTransformConfig, grid: BatchGrid, rng: Generator) -> FloatArray:
    """Return a random matrix for each crop, which warps voxel offsets (z, y, x): (batch, 3, 3)."""
    raise NotImplementedError(
        f"{type(config).__name__} isn't a spatial transform that this function implements"
    )


@singledispatch
def sample_changes(
    config: RandomTransformConfig, grid: BatchGrid, rng: Generator
) -> list[ImageChange]:
    """Return a random change for each crop's image."""
    raise NotImplementedError(f"no function is registered for {type(config).__name__}")


@sample_matrices.register
def _sample_rotations(config: RotationConfig, grid: BatchGrid, rng: Generator) -> FloatArray:
    """Return rotations that are rigid in millimetres, whatever the voxels' shape."""
    may_rotate = [grid.is_resampled[list(plane)].all() for plane in _ROTATION_PLANES]
    max_angles_rad = np.radians(config.max_angle_deg) * may_rotate
    angles_rad = rng.uniform(-max_angles_rad, max_angles_rad, (grid.batch_size, 3))
    rotations_mm = np.stack([_rotation_matrix(angles) for angles in angles_rad])
    voxels_to_mm = np.diag(grid.spacing_mm)
    rotations: FloatArray = np.linalg.inv(voxels_to_mm) @ rotations_mm @ voxels_to_mm
    return rotations


@sample_matrices.register
def _sample_scalings(config: ScalingConfig, grid: BatchGrid, rng: Generator) -> FloatArray:
    factors = rng.uniform(*config.field_of_view, (grid.batch_size, 1))
    return np.stack([np.diag(by_axis) for by_axis in np.where(grid.is_resampled, factors, 1)])


@sample_changes.register
def _sample_blurs(config: BlurConfig, grid: BatchGrid, rng: Generator) -> list[ImageChange]:
    sigmas_vox = rng.uniform(*config.sigma_vox, (grid.batch_size, 3)) * grid.is_resampled
    return [partial(blur, sigma_vox=by_axis) for by_axis in _as_float32(sigmas_vox).tolist()]


@sample_changes.register
def _sample_resolutions(
    config: LowResolutionConfig, grid: BatchGrid, rng: Generator
) -> list[ImageChange]:
    shares = np.where(grid.is_resampled, rng.uniform(*config.resolution, (grid.batch_size, 1)), 1)
    return [
        partial(lower_resolution, resolution=by_axis) for by_axis in _as_float32(shares).tolist()
    ]


@sample_changes.register
def _sample_gammas(config: GammaConfig, grid: BatchGrid, rng: Generator) -> list[ImageChange]:
    """As in nnU-Net, an exponent is as likely to lie below 1 as above, if its range has both."""
    lowest, highest = config.exponent
    median = 1 if lowest < 1 < highest else (lowest + highest) / 2
    # Half of the exponents are uniform from `lowest` to the median, half from there to `highest`.
    exponents = np.interp(rng.random(grid.batch_size), (0, 0.5, 1), (lowest, median, highest))
    signs = np.where(rng.random(grid.batch_size) < config.inverted_share, -1.0, 1.0)
    return [
        partial(_correct_signed_gamma, exponent=exponent, sign=sign)
        for exponent, sign in zip(_as_float32(exponents).tolist(), signs.tolist(), strict=True)
    ]


@sample_changes.register
def _sample_bias_fields(
    config: BiasFieldConfig, grid: BatchGrid, rng: Generator
) -> list[ImageChange]:
    num_points = np.minimum(grid.crop_vox, _BIAS_FIELD_POINTS)
    log_fields = rng.normal(0, config.log_std, (grid.batch_size, *num_points))
    return [partial(apply_bias_field, log_field=log_field) for log_field in log_fields]


@sample_changes.register
def _sample_channel_contrasts(
    config: ChannelContrastConfig, grid: BatchGrid, rng: Generator
) -> list[ImageChange]:
    return [partial(_change_contrasts, config=config, seed=seed) for seed in _seeds(grid, rng)]


@sample_changes.register
def _sample_channel_dropouts(
    config: ChannelDropoutConfig, grid: BatchGrid, rng: Generator
) -> list[ImageChange]:
    return [partial(_drop_channels, config=config, seed=seed) for seed in _seeds(grid, rng)]


def sample_displacement(elastic: ElasticConfig, grid: BatchGrid, rng: Generator) -> Tensor:
    """Return the argument of `deform`, or an empty tensor if the settings ask for no deformation.

    Single and thick slices stay in their planes.
    """
    limit = elastic.max_displacement_vox
    if limit == 0:
        return torch.empty(0)
    num_points = [max(2, side // elastic.grid_vox + 1) for side in grid.crop_vox]
    displacement = rng.uniform(-limit, limit, (grid.batch_size, 3, *num_points))
    displacement[:, ~grid.is_resampled] = 0
    return _as_float32(displacement)


def deform(coordinates: Sequence[Tensor], displacement: Tensor) -> list[Tensor]:
    """Return where each voxel of the deformed crops comes from.

    The deformation is invertible as long as the displacement is below half the distance between
    control points.

    Source: Simard 2003 (10.1109/ICDAR.2003.1227801), on a coarse grid.

    Args:
        coordinates: The voxels' coordinates along z, y and x; they broadcast to (batch, z, y, x).
        displacement: The shift along z, y and x [voxels] of each point of a coarse grid over the
            crop: (batch, 3, grid z, grid y, grid x).

    Returns:
        The coordinates along z, y and x: three float32 (batch, z, y, x).
    """
    crop_vox = torch.broadcast_tensors(*coordinates)[0].shape[1:]
    field = functional.interpolate(
        displacement, size=crop_vox, mode="trilinear", align_corners=True
    )
    return [coordinate + field[:, axis] for axis, coordinate in enumerate(coordinates)]


def denormalize(inputs: Tensor, window: Window) -> Tensor:
    """Undo the scaling of `normalize`: map -1 .. 1 back to the window. Its clipping remains."""
    lower, upper = window
    return inputs * ((upper - lower) / 2) + (lower + upper) / 2


def normalize(images: Tensor, window: Windows) -> Tensor:
    """Clip float32 images to a window, and return them as -1 .. 1, in place.

    With a window for each channel, the images are (.., channel, z, y, x), and else of any shape.
    """
    windows = list_windows(window)
    if len(windows) == 1:
        lower, upper = windows[0]
        return images.clamp_(lower, upper).sub_((lower + upper) / 2).mul_(2 / (upper - lower))
    lowers, uppers = (by_channel(ends, images) for ends in zip(*windows, strict=True))
    return images.clamp_(lowers, uppers).sub_((lowers + uppers) / 2).mul_(2 / (uppers - lowers))


def by_channel(values: float | Sequence[float], images: Tensor) -> Tensor:
    """Return one value, or each channel's, to broadcast with images (.., channel, z, y, x)."""
    return to_device(torch.tensor(values, dtype=images.dtype), images.device).view(-1, 1, 1, 1)


def blur(image: Tensor, sigma_vox: Sequence[float]) -> Tensor:
    """Return an image (channel, z, y, x) after a Gaussian filter; its edges are repeated.

    `sigma_vox` is the standard deviation along z, y and x [voxels]; 0 skips an axis.
    """
    for axis, sigma in enumerate(sigma_vox, start=1):
        if sigma == 0:
            continue
        radius = math.ceil(_KERNEL_RADIUS_IN_SIGMAS * sigma)
        offsets = torch.arange(-radius, radius + 1, device=image.device)
        # The softmax exponentiates and normalises: this is a Gaussian with the sum 1.
        weights = torch.softmax(-0.5 * (offsets / sigma) ** 2, dim=0)
        side = image.shape[axis]
        padded_indices = torch.arange(-radius, side + radius, device=image.device)
        padded = image.index_select(axis, padded_indices.clamp(0, side - 1))
        # The last axis of the windows has each voxel's neighbours.
        windows = padded.unfold(axis, len(weights), 1)
        image = (windows * weights).sum(-1)
    return image


def lower_resolution(image: Tensor, resolution: Sequence[float]) -> Tensor:
    """Return an image (channel, z, y, x) that is interpolated from only some of its voxels.

    `resolution` is the share of the voxels to keep along z, y and x.
    """
    shape_vox = image.shape[1:]
    coarse_vox = [
        max(1, round(side * share)) for side, share in zip(shape_vox, resolution, strict=True)
    ]
    coarse = functional.interpolate(image[None], size=coarse_vox, mode="nearest-exact")
    restored: Tensor = functional.interpolate(coarse, size=shape_vox, mode="trilinear")
    return restored[0]


def correct_gamma(image: Tensor, exponent: float) -> Tensor:
    """Return an image of any shape after gamma correction, with its old mean and spread.

    The image is scaled to 0 .. 1, raised to the power `exponent`, and then shifted and scaled to
    its original mean and standard deviation.
    """
    lowest = image.min()
    corrected = ((image - lowest) / (image.max() - lowest + _EPSILON)) ** exponent
    z_scores = (corrected - corrected.mean()) / (corrected.std() + _EPSILON)
    return z_scores * image.std() + image.mean()


def apply_bias_field(image: Tensor, log_field: FloatArray) -> Tensor:
    """Return an image (channel, z, y, x) from -1 to 1, multiplied by a smooth field. Black stays.

    `log_field` is the field's logarithm on a coarse grid (z, y, x) over the image.
    """
    coarse = to_device(_as_float32(log_field), image.device)[None, None]
    field = functional.interpolate(coarse, image.shape[1:], mode="trilinear", align_corners=True)
    biased: Tensor = (image + 1) * field[0].exp() - 1
    return biased.clamp(max=1)


def _seeds(grid: BatchGrid, rng: Generator) -> list[int]:
    """Return a seed for each crop, for choices that depend on the number of its channels."""
    return [int(seed) for seed in rng.integers(1 << 62, size=grid.batch_size)]


def _drop_channels(image: Tensor, config: ChannelDropoutConfig, seed: int) -> Tensor:
    rng = np.random.default_rng(seed)
    substitute = rng.integers(len(image))
    is_missing = rng.random(len(image)) < config.missing_share
    channels = torch.from_numpy(np.where(is_missing, substitute, range(len(image))))
    return image[to_device(channels, image.device)]


def _change_contrasts(image: Tensor, config: ChannelContrastConfig, seed: int) -> Tensor:
    uniform = np.random.default_rng(seed).uniform(-1, 1, (2, len(image), 1, 1, 1))
    exponents, shifts = to_device(_as_float32(uniform), image.device)
    brightness = (image + 1) / 2
    changed: Tensor = brightness * config.max_gain**exponents + config.max_offset * shifts
    return 2 * changed.clamp(0, 1) - 1


def _correct_signed_gamma(image: Tensor, exponent: float, sign: float) -> Tensor:
    """A sign of -1 corrects the inverted image, and inverts the result again."""
    return (sign * correct_gamma(sign * image, exponent)).clamp(-1, 1)


def _rotation_matrix(angles_rad: FloatArray) -> FloatArray:
    """Return the rotation (3, 3) of vectors (z, y, x) by three angles, about z, y and x."""
    matrix = np.eye(3)
    for angle_rad, plane in zip(angles_rad, _ROTATION_PLANES, strict=True):
        cosine = np.cos(angle_rad)
        sine = np.sin(angle_rad)
        in_plane = np.eye(3)
        in_plane[np.ix_(plane, plane)] = [[cosine, -sine], [sine, cosine]]
        matrix = in_plane @ matrix
    return matrix


def _as_float32(values: ArrayLike) -> Tensor:
    return torch.from_numpy(np.asarray(values, np.float32))
