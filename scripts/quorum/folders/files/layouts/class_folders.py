"""A folder of images for each class, and no masks.

Examples:
    benign/x.png  malignant/y.png
    benign/1.png  malignant/1.png
"""

from collections import Counter

from quorum.cases.settings import FolderSettings
from quorum.folders.files.file_tree import FileTree, stems_of
from quorum.folders.files.layouts.name_clues import has_class_folders
from quorum.names.files import is_mask_name


def propose(tree: FileTree) -> FolderSettings | None:
    """Return a pattern such as `{class}/*.png`, or None."""
    if not tree.has_folders or not has_class_folders(tree):
        return None
    if _folders_share_cases(tree) or _has_masks(tree):
        return None
    return FolderSettings.with_patterns(images=tree.pattern("{class}", "*", tree.files))


def _folders_share_cases(tree: FileTree) -> bool:
    """Return whether most names recur, as in t1/x.png and t2/x.png, which are channels or views.

    Plain numbers don't count, since each class may number its files from 1.
    """
    num_folders = Counter(stem for files in tree.by_folder.values() for stem in stems_of(files))
    shared = [stem for stem, count in num_folders.items() if count > 1 and not stem.isdigit()]
    return len(shared) > len(num_folders) / 2


def _has_masks(tree: FileTree) -> bool:
    """Return whether a file is named like a mask, or some look like masks while others don't."""
    if any(is_mask_name(file.stem) for file in tree.files):
        return True
    by_folder_and_format = tree.group_by(lambda file: f"{file.folder}/{file.extension}")
    look_like_masks = [tree.are_masks(files) for files in by_folder_and_format.values()]
    # If all do, they are images of few shades, such as drawings.
    return any(look_like_masks) and not all(look_like_masks)
