"""The ordinary layouts, which need no line: Quorum proposes their patterns itself.

Each layout is a function that returns the patterns for a tree of files, or None. The guide
own-images.md lists the same ones. Anything else is left to the user; see `offers`.
"""

import os
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self

from quorum.folders.declarations import read_dataset_json
from quorum.folders.file_table import FileTable, FolderQuery, match_patterns
from quorum.folders.label_files import looks_like_mask
from quorum.folders.names import MASK_WORD, PART_NAME, SEPARATORS, is_mask_name
from quorum.folders.patterns import PatternEntry
from quorum.folders.settings import FolderSettings

_IMAGE_FOLDER = re.compile(r"images?|imgs?|scans?|volumes?", re.IGNORECASE)
_MASK_FOLDER = re.compile(MASK_WORD, re.IGNORECASE)
_READERS_FOLDER = re.compile(rf"(?:{MASK_WORD})(?:[_ -].+)?", re.IGNORECASE)
# ASSUME: patients are called so or have long numbers, unlike classes such as grade2 (choice).
_PATIENT = re.compile(r"\d{3}|^(?:[cps]|pat|patient|case|sub|subj|subject)[_ -]?\d", re.IGNORECASE)
_READER = re.compile(r"reader|rater|observer|expert|annotator", re.IGNORECASE)
_LAST_WORD = re.compile(rf"(.+)([{SEPARATORS}][^{SEPARATORS}]+)")
# ASSUME: a layout fits if it leaves at most one in ten image files unexplained (choice).
_MAX_STRAY_SHARE = 0.1
# With more, they are no kinds of files, but cases.
_MAX_KINDS = 200
_NUM_COMPARED_SIZES = 8


class _File(NamedTuple):
    path: str
    folder: str
    """The only folder that tells it from others, apart from a part of the split; or empty."""
    stem: str
    extension: str


@dataclass(frozen=True)
class _Tree:
    """The image files at a folder's commonest depth, if at most one level of folders varies."""

    root: Path
    levels: list[str]
    """The folders on each file's path: a literal name, `{part}`, or empty for `_File.folder`."""
    files: list[_File]
    by_folder: dict[str, list[_File]]

    @classmethod
    def of(cls, query: FolderQuery) -> Self | None:
        depths = Counter(path.count("/") for path in query.image_paths)
        depth = max(depths, key=lambda depth: (depths[depth], depth))
        names_by_parent = defaultdict(list)
        for path in query.image_paths:
            if path.count("/") == depth:
                parent, _, name = path.rpartition("/")
                names_by_parent[parent].append((path, name))
        columns = zip(*(parent.split("/") for parent in names_by_parent if parent), strict=True)
        levels = [_level(set(names)) for names in columns]
        if levels.count("") > 1 or levels.count("{part}") > 1:
            return None
        by_folder: dict[str, list[_File]] = defaultdict(list)
        for parent, names in names_by_parent.items():
            folder = parent.split("/")[levels.index("")] if "" in levels else ""
            by_folder[folder] += [_File(path, folder, *_split_name(name)) for path, name in names]
        files = [file for in_folder in by_folder.values() for file in in_folder]
        return cls(query.root, levels, files, dict(by_folder))

    @property
    def has_folders(self) -> bool:
        return "" in self.levels

    def pattern(self, folder: str, name: str, files: Iterable[_File]) -> str:
        """Return the pattern of some files, given those of their folder and their stem."""
        extensions = {file.extension for file in files}
        extension = extensions.pop() if len(extensions) == 1 else ".*"
        return "/".join([*(level or folder for level in self.levels), name + extension])

    def are_masks(self, files: Sequence[_File]) -> bool:
        return are_masks(self.root, [file.path for file in files])


def list_pairs(query: FolderQuery) -> FileTable | None:
    """Return the files of an ordinary layout with both images and masks."""
    layouts = [_folders_of_images_and_masks, _masks_next_to_images, _files_of_each_case]
    return _first_that_fits(layouts, query)


def list_masks_or_classes(query: FolderQuery) -> FileTable | None:
    """Return the files of an ordinary layout with only masks, or only images."""
    layouts = [_folder_per_class] if query.needs_images else [_only_masks, _folder_per_class]
    return _first_that_fits(layouts, query)


def _first_that_fits(
    layouts: Iterable[Callable[[_Tree], FolderSettings | None]], query: FolderQuery
) -> FileTable | None:
    tree = _Tree.of(query) if query.image_paths else None
    if tree is None:
        return None
    for layout in layouts:
        if patterns := layout(tree):
            rows = match_patterns(query, patterns, strict=False)
            if len(query.image_paths) - len(rows) <= max(1, _MAX_STRAY_SHARE * len(rows)):
                # The browser page saves its readers' masks with such a file: they are no guess.
                is_guessed = "start_from" not in read_dataset_json(query.root)
                return FileTable(rows, "proposed patterns", patterns, is_guessed=is_guessed)
    return None


def are_masks(root: Path, paths: Sequence[str]) -> bool:
    """Return whether like files are masks, judged by the largest of a few: it has most to show."""
    some = paths[:: max(1, len(paths) // _NUM_COMPARED_SIZES)]
    return looks_like_mask(max((root / path for path in some), key=os.path.getsize))


def split_affixes(names: Collection[str]) -> tuple[str, str]:
    """Return the whole words that several names all start with, and all end with."""
    start = re.sub(r"[^\W_]*$", "", _common_start(names))
    end = _common_start([name[len(start) :][::-1] for name in names])
    return start, re.sub(r"[^\W_]*$", "", end)[::-1]


def _common_start(names: Collection[str]) -> str:
    return os.path.commonprefix(list(names))  # noqa: RUF071 (they are no paths)


def _folders_of_images_and_masks(tree: _Tree) -> FolderSettings | None:
    """`images/x` with `masks/x`, or with `masks_ann/x` and `masks_bob/x`, under any names."""
    folders = tree.by_folder
    image_folders = list(filter(_IMAGE_FOLDER.fullmatch, folders))
    mask_folders = list(filter(_READERS_FOLDER.fullmatch, folders))
    if len(folders) < 2 or (not image_folders and all(map(_PATIENT.search, folders))):
        return None
    if not (image_folders and mask_folders) and len(folders) <= _MAX_KINDS:
        others = [name for name in folders if name not in image_folders]
        mask_folders = [name for name in others if tree.are_masks(folders[name])]
        image_folders = [name for name in folders if name not in mask_folders]
    if len(image_folders) != 1 or not mask_folders:
        return None
    if len(mask_folders) > 1 and any(map(_MASK_FOLDER.fullmatch, mask_folders)):
        return None

    images = folders[image_folders[0]]
    masks = [file for name in mask_folders for file in folders[name]]
    names = _paired_names(images, masks)
    if names is None:
        return None
    image_name, mask_names = names
    mask_folder = _wildcard("reader", mask_folders)
    if "{reader" in mask_folder and "{reader" in str(mask_names):
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern(image_folders[0], image_name, images),
        masks=_entries(tree, mask_folder, mask_names, masks),
    )


def _masks_next_to_images(tree: _Tree) -> FolderSettings | None:
    """`x` with `x_mask`, or with `x_ann` and `x_bob`; also in a folder per class or patient."""
    folder = _folder_wildcard(tree) if tree.has_folders else ""
    files_by_ending = defaultdict(list)
    for files in tree.by_folder.values():
        stems = {file.stem for file in files}
        for file in files:
            files_by_ending[_ending(file.stem, stems)].append(file)
    if folder is None or len(files_by_ending) > _MAX_KINDS:
        return None
    endings = [
        ending
        for ending, files in files_by_ending.items()
        if ending and (is_mask_name(ending) or tree.are_masks(files))
    ]
    masks = [file for ending in endings for file in files_by_ending.pop(ending)]
    images = [file for files in files_by_ending.values() for file in files]
    mask_names = _mask_names(endings)
    other_names = (file.stem for file in images if not file.stem.endswith(tuple(endings)))
    if not mask_names or any(map(is_mask_name, other_names)):
        return None
    if not any(map(is_mask_name, endings)) and tree.are_masks(images):
        return None
    # Further endings, as in x_t2 next to x, may be channels, or cases of their own.
    if any(ending and not re.fullmatch(r"[\W\d_]+", ending) for ending in files_by_ending):
        return None
    return FolderSettings.with_patterns(
        images=tree.pattern(folder, "{case}", images),
        masks=_entries(tree, folder, mask_names, masks),
    )


def _files_of_each_case(tree: _Tree) -> FolderSettings | None:
    """`p1/t1`, `p1/t2` and `p1/seg`, or a file per structure; also `p1_t1`, or a single case."""
    kinds = _kinds_of_files(tree)
    if not 1 < len(kinds) <= _MAX_KINDS or any(map(_has_role, tree.by_folder)):
        return None
    most_files = max(map(len, kinds.values()))
    image_kinds = []
    for kind, files in kinds.items():
        if not (is_mask_name(kind) or tree.are_masks(files)):
            image_kinds.append(kind)
        # A single case has a single image. Stopping here spares reading all the others.
        if most_files == 1 and len(image_kinds) > 1:
            return None
    mask_kinds = [kind for kind in kinds if kind not in image_kinds]
    if not image_kinds or not mask_kinds:
        return None
    if any(2 * len(kinds[kind]) < most_files for kind in image_kinds):
        return None
    if tree.has_folders and 2 * most_files < len(tree.by_folder):
        return None
    role = "reader" if all(map(_READER.search, mask_kinds)) else "structure"
    if len(mask_kinds) > 1 and any(_MASK_FOLDER.fullmatch(_word(kind)) for kind in mask_kinds):
        return None
    # The name of a single channel, such as ct, can tell its unit.
    channel = _wildcard("channel", image_kinds, is_limited=len(mask_kinds) > 1)
    return FolderSettings.with_patterns(
        images=tree.pattern("{case}", channel, (one for k in image_kinds for one in kinds[k])),
        masks=tree.pattern(
            "{case}", _wildcard(role, mask_kinds), (one for k in mask_kinds for one in kinds[k])
        ),
    )


def _folder_per_class(tree: _Tree) -> FolderSettings | None:
    """`benign/x` and `malignant/y`."""
    if not tree.has_folders or _folder_wildcard(tree) != "{class}":
        return None
    # Folders with the same names hold channels or views, unless each class numbers its files.
    counts = Counter(stem for _, stem in {(file.folder, file.stem) for file in tree.files})
    are_shared = [count > 1 and not stem.isdigit() for stem, count in counts.items()]
    if 2 * sum(are_shared) > len(counts) or any(is_mask_name(file.stem) for file in tree.files):
        return None
    kinds = defaultdict(list)
    for file in tree.files:
        kinds[file.folder, file.extension].append(file)
    if len(set(map(tree.are_masks, kinds.values()))) > 1:
        return None
    return FolderSettings.with_patterns(images=tree.pattern("{class}", "*", tree.files))


def _only_masks(tree: _Tree) -> FolderSettings | None:
    """`ann/case1`, `case1_ann`, `case1/rater1` or `case1/liver`; or `case1` of a single reader."""
    folders = list(tree.by_folder.values())
    if not all(map(tree.are_masks, folders[:_NUM_COMPARED_SIZES])):
        return None
    stems = {file.stem for file in tree.files}
    are_numbered = all(re.search(r"\d", stem) and not _READER.search(stem) for stem in stems)
    kinds = _kinds_of_files(tree)
    words = set(map(_word, kinds))
    are_readers = all(_READER.search(word) or not re.fullmatch(r"\D*\d+", word) for word in words)
    if tree.has_folders and not all(map(_PATIENT.search, tree.by_folder)):
        share_cases = len(stems) < len(tree.files)
        is_clear = (are_numbered and share_cases) or all(map(_READER.search, tree.by_folder))
        folder, name = _wildcard("reader", tree.by_folder), "{case}"
    elif (are_readers and 1 < len(kinds) < len(tree.files)) or all(map(_READER.search, words)):
        is_by_structure = tree.has_folders and not all(map(_READER.search, words))
        name = _wildcard("structure" if is_by_structure else "reader", kinds)
        is_clear, folder = True, "{case}"
    else:
        is_clear, folder, name = are_numbered and not tree.has_folders, "", "{case}"
    return (
        FolderSettings.with_patterns(masks=tree.pattern(folder, name, tree.files))
        if is_clear
        else None
    )


def _level(names: set[str]) -> str:
    if len(names) == 1:
        return _literal(names.pop())
    return "{part}" if all(map(PART_NAME.fullmatch, names)) else ""


def _split_name(name: str) -> tuple[str, str]:
    for extension in (".nii.gz", ".seg.nrrd"):
        if name.endswith(extension):
            return name.removesuffix(extension), extension
    stem, dot, extension = name.rpartition(".")
    return stem, dot + extension


def _literal(text: str) -> str:
    """Return a pattern for a name that may have braces."""
    return re.sub(r"[{}]", "*", text)


def _word(kind: str) -> str:
    return kind.replace("{case}", "").strip(SEPARATORS)


def _has_role(folder: str) -> bool:
    return any(role.fullmatch(folder) for role in (_IMAGE_FOLDER, _MASK_FOLDER, PART_NAME))


def _folder_wildcard(tree: _Tree) -> str | None:
    """Return whether the folders are patients or classes; None if they seem to be neither."""
    folders = tree.by_folder
    if all(map(_PATIENT.search, folders)):
        return "{patient}"
    has_role = any(map(_has_role, folders))
    is_odd = has_role or any(map(_PATIENT.search, folders)) or len(folders) == len(tree.files) > 2
    return None if is_odd else "{class}"


def _wildcard(name: str, values: Collection[str], *, is_limited: bool = False) -> str:
    """Return a pattern for some names: `masks_{reader}` for `masks_ann` and `masks_bob`."""
    if len(values) == 1:
        return next(iter(values))
    start, end = split_affixes(values)
    middles = sorted(value[len(start) : len(value) - len(end)] for value in values)
    choices = "," + "|".join(map(re.escape, middles)) if is_limited else ""
    return f"{start}{{{name}{choices}}}{end}"


def _ending(stem: str, stems: Collection[str]) -> str:
    """Return what a name adds to another: `_mask_1`, if there are `x` and `x_mask`."""
    ending = ""
    start = stem
    while words := _LAST_WORD.fullmatch(start):
        if words[1] in stems and (not ending or is_mask_name(words[2])):
            ending = stem[len(words[1]) :]
        start = words[1]
    return ending


def _mask_names(endings: Collection[str]) -> list[str]:
    """Return the patterns of the masks' stems, given what they add to the images'; or none."""
    first = min(endings, key=len, default="")
    if len(endings) == 1:
        return ["{case}" + _literal(first)]
    if first and all(re.fullmatch(rf"{re.escape(first)}(?:_\d+)?", one) for one in endings):
        return ["{case}" + first, "{case}" + first + "_*"]
    if not first or any(
        one.startswith(first) for one in endings if one != first and not first[-1].isdigit()
    ):
        return []
    return ["{case}" + _wildcard("reader", endings, is_limited=True)]


def _paired_names(images: Sequence[_File], masks: Sequence[_File]) -> tuple[str, list[str]] | None:
    """Return the patterns of the stems of images and of their masks, which are in other folders."""
    image_stems = {file.stem for file in images}
    mask_stems = {file.stem for file in masks}
    if len(image_stems) == len(mask_stems) == 1 and image_stems != mask_stems:
        return _literal(images[0].stem), [_literal(masks[0].stem)]
    endings = {
        stem: "" if stem in image_stems else _ending(stem, image_stems) or None
        for stem in mask_stems
    }
    known = Counter(ending for ending in endings.values() if ending is not None)
    if 2 * known.total() >= len(mask_stems):
        # Next to plain names, a rare ending is that of a mask whose image is missing.
        is_plain = 2 * known[""] > known.total()
        names = ["{case}"] if is_plain else _mask_names(known)
        return ("{case}", names) if names else None
    # As in img_01 and mask_01.
    (image_name, image_cases), (mask_name, mask_cases) = map(_cases_in, (image_stems, mask_stems))
    return (
        (image_name, [mask_name]) if 2 * len(image_cases & mask_cases) >= len(mask_cases) else None
    )


def _cases_in(stems: Collection[str]) -> tuple[str, set[str]]:
    """Return the pattern of names without the letters that all start or end with, and the rests."""
    start = re.sub(r"\d+$", "", _common_start(stems))
    ends = _common_start([stem[len(start) :][::-1] for stem in stems])
    end = re.sub(r"\d+$", "", ends)[::-1]
    cases = {stem[len(start) : len(stem) - len(end)] for stem in stems}
    return f"{_literal(start)}{{case}}{_literal(end)}", cases


def _entries(
    tree: _Tree, folder: str, names: Sequence[str], files: Sequence[_File]
) -> list[PatternEntry]:
    """Return the patterns of masks. Those of `x_mask_1` are merged with `x_mask`."""
    first, *others = (tree.pattern(folder, name, files) for name in names)
    merged: list[PatternEntry] = [{"pattern": pattern, "merge": True} for pattern in others]
    return [first, *merged]


def _kinds_of_files(tree: _Tree) -> Mapping[str, list[_File]]:
    """Return the files by their stem without their case: `{case}_t1` for p07/p07_t1."""
    kinds = defaultdict(list)
    for file in tree.files:
        if tree.has_folders:
            start, folder, end = file.stem.partition(file.folder)
            is_word = folder and not (start[-1:].isalnum() or end[:1].isalnum())
            kinds[f"{start}{{case}}{end}" if is_word else file.stem].append(file)
        elif words := _LAST_WORD.fullmatch(file.stem):
            kinds["{case}" + words[2]].append(file)
        else:
            kinds[file.stem].append(file)
    if not tree.has_folders and len(tree.files) in (2, len(kinds)):
        return {_literal(file.stem): [file] for file in tree.files}
    return kinds
