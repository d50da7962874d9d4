"""Bring channels of any unit to the scale that samples are stored in, and networks see."""

from collections.abc import Sequence

import numpy as np

from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import Dropped
from quorum.images.geometry import tight_box
from quorum.images.legend import EIGHT_BIT, HU, RELATIVE, Channel

# ASSUME: values without a unit, such as those of MR, are only comparable within an image. In each
# channel, the first percentile is scaled to 0, and the second, of the body, to `FULL_SCALE`
# (nnU-Net, doi 10.1038/s41592-020-01008-z, also normalises each such image by itself).
SCALING_PERCENTILES = (0.5, 99.5)
FULL_SCALE = 1000
# ASSUME: the darkest tenth of an image's range is background, such as air (choice).
BACKGROUND_SHARE = 0.1
# ASSUME: a voxel belongs to a bright spot, such as an artefact or the bladder in PET, if it is ten
# times as bright as this percentile of the image (choice).
_USUAL_PERCENTILE = 98
_BRIGHT_SPOT_RATIO = 10
# A physical unit is stored with the magnitude of soft tissue in HU, whatever it is in the files.
PHYSICAL_SCALE = 100
# ASSUME: a channel loses its values if fewer than 32 levels are left of twice as many, or if a
# tenth of its segmented voxels are clipped (choice).
MIN_GREY_LEVELS = 32
_MAX_CLIPPED_SHARE = 0.1
_NUM_COMPARED_VOXELS = 100_000


def to_network_scale(image: Array, coverage: BoolArray, channels: Sequence[Channel]) -> Array:
    """Return an image (channel, z, y, x) as it is stored in a sample.

    HU and bytes keep their values. Relative values are scaled to `FULL_SCALE` by the
    `body_values` of their covered voxels (z, y, x). A physical unit is multiplied by a power of
    ten, the same for all images.

    Returns:
        uint8 if all channels have 8 bits, float32 if any has a physical unit or bright spots, and
        otherwise int16.

    Raises:
        Dropped: If no voxel is covered, or the image has another number of channels.
    """
    if len(image) != len(channels):
        raise Dropped(
            "other channels",
            f"the image's number of channels is {len(image)}, but should be {len(channels)}",
        )
    if not coverage.any():
        raise Dropped(
            "empty image", "the image has no usable values: every voxel is padding or missing"
        )
    are_bytes = all(channel.unit == EIGHT_BIT for channel in channels)
    if are_bytes and image.dtype == np.uint8:
        return image
    are_hu = all(channel.unit == HU for channel in channels)
    if are_hu and image.dtype == np.int16 and coverage.all():
        return image
    pairs = zip(image, channels, strict=True)
    scaled = np.stack([_scale(values, coverage, channel) for values, channel in pairs])
    if any(channel.is_physical or channel.has_bright_spots for channel in channels):
        return scaled
    limits = np.iinfo(np.uint8) if are_bytes else np.iinfo(np.int16)
    rounded: Array = np.rint(scaled, out=scaled).clip(limits.min, limits.max).astype(limits.dtype)
    return rounded


def channel_scale(values: Array, coverage: BoolArray, channel: Channel) -> tuple[float, float]:
    """Return the offset and the gain of a channel (z, y, x) in `to_network_scale`.

    A sample stores `(value - offset) * gain`.
    """
    if channel.unit != RELATIVE:
        return 0.0, PHYSICAL_SCALE / channel.magnitude if channel.is_physical else 1.0
    if channel.has_bright_spots:
        coverage = coverage & (values <= bright_spot_limit(values))
    low, body = body_values(values, coverage)
    high = sorted_percentile(body, SCALING_PERCENTILES[1])
    return low, FULL_SCALE / max(high - low, 1e-9)


def channel_scales(image: Array, coverage: BoolArray, channels: Sequence[Channel]) -> Array:
    """Return the `channel_scale` of each channel of an image (channel, z, y, x): (channel, 2)."""
    filled = (with_padding_raised(values, coverage) for values in image)
    pairs = zip(filled, channels, strict=True)
    return np.array([channel_scale(values, coverage, channel) for values, channel in pairs])


def with_padding_raised(values: Array, coverage: BoolArray) -> Array:
    """Return a channel (z, y, x) whose padding and missing values are its lowest covered one."""
    if coverage.all():
        return values
    lowest = values[coverage].min()
    raised: Array = np.where(np.isfinite(values), np.maximum(values, lowest), lowest)
    return raised


def body_values(values: Array, coverage: BoolArray | None = None) -> tuple[float, Array]:
    """Return a channel's darkest value, and its values that aren't dark background, sorted.

    An empty border changes neither, and the amount of air in view hardly does.

    Args:
        values: (z, y, x).
        coverage: The voxels that count, (z, y, x); None for all.
    """
    is_covered = np.ones(values.shape, bool) if coverage is None else coverage
    box = tight_box(is_covered & ~np.isin(values, _border_values(values)), margin=0)
    inside = values[box][is_covered[box]]
    # In a drawing of a few flat shades, the border is one of them.
    if _count_levels(inside) < MIN_GREY_LEVELS:
        inside = values[is_covered]
    inside = _ascending(inside)
    low, high = (sorted_percentile(inside, percent) for percent in SCALING_PERCENTILES)
    return low, inside[inside >= low + BACKGROUND_SHARE * (high - low)]


def bright_spot_limit(values: Array) -> float:
    """Return the value above which voxels are bright spots, given a channel's finite values.

    A background of one value doesn't count. If there is nothing else, the limit is infinite.
    """
    lowest = float(values.min())
    above = values[values > lowest]
    if not above.size:
        return np.inf
    usual = sorted_percentile(_ascending(above), _USUAL_PERCENTILE)
    return lowest + _BRIGHT_SPOT_RATIO * (usual - lowest)


def sorted_percentile(ascending: Array, percent: float) -> float:
    """Return `np.percentile` of values (n,) that are already sorted."""
    below, fraction = divmod(percent / 100 * (len(ascending) - 1), 1)
    neighbours = ascending[int(below) : int(below) + 2]
    return float(np.interp(fraction, range(len(neighbours)), neighbours))


def loses_values(read: Array, stored: Array, is_segmented: BoolArray) -> bool:
    """Return whether `to_network_scale` has rounded or clipped much of a channel (z, y, x) away."""
    if stored.dtype.kind == "f" or read.dtype == np.uint8:
        return False
    num_levels = _count_levels(stored)
    if num_levels < MIN_GREY_LEVELS and 2 * num_levels < _count_levels(read):
        return True
    clipped = read[is_segmented & (stored == np.iinfo(stored.dtype).max)]
    return bool(clipped.size > _MAX_CLIPPED_SHARE * is_segmented.sum() and np.ptp(clipped) > 0)


def _border_values(values: Array) -> Array:
    """Return the values that may fill a side of a channel (z, y, x): those in half its corners."""
    corners = values[np.ix_([0, -1], [0, -1], [0, -1])]
    distinct, counts = np.unique(corners, return_counts=True)
    border: Array = distinct[2 * counts >= corners.size]
    return border


def _count_levels(values: Array) -> int:
    indices = np.linspace(0, values.size - 1, min(values.size, _NUM_COMPARED_VOXELS)).astype(int)
    return int(np.count_nonzero(np.diff(_ascending(values.ravel()[indices])))) + 1


def _ascending(values: Array) -> Array:
    """Return values (n,) as sorted floats. NumPy sorts these faster than it finds a percentile."""
    floats: Array = values.astype(np.result_type(values, np.float32))
    floats.sort()
    return floats


def _scale(values: Array, coverage: BoolArray, channel: Channel) -> Array:
    values = with_padding_raised(values, coverage)
    offset, gain = channel_scale(values, coverage, channel)
    if channel.unit == RELATIVE:
        values = (values.astype(np.float64) - offset) * gain
    elif channel.is_physical:
        values = values * gain
    return values.astype(np.float32)
