"""Plan a network that turns each image into its target, slice by slice and at full resolution."""

import numpy as np

from quorum.config.augmentation import PROBABILITY_KEYS
from quorum.learning.planning.costs import GROWTH_EXPONENT
from quorum.learning.planning.draft import Draft
from quorum.learning.planning.topology import next_multiples

UNCLIPPED_WINDOW = (-32768.0, 32768.0)
"""It holds every value of a sample, and scaling by a power of two rounds none."""

# ASSUME: noise shows within a few pixels, but another contrast depends on the anatomy around
# them. These are the channels of each level, and the side of a crop, at a budget of 1 (choice).
_FOR_DETAIL = ((32, 48, 64), 64)
_FOR_CONTRAST = ((24, 32, 48, 64, 96), 128)
_CHANNEL_MULTIPLE = 8
_MAX_WINDOW_SIDE_PX = 768


def plan_restoration(draft: Draft) -> None:
    """Choose the network, its crops and its augmentation."""
    data = draft.data
    widths, side_px = _FOR_DETAIL if data.has_same_contrast else _FOR_CONTRAST
    multiples = np.rint(np.array(widths) * draft.budget**GROWTH_EXPONENT / _CHANNEL_MULTIPLE)
    channels = _CHANNEL_MULTIPLE * multiples.clip(min=1).astype(int)
    strides = [(1, 2, 2)] * len(widths)
    draft.choose(
        {"network": {"name": "compact_unet", "channels": channels, "strides": strides}},
        "a U-Net that is quick on a CPU; in 2D, since the slices keep their own thickness",
    )
    draft.choose({"intensity_window": UNCLIPPED_WINDOW}, "no value is clipped")

    if draft.given_crop_vox:
        draft.choose(
            {"crop_vox": draft.given_crop_vox}, "it predicts on the crop that it trains on"
        )
    else:
        divisors = draft.settings.network.for_crop((1, side_px, side_px)).crop_divisors()
        # A network with several levels needs more than one pixel on the deepest.
        smallest_vox = (1, *np.multiply(2, divisors[1:]))

        def crop(sides_px: tuple[int, ...], max_side_px: int) -> tuple[int, ...]:
            wanted_vox = np.maximum((1, *np.minimum(sides_px, max_side_px)), smallest_vox)
            return next_multiples(wanted_vox, divisors)

        needs = "fine detail needs little" if data.has_same_contrast else "another contrast needs"
        draft.choose({"training_crop_vox": crop(data.median_vox[1:], side_px)}, f"{needs} context")
        draft.choose(
            {"crop_vox": crop(data.large_vox[1:], _MAX_WINDOW_SIDE_PX)},
            "it predicts most slices in one window",
        )

    if data.has_same_contrast:
        draft.choose({"flip_axes": ["y", "x"]}, "noise and blur have no side")
    else:
        axes = data.left_right_axes if len(data.left_right_axes) == 1 else ()
        draft.choose({"flip_axes": axes}, "only the patient's left and right are taken as alike")
    draft.choose(
        dict.fromkeys((*PROBABILITY_KEYS, "max_translation"), 0.0),
        "interpolation would change the noise and the edges that are to be learned",
    )
