"""The random choices of rotation, scaling, blur, low resolution and gamma, made on the CPU.

Each function returns an empty tensor if no crop of the batch is changed.
"""

from dataclasses import dataclass
from typing import TypeAlias

import numpy as np
import torch
from numpy.typing import ArrayLike
from torch import Tensor

from quorum.config.augmentation import (
    AugmentationConfig,
    BlurConfig,
    GammaConfig,
    LowResolutionConfig,
    RotationConfig,
    ScalingConfig,
)
from quorum.core.arrays import BoolArray, FloatArray

Generator: TypeAlias = np.random.Generator

# Voxels this many times as long as wide are slices, which stay apart (nnU-Net's ANISO_THRESHOLD).
_THICK_SLICE_RATIO = 3
# For a rotation about z, y and x: the two axes that it mixes.
_ROTATION_PLANES = ((1, 2), (0, 2), (0, 1))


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


def draw_rotations(config: RotationConfig, grid: BatchGrid, rng: Generator) -> Tensor:
    """Return matrices that rotate voxel offsets (z, y, x): float32 (batch, 3, 3).

    The rotations are rigid in millimetres, whatever the voxels' shape.
    """
    is_changed = _choose_crops(config, grid, rng)
    if not is_changed.any():
        return torch.empty(0)
    may_rotate = [grid.is_resampled[list(plane)].all() for plane in _ROTATION_PLANES]
    max_angles_rad = np.radians(config.max_angle_deg) * may_rotate
    angles_rad = rng.uniform(-max_angles_rad, max_angles_rad, (grid.batch_size, 3))
    angles_rad[~is_changed] = 0

    rotations_mm = np.stack([_rotation_matrix(angles) for angles in angles_rad])
    voxels_to_mm = np.diag(grid.spacing_mm)
    return _as_float32(np.linalg.inv(voxels_to_mm) @ rotations_mm @ voxels_to_mm)


def draw_scalings(config: ScalingConfig, grid: BatchGrid, rng: Generator) -> Tensor:
    """Return diagonal matrices that scale voxel offsets (z, y, x): float32 (batch, 3, 3)."""
    is_changed = _choose_crops(config, grid, rng)
    if not is_changed.any():
        return torch.empty(0)
    factors = rng.uniform(*config.field_of_view, (grid.batch_size, 1))
    factors_by_axis = np.where(is_changed[:, None] & grid.is_resampled, factors, 1)
    return torch.diag_embed(_as_float32(factors_by_axis))


def draw_blurs(config: BlurConfig, grid: BatchGrid, rng: Generator) -> Tensor:
    """Return standard deviations along z, y and x [voxels], 0 for none: float32 (batch, 3)."""
    is_changed = _choose_crops(config, grid, rng)
    if not is_changed.any():
        return torch.empty(0)
    sigmas_vox = rng.uniform(*config.sigma_vox, (grid.batch_size, 3))
    return _as_float32(np.where(is_changed[:, None] & grid.is_resampled, sigmas_vox, 0))


def draw_resolutions(config: LowResolutionConfig, grid: BatchGrid, rng: Generator) -> Tensor:
    """Return the share of voxels to keep along z, y and x: float32 (batch, 3)."""
    is_changed = _choose_crops(config, grid, rng)
    if not is_changed.any():
        return torch.empty(0)
    shares = rng.uniform(*config.resolution, (grid.batch_size, 1))
    return _as_float32(np.where(is_changed[:, None] & grid.is_resampled, shares, 1))


def draw_gammas(config: GammaConfig, grid: BatchGrid, rng: Generator) -> Tensor:
    """Return each crop's exponent (1 for none) and sign (-1 to invert): float32 (batch, 2).

    As in nnU-Net, an exponent is as likely to lie below 1 as above, if its range has both.
    """
    is_changed = _choose_crops(config, grid, rng)
    if not is_changed.any():
        return torch.empty(0)
    lowest, highest = config.exponent
    median = 1 if lowest < 1 < highest else (lowest + highest) / 2
    # Half of the exponents are uniform from `lowest` to the median, half from there to `highest`.
    exponents = np.interp(rng.random(grid.batch_size), (0, 0.5, 1), (lowest, median, highest))
    signs = np.where(rng.random(grid.batch_size) < config.inverted_share, -1, 1)
    return _as_float32(np.stack([np.where(is_changed, exponents, 1), signs], axis=1))


def _choose_crops(config: AugmentationConfig, grid: BatchGrid, rng: Generator) -> BoolArray:
    """Return which crops of the batch an augmentation changes: (batch,)."""
    return rng.random(grid.batch_size) < config.probability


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
