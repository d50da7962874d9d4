"""Find whether the brightness of a folder's images predicts that of their targets.

Values without a unit are otherwise scaled image by image. That suits MR, but it would make dim
cells as bright as any, and stretch the noise of an empty field into structure.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple, Self

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.cases.case import Exposure, FolderCase
from quorum.cases.reading import CaseImage, read_channels
from quorum.cases.targets import COARSE_SIGMA_PX, MAX_COARSE_ERROR, read_target
from quorum.core.arrays import FloatArray
from quorum.folders.issues.checks import sample_evenly
from quorum.images.intensities import channel_scales
from quorum.images.legend import ABSOLUTE, HU, RELATIVE, Channel
from quorum.images.suffixes import RASTER_SUFFIXES

_NUM_COMPARED_PAIRS = 20
# ASSUME: a brightness is steady if its logarithm has at most this standard deviation. One predicts
# another if it explains half of its variance, and that isn't chance (choice).
_MAX_STEADY_STD = 0.15
_MIN_CORRELATION = 0.7
_SIGNIFICANCE_LEVEL = 0.05
_MIN_PAIRS = 3
_NUM_DIGITS = 5


class PairSummary(NamedTuple):
    """An image and its target. The pixels are (channel, n), from the blurred middle slice."""

    image_pixels: FloatArray
    target_pixels: FloatArray
    image_brightness: FloatArray
    """The logarithm of each channel's range of values."""
    target_brightness: FloatArray

    @classmethod
    def read(cls, case: FolderCase, root: Path) -> Self:
        """Read a case that has a target."""
        image = read_channels(case, root)
        target = read_target(case, root, image.geometry)
        middle = image.geometry.shape[0] // 2
        counts = image.coverage[middle] & target.coverage[middle]

        def blurred(each: CaseImage) -> FloatArray:
            values = np.vstack([np.where(counts, each.values[:, middle], 0), [counts]], dtype=float)
            smooth = scipy.ndimage.gaussian_filter(values, COARSE_SIGMA_PX, axes=(1, 2))
            some = smooth[:, counts][:, ::COARSE_SIGMA_PX]
            return np.asarray(some[:-1] / some[-1])

        return cls(blurred(image), blurred(target), _brightness(image), _brightness(target))


def may_be_lost(of_images: Sequence[Channel], of_targets: Sequence[Channel]) -> bool:
    """Return whether a channel is scaled image by image. No gain changes a CT's values."""
    units = {channel.unit for channel in (*of_images, *of_targets)}
    return RELATIVE in units and HU not in units


def summarize_pairs(cases: Sequence[FolderCase], root: Path) -> list[PairSummary]:
    """Read some of the cases."""
    return [PairSummary.read(case, root) for case in sample_evenly(cases, _NUM_COMPARED_PAIRS)]


def find_exposures(pairs: Sequence[PairSummary]) -> tuple[Exposure, ...]:
    """Return each channel's exposure, if the same one turns all images into their targets."""
    pairs = [pair for pair in pairs if pair.image_pixels.size]
    if not pairs or any(len(pair.image_pixels) != len(pair.target_pixels) for pair in pairs):
        return ()
    images = zip(*(pair.image_pixels for pair in pairs), strict=False)
    targets = zip(*(pair.target_pixels for pair in pairs), strict=False)
    exposures = tuple(filter(None, map(_fit_exposure, images, targets)))
    return exposures if len(exposures) == len(pairs[0].image_pixels) else ()


def have_fixed_scales(
    pairs: Sequence[PairSummary], example: FolderCase, declared: Mapping[str, str] | None
) -> bool:
    """Return whether a value means the same in all images, and likewise in all targets.

    Args:
        pairs: Some of the cases.
        example: Any one.
        declared: The units that the user has given the images' channels.
    """
    if units := {unit.lower() for unit in (declared or {}).values()} & {ABSOLUTE, RELATIVE}:
        return units == {ABSOLUTE}
    # Equally bright images of a camera share its settings. MR images were rather normalised.
    is_from_camera = example.images[0].lower().endswith(RASTER_SUFFIXES)
    is_steady = not _varying([pair.image_brightness for pair in pairs])
    return (is_from_camera and is_steady) or _predicts_brightness(pairs)


def _predicts_brightness(pairs: Sequence[PairSummary]) -> bool:
    """Return whether the brighter images have the brighter targets, in any channels."""
    if len(pairs) < _MIN_PAIRS:
        return False
    images = _varying([pair.image_brightness for pair in pairs])
    targets = _varying([pair.target_brightness for pair in pairs])
    tests = [scipy.stats.pearsonr(x, y, alternative="greater") for x in images for y in targets]
    return any(
        test.statistic >= _MIN_CORRELATION and test.pvalue * len(tests) < _SIGNIFICANCE_LEVEL
        for test in tests
    )


def _brightness(image: CaseImage) -> FloatArray:
    channels = [Channel("", RELATIVE)] * len(image.values)
    _, gains = channel_scales(image.values, image.coverage, channels).T
    return np.asarray(-np.log(gains))


def _varying(by_image: Sequence[FloatArray]) -> list[FloatArray]:
    """Return each channel's brightnesses (image,), unless they are steady."""
    by_channel = map(np.array, zip(*by_image, strict=False))
    return [values for values in by_channel if values.std() > _MAX_STEADY_STD]


def _fit_exposure(images: Sequence[FloatArray], targets: Sequence[FloatArray]) -> Exposure | None:
    """Return the line through one channel's pixels (n,) in all pairs, if it fits them."""
    contrasts = np.array([target.std() for target in targets])
    if not contrasts.any():
        return None
    # The images are the noisier side, so they are the dependent variable.
    line = scipy.stats.linregress(np.concatenate(targets), np.concatenate(images))
    if not line.slope > 0:
        return None
    gain, offset = 1 / line.slope, -line.intercept / line.slope
    pairs = zip(images, targets, strict=True)
    errors = np.array([np.sqrt(np.mean((gain * x + offset - y) ** 2)) for x, y in pairs])
    # An empty field has no contrast, so some pairs may miss the limit, but only by faint errors.
    fits_most = np.mean(errors < MAX_COARSE_ERROR * contrasts) >= 0.5
    if not (fits_most and np.linalg.norm(errors) < MAX_COARSE_ERROR * np.linalg.norm(contrasts)):
        return None
    return Exposure(*(float(f"{number:.{_NUM_DIGITS}g}") for number in (gain, offset)))
