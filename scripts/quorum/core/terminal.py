"""Write to the terminal. Names come from files, so control characters are shown, not obeyed."""

import logging
import re
import sys
from typing import TextIO

# Control characters, what reverses or breaks a line, and what UTF-8 or XML can't hold.
_UNPRINTABLE = re.compile(
    r"[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]"
)


class PrintableFormatter(logging.Formatter):
    """Formats a log's records as `printable_lines`."""

    def format(self, record: logging.LogRecord) -> str:
        """Return the record's text."""
        return printable_lines(super().format(record))


def say(*lines: object, file: TextIO | None = None, is_bold: bool = False) -> None:
    """Print each argument as one `printable` line, by default to standard output."""
    if not lines:
        return
    text = "\n".join(printable(str(line)) for line in lines)
    if is_bold and (file or sys.stdout).isatty():
        text = f"\033[1m{text}\033[0m"
    print(text, file=file, flush=True)


def printable(text: str) -> str:
    r"""Return a text as one line, with escapes such as `\x1b` in place of control characters."""
    return _UNPRINTABLE.sub(lambda match: match[0].encode("unicode_escape").decode(), text)


def printable_lines(text: str) -> str:
    """Return a text as `printable` does, but keep its line breaks."""
    return "\n".join(map(printable, text.split("\n")))
