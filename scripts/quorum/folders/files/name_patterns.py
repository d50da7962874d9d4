"""Find the pattern that some names share. A *stem* is a file's name without its extension."""

import os
import re
from collections import Counter
from collections.abc import Collection
from typing import NamedTuple

from quorum.names.files import SEPARATORS, is_mask_name

LAST_WORD = re.compile(rf"(?P<start>.+)(?P<suffix>[{SEPARATORS}][^{SEPARATORS}]+)")
"""Splits `case_1_mask` into `case_1` and `_mask`."""


class StemPatterns(NamedTuple):
    """The pattern of the images' stems, and the `mask_stem_patterns` that go with it."""

    image: str
    masks: list[str]


def literal(name: str) -> str:
    """Return a pattern for a name that may have braces."""
    return re.sub(r"[{}]", "*", name)


def with_wildcard(wildcard: str, names: Collection[str], *, lists_values: bool = False) -> str:
    """Return a pattern such as `masks_{reader}` for `masks_ann` and `masks_bob`.

    With `lists_values`, it is `masks_{reader,ann|bob}`. A single name is its own pattern.
    """
    if len(names) == 1:
        return next(iter(names))
    start, end = split_affixes(names)
    if lists_values:
        values = sorted(name.removeprefix(start).removesuffix(end) for name in names)
        wildcard += "," + "|".join(map(re.escape, values))
    return start + "{" + wildcard + "}" + end


def split_affixes(names: Collection[str]) -> tuple[str, str]:
    """Return the whole words that several names all start with, and all end with."""
    return _common_affixes(names, unbroken=r"[^\W_]*")


def added_suffix(stem: str, stems: Collection[str]) -> str:
    """Return the suffix that turns one of `stems` into `stem`; empty if there is none.

    That is the shortest suffix, unless a longer one starts with a word for masks. So `x_mask_1`
    adds `_mask_1` to `x`, even if there is an `x_mask`.
    """
    suffix = ""
    start = stem
    while words := LAST_WORD.fullmatch(start):
        start = words["start"]
        if start in stems and (not suffix or is_mask_name(words["suffix"])):
            suffix = stem.removeprefix(start)
    return suffix


def mask_stem_patterns(suffixes: Collection[str]) -> list[str]:
    """Return the pattern of the masks' stems, given their `added_suffix`; none if it is unclear.

    A second pattern is that of further files of the same mask, such as `x_mask_1`.
    """
    shortest = min(suffixes, key=len, default="")
    if len(suffixes) == 1:
        return ["{case}" + literal(shortest)]
    if not shortest:
        return []
    others = [suffix for suffix in suffixes if suffix != shortest]
    if all(re.fullmatch(rf"{re.escape(shortest)}_\d+", suffix) for suffix in others):
        return ["{case}" + shortest, "{case}" + shortest + "_*"]
    # _mask_old is no other reader than _mask, but _reader10 is another than _reader1.
    if any(suffix.startswith(shortest) for suffix in others) and not shortest[-1].isdigit():
        return []
    return ["{case}" + with_wildcard("reader", suffixes, lists_values=True)]


def pair_stems(image_stems: set[str], mask_stems: set[str]) -> StemPatterns | None:
    """Return patterns that give at least half of the masks an image, if there are any."""
    if len(image_stems) == len(mask_stems) == 1 and image_stems != mask_stems:
        return StemPatterns(literal(min(image_stems)), [literal(min(mask_stems))])

    suffixes: Counter[str] = Counter()
    for stem in sorted(mask_stems):
        if stem in image_stems:
            suffixes[""] += 1
        elif suffix := added_suffix(stem, image_stems):
            suffixes[suffix] += 1
    if suffixes.total() < len(mask_stems) / 2:
        return _pair_by_middles(image_stems, mask_stems)
    # Next to equal stems, a rare suffix is that of a mask whose image is missing.
    are_mostly_equal = suffixes[""] > suffixes.total() / 2
    masks = ["{case}"] if are_mostly_equal else mask_stem_patterns(suffixes)
    return StemPatterns("{case}", masks) if masks else None


def _pair_by_middles(image_stems: set[str], mask_stems: set[str]) -> StemPatterns | None:
    """Pair `img_01` with `mask_01`."""
    image_pattern, image_cases = _split_off_cases(image_stems)
    mask_pattern, mask_cases = _split_off_cases(mask_stems)
    if len(image_cases & mask_cases) < len(mask_cases) / 2:
        return None
    return StemPatterns(image_pattern, [mask_pattern])


def _split_off_cases(stems: Collection[str]) -> tuple[str, set[str]]:
    """Return `img_{case}` and the cases `01` and `02`, given `img_01` and `img_02`."""
    start, end = _common_affixes(stems, unbroken=r"\d*")
    cases = {stem.removeprefix(start).removesuffix(end) for stem in stems}
    return literal(start) + "{case}" + literal(end), cases


def _common_affixes(names: Collection[str], unbroken: str) -> tuple[str, str]:
    """Return what all names start and end with, without cutting into a match of `unbroken`."""

    def common_start(texts: list[str]) -> str:
        shared = os.path.commonprefix(texts)  # noqa: RUF071 (they are no paths)
        return re.sub(f"{unbroken}$", "", shared)

    start = common_start(list(names))
    reversed_rests = [name.removeprefix(start)[::-1] for name in names]
    return start, common_start(reversed_rests)[::-1]
