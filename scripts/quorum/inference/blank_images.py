"""Exclude a new image in which a model has nothing to measure."""

import numpy as np

from quorum.cases.reading import CaseImage
from quorum.core.arrays import Array, BoolArray
from quorum.core.errors import Dropped
from quorum.images.blank_channels import EMPTY_CHANNEL, find_blank_channels
from quorum.images.burned_in_text import find_text
from quorum.images.legend import COLOURS, EIGHT_BIT, HU
from quorum.inference.description import ClassifierDescription, ModelDescription
from quorum.inference.domain import ChannelDomain

# ASSUME: a classifier sees nothing in differences below this share of its training images' range,
# such as those of JPEG, nor in a few hot pixels (choice).
_MAX_FAINT_SHARE = 0.01
_MAX_HOT_PIXELS = 4
# ASSUME: text covers at most this share of an empty screen (choice).
_MAX_TEXT_SHARE = 0.1
_NUM_SAMPLED = 4096


def require_content(image: CaseImage, model: ModelDescription) -> None:
    """Check that an image shows something, in each channel in which the training images did.

    Raises:
        Dropped: If it doesn't.
    """
    if not image.coverage.any():
        raise Dropped("empty image", "the image has no usable values: all are padding or missing")
    are_blank = find_blank_channels(image.values, image.coverage)
    if all(are_blank):
        raise Dropped("empty image", "the image is blank: it has one value everywhere")
    for number, (channel, is_blank) in enumerate(
        zip(model.legend.channels, are_blank, strict=False)
    ):
        if is_blank and not _may_be_blank(model, number):
            raise Dropped(
                EMPTY_CHANNEL,
                f"the image's channel {channel.name} has one value everywhere, but the model has "
                "learned to rely on it; check its file",
            )
    # A segmenter can answer that it has found nothing, but a classifier must name a class.
    if isinstance(model, ClassifierDescription) and _is_empty_screen(image, model):
        raise Dropped("empty image", "the image is blank, but for text or faint noise")


def _may_be_blank(model: ModelDescription, number: int) -> bool:
    """Return whether many of the training images showed nothing in a channel."""
    trained = _trained(model, number)
    if trained is None:
        return model.legend.channels[number].name in COLOURS
    return not trained.width or trained.median[0] <= trained.darkest[0]


def _is_empty_screen(image: CaseImage, model: ModelDescription) -> bool:
    stands_out = np.zeros(image.coverage.shape, bool)
    for number, values in enumerate(image.values):
        stands_out |= _stands_out(values, image.coverage, _faint_difference(model, number))
    if len(stands_out) == 1 and stands_out.mean() <= _MAX_TEXT_SHARE:
        for box, *_ in find_text(np.nan_to_num(image.values[:, 0]).max(axis=0)):
            stands_out[0, *box] = False
    return int(np.count_nonzero(stands_out)) <= _MAX_HOT_PIXELS


def _faint_difference(model: ModelDescription, number: int) -> float:
    """Return the largest difference that shows nothing; 0 if each image has a scale of its own."""
    trained = _trained(model, number)
    if trained and model.legend.channels and model.legend.channels[number].unit in (EIGHT_BIT, HU):
        return _MAX_FAINT_SHARE * trained.width
    return 0


def _trained(model: ModelDescription, number: int) -> ChannelDomain | None:
    return model.domain.channels[number] if model.domain and model.domain.channels else None


def _stands_out(values: Array, coverage: BoolArray, margin: float) -> BoolArray:
    covered = values[coverage]
    usual = np.median(covered[:: covered.size // _NUM_SAMPLED + 1])
    return np.asarray(coverage & ((values < usual - margin) | (values > usual + margin)))
