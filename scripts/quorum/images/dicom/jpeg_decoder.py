"""A pydicom decoding plugin for JPEG and JPEG-LS, through Pillow and the GDCM inside SimpleITK.

pydicom's own plugins leave a gap: pylibjpeg-libjpeg is under the GPL, those for GDCM and Pillow
refuse 12-bit JPEG, and pyjpegls has no wheels for Python 3.14. The names `DECODER_DEPENDENCIES` and
`is_available` are those that pydicom asks of a plugin.
"""

import contextlib
import io
import struct
from typing import NamedTuple

import numpy as np
from PIL import Image
from pydicom import uid
from pydicom.dataset import Dataset, FileMetaDataset
from pydicom.encaps import encapsulate
from pydicom.pixels.decoders.base import DecodeRunner, get_decoder

from quorum.core.arrays import Array
from quorum.core.files import scratch_file
from quorum.images.itk import import_itk

_LABEL = "quorum"
# ITU-T T.81, table B.1; T.87, table C.1.
_START_OF_IMAGE = b"\xff\xd8"
_END_OF_IMAGE = b"\xff\xd9"
_START_OF_SCAN = b"\xff\xda"
# libjpeg-turbo reads up to 64 bits beyond the sample that it decodes.
_READ_AHEAD_BYTES = 8
_FILL_BYTES = 0xFFFF
_SYNTAX_BY_FRAME_MARKER = {
    0xFFC0: uid.JPEGExtended12Bit,
    0xFFC1: uid.JPEGExtended12Bit,
    0xFFC2: uid.JPEGExtended12Bit,
    0xFFC3: uid.JPEGLossless,
    0xFFF7: uid.JPEGLSNearLossless,
}
DECODER_DEPENDENCIES = dict.fromkeys(
    [*uid.JPEGTransferSyntaxes, *uid.JPEGLSTransferSyntaxes], ("pillow", "SimpleITK")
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
        RuntimeError: If GDCM finds the codestream damaged.
        OSError: If Pillow does.
    """
    # libjpeg would make up the missing rows.
    if _END_OF_IMAGE not in encoded:
        raise ValueError(
            "the JPEG-compressed image in the file is cut short: it has no end-of-image marker"
        )
    shape = (runner.rows, runner.columns, runner.samples_per_pixel)
    # Checked first, so that a codestream can't claim more memory than its file's header.
    frame = _read_frame_header(encoded)
    if frame.shape != shape:
        raise ValueError(
            f"the JPEG-compressed image in the file has the shape {frame.shape}, but the DICOM "
            f"header says {shape}"
        )
    if frame.transfer_syntax in uid.JPEGTransferSyntaxes:
        encoded = _without_end_marker(encoded)
    if frame.bits == 8 and frame.transfer_syntax in uid.JPEGTransferSyntaxes:
        pixels = _decode_with_pillow(encoded)
    else:
        pixels = _decode_with_gdcm(encoded, frame)
    runner.set_option("planar_configuration", 0)
    runner.set_option("bits_allocated", 8 * pixels.itemsize)
    return bytearray(pixels.tobytes())


class _FrameHeader(NamedTuple):
    transfer_syntax: uid.UID
    bits: int
    shape: tuple[int, int, int]
    """Rows, columns and channels."""


def _read_frame_header(encoded: bytes) -> _FrameHeader:
    """Return what a codestream says of itself. Its segments start with a marker and a length."""
    position = len(_START_OF_IMAGE)
    with contextlib.suppress(struct.error):
        while True:
            marker, length = struct.unpack_from(">HH", encoded, position)
            if syntax := _SYNTAX_BY_FRAME_MARKER.get(marker):
                bits, rows, columns, channels = struct.unpack_from(">BHHB", encoded, position + 4)
                if not 8 <= bits <= 16:
                    raise ValueError(
                        f"the JPEG-compressed image in the file has {bits} bits per value, but "
                        "only 8 to 16 are supported"
                    )
                return _FrameHeader(syntax, bits, (rows, columns, channels))
            position += 1 if marker == _FILL_BYTES else 2 + length
    raise ValueError("the compressed image in the file has no JPEG header")


def _without_end_marker(encoded: bytes) -> bytes:
    """Return a codestream on which libjpeg fails if more than its last few bytes are missing.

    If libjpeg meets the end-of-image marker too early, it makes up the remaining pixels. If it
    runs out of data instead, it fails. Only a frame of several scans needs the marker.
    """
    if encoded.count(_START_OF_SCAN) != 1:
        return encoded
    header, marker, rest = encoded.partition(_START_OF_SCAN)
    scan, _, _ = rest.partition(_END_OF_IMAGE)
    return header + marker + scan + bytes(_READ_AHEAD_BYTES)


def _decode_with_pillow(encoded: bytes) -> Array:
    with Image.open(io.BytesIO(encoded), formats=["JPEG"]) as image:
        # pydicom converts colours itself. With equal input and output spaces, libjpeg doesn't.
        image.tile = [image.tile[0]._replace(args=(image.mode, image.mode))]
        return np.asarray(image)


def _decode_with_gdcm(encoded: bytes, frame: _FrameHeader) -> Array:
    """Decode a frame in a DICOM file of its own, whose header asks for no change of its values."""
    sitk = import_itk()
    dataset = Dataset()
    dataset.file_meta = FileMetaDataset()
    dataset.file_meta.TransferSyntaxUID = frame.transfer_syntax
    dataset.SOPClassUID = uid.SecondaryCaptureImageStorage
    dataset.SOPInstanceUID = "1.2"
    dataset.Rows, dataset.Columns, dataset.SamplesPerPixel = frame.shape
    dataset.PhotometricInterpretation = "MONOCHROME2" if dataset.SamplesPerPixel == 1 else "RGB"
    dataset.BitsAllocated = 8 if frame.bits == 8 else 16
    if frame.transfer_syntax == uid.JPEGExtended12Bit and frame.bits == 12:
        # GDCM would first try its decoder for 16 bits, which prints a complaint.
        dataset.BitsAllocated = 12
    dataset.BitsStored = frame.bits
    dataset.HighBit = dataset.BitsStored - 1
    dataset.PixelRepresentation = 0
    dataset.PixelData = encapsulate([encoded])
    with scratch_file() as path:
        dataset.save_as(path, enforce_file_format=True)
        try:
            image = sitk.ReadImage(path, imageIO="GDCMImageIO")
        except RuntimeError as error:
            raise RuntimeError(
                "the JPEG-compressed image in the file is damaged or truncated"
            ) from error
    pixels: Array = sitk.GetArrayFromImage(image)
    return pixels.reshape(frame.shape)
