"""Make a scan look like that of another patient, or of another scanner."""

from dataclasses import dataclass

import numpy as np
from scipy import ndimage
from scipy.spatial.transform import Rotation

from quorum.core.arrays import BoolArray, FloatArray
from quorum.datasets._nodule_boxes import NoduleBoxes

# ASSUME: a nodule replaces some of the air in each voxel by soft tissue, of 40 HU (choice).
TISSUE_HU = 40.0
# ASSUME: lungs are rotated by about 30 degrees around z and 11 around y and x, stretched by up to
# 20 %, and every third has slices of up to 6 mm (choice).
MAX_STRETCH = 0.2
_ROTATION_SIGMA_RAD = (0.5, 0.2, 0.2)
_THICK_SLICES_SHARE = 1 / 3
_THICK_SLICES_SIGMA_VOX = (0.4, 1.1)
# ASSUME: lungs lose up to 15 % of their air, and twice that in places. To widen vessels, each
# voxel's share of air (1 at -860 HU) is raised to a power above 1 (choice).
_HAZE_RANGE = (-0.06, 0.15)
_AIR_POWER_RANGE = (0.8, 1.4)
_LUNG_HU = -860.0


@dataclass(frozen=True)
class Warp:
    """An affine map from the voxels of a varied scan to those of the original."""

    matrix: FloatArray
    offset: FloatArray

    @staticmethod
    def random(shape_vox: tuple[int, ...], rng: np.random.Generator) -> "Warp":
        """Return a random rotation and stretch about the middle of an image."""
        rotation = Rotation.from_rotvec(rng.normal(0, _ROTATION_SIGMA_RAD, 3)).as_matrix()
        stretch_by_axis = rng.uniform(1 - MAX_STRETCH, 1 + MAX_STRETCH, 3)
        matrix = rotation * stretch_by_axis  # the same as rotation @ diag(stretch_by_axis)
        middle = np.array(shape_vox) / 2
        return Warp(matrix, offset=middle - matrix @ middle)

    def of_image(self, image_hu: FloatArray) -> FloatArray:
        """Return the warped image. It has the same shape, (z, y, x)."""
        # Splines keep it as sharp as the pasted nodules, which would otherwise stand out.
        warped: FloatArray = ndimage.affine_transform(
            image_hu, self.matrix, self.offset, order=2, mode="mirror"
        )
        return warped

    def of_masks(self, *masks: BoolArray) -> list[BoolArray]:
        """Return up to eight masks (z, y, x), warped in one pass, as the bits of one array."""
        bits = np.packbits(masks, axis=0)[0]
        warped_bits = ndimage.affine_transform(bits, self.matrix, self.offset, order=0)
        return list(np.unpackbits(warped_bits[None], axis=0, count=len(masks)) > 0)

    def of_nodules(self, nodules: NoduleBoxes) -> NoduleBoxes:
        """Return the nodules at their new places, with their old sizes."""
        boxes = nodules.nodules
        # Boxes count from the first voxel's edge, the map counts from its centre.
        centers = (boxes[:, :3] + boxes[:, 3:] - 1) / 2
        # The map leads from new places to old ones, so it is inverted here.
        new_centers = (centers - self.offset) @ np.linalg.inv(self.matrix).T
        return nodules._replace(nodules=boxes + np.tile(new_centers - centers, 2))


def vary_density(image_hu: FloatArray, rng: np.random.Generator) -> FloatArray:
    """Return an image with patches of denser or clearer lung, and wider or thinner vessels.

    The image and the result are (z, y, x) [HU].
    """
    # Each voxel's share of air: 0 in soft tissue, 1 in typical lung.
    air = ((TISSUE_HU - image_hu) / (TISSUE_HU - _LUNG_HU)).clip(min=0)
    # Haze is the share of the air that is lost: random at 3 x 3 x 3 points, and smooth between.
    coarse_haze = (rng.uniform(*_HAZE_RANGE) * rng.uniform(0, 2, (3, 3, 3))).astype(np.float32)
    haze = ndimage.zoom(coarse_haze, np.array(image_hu.shape) / 3, order=1, mode="nearest")
    # The power leaves 0 and 1 alone and shifts what lies between, such as the edges of vessels.
    remaining_air = air ** rng.uniform(*_AIR_POWER_RANGE) * (1 - haze)
    varied: FloatArray = image_hu + (TISSUE_HU - _LUNG_HU) * (air - remaining_air)
    return varied


def vary_slice_thickness(image_hu: FloatArray, rng: np.random.Generator) -> FloatArray:
    """Return an image as it is, or sometimes blurred along z.

    The image and the result are (z, y, x) [HU].
    """
    if rng.random() < _THICK_SLICES_SHARE:
        sigma_vox = rng.uniform(*_THICK_SLICES_SIGMA_VOX)
        image_hu = ndimage.gaussian_filter1d(image_hu, sigma_vox, axis=0)
    return image_hu
