"""A folder for each case, with one image and one segmentation, whatever 3D Slicer called them.

Example:
    07/3 Thorax.nrrd  07/Segmentation.seg.nrrd  p12a/ct.nii.gz  p12a/Segmentation_1.seg.nrrd
"""

from quorum.cases.settings import FolderSettings
from quorum.folders.files.file_tree import FileTree
from quorum.folders.files.layouts.name_clues import has_reserved_folder
from quorum.images.suffixes import SLICER_SUFFIX


def propose(tree: FileTree) -> FolderSettings | None:
    """Return patterns such as `{case}/*.nrrd` and `{case}/*.seg.nrrd`, or None."""
    masks = [file for file in tree.files if file.extension == SLICER_SUFFIX]
    images = [file for file in tree.files if file.extension != SLICER_SUFFIX]
    has_one_image_each = len(images) == len({file.folder for file in images}) == len(tree.by_folder)
    has_one_mask_each = len(masks) == len({file.folder for file in masks}) > 0
    if not (tree.has_folders and has_one_image_each and has_one_mask_each):
        return None
    if has_reserved_folder(tree) or tree.are_masks(images):
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern("{case}", "*", images), masks=tree.pattern("{case}", "*", masks)
    )
