"""A fully connected conditional random field (CRF) over a crop, with mean-field inference.

Every pair of voxels is connected by two Gaussian kernels. The smoothness kernel is over position:
neighbours agree. The appearance kernel is over position and intensity: similar voxels agree. It is
computed on a bilateral grid, so an iteration takes time in proportion to the number of voxels, not
of pairs.

Source: Kraehenbuhl and Koltun 2011, arXiv 1210.5644; the grid: Paris and Durand 2006
(10.1007/11744085_44).
"""

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import FloatArray

# ASSUME: the kernels' widths and weights, and the number of iterations, are the method's usual
# values, without tuning. The validation fold decides whether the step is used at all.
_SMOOTHNESS_SIGMA_VOX = 1.5
_SMOOTHNESS_WEIGHT = 1.0
_APPEARANCE_SIGMA_VOX = 8.0
_APPEARANCE_SIGMA_INTENSITY = 0.15
_APPEARANCE_WEIGHT = 2.0
_NUM_ITERATIONS = 5

# Keeps the logits finite.
_MIN_PROBABILITY = 1e-4
# Empty cells around the bilateral grid, which the blur can spread into.
_GRID_MARGIN = 2


def crf_probability(probability: FloatArray, image: FloatArray) -> FloatArray:
    """Return the probability after mean-field inference: float32 (z, y, x).

    Args:
        probability: The network's output, of the same shape.
        image: The network's input, from -1 to 1, of the same shape.
    """
    belief = np.clip(np.asarray(probability, np.float64), _MIN_PROBABILITY, 1 - _MIN_PROBABILITY)
    unary = np.log(belief / (1 - belief))
    grid = _BilateralGrid(np.asarray(image, np.float64))
    for _ in range(_NUM_ITERATIONS):
        # With two labels, a voxel's message is its vote for inside minus that for outside.
        votes = 2 * belief - 1
        smoothness = scipy.ndimage.gaussian_filter(votes, _SMOOTHNESS_SIGMA_VOX, mode="nearest")
        logits = unary + _SMOOTHNESS_WEIGHT * smoothness + _APPEARANCE_WEIGHT * grid.average(votes)
        belief = 1 / (1 + np.exp(-logits))
    return belief.astype(np.float32)


class _BilateralGrid:
    """Averages values over the voxels that are similar in an image's position and intensity."""

    def __init__(self, image: FloatArray) -> None:
        axes = [np.arange(side) / _APPEARANCE_SIGMA_VOX for side in image.shape]
        positions = [axis.ravel() for axis in np.meshgrid(*axes, indexing="ij")]
        intensities = (image.ravel() - image.min()) / _APPEARANCE_SIGMA_INTENSITY
        # Each voxel's position in the grid, whose cells are one sigma wide: (4, voxel).
        self._coordinates = np.stack([*positions, intensities]) + _GRID_MARGIN
        # The highest coordinate lies between the cells int(max) and int(max) + 1, hence the 2.
        self._shape = tuple(int(axis.max()) + 2 + _GRID_MARGIN for axis in self._coordinates)
        nearest_cells = np.floor(self._coordinates + 0.5).astype(int)
        self._cell_indices = np.ravel_multi_index(tuple(nearest_cells), self._shape)
        # How many voxels each cell holds after the blur, to turn its sum into a mean.
        self._weights = np.maximum(self._splat_and_blur(np.ones(image.shape)), 1e-9)

    def average(self, values: FloatArray) -> FloatArray:
        """Return values (z, y, x), each replaced by the weighted mean over similar voxels."""
        means = self._splat_and_blur(values) / self._weights
        averages: FloatArray = scipy.ndimage.map_coordinates(means, self._coordinates, order=1)
        return averages.reshape(values.shape)

    def _splat_and_blur(self, values: FloatArray) -> FloatArray:
        """Return values (z, y, x) summed in the grid's cells and blurred: (z, y, x, intensity)."""
        sums = np.bincount(self._cell_indices, values.ravel(), int(np.prod(self._shape)))
        blurred: FloatArray = scipy.ndimage.gaussian_filter(
            sums.reshape(self._shape), sigma=1.0, mode="constant"
        )
        return blurred
