"""Keep patients' names out of a page, and show them to those who open it where it was written.

A page has only pseudonyms and placeholders. A private script, which isn't shared with the page,
puts the real texts in their place. It is a script because a page on a disk can load nothing else.
"""

import html
import json
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Self

from markupsafe import Markup, escape

from quorum.core.files import private_files, write_text
from quorum.core.paths import WORKFLOW
from quorum.core.pseudonyms import share_in_group_folder
from quorum.core.stand_ins import conceal

NAMES_SCRIPT = "names.js"
"""The name of the private script."""

_WORD = re.compile(r"[^\W_]+")
_TITLE = re.compile(r"(?<=<title>)[^<]*")
# ASSUME: one letter, or up to three digits, identify nobody; in a sentence, they mean other things
# more often than a case (choice).
_TOO_SHORT = re.compile(r"\D|\d{0,3}")


class PrivateNames:
    """The pseudonyms of some cases and patients, and the texts that a page withholds.

    Args:
        pseudonyms: By the real name of a case or patient. Without any, nothing is withheld.
    """

    def __init__(self, pseudonyms: Mapping[str, str]) -> None:
        self.pseudonyms = dict(pseudonyms)
        self._withheld: dict[str, str] = {}
        self._by_words = {
            _words(name): pseudonym
            for name, pseudonym in pseudonyms.items()
            if not _TOO_SHORT.fullmatch("".join(_words(name)))
        }
        self._max_words = max(map(len, self._by_words), default=0)

    @classmethod
    def numbered(cls, names: Iterable[str]) -> Self:
        """Return the pseudonyms `anon-1`, `anon-2` and so on, for the names of a single page."""
        distinct = dict.fromkeys(names)
        return cls({name: f"anon-{number}" for number, name in enumerate(distinct, start=1)})

    def of(self, name: str) -> str:
        """Return the pseudonym of a case or patient."""
        return self.pseudonyms.get(name) or self.in_text(name)

    def in_text(self, text: str) -> str:
        """Return a text with pseudonyms for the names in it, whatever their case and punctuation.

        Other DICOM identifiers get stand-ins.
        For a text that may also name files or other people, use `withhold`.
        """
        matches = list(_WORD.finditer(text))
        words = _words(text)
        parts = []
        position = 0
        for first, match in enumerate(matches):
            if match.start() < position:
                continue
            # The longest name counts, as `Smith_2` before `Smith`.
            for end in range(min(first + self._max_words, len(words)), first, -1):
                if pseudonym := self._by_words.get(words[first:end]):
                    parts += [text[position : match.start()], pseudonym]
                    position = matches[end - 1].end()
                    break
        return conceal("".join([*parts, text[position:]]))

    def in_settings(self, value: object, key: str = "") -> object:
        """Return nested settings with pseudonyms. `key` is the name of a single setting."""
        if isinstance(value, dict):
            return {name: self.in_settings(item, name) for name, item in value.items()}
        if isinstance(value, list | tuple):
            return [self.in_settings(item, key) for item in value]
        if self.pseudonyms and key.endswith(("sample_id", "patient_id")):
            return self.of(str(value))
        return self.in_text(value) if isinstance(value, str) else value

    def in_picture(self, svg: str) -> Markup:
        """Return a picture whose tooltips have pseudonyms."""
        return Markup(_TITLE.sub(lambda title: escape(self.in_text(html.unescape(title[0]))), svg))

    def withhold(self, text: str, subject: str) -> str:
        """Return a placeholder for a text. `subject` is what it is, such as `detail of anon-1`.

        The page must have the placeholder as the whole text of an element.
        """
        if not (self.pseudonyms and text):
            return text
        placeholder = f"({subject}: private)"
        number = 1
        while self._withheld.setdefault(placeholder, text) != text:
            number += 1
            placeholder = f"({subject}, {number}: private)"
        return placeholder

    def script(self) -> str:
        """Return the private script, for all that was withheld so far."""
        originals = {pseudonym: name for name, pseudonym in self.pseudonyms.items()}
        code = (WORKFLOW / "report" / NAMES_SCRIPT).read_text(encoding="utf-8")
        return f"{code}\nshowRealNames({json.dumps(originals | self._withheld)});\n"

    def write_script(self, folder: Path) -> None:
        """Write the private script beside a page."""
        with private_files():
            write_text(folder / NAMES_SCRIPT, self.script())
        share_in_group_folder(folder / NAMES_SCRIPT)


def _words(text: str) -> tuple[str, ...]:
    return tuple(word.casefold() for word in _WORD.findall(text))
