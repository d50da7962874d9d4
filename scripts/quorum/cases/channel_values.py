"""The values in a channel of an image, and whether they are in the unit that is stated for it."""

import math
from dataclasses import dataclass
from typing import Self

import numpy as np

from quorum.core.arrays import Array
from quorum.core.errors import Dropped
from quorum.images.identical_channels import channel_digest
from quorum.images.intensities import bright_spot_limit
from quorum.images.legend import EIGHT_BIT, HU, Channel

# ASSUME: an image with a thousandth of its values below -500 is a CT that shows air (choice).
_AIR_HU = -500
_MIN_AIR_SHARE = 1e-3
# ASSUME: a CT with fat has a hundredth of its values below -50. An MR has fewer, even where its
# interpolation overshoots (choice).
FAT_HU = -50
_MIN_FAT_SHARE = 0.01
# ASSUME: without its intercept, a CT has a tenth of its values near 1024, as soft tissue (choice).
_STORED_TISSUE_RANGE = (824, 1224)
_MIN_STORED_TISSUE_SHARE = 0.1
_NUM_SAMPLED = 4096
_MAX_HU = 32767
_MODALITIES = ("CT", "MR", "PT")
# ASSUME: values that are a hundred times higher or lower are in another unit (choice).
MAX_MAGNITUDE_RATIO = 100


@dataclass(frozen=True)
class ChannelValues:
    """The values in one channel of one image."""

    dtype: str
    low: float
    high: float
    has_air: bool
    has_fat: bool
    """Whether it has values as low as fat's in CT, or lower."""
    are_whole: bool
    lacks_intercept: bool
    """Whether it has a CT's padding, but is 1024 too high."""
    num_sampled_values: int
    """The number of different values in a sample of its voxels."""
    digest: bytes = b""
    """Its `channel_digest`, if the image has other channels too."""
    modality: str = ""
    """DICOM's Modality, if it is a series. A PET's values above are as stored, not in SUV."""
    why_no_suv: str = ""
    """For a PET series that can't be converted to SUV: which element is missing or wrong."""
    spot_limit: float = math.inf
    """Its `bright_spot_limit`."""

    @property
    def usual_high(self) -> float:
        """Its highest value, or the `spot_limit` if a few voxels exceed that."""
        return min(self.high, self.spot_limit)

    @classmethod
    def of(cls, values: Array, *, has_others: bool = False) -> Self:
        """Summarise a channel. If its image `has_others`, it gets a digest to compare them.

        Raises:
            Dropped: If none of its values is a number.
        """
        digest = channel_digest(values) if has_others else b""
        is_float = values.dtype.kind == "f"
        if is_float:
            values = values[np.isfinite(values)]
        if not values.size:
            raise Dropped(
                "empty image",
                "the image has no usable values: all of its voxels are NaN or infinite",
            )
        has_air = np.count_nonzero(values < _AIR_HU) >= _MIN_AIR_SHARE * values.size
        has_fat = has_air or np.count_nonzero(values < FAT_HU) >= _MIN_FAT_SHARE * values.size
        lacks_intercept = has_air and _lacks_intercept(values)
        sampled = values.flat[:: values.size // _NUM_SAMPLED | 1]
        return cls(
            dtype=values.dtype.name,
            low=float(values.min()),
            high=float(values.max()),
            has_air=bool(has_air and not lacks_intercept),
            has_fat=bool(has_fat),
            lacks_intercept=bool(lacks_intercept),
            are_whole=not is_float or np.array_equal(values, np.rint(values)),
            num_sampled_values=len(np.unique(sampled)),
            digest=digest,
            spot_limit=bright_spot_limit(sampled),
        )


def require_same_unit(channel: Channel, values: ChannelValues, modality: str | None = None) -> None:
    """Check that a new image's channel is of the kind that a model was trained on.

    Raises:
        Dropped: If it has another unit, bit depth or DICOM modality.
    """
    if modality in _MODALITIES and channel.name in _MODALITIES and modality != channel.name:
        raise Dropped(
            "other unit", f"the image is {modality}, but the model was trained on {channel.name}"
        )
    value_range = f"values from {values.low:.5g} to {values.high:.5g} ({modality or values.dtype})"
    has_new_air = values.has_air and channel.has_air is False
    if channel.unit == HU and modality:
        is_alike = modality == "CT"
    elif channel.unit == HU:
        is_alike = can_be_hu(values) and (values.has_fat or not channel.has_fat)
    elif channel.is_suv and modality in ("CT", "MR"):
        is_alike = False
    elif channel.unit == EIGHT_BIT:
        is_alike = values.are_whole and values.low >= 0 and values.high <= 255
    elif channel.is_physical:
        is_too_low = max(values.high, -values.low) <= channel.magnitude / MAX_MAGNITUDE_RATIO
        is_too_high = max(values.usual_high, -values.low) >= channel.magnitude * MAX_MAGNITUDE_RATIO
        is_alike = not (is_too_low or is_too_high or has_new_air)
    else:
        is_alike = not has_new_air
        value_range += ", as in CT"
    if not is_alike:
        unit = channel.unit
        if channel.is_physical:
            unit += f" values of up to about {channel.magnitude:g}"
        detail = (
            f"the image's channel {channel.name} has {value_range}, but the model was trained on: "
            f"{unit}"
        )
        raise Dropped("other unit", detail)


def can_be_hu(values: ChannelValues) -> bool:
    """Return whether a channel's values are possible in Hounsfield units."""
    if values.has_air:
        return True
    has_hu_range = values.dtype != "uint8" and values.high <= _MAX_HU and not values.lacks_intercept
    return has_hu_range and (values.are_whole or values.low < FAT_HU)


def _lacks_intercept(values: Array) -> bool:
    lowest, highest = _STORED_TISSUE_RANGE
    num_like_tissue = np.count_nonzero((values > lowest) & (values < highest))
    if num_like_tissue < _MIN_STORED_TISSUE_SHARE * values.size:
        return False
    # Padding has one value, unlike the air around dense bone.
    return not np.ptp(values[values < _AIR_HU])
