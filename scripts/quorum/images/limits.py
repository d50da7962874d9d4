"""Limits on untrusted files: check names, UIDs and lengths before using them."""

import contextlib
import math
import os
import re
import struct
import zlib
from collections.abc import Iterator, Sequence
from typing import BinaryIO

import pydicom
from pydicom.dataset import Dataset
from pydicom.errors import BytesLengthException, InvalidDicomError
from pydicom.uid import UID, DeflatedExplicitVRLittleEndian

from quorum.core.errors import InputError

FETCH_AGAIN = "download or export that file again"
"""What fixes a bad file."""

PARSE_ERRORS = (
    ArithmeticError,
    AttributeError,
    BytesLengthException,
    EOFError,
    InvalidDicomError,
    LookupError,
    NotImplementedError,
    OSError,
    RuntimeError,
    TypeError,
    ValueError,
    struct.error,
    zlib.error,
)
"""What pydicom raises on invalid files. Each was seen in tests/faults/test_bad_images.py."""

UNDEFINED_LENGTH = 0xFFFFFFFF
"""The length of an element that ends at a marker instead (PS3.5 section 7.1.1)."""

# Four channels of 1,000 slices of 512 x 512.
MAX_VALUES = 1 << 30
# A deflated file holds one slice, or one enhanced series.
_MAX_INFLATED_BYTES = 1 << 30
# A mammogram has up to 5928 x 4728.
_MAX_SLICE_PIXELS = 8192 * 8192
_MAX_FRAMES = 10_000
_MAX_FRAGMENTS = 100_000
_MAX_DETAIL_LENGTH = 300

# PS3.5 section 9.1: components of digits without leading zeros, joined by dots, 64 characters.
_UID_FORM = re.compile(r"(0|[1-9]\d*)(\.(0|[1-9]\d*))+")
_MAX_UID_LENGTH = 64
_FILE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,199}")

_PIXEL_KEYWORDS = {
    (0x7FE0, 0x0010): "PixelData",
    (0x7FE0, 0x0008): "FloatPixelData",
    (0x7FE0, 0x0009): "DoubleFloatPixelData",
}
_ITEM_TAG = (0xFFFE, 0xE000)
_SEQUENCE_END_TAG = (0xFFFE, 0xE0DD)


class BadFile(Exception):
    """An unusable image file.

    Attributes:
        reason: A short phrase that is the same for all files of this kind, to count them by.
        detail: What is wrong with this file, in one line.
    """

    def __init__(self, reason: str, detail: str) -> None:
        self.reason = reason
        self.detail = " ".join(detail.split())[:_MAX_DETAIL_LENGTH]
        super().__init__(f"{reason}: {self.detail}")


@contextlib.contextmanager
def unreadable(*more_errors: type[Exception]) -> Iterator[None]:
    """Turn `PARSE_ERRORS`, and any more errors, into a `BadFile`."""
    errors: tuple[type[Exception], ...] = (*PARSE_ERRORS, *more_errors)
    try:
        yield
    except errors as error:
        detail = getattr(error, "strerror", None) or f"{type(error).__name__}: {error}"
        raise BadFile("unreadable", detail) from error


def is_uid(text: object) -> bool:
    """Return whether a value is a valid UID according to DICOM PS3.5 section 9.1."""
    if not isinstance(text, str) or len(text) > _MAX_UID_LENGTH:
        return False
    return _UID_FORM.fullmatch(text) is not None


def checked_uid(text: object, origin: str) -> str:
    """Return a UID that is safe as a folder name, or raise an InputError naming `origin`."""
    if not is_uid(text):
        raise InputError(
            f"{origin} contains the UID {str(text)[:80]!r}, which isn't a valid DICOM UID",
            "digits and dots, at most 64 characters (DICOM PS3.5 section 9.1)",
            "correct that UID there, or get a new copy of the file",
        )
    return str(text)


def checked_file_name(text: str, origin: str) -> str:
    """Return a file name that stays in its folder, or raise an InputError naming `origin`."""
    if not _FILE_NAME.fullmatch(text):
        raise InputError(
            f"{origin} contains the file name {text[:80]!r}, which isn't safe to use",
            "a plain name of letters, digits, dots, dashes and underscores",
            "remove or rename that file; if it comes from a download server, tell the server's "
            "operator",
        )
    return text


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


def check_size(lengths: Sequence[int]) -> None:
    """Raise BadFile if axes of these lengths have more values than we read into memory."""
    if not 0 < math.prod(lengths) <= MAX_VALUES:
        claimed = " x ".join(str(length) for length in lengths)
        raise BadFile(
            "size beyond bounds",
            f"its header claims {claimed} values, but Quorum reads at most {MAX_VALUES}",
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
