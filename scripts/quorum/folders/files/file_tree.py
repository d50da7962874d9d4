"""A folder's image files in the simple form that `layouts` works on: a folder and a stem each."""

import os
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self, TypeAlias

from quorum.cases.label_files import looks_like_mask
from quorum.cases.patterns import PatternEntry
from quorum.folders.files.name_patterns import literal
from quorum.names.files import PART_NAME, group_similar_paths, image_stem, is_mask_name

_PART = "{part}"
_VARYING = "{folder}"
_NUM_COMPARED_SIZES = 8
_MAX_READ_GROUPS = 10


class TreeFile(NamedTuple):
    """A file such as data/train/benign/x.png, whose folder is `benign`, and whose stem is `x`."""

    path: str
    folder: str
    """The only folder that tells it from others, apart from a part of the split; or empty."""
    stem: str
    extension: str


FileGroups: TypeAlias = Mapping[str, list[TreeFile]]


@dataclass(frozen=True)
class FileTree:
    """The image files at a folder's commonest depth."""

    root: Path
    levels: list[str]
    """The folders on each file's path, such as `data`, `{part}` and `{folder}`."""
    by_folder: dict[str, list[TreeFile]]

    @classmethod
    def of(cls, root: Path, paths: Sequence[str]) -> Self | None:
        """Return the tree of relative paths; None if two levels vary, apart from the split's."""
        depths = Counter(path.count("/") for path in paths)
        usual_depth = max(depths, key=lambda depth: (depths[depth], depth))
        names_of = {path: path.split("/") for path in paths if path.count("/") == usual_depth}
        levels = [
            _level({names[depth] for names in names_of.values()}) for depth in range(usual_depth)
        ]
        if levels.count(_VARYING) > 1 or levels.count(_PART) > 1:
            return None
        by_folder = defaultdict(list)
        for path, names in names_of.items():
            folder = names[levels.index(_VARYING)] if _VARYING in levels else ""
            by_folder[folder].append(TreeFile(path, folder, *_split_extension(names[-1])))
        return cls(root, levels, dict(by_folder))

    @property
    def files(self) -> list[TreeFile]:
        """All files, folder by folder."""
        return [file for files in self.by_folder.values() for file in files]

    @property
    def has_folders(self) -> bool:
        """Whether folders tell its files apart."""
        return _VARYING in self.levels

    def pattern(self, folder: str, stem: str, files: Iterable[TreeFile]) -> str:
        """Return the pattern of some files' paths, given those of their folder and their stem."""
        extensions = {file.extension for file in files}
        extension = extensions.pop() if len(extensions) == 1 else ".*"
        folders = [folder if level == _VARYING else level for level in self.levels]
        return "/".join([*folders, stem + extension])

    def mask_patterns(
        self, folder: str, stems: Sequence[str], files: Sequence[TreeFile]
    ) -> list[PatternEntry]:
        """Return a `pattern` for each of `mask_stem_patterns`; x_mask_1 is merged into x_mask."""
        first, *others = (self.pattern(folder, stem, files) for stem in stems)
        merged: list[PatternEntry] = [{"pattern": pattern, "merge": True} for pattern in others]
        return [first, *merged]

    def group_by(self, key: Callable[[TreeFile], str]) -> FileGroups:
        """Return all files in groups of the same key."""
        groups = defaultdict(list)
        for file in self.files:
            groups[key(file)].append(file)
        return groups

    def are_masks(self, files: Sequence[TreeFile]) -> bool:
        """Return whether similar files are masks, by the pixel values of one, which it reads."""
        return are_masks(self.root, [file.path for file in files])


def files_in(groups: FileGroups, names: Iterable[str]) -> list[TreeFile]:
    """Return the files of some groups."""
    return [file for name in names for file in groups[name]]


def stems_of(files: Iterable[TreeFile]) -> set[str]:
    """Return the files' distinct names, without extensions."""
    return {file.stem for file in files}


def are_masks(root: Path, paths: Sequence[str]) -> bool:
    """Return whether similar files are masks, judged by the largest of a few.

    If none of them can be opened, their name decides.
    """
    for step in (max(1, len(paths) // _NUM_COMPARED_SIZES), 1):
        if readable := [root / path for path in paths[::step] if os.access(root / path, os.R_OK)]:
            return looks_like_mask(max(readable, key=os.path.getsize))
    return is_mask_name(paths[0])


def find_masks(root: Path, paths: Iterable[str], min_files: int = 1) -> Iterator[str]:
    """Yield the masks in the largest groups of similar files. Small groups need a mask's name."""
    groups = group_similar_paths(path for path in paths if image_stem(Path(path)))
    groups = [group for group in groups if len(group) >= min_files or is_mask_name(group[0])]
    for group in groups[:_MAX_READ_GROUPS]:
        if are_masks(root, group):
            yield from group


def _level(names: set[str]) -> str:
    if len(names) == 1:
        return literal(names.pop())
    return _PART if all(map(PART_NAME.fullmatch, names)) else _VARYING


def _split_extension(name: str) -> tuple[str, str]:
    for extension in (".nii.gz", ".seg.nrrd"):
        if name.endswith(extension):
            return name.removesuffix(extension), extension
    stem, dot, extension = name.rpartition(".")
    # A DICOM file may have no extension, or be named after its UID.
    return (stem, dot + extension) if stem and not extension.isdigit() else (name, "")
