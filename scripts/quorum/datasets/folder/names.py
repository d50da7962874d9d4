"""What the names of files say, and how they become the names of samples."""

import itertools
import re
import unicodedata
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from quorum.core.errors import InputError
from quorum.images.image_files import SUFFIXES

# The words that tell images from masks in the names of files.
_ROLE_WORD = re.compile(
    r"(?:^|[_. -])(masks?|labels?|seg|segmentation|gt|outline|images?|img|volumes?|scans?|ct)"
    r"(?=$|[\d_. -])",
    re.IGNORECASE,
)
_MASK_WORD_STARTS = ("mask", "label", "seg", "gt", "outline")
SEPARATORS = "_. -"

# What would need quoting in a shell, a link or a path. Letters of any language stay.
_UNSAFE_CHARACTERS = re.compile(r"[\x00-,/:-@[-^`{-\xa0\s]+")
# Python reads the bytes of a file's name that aren't UTF-8 as these.
_SURROGATE = re.compile("[\ud800-\udfff]")


def image_stem(path: Path) -> str:
    """Return an image's name without its extension; empty for hidden files and other types."""
    # macOS writes letters and their accents apart.
    name = unicodedata.normalize("NFC", path.name)
    if name.startswith("."):
        return ""
    for suffix in SUFFIXES:
        if name.lower().endswith(suffix):
            return name[: -len(suffix)]
    return ""


def pairing_key(stem: str) -> str:
    """Return what the names of an image and its mask share: `07` of `ct_07` and `mask_07`."""
    return _ROLE_WORD.sub("", stem).strip(SEPARATORS) or stem


def is_mask_name(stem: str) -> bool:
    """Return whether a name says that its file is a mask."""
    return any(word.lower().startswith(_MASK_WORD_STARTS) for word in _ROLE_WORD.findall(stem))


def is_hidden(relative_path: str) -> bool:
    """Return whether a file is hidden, or lies in a hidden folder or in macOS's `__MACOSX`."""
    return any(part.startswith(".") or part == "__MACOSX" for part in Path(relative_path).parts)


def visible_folders(parent: Path) -> list[Path]:
    """Return the folders in a folder, sorted, without the hidden ones."""
    folders = (path for path in parent.iterdir() if path.is_dir())
    return sorted(folder for folder in folders if not folder.name.startswith("."))


def plain_name(text: str) -> str:
    """Return a name without the characters that need quoting in a shell, a path or a link.

    Raises:
        InputError: If it comes from a file's name that isn't UTF-8.
    """
    if _SURROGATE.search(text):
        raise InputError(
            f"the file name {text!a} isn't Unicode, as from an old archive",
            "file names in UTF-8",
            "rename the files, for example with convmv -r -f cp1252 -t utf8 --notest",
        )
    return _UNSAFE_CHARACTERS.sub("_", unicodedata.normalize("NFC", text)).strip("_.") or "unnamed"


def unique_plain_names(texts: Iterable[str]) -> list[str]:
    """Return the `plain_name` of each text. Those that turn out the same are numbered."""
    names = [plain_name(text) for text in texts]
    totals = Counter(names)
    taken = set(names)
    unique_names = []
    for name in names:
        if totals[name] == 1:
            unique_names.append(name)
            continue
        numbered_names = (f"{name}_{number}" for number in itertools.count(1))
        free_name = next(numbered for numbered in numbered_names if numbered not in taken)
        taken.add(free_name)
        unique_names.append(free_name)
    return unique_names


def find_patient(name: str, pattern: str | None) -> str:
    """Return the patient in an image's name: what the pattern or its first group matches.

    Without a pattern, it is the whole name.

    Raises:
        InputError: If the pattern isn't valid, or doesn't match.
    """
    if pattern is None:
        return name
    try:
        match = re.search(pattern, name)
    except re.error:
        match = None
    if match is None:
        raise InputError(
            f"source.patient, {pattern!r}, doesn't match the name {name}",
            r"a regular expression that matches the patient in every file's name, such as 'p\d+'",
            "correct it, or omit it if each image is from another patient",
        )
    return match[1] if match.re.groups else match[0]
