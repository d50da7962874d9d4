"""Masks without images, which are enough to compare readers.

Examples:
    alice/case1.png  bob/case1.png
    case1_alice.png  case1_bob.png  case2_alice.png  case2_bob.png
    case1/liver.nii  case1/spleen.nii  case2/...
    case1.png  case2.png
"""

import re

from quorum.cases.settings import FolderSettings
from quorum.folders.files.file_tree import FileTree, stems_of
from quorum.folders.files.layouts.case_files import group_by_template, without_case
from quorum.folders.files.layouts.name_clues import are_case_ids, are_patients, are_readers
from quorum.folders.files.name_patterns import with_wildcard

_NUM_CHECKED_FOLDERS = 8
_NUMBERED_NAME = re.compile(r"\D*\d+")


def propose(tree: FileTree) -> FolderSettings | None:
    """Return a pattern such as `{reader}/{case}.png`, or None."""
    first_folders = list(tree.by_folder.values())[:_NUM_CHECKED_FOLDERS]
    if not all(tree.are_masks(files) for files in first_folders):
        return None
    if tree.has_folders and not are_patients(tree.by_folder):
        pattern = _folder_per_reader(tree)
    else:
        pattern = _several_masks_per_case(tree) or _one_mask_per_case(tree)
    return FolderSettings.with_patterns(masks=pattern) if pattern else None


def _folder_per_reader(tree: FileTree) -> str | None:
    """Return the pattern of alice/case1.png and bob/case1.png."""
    stems = stems_of(tree.files)
    a_case_recurs = are_case_ids(stems) and len(stems) < len(tree.files)
    if a_case_recurs or are_readers(tree.by_folder):
        return tree.pattern(with_wildcard("reader", tree.by_folder), "{case}", tree.files)
    return None


def _several_masks_per_case(tree: FileTree) -> str | None:
    """Return the pattern of case1_alice.png, case1/rater1.png or case1/liver.png."""
    templates = list(group_by_template(tree))
    names = without_case(templates)
    if are_readers(names):
        return tree.pattern("{case}", with_wildcard("reader", templates), tree.files)

    # Other names only stand for readers or structures if several cases have them.
    a_template_recurs = len(templates) < len(tree.files)
    if len(templates) == 1 or not a_template_recurs:
        return None
    if any(_is_numbered_part(name) for name in names):
        return None
    # By convention, case1/liver.png names a structure, and case1_alice.png a reader.
    wildcard = "structure" if tree.has_folders else "reader"
    return tree.pattern("{case}", with_wildcard(wildcard, templates), tree.files)


def _is_numbered_part(name: str) -> bool:
    """Return whether a name is like `slice3`, and unlike `rater3` or `liver`."""
    return bool(_NUMBERED_NAME.fullmatch(name)) and not are_readers([name])


def _one_mask_per_case(tree: FileTree) -> str | None:
    """Return the pattern of case1.png and case2.png, which are a single reader's."""
    if tree.has_folders or not are_case_ids(stems_of(tree.files)):
        return None
    return tree.pattern("", "{case}", tree.files)
