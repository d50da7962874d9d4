"""Every case has the same set of files: one for each channel, and one for each mask.

Files of different cases correspond if they have the same *template*, which is the stem with
`{case}` in place of the case's ID: `t1` for p1/t1.nii, and `{case}_t1` for p1_t1.nii.

Examples:
    p1/t1.nii  p1/t2.nii  p1/seg.nii  p2/...
    p1/ct.nii  p1/liver.nii  p1/spleen.nii  p2/...
    p1_t1.nii  p1_seg.nii  p2_t1.nii  p2_seg.nii
    ct.nii  liver.nii
"""

from collections.abc import Iterable

from quorum.cases.settings import FolderSettings
from quorum.folders.files.file_tree import FileGroups, FileTree, TreeFile, files_in
from quorum.folders.files.layouts.name_clues import (
    MAX_DISTINCT_NAMES,
    are_ambiguous_masks,
    are_readers,
    has_reserved_folder,
)
from quorum.folders.files.name_patterns import LAST_WORD, literal, with_wildcard
from quorum.names.files import SEPARATORS, is_mask_name


def propose(tree: FileTree) -> FolderSettings | None:
    """Return patterns such as `{case}/{channel}.nii` and `{case}/seg.nii`, or None."""
    by_template = group_by_template(tree)
    if not 1 < len(by_template) <= MAX_DISTINCT_NAMES or has_reserved_folder(tree):
        return None
    num_cases = max(len(files) for files in by_template.values())
    # If the folders are cases, most of them have the commonest file.
    if num_cases < len(tree.by_folder) / 2:
        return None

    channels = _channel_templates(tree, by_template, num_cases)
    masks = [template for template in by_template if template not in channels]
    if not channels or not masks or are_ambiguous_masks(without_case(masks)):
        return None
    # If the masks have a wildcard too, the channels are listed, or both would match every file.
    image_stem = with_wildcard("channel", channels, lists_values=len(masks) > 1)
    mask_stem = with_wildcard("reader" if are_readers(masks) else "structure", masks)
    return FolderSettings.with_patterns(
        images=tree.pattern("{case}", image_stem, files_in(by_template, channels)),
        masks=tree.pattern("{case}", mask_stem, files_in(by_template, masks)),
    )


def group_by_template(tree: FileTree) -> FileGroups:
    """Return groups such as `{"{case}_t1": [p1_t1.nii, p2_t1.nii], "{case}_seg": [...]}`."""
    by_template = tree.group_by(_template)
    is_one_pair = len(tree.files) == 2  # ct_1.nii and seg_1.nii
    no_template_recurs = len(by_template) == len(tree.files)  # ct.nii, liver.nii and left_lung.nii
    if not tree.has_folders and (is_one_pair or no_template_recurs):
        # These are the files of a single case, so no part of their names is an ID.
        return {literal(file.stem): [file] for file in tree.files}
    return by_template


def without_case(templates: Iterable[str]) -> list[str]:
    """Return `t1` for `{case}_t1`, and so on."""
    return [template.replace("{case}", "").strip(SEPARATORS) for template in templates]


def _template(file: TreeFile) -> str:
    """Put `{case}` for the ID in a stem: the folder's name, or else all but the last word."""
    if file.folder:
        before, case_id, after = file.stem.partition(file.folder)
        is_part_of_word = before[-1:].isalnum() or after[:1].isalnum()  # p1 in p10_t1
        if not case_id or is_part_of_word:
            return file.stem
        return before + "{case}" + after
    words = LAST_WORD.fullmatch(file.stem)
    return "{case}" + words["suffix"] if words else file.stem


def _channel_templates(tree: FileTree, by_template: FileGroups, num_cases: int) -> list[str]:
    """Return the templates of the images, or an empty list if they aren't clearly channels.

    It gives up at the first doubt, because each `are_masks` reads a file.
    """
    channels: list[str] = []
    for template, files in by_template.items():
        if is_mask_name(template) or tree.are_masks(files):
            continue
        is_missing_in_most_cases = len(files) < num_cases / 2
        # Where no name recurs, a second image may as well be a second case.
        may_be_another_case = num_cases == 1 and len(channels) > 0
        if is_missing_in_most_cases or may_be_another_case:
            return []
        channels.append(template)
    return channels
