"""How close an image is to its target, and the simple filters that a network has to beat."""

import functools
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from scipy import ndimage

from quorum.core.arrays import BoolArray, FloatArray

# Those of Wang 2004 (doi 10.1109/TIP.2003.819861), with the uniform window of scikit-image.
_SSIM_WINDOW_PX = 7
_SSIM_STABILISERS = (0.01, 0.03)
_IN_SLICES = (-2, -1)
# An image that equals its target counts with this error, as a share of the range: 100 dB.
_MIN_RELATIVE_ERROR = 1e-5


def _gaussian(image: FloatArray, sigma_px: float) -> FloatArray:
    return np.asarray(ndimage.gaussian_filter(image, sigma_px, axes=_IN_SLICES))


def _median(image: FloatArray, side_px: int) -> FloatArray:
    return np.asarray(ndimage.median_filter(image, side_px, axes=_IN_SLICES))


def _unsharp_mask(image: FloatArray, amount: float) -> FloatArray:
    return image + amount * (image - _gaussian(image, 1))


FILTERS: dict[str, Callable[[FloatArray], FloatArray]] = {
    **{
        f"Gaussian, sigma {sigma:g} px": functools.partial(_gaussian, sigma_px=sigma)
        for sigma in (0.3, 0.4, 0.5, 0.6, 0.8, 1, 1.5, 2, 3)
    },
    **{f"median, {side} x {side} px": functools.partial(_median, side_px=side) for side in (3, 5)},
    **{
        f"unsharp mask, amount {amount:g}": functools.partial(_unsharp_mask, amount=amount)
        for amount in (0.5, 1, 2)
    },
}
"""Each filters the slices of an image (.., y, x)."""


@dataclass(frozen=True, eq=False)
class Reference:
    """What an image is compared with."""

    target: FloatArray
    """(channel, z, y, x)."""
    is_counted: BoolArray
    """Where both the image and the target have a value, (z, y, x)."""
    is_lesion: BoolArray
    """Those of these voxels that a reader marked."""

    @functools.cached_property
    def data_range(self) -> float:
        """The target's highest value minus its lowest: the peak of PSNR, and SSIM's scale."""
        return float(np.ptp(self.target[:, self.is_counted])) or 1.0

    @functools.cached_property
    def shown_slice(self) -> int:
        """The slice with the most lesion or, without any, the middle one that has values."""
        if self.is_lesion.any():
            return int(self.is_lesion.sum(axis=(1, 2)).argmax())
        slices = np.flatnonzero(self.is_counted.any(axis=(1, 2)))
        return int(slices[len(slices) // 2])

    def compare(self, image: FloatArray) -> dict[str, float]:
        """Return an image's measures, as in the table `restoration_scores`."""
        difference = image - self.target
        errors = difference[:, self.is_counted]
        relative_error = np.sqrt(np.mean(np.square(errors), dtype=float)) / self.data_range
        in_lesions = difference[:, self.is_lesion] if self.is_lesion.any() else np.array(np.nan)
        return {
            "error": float(np.abs(errors).mean(dtype=float)),
            "psnr_db": float(-20 * np.log10(max(relative_error, _MIN_RELATIVE_ERROR))),
            "ssim": self._ssim(image),
            "lesion_error": float(np.abs(in_lesions).mean(dtype=float)),
            "lesion_bias": float(in_lesions.mean(dtype=float)),
        }

    def best_filter(self, image: FloatArray) -> str:
        """Return the one of `FILTERS` that brings the `shown_slice` nearest to the target.

        It is chosen with the target in view, which favours the filters over a network.
        """
        index = self.shown_slice

        def squared_error(name: str) -> float:
            difference = FILTERS[name](image[:, index]) - self.target[:, index]
            return float(np.square(difference[:, self.is_counted[index]]).sum())

        return min(FILTERS, key=squared_error)

    def _ssim(self, image: FloatArray) -> float:
        total = 0.0
        for index, is_counted in enumerate(self.is_counted):
            similarity = ssim_map(image[:, index], self.target[:, index], self.data_range)
            total += float(similarity[:, is_counted].sum())
        return float(total / (len(image) * self.is_counted.sum()))


def ssim_map(image: FloatArray, target: FloatArray, data_range: float) -> FloatArray:
    """Return the structural similarity around each pixel of two images (.., y, x)."""
    mean = functools.partial(ndimage.uniform_filter, size=_SSIM_WINDOW_PX, axes=_IN_SLICES)
    first, second = image.astype(float), target.astype(float)
    first_mean, second_mean = mean(first), mean(second)
    mean_product, mean_squares = first_mean * second_mean, first_mean**2 + second_mean**2
    unbiased = _SSIM_WINDOW_PX**2 / (_SSIM_WINDOW_PX**2 - 1)
    covariance = unbiased * (mean(first * second) - mean_product)
    variances = unbiased * (mean(first**2 + second**2) - mean_squares)
    for_means, for_variances = np.square(np.multiply(_SSIM_STABILISERS, data_range))
    luminance = (2 * mean_product + for_means) / (mean_squares + for_means)
    return np.asarray(luminance * (2 * covariance + for_variances) / (variances + for_variances))
