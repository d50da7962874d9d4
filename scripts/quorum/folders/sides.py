"""Which side of the body a path, a cell or a DICOM header names."""

import re
from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from quorum.folders.file_table import FileRow, may_be_dicom
from quorum.images.dicom.files import open_header
from quorum.images.limits import BadFile

_PAIRS = (
    ("left", "right"),
    ("l", "r"),
    ("os", "od"),
    ("oi", "od"),
    ("og", "od"),
    ("lt", "rt"),
    ("le", "re"),
    ("li", "re"),
    ("lcc", "rcc"),
    ("lmlo", "rmlo"),
    ("l1", "r1"),
    ("l2", "r2"),
    ("links", "rechts"),
    ("gauche", "droite"),
    ("gauche", "droit"),
    ("izquierdo", "derecho"),
    ("izquierda", "derecha"),
    ("sinistro", "destro"),
    ("sinistra", "destra"),
    ("sinister", "dexter"),
    ("左", "右"),
)
_SIDE_OF = {
    word: side for pair in _PAIRS for word, side in zip(pair, ("left", "right"), strict=True)
}
# RT is also radiotherapy, and RCC a cancer. These count at a name's end, or beside their opposite.
_AMBIGUOUS = frozenset({"lt", "rt", "le", "re", "li", "oi", "og", "rcc"})
# L1 is also a vertebra, and R1 a reader. These only count beside their opposite.
_NUMBERED = frozenset({"l1", "r1", "l2", "r2"})
_LONG_WORDS = "|".join(word for word in _SIDE_OF if word.isascii() and word.isalpha() and word[1:])
_SIDE_WORD = re.compile(
    rf"(?<![^\W\d_])(?:(?:{_LONG_WORDS})(?=eye|breast|knee|hip|hand|side|(?![^\W\d_]))"
    r"|[lr][12]?(?![^\W_]))|[左右]"
)
_CAMEL_CASE_GAP = re.compile(r"(?<=[a-z])(?=[A-Z])")
_RANDOM_ID = re.compile(r"[a-z\d]*(?:\d[a-z]+){2}\d[a-z\d]{6,}", re.IGNORECASE)
_EXTENSION = re.compile(r"(?:\.nii)?\.[a-z]{3,5}$|\.nii\.gz$")
_LATERALITY_KEYWORDS = ("ImageLaterality", "Laterality")


def sides_in(texts: Iterable[str]) -> dict[str, str]:
    """Return `left` or `right` for each text that names exactly one side, such as `P7_OD`."""
    words_of = {text: list(_side_words(text)) for text in set(texts)}
    present = {word for words in words_of.values() for word, _ in words}
    paired = {word for pair in _PAIRS if present.issuperset(pair) for word in pair}
    side_of = {}
    for text, words in words_of.items():
        sides = {_SIDE_OF[word] for word, is_clear in words if is_clear or word in paired}
        if len(sides) == 1:
            side_of[text] = sides.pop()
    return side_of


def sides_of_images(rows: Collection[FileRow]) -> list[str]:
    """Return each image's side: by its header, or by the last name in its path that has one.

    It is empty if neither says, and `unclear` if they disagree.
    """
    side_of = sides_in(name for row in rows for name in row.path.split("/"))
    sides = []
    for row in rows:
        names = (name for name in reversed(row.path.split("/")) if name != row.category)
        in_path = next(filter(None, map(side_of.get, names)), "")
        disagree = in_path and row.laterality and in_path != row.laterality
        sides.append("unclear" if disagree else row.laterality or in_path)
    return sides


def read_lateralities(rows: Iterable[FileRow], root: Path) -> None:
    """Fill in the `laterality` of those rows that are DICOM files."""
    for row in rows:
        if may_be_dicom(row.path):
            row.laterality = _read_laterality(root / row.path)


def are_opposite(first: str, second: str) -> bool:
    """Return whether two paths name opposite sides in like words, as `OD` and `OS` do."""
    ours = {word for word, _ in _side_words(first)}
    theirs = {word for word, _ in _side_words(second)} if ours else set()
    are_single = len(ours) == len(theirs) == 1
    return are_single and any(ours | theirs == set(pair) for pair in _PAIRS)


def _side_words(text: str) -> Iterator[tuple[str, bool]]:
    """Yield the words that may name a side, each with whether it clearly does."""
    spaced = _CAMEL_CASE_GAP.sub("_", _RANDOM_ID.sub("", text))
    folded = _EXTENSION.sub("", spaced.casefold())
    for match in _SIDE_WORD.finditer(folded):
        word, is_last = match[0], match.end() == len(folded)
        yield word, word not in _NUMBERED and (is_last or word not in _AMBIGUOUS)


def _read_laterality(path: Path) -> str:
    """Return the side in a file's header (DICOM PS3.3 C.7.3.1 and C.7.6.1); B and U name none."""
    try:
        with open_header(path, _LATERALITY_KEYWORDS) as (_, header):
            codes = [str(header.get(keyword) or "") for keyword in _LATERALITY_KEYWORDS]
    except BadFile:
        # Reading its image fails too, which gives the reason.
        return ""
    code = next(filter(None, codes), "")
    return {"L": "left", "R": "right"}.get(code.strip().upper(), "")
