"""Augment a batch on its device: warp it, change its intensities, and lower its quality.

The random choices are made beforehand; see `quorum.learning.training.batches.Draw`.
"""

import math
from collections.abc import Sequence

import torch
from torch import Tensor
from torch.nn import functional

from quorum.learning.training.batches import Draw

# A Gaussian kernel ends this many standard deviations from its centre.
_KERNEL_RADIUS_IN_SIGMAS = 3
# Keeps a constant image from being divided by 0.
_EPSILON = 1e-7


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


def change_intensity(hu: Tensor, draw: Draw, lowest_hu: float) -> Tensor:
    """Return images with the draw's change of contrast, shift of intensity, and noise.

    The contrast is scaled about `lowest_hu`, so the scaling leaves that value unchanged. The images
    and the result are float32 (batch, channel, z, y, x) [HU].
    """
    if draw.scale.any() or draw.shift_hu.any():
        scale = draw.scale.to(hu.device).view(-1, 1, 1, 1, 1)
        shift_hu = draw.shift_hu.to(hu.device).view(-1, 1, 1, 1, 1)
        hu = (hu - lowest_hu) * (1 + scale) + lowest_hu + shift_hu
    if draw.noise_std > 0:
        generator = torch.Generator(hu.device).manual_seed(draw.noise_seed)
        noise = torch.randn(hu.shape, generator=generator, device=hu.device)
        hu = hu + draw.noise_std * noise
    return hu


def denormalize(inputs: Tensor, window: tuple[float, float]) -> Tensor:
    """Undo the scaling of `normalize`: map -1 .. 1 back to the window. Its clipping remains."""
    lower, upper = window
    return inputs * ((upper - lower) / 2) + (lower + upper) / 2


def normalize(hu: Tensor, window: tuple[float, float]) -> Tensor:
    """Clip float32 images of any shape to a window [HU], and return them as -1 .. 1, in place."""
    lower, upper = window
    return hu.clamp_(lower, upper).sub_((lower + upper) / 2).mul_(2 / (upper - lower))


def degrade(images: Tensor, draw: Draw) -> Tensor:
    """Apply the draw's blur, low resolution and gamma correction in place, and return the images.

    The images are float32 (batch, channel, z, y, x), from -1 to 1 before and after.
    """
    for row, sigma_vox in enumerate(draw.blur_sigma_vox.tolist()):
        if max(sigma_vox) > 0:
            images[row] = blur(images[row], sigma_vox)
    for row, resolution in enumerate(draw.resolution.tolist()):
        if min(resolution) < 1:
            images[row] = lower_resolution(images[row], resolution)
    for row, (exponent, sign) in enumerate(draw.gamma.tolist()):
        # A sign of -1 corrects the inverted image, and inverts the result again.
        if exponent != 1:
            images[row] = (sign * correct_gamma(sign * images[row], exponent)).clamp(-1, 1)
    return images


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
