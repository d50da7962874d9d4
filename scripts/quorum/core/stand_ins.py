"""Keep DICOM identifiers out of messages: each gets a stand-in, such as `patient-3FA2C91B`.

A message can come from anywhere, also from a library, so identifiers are replaced where messages
leave: on the console, in logs and in quorum.yaml. A private table says what each one stands for.
"""

import contextlib
import csv
import functools
import hashlib
import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

STAND_INS_TABLE = Path(".quorum", "stand_ins.csv")

_HINT = f" [real names: {STAND_INS_TABLE}]"
_NUM_CHARACTERS = 8
# Those of the DICOM standard itself, such as a transfer syntax's, identify nobody.
_UID = re.compile(r"(?<![\d.])(?!1\.2\.840\.10008\.)(?:2\.25\.\d{9,}|\d+(?:\.\d+){4,})")
# Where a word starts, or a number within a word.
_START = re.compile(r"(?<![^\W_])(?=\S)|(?<=[^\W\d_])(?=\d)")
# ASSUME: two ASCII characters, or up to three digits, identify nobody, and mostly mean something
# else in a sentence (choice). Two Chinese or Korean characters are a whole name.
_TOO_SHORT = re.compile(r".?|[ -~]{2}|\d{3}")
_QUOTED = re.compile(r"""(?<!\w)b?('.*'|".*")""", re.DOTALL)


class Identifier(NamedTuple):
    """A text that no message may show."""

    text: str
    kind: str = "uid"
    """How its stand-in starts, such as `patient`."""
    series_uid: str = ""
    """That of its patient's series, unless it is a UID itself.

    It is hashed with the text, so that a short ID can't be found by trying all.
    """
    file: str = ""
    """One of its files, by which the user finds it."""


_hidden: dict[str, Identifier] = {}
_lengths: set[int] = set()


def hide(identifiers: Iterable[Identifier]) -> None:
    """Let `conceal` replace these texts, and every UID, for the rest of this process."""
    for identifier in identifiers:
        if not _TOO_SHORT.fullmatch(identifier.text):
            _hidden.setdefault(identifier.text, identifier)
            _lengths.add(len(identifier.text))


def forget_identifiers() -> None:
    """Undo every `hide`."""
    _hidden.clear()
    _lengths.clear()


def has_identifiers(text: str) -> bool:
    """Return whether `conceal` would change a text."""
    return bool(_find_identifiers(text))


def conceal(message: str) -> str:
    """Return a message with stand-ins, and add these to `STAND_INS_TABLE`.

    Each line that changes ends with that table's path.
    """
    return "\n".join(map(_conceal_line, message.split("\n"))) if _hidden else message


def without_values(remark: str) -> str:
    """Return a remark of a DICOM library without what it quotes from a header, or any UID."""
    return _UID.sub("(UID)", _QUOTED.sub("(value)", remark))


def _conceal_line(line: str) -> str:
    matches = _find_identifiers(line)
    for start, identifier in reversed(matches):
        stand_in = _stand_in(identifier)
        _record(STAND_INS_TABLE.absolute(), stand_in, identifier)
        line = line[:start] + stand_in + line[start + len(identifier.text) :]
    return line + _HINT if matches and _HINT not in line else line


def _find_identifiers(text: str) -> list[tuple[int, Identifier]]:
    """Return the identifiers in a text, each with its position. They don't overlap."""
    if not _hidden:
        return []
    uids = {match.start(): match[0] for match in _UID.finditer(text)}
    longest_first = sorted(_lengths, reverse=True)
    matches = []
    end = 0
    for start in (match.start() for match in _START.finditer(text)):
        if start < end:
            continue
        words = (text[start : start + length] for length in longest_first)
        known = (word for word in words if word in _hidden and _ends_word(text, start + len(word)))
        if found := max(next(known, ""), uids.get(start, ""), key=len):
            matches.append((start, _hidden.get(found) or Identifier(found)))
            end = start + len(found)
    return matches


def _ends_word(text: str, end: int) -> bool:
    following = text[end : end + 1]
    return not (following.isdigit() if text[end - 1].isdigit() else following.isalpha())


def _stand_in(identifier: Identifier) -> str:
    content = ascii((identifier.text, identifier.series_uid)).encode()
    return f"{identifier.kind}-{hashlib.sha256(content).hexdigest()[:_NUM_CHARACTERS].upper()}"


@functools.cache
def _record(table: Path, stand_in: str, identifier: Identifier) -> None:
    """Add a row to the private table. In a read-only working directory, nothing is saved."""
    private = functools.partial(os.open, mode=0o600)
    with contextlib.suppress(OSError):
        table.parent.mkdir(exist_ok=True)
        # The working directory may be the user's own Git repository.
        table.with_name(".gitignore").write_text("*\n", encoding="utf-8")
        # Appending lets several jobs write at once.
        with open(table, "a+", encoding="utf-8", errors="replace", opener=private) as file:
            file.seek(0)
            known = file.read()
            writer = csv.writer(file, lineterminator="\n")
            if not known:
                writer.writerow(["stand_in", "original", "file"])
            if stand_in not in known:
                writer.writerow([stand_in, identifier.text, identifier.file])
