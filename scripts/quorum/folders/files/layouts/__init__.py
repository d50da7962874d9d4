"""Recognise common folder layouts, so that users needn't write patterns in quorum.yaml.

Each layout has a module, which starts with examples. Its function `propose` returns path patterns
such as `images/{case}.png`, or None if the files aren't clearly in that layout. The first proposal
that matches nearly all files is used. Any other layout is left to the user, for whom
offers.py suggests patterns.
"""

import posixpath
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import TypeAlias

from quorum.cases.settings import FolderSettings
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, match_patterns
from quorum.folders.files.file_tree import FileTree
from quorum.folders.files.layouts import (
    case_files,
    class_folders,
    mask_folders,
    mask_suffixes,
    masks_only,
    slicer_folders,
)
from quorum.folders.files.written_masks import is_own_mask, is_segmentation
from quorum.names.files import image_stem, is_mask_name

# ASSUME: a layout fits if it leaves at most one file unmatched, or one per ten matched (choice).
_MAX_UNMATCHED_SHARE = 0.1

_Layout: TypeAlias = Callable[[FileTree], FolderSettings | None]


def list_pairs(query: FolderQuery, more_paths: Sequence[str] = ()) -> FileTable | None:
    """Return the files of an ordinary layout with images and masks, also among `more_paths`."""
    layouts = [
        mask_folders.propose,
        mask_suffixes.propose,
        case_files.propose,
        slicer_folders.propose,
    ]
    by_products = _by_products(query)
    paths = sorted({*query.image_paths, *more_paths} - by_products.keys())
    table = _first_that_fits(layouts, query, paths)
    # Predicted and corrected masks needn't be named like the others; see `written_masks`.
    for find_written in (_own_masks, _segmentations):
        if table is None and (written := find_written(query.root, paths)):
            paths = sorted(set(paths) - written)
            table = _first_that_fits(layouts, query, paths)
    if table and by_products:
        table.rows = [row for row in table.rows if row.path not in by_products]
        table.rows += [FileRow(path, "unused", reason=why) for path, why in by_products.items()]
    return table


def list_masks_or_classes(query: FolderQuery) -> FileTable | None:
    """Return the files of an ordinary layout with only masks, or only images."""
    if query.needs_images:
        return _first_that_fits([class_folders.propose], query, query.image_paths)
    return _first_that_fits([masks_only.propose, class_folders.propose], query, query.image_paths)


def _by_products(query: FolderQuery) -> dict[str, str]:
    """Return the images that editors save besides the masks, each with what it is."""
    paths = set(query.paths)
    reasons = {}
    for path in query.image_paths:
        in_classes = path.replace("SegmentationObject/", "SegmentationClass/")
        if f"{posixpath.splitext(path)[0]}.mrml" in paths:
            reasons[path] = "a picture of 3D Slicer's scene"
        elif in_classes != path and in_classes in paths and not query.settings.instances:
            reasons[path] = "the objects of a mask in SegmentationClass"
    return reasons


def _own_masks(root: Path, paths: Sequence[str]) -> set[str]:
    """Return Quorum's masks in folders of masks. They, or their folders, are named like images."""
    masks = {path for path in paths if is_mask_name(posixpath.dirname(path))}
    stems = {image_stem(Path(path)) for path in paths if path not in masks} if masks else set()
    named = (path for path in masks if {image_stem(Path(path)), Path(path).parent.name} & stems)
    return {path for path in named if is_own_mask(root / path)}


def _segmentations(root: Path, paths: Sequence[str]) -> set[str]:
    return set(filter(is_segmentation, paths))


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
