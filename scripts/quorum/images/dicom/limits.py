"""Limits on untrusted DICOM files: check the lengths that they claim before reading pixels."""

import math
import os
import struct
import zlib
from typing import BinaryIO

import pydicom
from pydicom.dataset import Dataset
from pydicom.uid import UID, DeflatedExplicitVRLittleEndian

from quorum.images.limits import BadFile

UNDEFINED_LENGTH = 0xFFFFFFFF
"""The length of an element that ends at a marker instead (PS3.5 section 7.1.1)."""

# A deflated file holds one slice, or one enhanced series.
_MAX_INFLATED_BYTES = 1 << 30
# A mammogram has up to 5928 x 4728.
_MAX_SLICE_PIXELS = 8192 * 8192
_MAX_FRAMES = 10_000
_MAX_FRAGMENTS = 100_000

_PIXEL_KEYWORDS = {
    (0x7FE0, 0x0010): "PixelData",
    (0x7FE0, 0x0008): "FloatPixelData",
    (0x7FE0, 0x0009): "DoubleFloatPixelData",
}
_ITEM_TAG = (0xFFFE, 0xE000)
_SEQUENCE_END_TAG = (0xFFFE, 0xE0DD)


def count_frames(header: Dataset) -> int:
    """Return the number of frames that a header claims."""
    return int(header.get("NumberOfFrames") or 1)


def check_inflated_size(stream: BinaryIO) -> None:
    """Raise BadFile if the deflated rest of a stream is truncated or expands beyond the limit."""
    inflater = zlib.decompressobj(-zlib.MAX_WBITS)  # negative: the stream has no zlib header
    num_bytes = 0
    while not inflater.eof:
        # At most 1 MB is inflated at a time, counted and discarded. Unused input comes first.
        block = inflater.unconsumed_tail or stream.read(1 << 16)
        if not block:
            raise BadFile("truncated", "its deflated stream has no end")
        num_bytes += len(inflater.decompress(block, max_length=1 << 20))
        if num_bytes > _MAX_INFLATED_BYTES:
            raise BadFile(
                "size beyond bounds",
                f"its compressed content inflates to over {_MAX_INFLATED_BYTES} bytes",
            )


def check_bounds(header: Dataset) -> None:
    """Raise BadFile if the header claims no pixels, or more than any image or series has."""
    rows = header.get("Rows")
    columns = header.get("Columns")
    frames = count_frames(header)
    if not rows or not columns:
        raise BadFile("no pixels", f"Rows is {rows} and Columns {columns}")
    if rows * columns > _MAX_SLICE_PIXELS or not 1 <= frames <= _MAX_FRAMES:
        raise BadFile(
            "size beyond bounds", f"its header claims {rows} x {columns} pixels, {frames} slices"
        )


def check_pixel_bytes(stream: BinaryIO, header: Dataset) -> str:
    """Return the keyword of a file's pixels; raise BadFile if it ends before they do.

    The stream must be at the PixelData element, and is left at the first byte of its value.
    """
    syntax = UID(header.file_meta.TransferSyntaxUID)
    if syntax == DeflatedExplicitVRLittleEndian:
        inflated = pydicom.dcmread(stream.name)
        if "PixelData" not in inflated:
            raise BadFile("no pixels", "no PixelData element")
        _check_uncompressed_length(header, len(inflated.PixelData))
        return "PixelData"

    file_bytes = os.stat(stream.name).st_size
    keyword, length = _read_pixel_data_length(stream, syntax)
    is_compressed = length == UNDEFINED_LENGTH
    if is_compressed:
        start = stream.tell()
        _check_fragments(stream, file_bytes)
        stream.seek(start)
        return keyword
    bytes_left = file_bytes - stream.tell()
    if bytes_left < length:
        raise BadFile("truncated", f"only {bytes_left} of {length} bytes of pixels exist")
    _check_uncompressed_length(header, length)
    return keyword


def _read_pixel_data_length(stream: BinaryIO, syntax: UID) -> tuple[str, int]:
    """Read the start of the pixels' element, and return its keyword and its length [bytes]."""
    byte_order = "<" if syntax.is_little_endian else ">"
    # The tag has four bytes. The length follows at once, or after four more with an explicit VR.
    start = stream.read(8)
    keyword = len(start) == 8 and _PIXEL_KEYWORDS.get(struct.unpack(f"{byte_order}HH", start[:4]))
    if not keyword:
        raise BadFile("no pixels", "no PixelData element after the header")
    # Not by the transfer syntax: some files don't keep to it.
    has_vr = start[4:] in (b"OB\0\0", b"OW\0\0", b"OF\0\0", b"OD\0\0", b"UN\0\0")
    length_bytes = stream.read(4) if has_vr else start[4:]
    if len(length_bytes) < 4:
        raise BadFile("truncated", "the file ends in the PixelData element's length")
    return keyword, int(struct.unpack(f"{byte_order}L", length_bytes)[0])


def _check_uncompressed_length(header: Dataset, length: int) -> None:
    """Raise BadFile if `length` bytes are too few for the pixels that a header describes."""
    num_samples = int(header.get("SamplesPerPixel") or 1)
    # Two pixels share their two values of colour (PS3.3 C.7.6.3.1.2).
    if str(header.get("PhotometricInterpretation")).endswith("_422"):
        num_samples = 2
    num_values = header.Rows * header.Columns * count_frames(header) * num_samples
    expected = math.ceil(num_values * int(header.BitsAllocated) / 8)
    if length < expected:
        raise BadFile("truncated", f"only {length} of {expected} bytes of pixels exist")


def _check_fragments(stream: BinaryIO, file_bytes: int) -> None:
    """Raise BadFile if compressed fragments (PS3.5 A.4) have no end marker."""
    for _ in range(_MAX_FRAGMENTS):
        item_header = stream.read(8)
        if len(item_header) < 8:
            break
        group, element, length = struct.unpack("<HHL", item_header)
        if (group, element) == _SEQUENCE_END_TAG:
            return
        if (group, element) != _ITEM_TAG or stream.tell() + length > file_bytes:
            break
        stream.seek(length, os.SEEK_CUR)
    raise BadFile("truncated", "its compressed pixels have no end marker")
