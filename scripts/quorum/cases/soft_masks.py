"""Turn soft values into labels: probabilities, logits, soft edges, and a channel per class.

The threshold is chosen from all files of a reader or model. A file's own peak says nothing: where a
model is unsure, its probabilities stay low.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from typing import Literal, Self, TypeAlias

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import Array, distinct_values

WHITE = 255
# What programs write for "inside" in a binary mask. Beside other labels, it can mean "unknown".
FULL_VALUES = frozenset({WHITE, 65535})
BINARY_LABELS = frozenset({1, *FULL_VALUES})
"""The labels that all mean "inside" in a binary mask."""

Scale: TypeAlias = float | Literal["logits"]
"""The value that stands for a probability of 1, or `logits`."""

_INTEGER_SCALES = (WHITE, 65535)
# A cubic spline overshoots by up to a fifth along each of three axes.
_MAX_OVERSHOOT = 1.75
# ASSUME: as shares of the highest value, interpolation undershoots by less than half, and mostly by
# less than a tenth. Logits go lower, and below a fifth somewhere (choice).
_MAX_UNDERSHOOT = 0.5
_MAX_MEDIAN_UNDERSHOOT = 0.1
_MIN_LOGIT_DEPTH = 0.2
# ASSUME: whole numbers are soft if there are five or more, or over 20 if all are dark, and most
# of those from a tenth to nine tenths of the highest form no area, or one of gentle slope (choice).
_MIN_LEVELS = 5
_MIN_DARK_LEVELS = 21
_GREY_RANGE = (0.1, 0.9)
_MIN_GENTLE_SHARE = 0.9
# ASSUME: channels are the classes of a softmax if their sum varies by less than 5 % (choice).
_SUM_TOLERANCE = 0.05
_NUM_SAMPLED_SLICES = 8
_NUM_SAMPLED_VOXELS = 100_000


@dataclass(frozen=True)
class SoftMaskThreshold:
    """How a file's soft values become labels."""

    scale: Scale
    takes_argmax: bool = False
    """Whether there is a channel per class. Otherwise each is thresholded at half the scale."""
    is_declared: bool = False
    """Whether the user has stated the scale, which then holds for any values."""
    labels: tuple[int, ...] = ()
    """Those of an interpolated label map, in ascending order. Each voxel gets the nearest."""

    def __str__(self) -> str:
        if self.labels:
            return "interpolated labels, rounded to the nearest, which may mislabel their edges"
        if self.takes_argmax:
            return "a channel per class, of which the highest wins"
        if self.scale == "logits":
            return "logits, thresholded at 0"
        return f"values from 0 to {self.scale:g}, thresholded at half"

    @property
    def label(self) -> int:
        """The label of what is above the threshold. In a raster image, it stays visible."""
        return WHITE if self.scale == WHITE else 1

    def fits(self, values: Array) -> bool:
        """Return whether values are within the scale."""
        if self.is_declared or self.takes_argmax or self.scale == "logits":
            return True
        return bool(values.max() <= self.scale * _MAX_OVERSHOOT)

    def apply(self, values: Array) -> Array:
        """Return the labels (layer, z, y, x) of values (channel, z, y, x)."""
        if self.takes_argmax and len(values) > 1:
            label_type = np.min_scalar_type(len(values))
            slices = values.swapaxes(0, 1)
            return np.stack([plane.argmax(axis=0).astype(label_type) for plane in slices])[None]
        if self.labels:
            midpoints = np.add(self.labels[:-1], self.labels[1:]) / 2
            return np.array(self.labels, np.uint8).take(np.digitize(values, midpoints, right=True))
        is_inside = values > 0 if self.scale == "logits" else values >= self.scale / 2
        labels: Array = is_inside * np.uint8(self.label)
        return labels


@dataclass(frozen=True)
class SoftValues:
    """The soft values in one file."""

    low: float
    high: float
    are_whole: bool
    are_signed: bool
    """Whether it has negative values that interpolation doesn't explain."""
    has_background_channel: bool
    may_be_image: bool
    """Whether it has more than soft edges, so that it may be an image, or several labels."""

    @classmethod
    def of(cls, values: Array, *, is_lossy: bool) -> Self:
        """Summarise values (channel, z, y, x)."""
        low, high = float(values.min()), float(values.max())
        are_whole = values.dtype.kind != "f"
        are_signed = low < 0 and not _is_undershoot(values[values < 0], high)
        scale = _usual_scale(low, high, are_whole=are_whole, are_signed=are_signed)
        if len(values) > 1:
            return cls(
                low, high, are_whole, are_signed, _has_background_channel(values), scale is None
            )

        slices = _filled_slices(values[0])
        is_grey = _is_grey(slices, WHITE if is_lossy else high)
        has_few_levels = len(distinct_values(slices)) < _MIN_DARK_LEVELS
        is_flat = scipy.ndimage.morphological_gradient(slices, (1, 3, 3)) == 0
        has_grey_areas = (is_lossy or has_few_levels) and (is_flat & is_grey).any()
        is_mostly_grey = scale != 1 and _is_grey(slices, max(high, WHITE)).mean() > 0.5
        may_be_image = bool(has_grey_areas or is_mostly_grey or scale == "logits")
        return cls(low, high, are_whole, are_signed, False, may_be_image)


def choose_threshold(
    files: Sequence[SoftValues], declared: Scale | None, labels: Collection[int]
) -> SoftMaskThreshold | None:
    """Return the threshold for a reader's or model's soft files; None if their scale is unclear.

    The files may also be interpolated maps of the `labels`.
    """
    takes_argmax = 2 * sum(file.has_background_channel for file in files) > len(files)
    if declared:
        return SoftMaskThreshold(declared, takes_argmax, is_declared=True)
    if not takes_argmax and _are_interpolated_labels(files, labels):
        return SoftMaskThreshold(max(labels), labels=tuple(sorted(labels)))
    # One stray image must not set the scale of all masks.
    files = [file for file in files if not file.may_be_image] or files
    scale = _usual_scale(
        min(file.low for file in files),
        max(file.high for file in files),
        are_whole=all(file.are_whole for file in files),
        are_signed=any(file.are_signed for file in files),
    )
    if takes_argmax:
        return SoftMaskThreshold(scale or "logits", takes_argmax)
    return SoftMaskThreshold(scale) if scale else None


def are_soft(values: Array, known: Collection[int] = ()) -> bool:
    """Return whether values (z, y, x) are continuous, not labels. Those in `known` are labels."""
    if values.dtype.kind == "f":
        return True
    levels = distinct_values(values)
    is_bright = levels[-1] > WHITE / 2
    min_levels = _MIN_LEVELS if is_bright else _MIN_DARK_LEVELS
    if len(levels) < min_levels or set(levels.tolist()) <= set(known):
        return False

    slices = _filled_slices(values).astype(np.int64)
    is_grey = _is_grey(slices, levels[-1])
    if not is_grey.any():
        # Compression leaves levels just below white, unlike a 255 beside small labels.
        return bool(np.count_nonzero(levels > levels[-1] / 2) > 2)
    is_in_area = _is_level(slices, axis=1) & _is_level(slices, axis=2)
    if is_in_area[is_grey].mean() < 0.5:
        return True
    steps = np.abs(np.diff(slices))[is_grey[..., 1:]]
    is_gentle = np.count_nonzero(steps == 1) > _MIN_GENTLE_SHARE * np.count_nonzero(steps)
    return bool(is_bright and is_gentle)


def _usual_scale(low: float, high: float, *, are_whole: bool, are_signed: bool) -> Scale | None:
    if are_signed and low < -_MIN_LOGIT_DEPTH * max(high, 1):
        return None if are_whole else "logits"
    if high <= _MAX_OVERSHOOT:
        return 1
    # Interpolation overshoots at least as far as it undershoots.
    peak = high + min(low, 0)
    return next((top for top in _INTEGER_SCALES if 0.5 < peak / top <= _MAX_OVERSHOOT), None)


def _is_undershoot(negatives: Array, high: float) -> bool:
    is_shallow = negatives.min() > -_MAX_UNDERSHOOT * high
    return bool(is_shallow and np.median(negatives) > -_MAX_MEDIAN_UNDERSHOOT * high)


def _are_interpolated_labels(files: Sequence[SoftValues], labels: Collection[int]) -> bool:
    """Return whether floats exceed a probability, and peak at one of the labels."""
    if any(file.are_whole or file.are_signed for file in files):
        return False
    highest = max(files, key=lambda file: file.high)
    # At a corner, a spline overshoots about twice as far as it undershoots.
    peaks = range(round(highest.high + 2 * highest.low), round(highest.high + highest.low) + 1)
    return highest.high > _MAX_OVERSHOOT and any(peak in labels for peak in peaks)


def _has_background_channel(values: Array) -> bool:
    """Return whether channels (channel, z, y, x) compete for each voxel, as in a softmax."""
    voxels = values.reshape(len(values), -1)
    indices = np.linspace(0, voxels.shape[1] - 1, _NUM_SAMPLED_VOXELS).astype(int)
    sample = voxels[:, indices].astype(float)
    sums = sample.sum(axis=0)
    if sample.min() >= 0 and np.ptp(sums) < _SUM_TOLERANCE * sums.max():
        return True
    # Independent logits are all negative in the background, and log-softmax has about 0 there.
    least_certain = -1 if sample.min() < -1 else sample.max() / 2
    return bool(np.mean((sample.argmax(axis=0) == 0) & (sample[0] > least_certain)) > 0.5)


def _filled_slices(values: Array) -> Array:
    """Return a few slices of a volume (z, y, x), among those that aren't blank."""
    filled = np.flatnonzero(values.max(axis=(1, 2)) > values.min(axis=(1, 2)))
    step = max(len(filled) // _NUM_SAMPLED_SLICES, 1)
    slices: Array = values[filled[::step]] if len(filled) else values[:1]
    return slices


def _is_grey(values: Array, white: float) -> Array:
    low, high = np.multiply(_GREY_RANGE, white)
    is_grey: Array = (values > low) & (values < high)
    return is_grey


def _is_level(values: Array, axis: int) -> Array:
    """Return which pixels equal a neighbour along an axis, or stand alone as a thin line does."""
    before, after = np.roll(values, 1, axis), np.roll(values, -1, axis)
    is_level: Array = (values == before) | (values == after) | ((before == 0) & (after == 0))
    return is_level
