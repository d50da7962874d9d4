"""Recognise common folder layouts, so that users needn't write patterns in quorum.yaml.

Each layout is a function that returns the patterns for a tree of files, or None. The guide
own-images.md lists the same ones. Anything else is left to the user; offers.py suggests patterns.

A file's *kind* is its stem without the case's ID: `t1` for p07/t1.nii, `{case}_t1` for p07_t1.nii.
Its *ending* is what its stem adds to that of another file: `_mask` for x_mask.png next to x.png.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import TypeAlias

from quorum.folders.declarations import read_dataset_json
from quorum.folders.file_table import FileTable, FolderQuery, match_patterns
from quorum.folders.file_tree import FileTree, TreeFile
from quorum.folders.name_patterns import (
    LAST_WORD,
    added_ending,
    literal,
    mask_stem_patterns,
    pair_stems,
    with_wildcard,
)
from quorum.folders.names import MASK_WORD, PART_NAME, SEPARATORS, is_mask_name
from quorum.folders.patterns import PatternEntry
from quorum.folders.settings import FolderSettings

_IMAGE_FOLDER = re.compile(r"images?|imgs?|scans?|volumes?", re.IGNORECASE)
_MASK_FOLDER = re.compile(MASK_WORD, re.IGNORECASE)
_READERS_FOLDER = re.compile(rf"(?:{MASK_WORD})(?:[_ -].+)?", re.IGNORECASE)
# ASSUME: patients are called so or have long numbers, unlike classes such as grade2 (choice).
_PATIENT = re.compile(r"\d{3}|^(?:[cps]|pat|patient|case|sub|subj|subject)[_ -]?\d", re.IGNORECASE)
_READER = re.compile(r"reader|rater|observer|expert|annotator", re.IGNORECASE)
# ASSUME: a layout fits if it leaves at most one in ten image files unexplained (choice).
_MAX_UNEXPLAINED_SHARE = 0.1
# More distinct names than this must be case IDs, not channels, readers or structures.
_MAX_KINDS = 200
_NUM_CHECKED_FOLDERS = 8

_Groups: TypeAlias = Mapping[str, list[TreeFile]]


def list_pairs(query: FolderQuery) -> FileTable | None:
    """Return the files of an ordinary layout with both images and masks."""
    layouts = [_folders_of_images_and_masks, _masks_next_to_images, _files_of_each_case]
    return _first_that_fits(layouts, query)


def list_masks_or_classes(query: FolderQuery) -> FileTable | None:
    """Return the files of an ordinary layout with only masks, or only images."""
    layouts = [_folder_per_class] if query.needs_images else [_only_masks, _folder_per_class]
    return _first_that_fits(layouts, query)


def _first_that_fits(
    layouts: Iterable[Callable[[FileTree], FolderSettings | None]], query: FolderQuery
) -> FileTable | None:
    tree = FileTree.of(query.root, query.image_paths) if query.image_paths else None
    if tree is None:
        return None
    for layout in layouts:
        if patterns := layout(tree):
            rows = match_patterns(query, patterns, strict=False)
            num_unexplained = len(query.image_paths) - len(rows)
            if num_unexplained <= max(1, _MAX_UNEXPLAINED_SHARE * len(rows)):
                # The browser page writes `start_from` into its exports, whose layout is known.
                is_guessed = "start_from" not in read_dataset_json(query.root)
                return FileTable(rows, "proposed patterns", patterns, is_guessed=is_guessed)
    return None


def _folders_of_images_and_masks(tree: FileTree) -> FolderSettings | None:
    """`images/x` with `masks/x`, or with `masks_ann/x` and `masks_bob/x`, under any names."""
    image_folders, mask_folders = _image_and_mask_folders(tree)
    if len(image_folders) != 1 or not mask_folders or _has_ambiguous_mask_name(mask_folders):
        return None
    images = _files_in(tree.by_folder, image_folders)
    masks = _files_in(tree.by_folder, mask_folders)
    stems = pair_stems(_stems(images), _stems(masks))
    if stems is None:
        return None
    has_readers_twice = len(mask_folders) > 1 and "{reader" in stems.masks[0]
    if has_readers_twice:
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern(image_folders[0], stems.image, images),
        masks=_mask_patterns(tree, with_wildcard("reader", mask_folders), stems.masks, masks),
    )


def _image_and_mask_folders(tree: FileTree) -> tuple[list[str], list[str]]:
    """Tell the folders apart by their names or, failing that, by their files' values."""
    folders = tree.by_folder
    image_folders = [name for name in folders if _IMAGE_FOLDER.fullmatch(name)]
    mask_folders = [name for name in folders if _READERS_FOLDER.fullmatch(name)]
    if image_folders and mask_folders:
        return image_folders, mask_folders
    if not 1 < len(folders) <= _MAX_KINDS or _are_patients(folders):
        return [], []
    others = [name for name in folders if name not in image_folders]
    mask_folders = [name for name in others if tree.are_masks(folders[name])]
    return [name for name in folders if name not in mask_folders], mask_folders


def _masks_next_to_images(tree: FileTree) -> FolderSettings | None:
    """`x` with `x_mask`, or with `x_ann` and `x_bob`; also in a folder per class or patient."""
    folder = _folder_wildcard(tree) if tree.has_folders else ""
    by_ending = _group_by_ending(tree)
    if folder is None or len(by_ending) > _MAX_KINDS:
        return None
    mask_endings = [
        ending
        for ending, files in by_ending.items()
        if ending and (is_mask_name(ending) or tree.are_masks(files))
    ]
    image_endings = [ending for ending in by_ending if ending not in mask_endings]
    mask_stems = mask_stem_patterns(mask_endings)
    # Endings with letters, as in x_t2 next to x, may be channels, or cases of their own.
    may_have_channels = any(re.search(r"[^\W\d_]", ending) for ending in image_endings)
    images = _files_in(by_ending, image_endings)
    if not mask_stems or may_have_channels or _may_hide_masks(tree, images, mask_endings):
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern(folder, "{case}", images),
        masks=_mask_patterns(tree, folder, mask_stems, _files_in(by_ending, mask_endings)),
    )


def _may_hide_masks(tree: FileTree, images: list[TreeFile], mask_endings: list[str]) -> bool:
    """Return whether some supposed images are named like other masks, or look like masks."""
    # A file with a known ending is only a mask whose image is missing.
    other_stems = [stem for stem in _stems(images) if not stem.endswith(tuple(mask_endings))]
    if any(map(is_mask_name, other_stems)):
        return True
    return not any(map(is_mask_name, mask_endings)) and tree.are_masks(images)


def _files_of_each_case(tree: FileTree) -> FolderSettings | None:
    """`p1/t1`, `p1/t2` and `p1/seg`, or a file per structure; also `p1_t1`, or a single case."""
    by_kind = _group_by_kind(tree)
    if not 1 < len(by_kind) <= _MAX_KINDS or any(map(_is_images_masks_or_split, tree.by_folder)):
        return None
    num_cases = max(map(len, by_kind.values()))
    if num_cases < len(tree.by_folder) / 2:
        return None
    image_kinds = _image_kinds(tree, by_kind, num_cases)
    mask_kinds = [kind for kind in by_kind if kind not in image_kinds]
    if not (image_kinds and mask_kinds) or _has_ambiguous_mask_name(_words(mask_kinds)):
        return None
    # The name of a single channel, such as ct, can tell its unit.
    image_stem = with_wildcard("channel", image_kinds, lists_values=len(mask_kinds) > 1)
    mask_stem = with_wildcard("reader" if _are_readers(mask_kinds) else "structure", mask_kinds)
    return FolderSettings.with_patterns(
        images=tree.pattern("{case}", image_stem, _files_in(by_kind, image_kinds)),
        masks=tree.pattern("{case}", mask_stem, _files_in(by_kind, mask_kinds)),
    )


def _image_kinds(tree: FileTree, by_kind: _Groups, num_cases: int) -> list[str]:
    """Return the kinds that aren't masks, or an empty list if they can't be the cases' channels."""
    kinds: list[str] = []
    for kind, files in by_kind.items():
        if is_mask_name(kind) or tree.are_masks(files):
            continue
        is_rare = len(files) < num_cases / 2
        is_second_of_single_case = num_cases == 1 and bool(kinds)
        if is_rare or is_second_of_single_case:
            return []
        kinds.append(kind)
    return kinds


def _folder_per_class(tree: FileTree) -> FolderSettings | None:
    """`benign/x` and `malignant/y`."""
    if not tree.has_folders or _folder_wildcard(tree) != "{class}":
        return None
    # Folders with the same stems hold channels or views, unless each class numbers its files.
    stem_counts = Counter(stem for files in tree.by_folder.values() for stem in _stems(files))
    shared = [stem for stem, count in stem_counts.items() if count > 1 and not stem.isdigit()]
    if len(shared) > len(stem_counts) / 2 or any(map(is_mask_name, stem_counts)):
        return None
    similar_files = _group(tree.files, lambda file: f"{file.folder}/{file.extension}")
    mixes_masks_and_images = len({tree.are_masks(files) for files in similar_files.values()}) > 1
    if mixes_masks_and_images:
        return None
    return FolderSettings.with_patterns(images=tree.pattern("{class}", "*", tree.files))


def _only_masks(tree: FileTree) -> FolderSettings | None:
    """Masks without images."""
    first_folders = list(tree.by_folder.values())[:_NUM_CHECKED_FOLDERS]
    if not all(map(tree.are_masks, first_folders)):
        return None
    if tree.has_folders and not _are_patients(tree.by_folder):
        pattern = _folder_per_reader(tree)
    else:
        pattern = _several_masks_per_case(tree) or _one_mask_per_case(tree)
    return FolderSettings.with_patterns(masks=pattern) if pattern else None


def _folder_per_reader(tree: FileTree) -> str | None:
    """`ann/case1` and `bob/case1`."""
    stems = _stems(tree.files)
    share_cases = _are_cases(stems) and len(stems) < len(tree.files)
    if not (share_cases or _are_readers(tree.by_folder)):
        return None
    return tree.pattern(with_wildcard("reader", tree.by_folder), "{case}", tree.files)


def _several_masks_per_case(tree: FileTree) -> str | None:
    """`case1_ann`, `case1/rater1` or `case1/liver`."""
    kinds = _group_by_kind(tree)
    words = _words(kinds)
    if _are_readers(words):
        return tree.pattern("{case}", with_wildcard("reader", kinds), tree.files)
    # Any numbered word must name a reader: slice3 is neither a reader nor a structure.
    numbered = [word for word in words if re.fullmatch(r"\D*\d+", word)]
    do_kinds_recur = 1 < len(kinds) < len(tree.files)
    if not (do_kinds_recur and _are_readers(numbered)):
        return None
    wildcard = "structure" if tree.has_folders else "reader"
    return tree.pattern("{case}", with_wildcard(wildcard, kinds), tree.files)


def _one_mask_per_case(tree: FileTree) -> str | None:
    """`case1` and `case2`, of a single reader."""
    if tree.has_folders or not _are_cases(_stems(tree.files)):
        return None
    return tree.pattern("", "{case}", tree.files)


# What names show.


def _are_patients(names: Iterable[str]) -> bool:
    return all(map(_PATIENT.search, names))


def _are_readers(names: Iterable[str]) -> bool:
    return all(map(_READER.search, names))


def _are_cases(stems: Iterable[str]) -> bool:
    return all(re.search(r"\d", stem) and not _READER.search(stem) for stem in stems)


def _is_images_masks_or_split(folder: str) -> bool:
    return any(role.fullmatch(folder) for role in (_IMAGE_FOLDER, _MASK_FOLDER, PART_NAME))


def _has_ambiguous_mask_name(mask_names: Collection[str]) -> bool:
    """Return whether there is a plain `mask` beside others, which leaves open what it is."""
    return len(mask_names) > 1 and any(map(_MASK_FOLDER.fullmatch, mask_names))


def _folder_wildcard(tree: FileTree) -> str | None:
    """Return `{patient}` or `{class}` for the folders' names; None if they seem to be neither."""
    folders = tree.by_folder
    if _are_patients(folders):
        return "{patient}"
    have_one_file_each = len(folders) == len(tree.files) > 2
    if have_one_file_each or any(
        _is_images_masks_or_split(name) or _PATIENT.search(name) for name in folders
    ):
        return None
    return "{class}"


def _words(kinds: Iterable[str]) -> list[str]:
    """Return `t1` for `{case}_t1`, and so on."""
    return [kind.replace("{case}", "").strip(SEPARATORS) for kind in kinds]


# Groups of files.


def _group_by_ending(tree: FileTree) -> _Groups:
    stems_in = {folder: _stems(files) for folder, files in tree.by_folder.items()}
    return _group(tree.files, lambda file: added_ending(file.stem, stems_in[file.folder]))


def _group_by_kind(tree: FileTree) -> _Groups:
    """Group the files by kind. In a single case, each file is a kind of its own."""
    by_kind = _group(tree.files, _kind)
    is_single_case = not tree.has_folders and len(tree.files) in (2, len(by_kind))
    return {literal(file.stem): [file] for file in tree.files} if is_single_case else by_kind


def _kind(file: TreeFile) -> str:
    """Put `{case}` for the ID in a stem: the folder's name, or else all but the last word."""
    if file.folder:
        start, case, end = file.stem.partition(file.folder)
        is_whole_word = case and not (start[-1:].isalnum() or end[:1].isalnum())
        return start + "{case}" + end if is_whole_word else file.stem
    words = LAST_WORD.fullmatch(file.stem)
    return "{case}" + words["ending"] if words else file.stem


def _group(files: Iterable[TreeFile], key: Callable[[TreeFile], str]) -> _Groups:
    groups = defaultdict(list)
    for file in files:
        groups[key(file)].append(file)
    return groups


def _files_in(groups: _Groups, names: Iterable[str]) -> list[TreeFile]:
    return [file for name in names for file in groups[name]]


def _stems(files: Iterable[TreeFile]) -> set[str]:
    return {file.stem for file in files}


def _mask_patterns(
    tree: FileTree, folder: str, stems: Sequence[str], files: Sequence[TreeFile]
) -> list[PatternEntry]:
    """Return the patterns of masks. Those of `x_mask_1` are merged with `x_mask`."""
    first, *others = (tree.pattern(folder, stem, files) for stem in stems)
    merged: list[PatternEntry] = [{"pattern": pattern, "merge": True} for pattern in others]
    return [first, *merged]
