"""Which names mean the same: those of classes and sites, and those of patients and readers.

Mask files, outlines and boxes find their images by `person_key` too. An exact spelling wins, and
two spellings stay two cases if each has an image, or a mask of the same reader and structure.
"""

import re
import unicodedata
from collections import Counter
from collections.abc import Callable, Collection, Iterable

# The soft hyphen, and characters without a width, which come with text that was pasted.
_INVISIBLE = re.compile("[\u00ad\u200b-\u200f\u2060\ufeff]")
_DASH = re.compile("[\u2010-\u2015]")
_SEPARATORS = r"[\s_.,/\\^'-]+"
# The minus in `day -1` and in `1e-5` is no gap.
_GAP_AFTER_WORD = re.compile(r"(?<=[^\W\d_])(?! -\d|(?<=\de)-\d)[\s_-]+(?=[^\W_])")
_MAX_PADDED_DIGITS = 10
_SERIAL_NUMBER = re.compile(r"(?:image|img)?[_ -]?\(?\d{1,5}\)?", re.I)


def plain_number(cell: str) -> str:
    """Return a whole number without decimals, such as `1` for `1.0`; any other cell as it is."""
    return re.sub(r"^(-?\d+)[.,]0+$", r"\1", cell.replace("\N{MINUS SIGN}", "-"))


def folded(name: str) -> str:
    """Return a name without what nobody sees, such as the form of an accent, and in lower case."""
    text = _DASH.sub("-", _INVISIBLE.sub("", unicodedata.normalize("NFKC", name)))
    return plain_number(text.strip()).casefold()


def spelling_key(name: str) -> str:
    """Return what all spellings of a class share: `Non-COVID` and `non covid` give `noncovid`.

    Signs stay, as in `ER-`, and so does what is between digits, as in `1-2`.
    """
    text = re.sub(r"(?<![\d.,])0+(?=\d)", "", folded(name).removesuffix("."))
    return _GAP_AFTER_WORD.sub("", " ".join(text.split()))


def person_key(name: str) -> str:
    """Return what all spellings of a patient or reader share: `P-010` and `p10` give `p10`.

    Numbers stay apart, so `1_21` isn't `12_1`.
    """
    text = re.sub(r"(?<!\d)0+(?=\d)", "", folded(name))
    words = re.sub(_SEPARATORS, " ", text)
    return re.sub(r"(?<!\d) | (?!\d)", "", words) or name


def lower_case(names: Iterable[str]) -> list[str]:
    """Return names as they are compared where only their letter case may differ."""
    return [name.casefold() for name in names]


def is_serial_number(name: str) -> bool:
    """Return whether a name is like `7` or `img_007`."""
    return bool(_SERIAL_NUMBER.fullmatch(name))


def common_spellings(name: str) -> set[str]:
    """Return a patient's ID with the usual letter cases, separators and leading zeros.

    They all have its `person_key`. This is for where only a digest of another spelling is known.
    """
    key = person_key(name)
    spellings = {name}
    for text in {key, " ".join(re.findall(r"\d+|[^\W\d_]+", name))}:
        words = re.findall(r"\d+|[^\d ]+", text)
        for width in range(_MAX_PADDED_DIGITS + 1):
            # With a width of 0, the numbers stay as they are.
            padded = [w.lstrip("0").zfill(width) if width and w.isdigit() else w for w in words]
            spellings.update(separator.join(padded) for separator in ("", "_", "-", " ", "."))
    same = [text for text in spellings if person_key(text) == key]
    return {case for text in same for case in (text, text.lower(), text.upper(), text.title())}


def spelled_as(name: str, known: Collection[str]) -> str:
    """Return the one of the `known` names that a name is a spelling of, or else the name itself."""
    if name in known:
        return name
    key = spelling_key(name)
    return next((other for other in known if spelling_key(other) == key), name)


def usual_spellings(
    names: Iterable[str], key: Callable[[str], str] = spelling_key
) -> dict[str, str]:
    """Return for each name the most frequent one with the same `key`."""
    counts = Counter(names)
    keys = {name: key(name) for name in counts}
    usual: dict[str, str] = {}
    for name in sorted(counts, key=lambda name: (counts[name], name), reverse=True):
        usual.setdefault(keys[name], name)
    return {name: usual[keys[name]] for name in counts}
