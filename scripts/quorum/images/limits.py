"""Limits on untrusted files: check names, UIDs and lengths before using them."""

import contextlib
import math
import re
import struct
import zlib
from pathlib import Path

import pydicom
from pydicom.dataset import Dataset
from pydicom.errors import BytesLengthException, InvalidDicomError
from pydicom.uid import UID, DeflatedExplicitVRLittleEndian, ImplicitVRLittleEndian

from quorum.core.errors import InputError

MAX_INFLATED_BYTES = 1 << 30  # a deflated file holds one slice, or one enhanced series
MAX_SLICE_PIXELS = 8192 * 8192  # a mammogram has up to 5928 x 4728
MAX_FRAMES = 10_000
MAX_FRAGMENTS = 100_000
# PS3.5, section 9.1: components of digits without leading zeros, joined by dots, 64 characters.
UID_FORM = re.compile(r"(0|[1-9]\d*)(\.(0|[1-9]\d*))+")
MAX_UID_LENGTH = 64
FETCH_AGAIN = "download or export that file again"  # what fixes a bad file
FILE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,199}")
# What pydicom raises on invalid files. Each was seen on a corrupt file
# (tests/faults/test_bad_images.py).
UNREADABLE = (
    ArithmeticError, AttributeError, BytesLengthException, EOFError, InvalidDicomError, LookupError,
    NotImplementedError, OSError, RuntimeError, TypeError, ValueError, struct.error, zlib.error,
)  # fmt: skip


class BadFile(Exception):
    """An unusable image file, with a short reason and details."""

    def __init__(self, reason: str, detail: str):
        self.reason, self.detail = reason, " ".join(detail.split())[:300]
        super().__init__(f"{reason}: {self.detail}")


@contextlib.contextmanager
def unreadable(*more: type):
    """Turn what libraries raise on an invalid file, and `more` errors, into a BadFile."""
    try:
        yield
    except (*UNREADABLE, *more) as error:
        detail = getattr(error, "strerror", None) or f"{type(error).__name__}: {error}"
        raise BadFile("unreadable", detail) from error


def is_uid(text) -> bool:
    """Return whether a string is a valid UID according to DICOM PS3.5 section 9.1."""
    return isinstance(text, str) and len(text) <= MAX_UID_LENGTH and bool(UID_FORM.fullmatch(text))


def checked_uid(text, origin: str) -> str:
    """Return a UID that is safe as a folder name, or raise an InputError naming `origin`."""
    if is_uid(text):
        return text
    raise InputError(
        f"{origin} contains the UID {str(text)[:80]!r}",
        "digits and dots, at most 64 characters (DICOM PS3.5 section 9.1)",
        "correct that table or file; nothing was written under that name",
    )


def checked_file_name(text: str, origin: str) -> str:
    """Return a file name that stays in its folder, or raise an InputError naming `origin`."""
    if FILE_NAME.fullmatch(text):
        return text
    raise InputError(
        f"{origin} contains the file name {text[:80]!r}",
        "a plain name of letters, digits, dots, dashes and underscores",
        "remove that file, or report its source",
    )


def check_inflated_size(stream):
    """Raise BadFile if the deflated rest of a stream is truncated or expands beyond the limit."""
    inflater, total = zlib.decompressobj(-zlib.MAX_WBITS), 0
    while not inflater.eof:
        block = inflater.unconsumed_tail or stream.read(1 << 16)
        if not block:
            raise BadFile("truncated", "its deflated stream has no end")
        total += len(inflater.decompress(block, 1 << 20))
        if total > MAX_INFLATED_BYTES:
            raise BadFile("size beyond bounds", f"inflates to over {MAX_INFLATED_BYTES} bytes")


def check_bounds(header: Dataset):
    """Raise BadFile if the header claims more pixels than any CT slice or series has."""
    rows, columns = header.get("Rows"), header.get("Columns")
    frames = int(header.get("NumberOfFrames") or 1)
    if not rows or not columns:
        raise BadFile("no pixels", f"Rows is {rows} and Columns {columns}")
    if rows * columns > MAX_SLICE_PIXELS or not 1 <= frames <= MAX_FRAMES:
        raise BadFile("size beyond bounds", f"claims {rows} x {columns} pixels, {frames} slices")


def check_pixel_bytes(stream, header: Dataset):
    """Raise BadFile if a file ends before its pixels do; the stream is at its PixelData element."""
    syntax = UID(header.file_meta.TransferSyntaxUID)
    if syntax == DeflatedExplicitVRLittleEndian:
        whole = pydicom.dcmread(stream.name)
        if "PixelData" not in whole:
            raise BadFile("no pixels", "no PixelData element")
        check_length(header, len(whole.PixelData))
        return
    size = Path(stream.name).stat().st_size
    order = "<" if syntax.is_little_endian else ">"
    start = stream.read(8)
    if len(start) < 8 or struct.unpack(f"{order}HH", start[:4]) != (0x7FE0, 0x0010):
        raise BadFile("no pixels", "no PixelData element after the header")
    length_bytes = start[4:] if syntax == ImplicitVRLittleEndian else stream.read(4)
    if len(length_bytes) < 4:
        raise BadFile("truncated", "the file ends in the PixelData element's length")
    length = struct.unpack(f"{order}L", length_bytes)[0]
    if length == 0xFFFFFFFF:
        check_fragments(stream, size)
        return
    left = size - stream.tell()
    if left < length:
        raise BadFile("truncated", f"only {left} of {length} bytes of pixels exist")
    check_length(header, length)


def check_length(header: Dataset, length: int):
    """Raise BadFile if uncompressed pixels take fewer bytes than rows x columns x frames."""
    frames = int(header.get("NumberOfFrames") or 1)
    bits = int(header.BitsAllocated) * int(header.get("SamplesPerPixel") or 1)
    expected = header.Rows * header.Columns * frames * math.ceil(bits / 8)
    if length < expected:
        raise BadFile("truncated", f"only {length} of {expected} bytes of pixels exist")


def check_fragments(stream, size: int):
    """Raise BadFile if compressed fragments (PS3.5 A.4) have no end marker."""
    for _ in range(MAX_FRAGMENTS):
        head = stream.read(8)
        if len(head) < 8:
            break
        group, element, length = struct.unpack("<HHL", head)
        if (group, element) == (0xFFFE, 0xE0DD):
            return
        if (group, element) != (0xFFFE, 0xE000) or stream.tell() + length > size:
            break
        stream.seek(length, 1)
    raise BadFile("truncated", "its compressed pixels have no end marker")
