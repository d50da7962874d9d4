"""Recognise common folder layouts, so that users needn't write patterns in quorum.yaml.

Each layout has a module, which starts with examples. Its function `propose` returns path patterns
such as `images/{case}.png`, or None if the files aren't clearly in that layout. The first proposal
that matches nearly all files is used. Any other layout is left to the user, for whom
offers.py suggests patterns.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import TypeAlias

from quorum.cases.settings import FolderSettings
from quorum.folders.file_table import FileTable, FolderQuery, match_patterns
from quorum.folders.files.file_tree import FileTree
from quorum.folders.files.layouts import (
    case_files,
    class_folders,
    mask_folders,
    mask_suffixes,
    masks_only,
)

# ASSUME: a layout fits if it leaves at most one file unmatched, or one per ten matched (choice).
_MAX_UNMATCHED_SHARE = 0.1

_Layout: TypeAlias = Callable[[FileTree], FolderSettings | None]


def list_pairs(query: FolderQuery, more_paths: Sequence[str] = ()) -> FileTable | None:
    """Return the files of an ordinary layout with images and masks, also among `more_paths`."""
    layouts = [mask_folders.propose, mask_suffixes.propose, case_files.propose]
    return _first_that_fits(layouts, query, sorted([*query.image_paths, *more_paths]))


def list_masks_or_classes(query: FolderQuery) -> FileTable | None:
    """Return the files of an ordinary layout with only masks, or only images."""
    if query.needs_images:
        return _first_that_fits([class_folders.propose], query, query.image_paths)
    return _first_that_fits([masks_only.propose, class_folders.propose], query, query.image_paths)


def _first_that_fits(
    layouts: Iterable[_Layout], query: FolderQuery, paths: Sequence[str]
) -> FileTable | None:
    """Return the files as the first layout reads them whose patterns match nearly all."""
    tree = FileTree.of(query.root, paths) if paths else None
    if tree is None:
        return None
    for propose in layouts:
        patterns = propose(tree)
        if patterns is None:
            continue
        rows = match_patterns(query, patterns, strict=False)
        num_unmatched = len(paths) - len(rows)
        if num_unmatched <= max(1, _MAX_UNMATCHED_SHARE * len(rows)):
            return FileTable(rows, "proposed patterns", patterns, is_guessed=True)
    return None
