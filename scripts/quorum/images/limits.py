"""Limits on untrusted files: check names, UIDs and lengths before using them."""

import math
import re
from collections.abc import Sequence

from quorum.core.errors import InputError

FETCH_AGAIN = "download or export that file again"
"""What fixes a bad file."""

# Four channels of 1,000 slices of 512 x 512.
MAX_VALUES = 1 << 30
TOO_LARGE = "size beyond bounds"
"""The reason of a file with more than `MAX_VALUES`."""
MAKE_SMALLER = (
    "cut the image and its masks into regions or tiles, or export them at a lower resolution"
)
_MAX_DETAIL_LENGTH = 300

# PS3.5 section 9.1: components of digits without leading zeros, joined by dots, 64 characters.
_UID_FORM = re.compile(r"(0|[1-9]\d*)(\.(0|[1-9]\d*))+")
_MAX_UID_LENGTH = 64
_FILE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,199}")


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


def check_size(lengths: Sequence[int]) -> None:
    """Raise BadFile if axes of these lengths have more values than we read into memory."""
    if 0 < math.prod(lengths) <= MAX_VALUES:
        return
    size = " x ".join(f"{length:,}" for length in lengths if length != 1)
    if min(lengths) <= 0:
        raise BadFile("no pixels", f"its header gives it {size} values")
    raise too_large(f"{size} values")


def too_large(size: str) -> BadFile:
    """Return the fault of an image with more than `MAX_VALUES`, given its size in words."""
    detail = (
        f"it is too large: it has {size}, and Quorum reads at most {MAX_VALUES:,} values in all "
        "channels together"
    )
    return BadFile(TOO_LARGE, detail)
