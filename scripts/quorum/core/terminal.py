"""Write to the terminal and to logs.

Names come from files, so control characters are shown, not obeyed, and DICOM identifiers are
concealed.
"""

import logging
import re
import sys
from typing import TextIO

from quorum.core.stand_ins import conceal, without_values

# Control characters, what reverses or breaks a line, and what UTF-8 or XML can't hold.
_UNPRINTABLE = re.compile(
    r"[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)
_DICOM_LIBRARIES = ("pydicom", "highdicom")


class PrintableFormatter(logging.Formatter):
    """Formats a log's records as `printable_lines`, without DICOM identifiers."""

    def format(self, record: logging.LogRecord) -> str:
        """Return the record's text."""
        text = super().format(record)
        if record.name.startswith(_DICOM_LIBRARIES):
            text = without_values(text)
        return printable_lines(conceal(text))


def say(*lines: object, file: TextIO | None = None, is_bold: bool = False) -> None:
    """Print each argument as one `printable` line, by default to standard output."""
    if not lines:
        return
    text = "\n".join(printable(conceal(str(line))) for line in lines)
    if is_bold and (file or sys.stdout).isatty():
        text = f"\033[1m{text}\033[0m"
    print(text, file=file, flush=True)


def printable(text: str) -> str:
    r"""Return a text as one line, with escapes such as `\x1b` in place of control characters."""
    return _UNPRINTABLE.sub(lambda match: match[0].encode("unicode_escape").decode(), text)


def printable_lines(text: str) -> str:
    """Return a text as `printable` does, but keep its line breaks."""
    return "\n".join(map(printable, text.split("\n")))
