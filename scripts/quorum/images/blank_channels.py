"""Find the channels of an image that show nothing, as when a missing sequence is all zeros."""

from quorum.core.arrays import Array, BoolArray

EMPTY_CHANNEL = "empty channel"
"""The reason for which such an image is left out."""

# Interpolating a constant in float32 changes its last digits.
_ROUNDING_ERROR = 1e-6


def find_blank_channels(image: Array, coverage: BoolArray | None = None) -> list[bool]:
    """Return which channels of an image (channel, z, y, x) have one value in all covered voxels."""
    is_complete = coverage is None or coverage.all()
    return [_is_constant(values if is_complete else values[coverage]) for values in image]


def _is_constant(values: Array) -> bool:
    if not values.size:
        return True
    lowest, highest = float(values.min()), float(values.max())
    # Written so that nan, which is neither below nor above anything, counts as blank.
    return not highest - lowest > _ROUNDING_ERROR * abs(highest)
