"""What the names of folders and files say about their content."""

import re
from collections.abc import Collection, Iterable

from quorum.folders.files.file_tree import FileTree
from quorum.names.files import MASK_WORD, PART_NAME

IMAGE_FOLDER = re.compile(r"images?|imgs?|scans?|volumes?", re.IGNORECASE)
MAX_DISTINCT_NAMES = 200
"""More names than this must be case IDs, and not channels, readers or structures."""

_PLAIN_MASK = re.compile(MASK_WORD, re.IGNORECASE)
_PART_FOLDER = re.compile(rf"(?:{PART_NAME.pattern})[_ -]?(?:images|set|data)?", re.IGNORECASE)
# ASSUME: patients are called so or have long numbers, unlike classes such as grade2 (choice).
_PATIENT = re.compile(r"\d{3}|^(?:[cps]|pat|patient|case|sub|subj|subject)[_ -]?\d", re.IGNORECASE)
_BATCH = re.compile(r"(?:subset|fold|batch|part|split)[_ -]?\d+", re.IGNORECASE)
_READER = re.compile(r"reader|rater|observer|expert|annotator", re.IGNORECASE)


def are_patients(names: Iterable[str]) -> bool:
    """Return whether all names are like `p7`, `case_2` or `lung042`."""
    return all(_PATIENT.search(name) for name in names)


def are_readers(names: Iterable[str]) -> bool:
    """Return whether all names are like `rater1` or `expert_b`."""
    return all(_READER.search(name) for name in names)


def are_case_ids(names: Iterable[str]) -> bool:
    """Return whether all names have a digit, and none is a reader's."""
    return all(re.search(r"\d", name) and not _READER.search(name) for name in names)


def has_class_folders(tree: FileTree) -> bool:
    """Return whether the folders can be classes, such as `benign` and `malignant`."""
    folders = tree.by_folder
    is_folder_per_image = len(folders) == len(tree.files) and len(folders) > 2
    has_patient = any(_PATIENT.search(name) for name in folders)
    are_batches = all(map(_BATCH.fullmatch, folders))
    return not (is_folder_per_image or has_patient or are_batches or has_reserved_folder(tree))


def has_reserved_folder(tree: FileTree) -> bool:
    """Return whether a folder is like `images`, `masks` or `train`, and so no case or class."""
    reserved = (IMAGE_FOLDER, _PLAIN_MASK, _PART_FOLDER)
    return any(pattern.fullmatch(name) for name in tree.by_folder for pattern in reserved)


def are_ambiguous_masks(names: Collection[str]) -> bool:
    """Return whether a plain `masks` is beside others, such as `masks_bob`.

    It could then be another reader's, a consensus, or another version.
    """
    return len(names) > 1 and any(_PLAIN_MASK.fullmatch(name) for name in names)
