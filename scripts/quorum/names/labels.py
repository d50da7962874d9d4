"""Decide which names mean the same label, for `compare`, `evaluate` and fine-tuning alike."""

import functools
import re
from collections.abc import Callable, Collection, Hashable

from quorum.names.spellings import spelling_key

# Abbreviations as in `Kidney_L`, the nomenclature of radiotherapy (AAPM TG-263).
_SIDES = {"l": "left", "lt": "left", "r": "right", "rt": "right"}
_CAMEL_CASE = re.compile(r"(?<=[a-z])(?=[A-Z])")
# A hyphen separates two words, but at the end of one it is a sign, as in `HER2-`.
_SEPARATOR = re.compile(r"\s+-\s+|\b-(?=[^\W_])|[\s_.,;:/()\[\]]")


def spellings_of(name: str, names: Collection[str], rivals: Collection[str] = ()) -> list[str]:
    """Return those of some names that differ from one only in case, separators or word order.

    `Left Kidney`, `kidney_left` and `Kidney_L` are one label. `HER2+` and `HER2-` aren't, and
    neither are `3+4` and `4+3`.

    Args:
        name: A label.
        names: The labels to search, such as a model's.
        rivals: The labels that `name` comes with. If only its spelling or word order
            distinguishes it from one of them, that has to match too.
    """
    keys: list[Callable[[str], Hashable]] = [str, spelling_key, label_key]
    others = [rival for rival in rivals if rival != name]
    keys = [key for key in keys if key(name) not in map(key, others)]
    return [other for other in names if any(key(other) == key(name) for key in keys)]


def match_names(names: Collection[str], others: Collection[str]) -> dict[str, str]:
    """Return the counterpart of each name that has exactly one among the others."""
    matches = {}
    for name in names:
        spellings = spellings_of(name, others, names)
        mutual = [other for other in spellings if spellings_of(other, [name], others)]
        if len(mutual) == 1:
            matches[name] = mutual[0]
    return matches


def words_of(name: str) -> list[str]:
    """Return a name's words in lower case, with `left` and `right` written out."""
    words = _SEPARATOR.split(_CAMEL_CASE.sub(" ", name).casefold())
    return [_SIDES.get(word, word) for word in words if word]


def sides_of(name: str) -> set[str]:
    """Return which of `left` and `right` a name says."""
    return set(_SIDES.values()).intersection(words_of(name))


@functools.lru_cache(maxsize=4096)
def label_key(name: str) -> Hashable:
    """Return what a label's spellings share, whatever their case, separators and word order."""
    return tuple(sorted(words_of(name))) or name, tuple(re.findall(r"\d+", name))
