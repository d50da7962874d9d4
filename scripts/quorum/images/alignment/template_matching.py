"""Find the shift at which two images correlate best, by trying all."""

from typing import NamedTuple

import numpy as np
from scipy import fft

from quorum.core.arrays import FloatArray
from quorum.images.alignment.volumes import Volume

_MIN_OVERLAP = 0.4
"""The share of the smaller image that must be in the other."""


class TemplateMatch(NamedTuple):
    """Where a template fits best in an image."""

    offset_vox: FloatArray
    """The image's index (z, y, x) of the template's first voxel. It may be fractional."""
    correlation: float


def best_shift_mm(fixed: Volume, moving: Volume, *, min_deviation: float) -> FloatArray:
    """Return the shift (x, y, z) from one image's points to the other's that correlates best.

    Their grids must be parallel, with the same spacing. Either may show only a part of the other.
    """
    # Every offset at which the two overlap by at least one voxel.
    lengths = zip(fixed.geometry.shape, moving.geometry.shape, strict=True)
    offsets = [range(1 - fixed_length, moving_length) for fixed_length, moving_length in lengths]
    match = best_match(fixed.values, moving.values, offsets, min_deviation=min_deviation)
    return moving.geometry.index_to_lps(match.offset_vox) - fixed.geometry.index_to_lps((0, 0, 0))


def best_match(
    template: FloatArray, image: FloatArray, offsets: list[range], *, min_deviation: float
) -> TemplateMatch:
    """Return where a template correlates best with an image. Both are (z, y, x), nan if unknown.

    Source: masked normalised cross-correlation, Padfield 2012 (doi 10.1109/TIP.2011.2181402).

    Args:
        template: What is looked for.
        image: Where it is looked for.
        offsets: For each axis, the indices in the image to try for the template's first voxel.
        min_deviation: An image that varies less is blank, and correlates with nothing.
    """
    correlations = _correlations(template, image, offsets, min_deviation)
    peak = np.unravel_index(correlations.argmax(), correlations.shape)
    first_offset = np.array([axis.start for axis in offsets])
    return TemplateMatch(first_offset + _refine_peak(correlations, peak), float(correlations[peak]))


def _correlations(
    template: FloatArray, image: FloatArray, offsets: list[range], min_deviation: float
) -> FloatArray:
    """Return Pearson's correlation at each offset (z, y, x); 0 where too little overlaps.

    It needs only sums over the voxels that are known in both images. Each sum is computed for all
    offsets at once, as a cross-correlation by FFT. The arguments are those of `best_match`.
    """
    # An FFT wraps around. Pad so that the template meets only zeros where it sticks out of the
    # image: before its start at the lowest offset tried, and past its end at the highest.
    padded_shape = [
        fft.next_fast_len(max(image_length - tried.start, template_length + tried[-1]), real=True)
        for template_length, image_length, tried in zip(
            template.shape, image.shape, offsets, strict=True
        )
    ]

    def spectra_of_powers(values: FloatArray) -> list[FloatArray]:
        """Return the spectra of the values to the powers 0, 1 and 2, with 0 in place of nan."""
        is_known = ~np.isnan(values)
        known_values = np.nan_to_num(values).astype(float)
        return [fft.rfftn(is_known * known_values**power, padded_shape) for power in (0, 1, 2)]

    template_spectra = spectra_of_powers(template)
    image_spectra = spectra_of_powers(image)

    def sum_over_overlap(template_power: int, image_power: int) -> FloatArray:
        """Return at each offset the sum of the two images' product, each raised to its power."""
        product = template_spectra[template_power].conj() * image_spectra[image_power]
        # A negative offset indexes from the end, which is where the FFT wraps its sum to.
        sums: FloatArray = fft.irfftn(product, padded_shape)[np.ix_(*offsets)]
        return sums

    count = sum_over_overlap(0, 0).clip(min=1)
    template_mean = sum_over_overlap(1, 0) / count
    image_mean = sum_over_overlap(0, 1) / count
    covariance = sum_over_overlap(1, 1) / count - template_mean * image_mean
    template_variance = sum_over_overlap(2, 0) / count - template_mean**2
    image_variance = sum_over_overlap(0, 2) / count - image_mean**2
    min_variance = min_deviation**2
    deviations = np.sqrt(template_variance.clip(min_variance) * image_variance.clip(min_variance))

    num_known = min(np.isfinite(template).sum(), np.isfinite(image).sum())
    return np.where(count >= _MIN_OVERLAP * num_known, covariance / deviations, 0)


def _refine_peak(values: FloatArray, peak: tuple[np.intp, ...]) -> FloatArray:
    """Return a maximum's fractional index, from a parabola through it and its two neighbours.

    Each axis is refined on its own. At the array's border, the index stays whole.
    """
    refined = np.array(peak, float)
    for axis, index in enumerate(peak):
        other_indices = tuple(np.delete(peak, axis))
        line = np.moveaxis(values, axis, -1)[other_indices]
        if 0 < index < len(line) - 1:
            before, top, after = line[index - 1 : index + 2]
            curvature = before - 2 * top + after
            refined[axis] += (before - after) / (2 * curvature) if curvature else 0
    return refined
