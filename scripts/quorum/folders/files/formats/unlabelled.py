"""New images in any folders, without masks. Names and numbers tell which files are one image."""

import contextlib
import os
import re
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from quorum.cases.model_input import UNNAMED_CHANNEL
from quorum.core.errors import InputError
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.files.formats.nnunet import CHANNEL_NUMBER
from quorum.folders.files.series_channels import OTHER_CHANNELS
from quorum.images.dicom.series_info import VOLUME_MARK
from quorum.images.image_files import read_header
from quorum.names.files import SEPARATORS, image_stem, shared_folders, unique_plain_names

_FIRST_CHANNEL = "_0000"
# ASSUME: a channel's name has at most this many words, as `T1_post_fs` does (choice).
_MAX_CHANNEL_WORDS = 3
# Stands for the channel in a path. No file's name can have it.
_GAP = "\0"


class _Image(NamedTuple):
    """The files of one image, and what to call it."""

    name: str
    rows: list[FileRow]


def name_cases(table: FileTable, query: FolderQuery) -> None:
    """Give each image in a table a case, named after its folders and its file.

    Files are one image if their paths differ only in nnU-Net's number, such as `_0000`, or in a
    channel's name as a whole word. The DICOM series of an examination are one image, and their
    folder, description or modality is the channel. If only one channel is needed, and files are
    named after it, those that have another name in its place are set aside.
    """
    channels = query.model_channels
    if len(channels) == 1 and channels[0] != UNNAMED_CHANNEL:
        _set_other_channels_aside(table.with_role("image"), channels[0])
    files = [row for row in table.with_role("image") if not (row.series or row.reason)]
    images = _join_files(files, query.root, channels)
    slices = [row for row in table.with_role("image") if row.series]
    images += _series_images(slices)

    names = [image.name or query.root.resolve().name for image in images]
    if len(set(names)) < len(names):
        names = unique_plain_names(names)
    for name, image in zip(names, images, strict=True):
        for row in image.rows:
            row.case = name


def _set_other_channels_aside(rows: Sequence[FileRow], channel: str) -> None:
    """Given p1/T2 and p1/T1, and the channel T2, mark every file that is called T1 as unused."""
    templates = set()
    others = []
    for row in rows:
        if row.series or row.reason:
            continue
        stem = _without_suffix(row.path)
        if match := _find_channel(stem, [channel]):
            templates.add(match[0])
        else:
            others.append((row, stem))
    if not templates:
        return
    other_names = {
        name
        for _, stem in others
        for name in _possible_channels(stem)
        if (match := _find_channel(stem, [name])) and match[0] in templates
    }
    for row, stem in others:
        if not other_names.isdisjoint(_possible_channels(stem)):
            row.set_unused(OTHER_CHANNELS)


def _possible_channels(path: str) -> Iterator[str]:
    """Yield each run of a few words in the names of a path, in lower case."""
    for part in path.lower().split("/"):
        words = list(re.finditer(r"[^\W_]+", part))
        for index, first in enumerate(words):
            for last in words[index : index + _MAX_CHANNEL_WORDS]:
                yield part[first.start() : last.end()]


def _join_files(rows: Sequence[FileRow], root: Path, channels: Sequence[str]) -> list[_Image]:
    if len(channels) < 2:
        return _single_files(rows)

    def by_number(path: str) -> tuple[str, str] | None:
        # In a folder per channel, the numbers count patients.
        is_in_channel = PurePosixPath(path).parent.name.casefold() in map(str.casefold, channels)
        number = None if is_in_channel else CHANNEL_NUMBER.search(path)
        return (path[: number.start()] + _GAP, number[1]) if number else None

    def by_name(path: str) -> tuple[str, str] | None:
        return _find_channel(path, channels)

    def is_complete(present: set[str]) -> bool:
        return present == {f"{k:04d}" for k in range(len(channels))} or present == set(channels)

    images = []
    remaining = {row.path: row for row in rows}
    # Numbers come first, because t1_first_0000 is no T1. Incomplete images come last.
    for split, may_be_incomplete in (
        (by_number, False),
        (by_name, False),
        (by_number, True),
        (by_name, True),
    ):
        for template, channel_of in _group(remaining, split).items():
            if not (may_be_incomplete or is_complete(set(channel_of.values()))):
                continue
            if _has_all_channels(root / next(iter(channel_of)), len(channels)):
                continue
            members = [remaining.pop(path) for path in channel_of]
            for row in members:
                row.channel = channel_of[row.path]
            images.append(_Image(_name_of(template), members))
    return images + _single_files(list(remaining.values()))


def _group(
    paths: Iterable[str], split: Callable[[str], tuple[str, str] | None]
) -> dict[str, dict[str, str]]:
    """Return the channel of each path that has one, grouped by the rest of the path."""
    groups: dict[str, dict[str, str]] = defaultdict(dict)
    for path in paths:
        if match := split(_without_suffix(path)):
            template, channel = match
            groups[template][path] = channel
    return groups


def _find_channel(path: str, channels: Sequence[str]) -> tuple[str, str] | None:
    """Return a path with gaps for its channel, and the channel. The file's own name counts most."""
    words = {
        channel: re.compile(rf"(?<![^\W_]){re.escape(channel)}(?![^\W_])", re.IGNORECASE)
        for channel in sorted(channels, key=len, reverse=True)
    }
    parts = path.split("/")
    by_part = [[channel for channel in words if words[channel].search(part)] for part in parts]
    if not any(by_part):
        return None
    last = max(index for index, matches in enumerate(by_part) if matches)
    channel = by_part[last][0]
    for index, matches in enumerate(by_part):
        # A folder such as T1_and_T2 is the same for all channels, so it stays.
        if index == last or matches == [channel]:
            parts[index] = words[channel].sub(_GAP, parts[index])
    return "/".join(parts), channel


def _has_all_channels(path: Path, num_channels: int) -> bool:
    # Reading a damaged file fails again later, which gives the reason.
    with contextlib.suppress(InputError):
        return read_header(path).num_channels >= num_channels
    return False


def _single_files(rows: Sequence[FileRow]) -> list[_Image]:
    # Unless all files of a folder end in _0000, it may be a serial number, as in photographs.
    stems = [_without_suffix(row.path) for row in rows]
    serial_folders = {os.path.dirname(stem) for stem in stems if not stem.endswith(_FIRST_CHANNEL)}
    images = []
    for stem, row in zip(stems, rows, strict=True):
        suffix = "" if os.path.dirname(stem) in serial_folders else _FIRST_CHANNEL
        name = stem.removesuffix(suffix).replace("/", "_")
        images.append(_Image(_with_volume(name, row), [row]))
    return images


def _series_images(rows: Sequence[FileRow]) -> list[_Image]:
    """Return the cases that DICOM's headers gave some slices, each named after its folder."""
    groups = defaultdict(list)
    for row in rows:
        groups[row.patient, row.case].append(row)
    num_cases = Counter(_series_of(members[0]) for members in groups.values())
    images = []
    for members in groups.values():
        name = "_".join(shared_folders(row.path for row in members))
        has_siblings = num_cases[_series_of(members[0])] > 1
        images.append(_Image(_with_volume(name, members[0]) if has_siblings else name, members))
    return images


def _series_of(row: FileRow) -> str:
    return row.series.partition(VOLUME_MARK)[0]


def _with_volume(name: str, row: FileRow) -> str:
    """Return a name with that of the row's volume or frame, if it has one: `p1_phase_2`."""
    return "_".join(filter(None, [name, *row.segment.split()]))


def _without_suffix(path: str) -> str:
    file = PurePosixPath(path)
    return str(file.parent / (image_stem(Path(path)) or file.name.removesuffix(".dcm")))


def _name_of(template: str) -> str:
    """Return a case's name: `p1` for p1/p1_T1, with a gap for T1."""
    gap = re.compile(f"[{SEPARATORS}]*{_GAP}[{SEPARATORS}]*")
    parts = (gap.sub("_", part).strip("_") for part in template.split("/"))
    return "_".join(dict.fromkeys(filter(None, parts)))
