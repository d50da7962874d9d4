"""Each mask lies beside its image, and adds a suffix to the image's name.

Examples:
    x.png  x_mask.png
    x.png  x_alice.png  x_bob.png
    benign/x.png  benign/x_mask.png  malignant/y.png  malignant/y_mask.png
"""

import re
from collections.abc import Sequence

from quorum.cases.settings import FolderSettings
from quorum.folders.files.file_tree import FileGroups, FileTree, TreeFile, files_in, stems_of
from quorum.folders.files.layouts.name_clues import (
    MAX_DISTINCT_NAMES,
    are_patients,
    has_class_folders,
)
from quorum.folders.files.name_patterns import added_suffix, mask_stem_patterns
from quorum.names.files import is_mask_name

_LETTER = re.compile(r"[^\W\d_]")


def propose(tree: FileTree) -> FolderSettings | None:
    """Return patterns such as `{class}/{case}.png` and `{class}/{case}_mask.png`, or None."""
    folder = _folder_pattern(tree)
    by_suffix = _group_by_suffix(tree)
    if folder is None or len(by_suffix) > MAX_DISTINCT_NAMES:
        return None

    mask_suffixes = [
        suffix
        for suffix, files in by_suffix.items()
        if suffix and (is_mask_name(suffix) or tree.are_masks(files))
    ]
    mask_stems = mask_stem_patterns(mask_suffixes)
    if not mask_stems:
        return None

    image_suffixes = [suffix for suffix in by_suffix if suffix not in mask_suffixes]
    # Beside x.png, x_2.png is another case, but x_t2.png could also be a second channel.
    if any(_LETTER.search(suffix) for suffix in image_suffixes):
        return None
    images = files_in(by_suffix, image_suffixes)
    if _may_include_masks(tree, images, mask_suffixes):
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern(folder, "{case}", images),
        masks=tree.mask_patterns(folder, mask_stems, files_in(by_suffix, mask_suffixes)),
    )


def _folder_pattern(tree: FileTree) -> str | None:
    """Return the folders' wildcard: empty if there are none, and None if they are unclear."""
    if not tree.has_folders:
        return ""
    if are_patients(tree.by_folder):
        return "{patient}"
    return "{class}" if has_class_folders(tree) else None


def _group_by_suffix(tree: FileTree) -> FileGroups:
    """Return groups such as `{"": [x.png, y.png], "_mask": [x_mask.png, y_mask.png]}`."""
    stems_in = {folder: stems_of(files) for folder, files in tree.by_folder.items()}
    return tree.group_by(lambda file: added_suffix(file.stem, stems_in[file.folder]))


def _may_include_masks(
    tree: FileTree, images: Sequence[TreeFile], mask_suffixes: Sequence[str]
) -> bool:
    """Return whether some of the files that were taken for images may be masks."""
    for stem in stems_of(images):
        # y_mask.png without y.png is harmless: the masks' pattern matches it. y_seg.png is not.
        if is_mask_name(stem) and not stem.endswith(tuple(mask_suffixes)):
            return True
    # Beside x_mask.png, x.png is an image. Beside x_bob.png, it may be a mask too, so it is read.
    if any(is_mask_name(suffix) for suffix in mask_suffixes):
        return False
    return tree.are_masks(images)
