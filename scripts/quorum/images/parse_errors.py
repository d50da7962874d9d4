"""What the libraries that parse images raise on an invalid file."""

import contextlib
import struct
import zlib
from collections.abc import Iterator

from pydicom.errors import BytesLengthException, InvalidDicomError

from quorum.images.limits import BadFile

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


@contextlib.contextmanager
def unreadable(*more_errors: type[Exception]) -> Iterator[None]:
    """Turn `PARSE_ERRORS`, and any more errors, into a `BadFile`."""
    errors: tuple[type[Exception], ...] = (*PARSE_ERRORS, *more_errors)
    try:
        yield
    except errors as error:
        detail = getattr(error, "strerror", None) or f"{type(error).__name__}: {error}"
        raise BadFile("unreadable", detail) from error
