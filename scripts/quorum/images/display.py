"""Choose how to show an image so that its structures can be seen: slices, channel and window."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

import numpy as np
import scipy  # Loads its parts on first use.

from quorum.core.arrays import Array, FloatArray
from quorum.images.legend import HU, Channel, are_colours
from quorum.images.mask import Mask
from quorum.pages.pictures import display_levels


class Display(NamedTuple):
    """Which values of an image become which grey."""

    window: tuple[float, float] | None = None
    """The values of black and white; None for the defaults of `display_levels`."""
    channel: int = 0
    label: str = ""
    """The caption that names the window or channel."""

    def levels(self, image: Array) -> Array:
        """Return the `display_levels` of an image (channel, z, y, x)."""
        return display_levels(image[self.channel :], self.window)


# ASSUME: CT is shown in radiologists' usual windows, which differ a little between hospitals.
LUNG = Display((-1000, 400), label="lung window")
SOFT_TISSUE = Display((-160, 240), label="soft-tissue window")
BONE = Display((-450, 1050), label="bone window")
NARROW = Display((0, 80), label="narrow window")
"""For faint differences, as in the brain."""

_AERATED_HU = (-950, -400)
_DENSE_HU = 240
# ASSUME: a CT without masks is of the lungs if they fill this share of the body's middle (choice).
_MIN_LUNG_SHARE = 0.2
# A structure's surroundings are this wide.
_RIM_VOX = 4
# ASSUME: without HU, the window reaches four times as far as is typical of the differences in and
# around a structure (chosen by eye, on 8-bit chest CTs and on MR of gliomas).
_WINDOW_REACH = 4
_TYPICAL_PERCENTILE = 70


def best_slices(masks: Iterable[Mask], shape: Sequence[int]) -> list[int]:
    """Return the slices along z, y and x that show most of some masks; without any, the middle.

    Each mask counts alike, whatever its size. A single one is cut where its area is largest.
    """
    filled = [mask for mask in masks if mask.num_voxels]
    if not filled:
        return [length // 2 for length in shape]
    slices = []
    for axis, other_axes in enumerate([(1, 2), (0, 2), (0, 1)]):
        shown = np.zeros(shape[axis])
        for mask in filled:
            areas = mask.inside.sum(axis=other_axes)
            shown[mask.box[axis]] += np.sqrt(areas / areas.max())
        slices.append(int(shown.argmax()))
    return slices


def choose_display(
    image: Array,
    masks: Iterable[Mask],
    channels: Sequence[Channel],
    *,
    is_slice: bool = False,
) -> Display:
    """Return how to show an image (channel, z, y, x), by its values in and around its structures.

    It is shown in the channel in which these stand out most. CT gets the standard window that suits
    most structures. Photographs and other plain 2D images are shown as they are. If `is_slice`, the
    image is one slice that stands for its volume. `channels` is empty if they aren't known.
    """
    ct_channels = [number for number, channel in enumerate(channels) if channel.unit == HU]
    is_2d = 1 in image.shape[1:] and not is_slice
    has_bytes = image.dtype == np.uint8
    has_one_scale = len(image) == 1 or has_bytes or are_colours(channels)
    if not ct_channels and ((has_bytes and are_colours(channels)) or (is_2d and has_one_scale)):
        return Display()
    tissues = [_Tissue.of(image, mask) for mask in masks if mask.num_voxels]
    if ct_channels and len(channels) == 1:
        return _ct_display(image, tissues, channel=0)

    some_voxels = np.nan_to_num(image[:, ::2, ::2, ::2]).reshape(len(image), -1)
    lows, highs = np.percentile(some_voxels, [1, 99.5], axis=1)
    contrasts = sum(tissue.contrast for tissue in tissues) / np.maximum(highs - lows, 1e-9)
    channel = int(np.argmax(contrasts))
    if not tissues:
        # PET is where a false positive, or anything else worth a look, will show.
        channel = next((number for number, each in enumerate(channels) if each.is_suv), 0)
    name = channels[channel].name if len(channels) > 1 else ""
    if channel in ct_channels:
        usual = _ct_display(image, tissues, channel)
        return Display(usual.window, channel, f"{name}, {usual.label}")
    window = _window_around(tissues, channel, float(lows[channel]), float(highs[channel]))
    return Display(window, channel, name)


class _Tissue(NamedTuple):
    """The values (channel, n) in and around a structure, in its largest slice."""

    inside: FloatArray
    around: FloatArray

    @staticmethod
    def of(image: Array, mask: Mask) -> _Tissue:
        z = mask.box[0].start + int(mask.inside.sum(axis=(1, 2)).argmax())
        box = [slice(z, z + 1)]
        for side, length in zip(mask.box[1:], mask.shape[1:], strict=True):
            box.append(slice(max(side.start - _RIM_VOX, 0), min(side.stop + _RIM_VOX, length)))
        is_inside = mask.within(box)
        is_around = scipy.ndimage.binary_dilation(is_inside, iterations=_RIM_VOX) & ~is_inside
        values = np.nan_to_num(image[:, *box].astype(np.float32))
        return _Tissue(values[:, is_inside], values[:, is_around if is_around.any() else is_inside])

    @property
    def contrast(self) -> FloatArray:
        contrast: FloatArray = np.abs(np.median(self.inside, 1) - np.median(self.around, 1))
        return contrast

    def values(self, channel: int) -> FloatArray:
        return np.concatenate([self.inside[channel], self.around[channel]])


def _ct_display(image: Array, tissues: Sequence[_Tissue], channel: int) -> Display:
    """Return the standard window for one of an image's channels."""
    if not tissues:
        return _unlabelled_ct_display(image[channel])

    def holds(display: Display, tissue: _Tissue) -> bool:
        assert display.window is not None
        black, white = display.window
        low, high = np.percentile(tissue.values(channel), [10, 90])
        return bool(black <= low and high <= white)

    if all(holds(NARROW, tissue) for tissue in tissues):
        return NARROW
    votes = [_usual_ct_display(tissue, channel) for tissue in tissues]
    return max((SOFT_TISSUE, LUNG, BONE), key=votes.count)


def _usual_ct_display(tissue: _Tissue, channel: int) -> Display:
    inside_hu = np.median(tissue.inside[channel])
    if min(inside_hu, np.median(tissue.around[channel])) < _AERATED_HU[1]:
        return LUNG
    return BONE if inside_hu > _DENSE_HU else SOFT_TISSUE


def _unlabelled_ct_display(image_hu: Array) -> Display:
    middle_hu = image_hu[len(image_hu) // 2]
    body_hu = middle_hu[middle_hu > _AERATED_HU[0]]
    num_aerated = np.count_nonzero(body_hu < _AERATED_HU[1])
    return LUNG if num_aerated >= _MIN_LUNG_SHARE * body_hu.size else SOFT_TISSUE


def _window_around(
    tissues: Sequence[_Tissue], channel: int, low: float, high: float
) -> tuple[float, float]:
    """Return the part of a channel's range, from `low` to `high`, that suits most structures."""
    if not tissues:
        return low, high
    values = [tissue.values(channel) for tissue in tissues]
    center = float(np.median([np.median(near) for near in values]))
    differences = [np.percentile(np.abs(near - center), _TYPICAL_PERCENTILE) for near in values]
    # Structures of low contrast need the window most.
    reach = _WINDOW_REACH * float(np.percentile(differences, 25))
    # A small structure may be brighter than nearly all of the image.
    high = max(high, *(float(np.percentile(near, 99)) for near in values))
    black, white = max(center - reach, low), min(center + reach, high)
    return (black, white) if black < white else (low, high)
