"""The names of files, and how they become the names of samples."""

import functools
import itertools
import os
import re
import unicodedata
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path

from quorum.core.errors import InputError
from quorum.core.user_regex import UserRegex
from quorum.core.walking import can_list, is_hidden
from quorum.images.suffixes import IMAGE_SUFFIXES

UNSUPPORTED_SUFFIXES = (
    *(".avif", ".h5", ".hdr", ".heic", ".jp2", ".mgz", ".npy", ".npz", ".webp"),
    # Those of slide scanners and microscopes.
    *(".bif", ".czi", ".lif", ".lsm", ".mrxs", ".nd2", ".ndpi", ".qptiff", ".scn", ".vsi"),
)
SEPARATORS = "_. -"

MASK_WORD = r"masks?|labels?|segs?|segmentations?|annotations?|outlines?|gt|ground[_ ]?truth"
"""What masks and their folders are ordinarily called."""
PART_NAME = re.compile(r"train(?:ing)?|val(?:idation|id)?|test(?:ing)?", re.IGNORECASE)
NUMBER = re.compile(r"(?<![a-z\d])(?=[a-z]*\d+[a-z]+\d+[a-z])[a-z\d]{16,}|\d+")
"""A number in a path, or a random ID of letters and digits."""

_MASK_NAME = re.compile(rf"(?<![a-z])(?:{MASK_WORD})(?![a-z])", re.IGNORECASE)
# What would need quoting in a shell, a link or a path. Letters of any language stay.
_UNSAFE_CHARACTERS = re.compile(r"[\x00-,/:-@[-^`{-\xa0\s]+")
# Python reads the bytes of a file's name that aren't UTF-8 as these.
_SURROGATE = re.compile("[\ud800-\udfff]")


def image_stem(path: Path) -> str:
    """Return an image's name without its extension; empty for hidden files and other types."""
    # macOS writes letters and their accents apart.
    name = unicodedata.normalize("NFC", path.name)
    suffix = image_suffix(path)
    return name[: -len(suffix)] if suffix and not name.startswith(".") else ""


def image_suffix(path: Path) -> str:
    """Return an image's extension in lower case, such as `.nii.gz`; empty for other types."""
    return next((suffix for suffix in IMAGE_SUFFIXES if path.name.lower().endswith(suffix)), "")


def stems_or_paths(paths: list[str]) -> list[str]:
    """Return the files' names without extensions or, if two of these are equal, their paths."""
    stems = [image_stem(Path(path)) or Path(path).stem for path in paths]
    return stems if len(set(stems)) == len(stems) else paths


def is_mask_name(name: str) -> bool:
    """Return whether a name has a word that says that its file is a mask."""
    return bool(_MASK_NAME.search(name))


@functools.cache
def published_part(name: str) -> str:
    """Return `train` or `test` for a spelling of one, and else the name itself, such as `fold0`.

    A validation set is trained on.
    """
    if re.search(r"(?<![a-z])test|ts$", name, re.IGNORECASE):
        return "test"
    return "train" if re.search(r"train|val|tr$", name, re.IGNORECASE) else name


def group_similar_paths(paths: Iterable[str]) -> list[list[str]]:
    """Return the groups of paths that differ only in their numbers, the largest first."""
    groups = defaultdict(list)
    for path in paths:
        groups[NUMBER.sub("0", path)].append(path)
    return sorted(groups.values(), key=len, reverse=True)


def shared_folders(paths: Iterable[str]) -> list[str]:
    """Return the names of the folders that hold all of some relative paths, from the top down."""
    folders = [path.split("/")[:-1] for path in paths]
    return list(os.path.commonprefix(folders))  # noqa: RUF071 (it compares whole names)


def natural_order(name: str) -> list[str | int]:
    """Return a key that sorts `reader2` before `reader10`."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"(\d{1,100})", name)]


def visible_folders(parent: Path) -> list[Path]:
    """Return the folders in a folder, sorted, except those that are hidden or can't be opened."""
    folders = filter(can_list, parent.iterdir() if can_list(parent) else ())
    return sorted(folder for folder in folders if not is_hidden(folder.name))


def plain_name(text: str) -> str:
    """Return a name without the characters that need quoting in a shell, a path or a link.

    Raises:
        InputError: If it comes from a file's name that isn't UTF-8.
    """
    if _SURROGATE.search(text):
        raise InputError(
            f"the file name {text!a} isn't Unicode, which often happens to files from old archives",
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


def find_patient(name: str, pattern: str) -> str:
    """Return the patient in an image's name: what the pattern or its first group matches.

    Raises:
        InputError: If the pattern doesn't match.
    """
    whole, *groups = UserRegex(pattern).search(name) or (None,)
    patient = groups[0] if groups else whole
    if patient is None:
        raise InputError(
            f"the setting `patient` is {pattern!r}, which doesn't match the name {name}",
            "a regular expression that finds the patient's ID in every image's name, as 'p\\d+' "
            "finds p12 in p12_left.png",
            "correct `patient` in quorum.yaml, or wherever you set it, or omit it if every image "
            "is from a different patient",
        )
    return patient
