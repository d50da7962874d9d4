"""Tell the scanned field of an image from the frame around it, with its text, rulers and scales.

The steps are those of binary morphology on the grid of patches, in operations that ONNX has.
"""

import torch
from torch import Tensor
from torch.nn import functional

from quorum.learning.networks.blocks.settings import DINOV2_PATCH_PX

# ASSUME: a frame's pixels equal their neighbours, or are nearly the darkest. These are shares of
# the image's range: half a grey level of 8 bits, and one. A higher limit took deep tissue for a
# frame (chosen on BUSI's training images).
_MAX_FLAT_SHARE = 0.002
_MAX_DARK_SHARE = 0.004
# ASSUME: text leaves more than half of a patch empty, or is less than three patches high (choice).
_MIN_FILLED_SHARE = 0.5
# ASSUME: a smaller field is rather an object on a plain background (choice).
_MIN_FIELD_SHARE = 0.15


def find_field(images: Tensor) -> Tensor:
    """Return 1 for each patch in the scanned field, and 0 in the frame: (batch, 1, rows, columns).

    An image without a frame, or without a clear field, is 1 everywhere.

    Args:
        images: (batch, colour, y, x), whose sides are multiples of a patch's.
    """
    grey = images.mean(1, keepdim=True)
    darkest = grey.amin((2, 3), keepdim=True)
    width = grey.amax((2, 3), keepdim=True) - darkest
    is_textured = _dilate(grey) - _erode(grey) > _MAX_FLAT_SHARE * width
    is_filled = is_textured & (grey > darkest + _MAX_DARK_SHARE * width)
    filled = (functional.avg_pool2d(is_filled.float(), DINOV2_PATCH_PX) > _MIN_FILLED_SHARE).float()
    solid = _dilate(_erode(filled))
    # A cyst or a shadow is as black as the frame, but lies between parts of the field.
    field = torch.maximum(_spanned(solid, axis=2), _spanned(solid, axis=3))
    is_unclear = field.mean((2, 3), keepdim=True) < _MIN_FIELD_SHARE
    return torch.maximum(field, is_unclear.float())


def _dilate(values: Tensor) -> Tensor:
    return functional.max_pool2d(values, 3, stride=1, padding=1)


def _erode(values: Tensor) -> Tensor:
    return -_dilate(-values)


def _spanned(mask: Tensor, axis: int) -> Tensor:
    """Return a mask with each line along an axis filled from its first 1 to its last."""
    up_to_here = mask.cumsum(axis)
    from_here_on = mask.sum(axis, keepdim=True) - up_to_here + mask
    return ((up_to_here > 0) & (from_here_on > 0)).float()
