"""A pydicom decoding plugin for JPEG and JPEG-LS, through imagecodecs (libjpeg-turbo and CharLS).

pydicom's own plugins leave a gap: pylibjpeg-libjpeg is under the GPL, GDCM and Pillow refuse 12-bit
JPEG, and pyjpegls has no wheels for Python 3.14. The names `DECODER_DEPENDENCIES` and
`is_available` are those that pydicom asks of a plugin.
"""

import math
from typing import Any

import numpy as np
from pydicom import uid
from pydicom.pixels.decoders.base import DecodeRunner, get_decoder

_LABEL = "imagecodecs"
_END_OF_IMAGE = b"\xff\xd9"  # ITU-T T.81, table B.1
DECODER_DEPENDENCIES = dict.fromkeys(
    [*uid.JPEGTransferSyntaxes, *uid.JPEGLSTransferSyntaxes], ("imagecodecs",)
)


def register_jpeg_decoder() -> None:
    """Make this plugin pydicom's only one for JPEG and JPEG-LS.

    Decoders of lossy JPEG round differently, so pixels would otherwise depend on what else is
    installed.
    """
    for transfer_syntax in DECODER_DEPENDENCIES:
        decoder = get_decoder(transfer_syntax)
        for label in decoder.available_plugins:
            decoder.remove_plugin(label)
        decoder.add_plugin(_LABEL, (__name__, decode_frame.__name__))


def is_available(transfer_syntax: str) -> bool:
    """Return whether this plugin decodes a transfer syntax."""
    return transfer_syntax in DECODER_DEPENDENCIES


def decode_frame(encoded: bytes, runner: DecodeRunner) -> bytearray:
    """Decode one frame.

    Args:
        encoded: The frame's JPEG or JPEG-LS codestream.
        runner: What the header says of the pixels. It is told how the result is laid out.

    Returns:
        The samples (row, column, channel), in the colour space in which they were stored.

    Raises:
        ValueError: If the frame is cut short, or its size isn't the header's.
        RuntimeError: If the codestream is damaged.
    """
    import imagecodecs

    # libjpeg would make up the missing rows.
    if _END_OF_IMAGE not in encoded:
        raise ValueError("the frame is cut short: it has no end-of-image marker")
    shape = (runner.rows, runner.columns, runner.samples_per_pixel)
    # A codestream can't claim more memory than this buffer: two bytes for each of these samples.
    # imagecodecs takes any buffer, although its types name only arrays.
    buffer: Any = bytearray(2 * math.prod(shape))
    if runner.transfer_syntax in uid.JPEGLSTransferSyntaxes:
        pixels = imagecodecs.jpegls_decode(encoded, out=buffer)
    else:
        # pydicom converts colours itself. With equal input and output spaces, libjpeg doesn't.
        space = "GRAYSCALE" if runner.samples_per_pixel == 1 else "RGB"
        pixels = imagecodecs.jpeg8_decode(
            encoded, colorspace=space, outcolorspace=space, out=buffer
        )
    if np.atleast_3d(pixels).shape != shape:
        raise ValueError(f"the frame has the shape {pixels.shape}, but the header says {shape}")
    runner.set_option("planar_configuration", 0)
    runner.set_option("bits_allocated", 8 * pixels.itemsize)
    return bytearray(pixels.tobytes())
