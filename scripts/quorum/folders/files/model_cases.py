"""Decide which file of a new image is which of a model's channels."""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from quorum.cases.case import FolderCase
from quorum.cases.model_input import UNNAMED_CHANNEL, ModelInput
from quorum.cases.patterns import WITHHELD_REGEX
from quorum.core.logs import LOG
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.files import new_images
from quorum.folders.files.grouping import to_cases
from quorum.folders.files.model_channels import with_known_order
from quorum.folders.files.series_channels import OTHER_CHANNELS, UNCLEAR_CHANNELS
from quorum.folders.parsers.declarations import read_declaration
from quorum.images.dicom.series_info import stored_uid
from quorum.names.files import natural_order
from quorum.names.spellings import lower_case

_UNCHOSEN = (
    "the training images were chosen by a regular expression on their file names, which the model "
    "doesn't store because it may name patients; if this folder has other kinds of images too, "
    "choose the right ones with a file pattern, as in --pattern '{case}_t1.nii.gz'"
)


def image_cases(table: FileTable, query: FolderQuery, model: ModelInput) -> list[FolderCase]:
    """Return the cases of a table's images, each with its files in the order of the channels."""
    names = model.channels
    declared = list(query.settings.channels or read_declaration(query.root).channel_names)
    rows_by_case = defaultdict(list)
    for row in table.with_role("image"):
        rows_by_case[row.case].append(row)
    by_position = [rows for rows in rows_by_case.values() if _match_channels(rows, names, declared)]
    numbered = {rows[0].case for rows in by_position}
    used = {stored_uid(row.series) for row in table.with_role("image")}
    others = (row for row in table.with_role("unused") if row.reason == OTHER_CHANNELS)
    if unused := {stored_uid(row.series) for row in others if row.series} - used:
        LOG.warning("skipped: %d DICOM series of channels that the model doesn't use", len(unused))

    in_order = query.settings.replace(channels=dict.fromkeys(names, ""))
    is_unchosen = table.origin == new_images.TRAINING_PATTERNS and any(
        WITHHELD_REGEX in pattern for pattern in model.legend.image_patterns
    )
    assumptions = (_UNCHOSEN,) if is_unchosen else ()
    return [
        with_known_order(
            replace(case, patient=case.name, category=None, labels={}, assumptions=assumptions),
            model.legend,
            declared,
            is_numbered=case.name in numbered,
        )
        for case in to_cases(table, replace(query, settings=in_order))
    ]


def _match_channels(rows: Sequence[FileRow], names: Sequence[str], declared: Sequence[str]) -> bool:
    """Give the rows of one image a model's channels, or a reason. Return whether order decided.

    Args:
        rows: They are changed in place.
        names: The model's channels.
        declared: What the folder calls its channels, in their order; empty if it doesn't.
    """
    if any(row.reason for row in rows):
        return False
    channels = sorted({row.channel for row in rows}, key=natural_order)
    if channels == [""] or (len(channels) == 1 and list(names) == [UNNAMED_CHANNEL]):
        stored, needed = lower_case(declared), lower_case(names)
        if stored != needed and sorted(stored) == sorted(needed):
            _exclude(
                rows,
                f"the image's file has the channels in the order {', '.join(declared)}, unlike in "
                f"training; store them in the order {', '.join(names)}",
            )
        return False

    name_of = _pair_by_name(channels, channels, names)
    has_known_name = not set(lower_case(channels)).isdisjoint(lower_case([*names, *declared]))
    if not has_known_name and len(declared) == len(channels):
        name_of = _pair_by_name(channels, declared, names)
    # A model that learned from one series calls its channel by the modality, such as PT.
    modality_of = {row.channel: row.modality for row in rows if row.series}
    name_of = name_of or _pair_by_name(list(modality_of), list(modality_of.values()), names)
    is_by_position = not name_of and _are_numbers(channels, len(names))
    if is_by_position:
        name_of = dict(zip(channels, names, strict=True))

    for name in names:
        files = {row.series or row.path for row in rows if name_of.get(row.channel) == name}
        if len(files) != 1:
            _exclude(rows, _why_unclear(name, len(files), channels, names))
            return False
    for row in rows:
        if row.channel in name_of:
            row.channel = name_of[row.channel]
        else:
            row.set_unused(OTHER_CHANNELS)
    return is_by_position


def _pair_by_name(
    channels: Sequence[str], aliases: Sequence[str], names: Sequence[str]
) -> dict[str, str]:
    """Return the model's name for each channel whose alias matches it, ignoring case."""
    by_folded = {name.casefold(): name for name in names}
    pairs = zip(channels, lower_case(aliases), strict=True)
    return {channel: by_folded[folded] for channel, folded in pairs if folded in by_folded}


def _are_numbers(channels: Sequence[str], num_channels: int) -> bool:
    """Return whether channels count from 0000 as in nnU-Net, or plainly from 0 or 1."""
    numbers = range(num_channels)
    countings = ([f"{k:04d}" for k in numbers], [f"{k}" for k in numbers])
    return list(channels) in (*countings, [f"{k + 1}" for k in numbers])


def _why_unclear(name: str, num_files: int, channels: Sequence[str], names: Sequence[str]) -> str:
    if num_files:
        return (
            f"{num_files} files or series could be the channel {name}; keep one, or choose it with "
            "--pattern"
        )
    return (
        f"the image has {', '.join(channels)}, but the model needs {', '.join(names)}; name its "
        "files or folders after these channels, or describe them with --pattern"
    )


def _exclude(rows: Sequence[FileRow], detail: str) -> None:
    for row in rows:
        row.reason, row.detail = UNCLEAR_CHANNELS, detail
