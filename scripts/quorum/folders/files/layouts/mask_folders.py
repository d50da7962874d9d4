"""A folder of images beside one or more folders of masks.

Examples:
    images/x.png  masks/x.png
    images/x.png  masks_alice/x.png  masks_bob/x.png
    ct/img_01.nii  liver/mask_01.nii
"""

import re

from quorum.cases.settings import FolderSettings
from quorum.folders.files.file_tree import FileTree, files_in, stems_of
from quorum.folders.files.layouts.name_clues import (
    IMAGE_FOLDER,
    MAX_DISTINCT_NAMES,
    are_ambiguous_masks,
    are_patients,
)
from quorum.folders.files.name_patterns import pair_stems, with_wildcard
from quorum.names.files import MASK_WORD

_MASK_FOLDER = re.compile(rf"(?:{MASK_WORD})(?:[_ -].+)?", re.IGNORECASE)


def propose(tree: FileTree) -> FolderSettings | None:
    """Return patterns such as `images/{case}.png` and `masks_{reader}/{case}.png`, or None."""
    image_folders, mask_folders = _image_and_mask_folders(tree)
    if len(image_folders) != 1 or not mask_folders or are_ambiguous_masks(mask_folders):
        return None
    images = files_in(tree.by_folder, image_folders)
    masks = files_in(tree.by_folder, mask_folders)
    stems = pair_stems(stems_of(images), stems_of(masks))
    if stems is None:
        return None

    # With masks_a/x_left.png and masks_b/x_right.png, it is unclear which part names the reader.
    folders_name_readers = len(mask_folders) > 1
    stems_name_readers = "{reader" in stems.masks[0]
    if folders_name_readers and stems_name_readers:
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern(image_folders[0], stems.image, images),
        masks=tree.mask_patterns(with_wildcard("reader", mask_folders), stems.masks, masks),
    )


def _image_and_mask_folders(tree: FileTree) -> tuple[list[str], list[str]]:
    """Tell the folders apart by their names or, failing that, by their files' pixel values."""
    folders = tree.by_folder
    named_images = [name for name in folders if IMAGE_FOLDER.fullmatch(name)]
    named_masks = [name for name in folders if _MASK_FOLDER.fullmatch(name)]
    if named_images and named_masks:
        return named_images, named_masks

    is_folder_per_case = len(folders) > MAX_DISTINCT_NAMES or are_patients(folders)
    if is_folder_per_case or not tree.has_folders:
        return [], []
    candidates = [name for name in folders if name not in named_images]
    mask_folders = [name for name in candidates if tree.are_masks(folders[name])]
    image_folders = [name for name in folders if name not in mask_folders]
    return image_folders, mask_folders
