"""Find the case that a mask file belongs to, and what else its path says."""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import InputError
from quorum.images.folder.cases import Case, MaskSource
from quorum.images.folder.names import (
    SEPARATORS,
    comparable,
    image_stem,
    pairing_key,
    plain_name,
    without_role,
)


class PairedMask(NamedTuple):
    """A mask file with its case's key, and the other words of its path: a reader, a structure."""

    path: Path
    key: str
    tags: tuple[str, ...]


class KeyIndex:
    """Finds cases' keys in the names of masks."""

    def __init__(self, keys: Collection[str]) -> None:
        self._keys = keys
        counts = Counter(map(comparable, keys))
        self._by_spelling = {comparable(key): key for key in keys if counts[comparable(key)] == 1}
        self._forms = set(map(_form, keys))

    def __contains__(self, key: str) -> bool:
        return key in self._keys

    def split(self, name: str) -> tuple[str, str] | None:
        """Return the key in a name, and its other words; None if it has none."""
        if name in self._keys:
            return name, ""
        # Next to an image c2_2, the mask c1_2 is of a missing image, and not of c1.
        if _form(name) not in self._forms and (found := split_key(name, self._keys)):
            return found
        key = self._by_spelling.get(comparable(name))
        return (key, "") if key else None


def pair_mask(path: Path, folders: Sequence[str], keys: KeyIndex) -> PairedMask:
    """Find a case's key in a mask's name or `folders`: x.png, x_ann.png, ann/x.png or x/ann.png.

    If none of the `keys` is there, the mask gets the key of its own name.
    """
    parts = [*folders, image_stem(path)]
    # In 001/2.png, the folder is the case, although the file's name resembles 002.
    exact_last = sorted(range(len(parts)), key=lambda index: pairing_key(parts[index]) in keys)
    for index in reversed(exact_last):
        if found := keys.split(pairing_key(parts[index])):
            key, rest = found
            others = [*parts[:index], rest, *parts[index + 1 :]]
            tags = [without_role(part) for part in others if pairing_key(part) != key]
            return PairedMask(path, key, tuple(filter(None, tags)))
    return PairedMask(path, pairing_key(parts[-1]), tuple(parts[:-1]))


def case_keys(cases: Sequence[Case]) -> dict[str, str]:
    """Return the cases' names by what their masks may be named after: a case, patient or folder."""
    aliases = []
    for case in cases:
        names = {case.name, Path(case.name).name, case.patient, plain_name(case.patient)}
        if case.is_series:
            folders = Path(case.series_files[0][0]).parent.parts
            names |= {*folders, "_".join(folders), *re.findall(r"\d{3,}$", case.patient)}
        aliases += [(key, case.name) for key in set(map(pairing_key, names))]
    counts = Counter(key for key, _ in aliases)
    return {key: name for key, name in aliases if counts[key] == 1}


def split_key(name: str, keys: Collection[str]) -> tuple[str, str] | None:
    """Return the longest of the keys that a name starts or ends with, and its other words."""
    if name in keys:
        return name, ""
    gaps = list(re.finditer(f"[{SEPARATORS}]+", name))
    at_start = [(name[: gap.start()], name[gap.end() :]) for gap in reversed(gaps)]
    # A number before a key is more likely a part of another case's name than a reader.
    at_end = [(last, first) for first, last in reversed(at_start) if not first.isdigit()]
    return next((parts for parts in at_start + at_end if parts[0] in keys), None)


def mask_sources(masks: Iterable[PairedMask]) -> dict[str, tuple[MaskSource, ...]]:
    """Return the masks by their case's key. The first tag is the reader, any other the structure.

    A further tag that is the same in all of a reader's files says nothing, as in 1st/x_manual.gif.

    Raises:
        InputError: If two files have the same case and tags.
    """
    masks = list(masks)
    num_variants = Counter(tags[:1] for tags in {mask.tags for mask in masks})
    has_structures = any(count > 1 for count in num_variants.values())
    sources = defaultdict(list)
    seen: dict[tuple[str, ...], Path] = {}
    for path, key, tags in masks:
        if (other := seen.setdefault((key, *tags), path)) != path:
            raise same_image_error(path, other)
        structure = " ".join(tags[1:]) if has_structures else ""
        sources[key].append(MaskSource(str(path), "".join(tags[:1]), structure))
    return {key: tuple(found) for key, found in sources.items()}


def same_image_error(path: Path, other: Path) -> InputError:
    """Return the error for two files that have the same role in the same case."""
    return InputError(
        f"{path} and {other.name} belong to the same image",
        "one file per image in each folder",
        "remove one of them, or list the images in a CSV",
    )


def _form(name: str) -> str:
    return re.sub(r"\d+", "0", name)
