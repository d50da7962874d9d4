"""Group the rows of a table of files into cases."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import compress
from operator import attrgetter
from pathlib import Path
from typing import TypeAlias

from quorum.cases.case import CaseLabel, FolderCase, MaskSource, TargetImage
from quorum.cases.settings import OpenQuestionError, pattern_line
from quorum.core.errors import DropReason, InputError
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, Role
from quorum.folders.files.case_spellings import unify_spellings
from quorum.folders.files.channel_order import in_declared_order
from quorum.folders.files.mask_images import stated_mask_image
from quorum.folders.files.series_channels import UNCLEAR_CHANNELS, why_not_overlaid
from quorum.folders.files.written_masks import require_one_version
from quorum.folders.parsers.declarations import read_declaration
from quorum.folders.sides import are_opposite
from quorum.names.files import published_part, stems_or_paths, unique_plain_names
from quorum.spreadsheets.columns import CLINICAL_COLUMNS, find_columns

CASE_FIELDS = ("case", "patient", "category", "part", "site")
"""The fields of a `FileRow` that tell its case from others."""
FOR_PREDICTION = "kept for prediction"
NO_MASK = "no mask"
NO_LABEL = "no label"
NO_TARGET = "no target"

RowsByCase: TypeAlias = dict[str, list[FileRow]]
_Identity: TypeAlias = tuple[str, ...]
"""The values of the `CASE_FIELDS`."""

_identity = attrgetter(*CASE_FIELDS)


def assign_cases(table: FileTable, root: Path) -> RowsByCase:
    """Give each row with a role the unique name of its case, and return the rows by that name.

    A mask belongs to the image that has the same values in all `CASE_FIELDS` that both have.

    Raises:
        InputError: If no mask belongs to an image, or two files have the same place in a case.
    """
    images = table.with_role("image")
    leaders = images or table.with_role("mask")
    followers = table.with_role("field_of_view") + table.with_role("target")
    followers += table.with_role("mask") if images else []
    unify_spellings(images, followers if images else [*leaders, *followers])
    groups = _group(leaders)
    _join(followers, groups, table)

    rows_by_case = dict(zip(_unique_names(groups), groups.values(), strict=True))
    for name, rows in rows_by_case.items():
        require_one_version(name, rows, root)
        _require_distinct_roles(name, rows, table)
    return rows_by_case


def group_by_case(images: Iterable[FileRow]) -> RowsByCase:
    """Return images' rows by the unique name of their case, before they have masks."""
    groups = _group(images)
    return dict(zip(_unique_names(groups), groups.values(), strict=True))


def mark_incomplete(rows_by_case: RowsByCase, table: FileTable, query: FolderQuery) -> None:
    """Give a reason to the rows of each case that lacks its image, a channel, or a target."""
    clear = (rows for rows in rows_by_case.values() if rows[0].reason != UNCLEAR_CHANNELS)
    channel_sets = Counter(frozenset(_channels(rows)) for rows in clear)
    del channel_sets[frozenset()]
    usual = max(
        channel_sets, key=lambda names: (channel_sets[names], len(names)), default=frozenset()
    )
    needs_images = query.needs_images is not False and bool(usual)
    has_labels = bool(table.findings) or any(row.category for row in table.rows)
    lacking = NO_LABEL if has_labels and not table.with_role("mask") else NO_MASK
    has_target_images = bool(table.with_role("target"))
    has_boxes = table.has_boxes
    needs_images |= has_boxes
    boxed_parts = {published_part(row.part) for row in table.rows if row.coding == "boxes"}
    for rows in rows_by_case.values():
        first = rows[0]
        channels = _channels(rows)
        # Without classes or findings, an experiment may name any other column as its label.
        is_labelled = _is_labelled(first, table.findings) if has_labels else _has_own_column(first)
        has_target = is_labelled or any(row.role == "mask" for row in rows)
        part = published_part(first.part)
        if has_boxes and not any(row.role == "mask" for row in rows):
            # A test set without any boxes isn't a set of negatives.
            has_target = query.settings.missing == "absent" and (
                part != "test" or part in boxed_parts
            )
        if has_target_images:
            has_target = any(row.role == "target" for row in rows)
        dropped = None
        if not has_target and part == "test":
            for row in rows:
                row.set_unused(FOR_PREDICTION if row.role == "image" else NO_MASK)
        elif not has_target and has_target_images:
            dropped = DropReason(NO_TARGET, f"no file of `targets` belongs to {first.path}")
        elif not has_target:
            dropped = DropReason(
                lacking,
                f"no mask, box or class belongs to {first.path}, so there is nothing to learn "
                "from this image",
            )
        elif needs_images and not channels:
            dropped = DropReason("no image", f"no image belongs to the mask {first.path}")
        elif needs_images and (missing := usual - channels):
            dropped = DropReason(
                "missing channel",
                f"this case lacks the channel {min(missing)}: it has no image file for it, unlike "
                "the other cases",
            )
        elif mask := _mask_of_other_side(rows):
            detail = f"the mask {mask} names another side than its image, {first.path}"
            dropped = DropReason("other side", detail)
        elif channels > usual:
            for row in rows:
                if row.role == "image" and row.channel not in usual:
                    row.set_unused("most cases lack this channel")
        if dropped and not any(row.reason for row in rows):
            for row in rows:
                row.reason, row.detail = dropped


def to_cases(table: FileTable, query: FolderQuery) -> list[FolderCase]:
    """Return the cases of a table from `listing.list_files`, including the excluded ones."""
    rows_by_case = defaultdict(list)
    for row in table.rows:
        if row.role != "unused":
            rows_by_case[row.case].append(row)
    parts = {published_part(rows[0].part) for rows in rows_by_case.values()}
    has_sites = any(rows[0].site for rows in rows_by_case.values())
    declared_channels = read_declaration(query.root).channel_names
    has_classes = any(rows[0].category for rows in rows_by_case.values())

    def to_case(name: str, rows: Sequence[FileRow]) -> FolderCase:
        first = rows[0]
        channels = _rows_by_channel(rows, list(query.settings.channels or ()))
        files = [slices[0] for slices in channels.values()]
        channel_names = tuple(row.channel or row.modality for row in files)
        are_named = any(name and not name.isdigit() for name in channel_names)
        labels: dict[str, CaseLabel] = dict(first.labels)
        if has_classes:
            labels["class"] = first.category
        if has_sites:
            labels["site"] = first.site
        dropped = next((DropReason(row.reason, row.detail) for row in rows if row.reason), None)
        fields = [str(query.root / row.path) for row in rows if row.role == "field_of_view"]
        images = _images(channels, query.root)
        channel_names = channel_names if are_named else declared_channels
        return FolderCase(
            name=name,
            patient=first.patient,
            images=images,
            series_files=_series_files(channels),
            target_image=_target_image(rows, query.root),
            masks=tuple(mask_source(row, query.root) for row in rows if row.role == "mask"),
            field_of_view=fields[0] if fields else None,
            channel_names=channel_names,
            mask_image=stated_mask_image(images, channel_names, query.settings),
            spacing_mm=query.settings.spacing_mm,
            category=first.category or None,
            # A test set is only one next to other images.
            published_part=None if parts == {"test"} else published_part(first.part) or None,
            labels=labels,
            data_kind=first.data_kind,
            dropped=dropped or why_not_overlaid(dict(zip(channels, files, strict=True)), query),
        )

    return [to_case(name, rows) for name, rows in rows_by_case.items()]


def unlabelled_cases(table: FileTable, query: FolderQuery) -> list[FolderCase]:
    """Return the images without a mask or class in a table from `listing.list_files`, as cases."""
    rows = [
        replace(row, role="image", reason="", detail="")
        for row in table.rows
        if row.reason == FOR_PREDICTION or (row.role == "image" and row.reason == NO_MASK)
    ]
    return to_cases(replace(table, rows=rows), query)


def mask_source(row: FileRow, root: Path) -> MaskSource:
    """Return the mask that a row stands for."""
    return MaskSource(
        str(root / row.path),
        reader=row.reader,
        structure=row.structure or row.segment,
        values=row.numbers,
        coding=row.coding,
        repeat=row.repeat,
        segment=row.segment,
    )


def _images(channels: Mapping[str, Sequence[FileRow]], root: Path) -> tuple[str, ...]:
    return tuple(first.image_in(root) for first, *_ in channels.values())


def _series_files(channels: Mapping[str, Sequence[FileRow]]) -> tuple[tuple[str, ...], ...]:
    return tuple(tuple(row.path for row in rows) for rows in channels.values() if rows[0].series)


def _target_image(rows: Iterable[FileRow], root: Path) -> TargetImage | None:
    channels = _rows_by_channel(rows, declared=(), role="target")
    if not channels:
        return None
    names = tuple(first.channel or first.modality for first, *_ in channels.values())
    return TargetImage(_images(channels, root), _series_files(channels), names)


def _mask_of_other_side(rows: Sequence[FileRow]) -> str:
    """Return a mask such as OS_mask.png of OD.png, unless a wildcard explains its side."""
    masks = (row for row in rows[1:] if row.role == "mask" and not row.structure)
    paths = (
        row.path for row in masks if are_opposite(rows[0].path, row.path.replace(row.reader, ""))
    )
    return next(paths, "") if rows[0].role == "image" else ""


def _is_labelled(row: FileRow, findings: Iterable[str]) -> bool:
    has_known_finding = any(row.labels[name] in (0, 1) for name in findings)
    return bool(row.category) or has_known_finding


def _has_own_column(row: FileRow) -> bool:
    return len(find_columns(row.labels, CLINICAL_COLUMNS)) < len(row.labels)


def _group(rows: Iterable[FileRow]) -> dict[_Identity, list[FileRow]]:
    """Return the rows by case. If nothing says that files belong together, each is a case."""
    groups = defaultdict(list)
    for row in rows:
        groups[_identity(row)].append(row)
    for identity, members in list(groups.items()):
        first = members[0]
        are_joined = first.case or first.channel or first.reader or first.structure or first.merge
        if are_joined or first.repeat or (first.patient and len(members) == 1):
            continue
        del groups[identity]
        for row, name in zip(members, stems_or_paths([row.path for row in members]), strict=True):
            row.case = name
            groups[_identity(row)].append(row)
    return dict(groups)


def _join(
    followers: Sequence[FileRow], groups: dict[_Identity, list[FileRow]], table: FileTable
) -> None:
    """Add masks, targets and fields of view to their cases. A mask without one starts a case."""
    identities = list(groups)
    is_known = [any(values) for values in zip(*identities, strict=True)]
    indexes: dict[tuple[bool, ...], dict[_Identity, list[_Identity]]] = {}
    orphans = []
    for row in followers:
        identity = _identity(row)
        candidates = [identity]
        if identity not in groups:
            is_shared = tuple(map(all, zip(identity, is_known, strict=False)))
            if is_shared not in indexes:
                indexes[is_shared] = defaultdict(list)
                for other in identities:
                    indexes[is_shared][tuple(compress(other, is_shared))].append(other)
            candidates = indexes[is_shared].get(tuple(compress(identity, is_shared)), [])
        if len(candidates) > 1:
            first, second = (groups[key][0].path for key in candidates[:2])
            raise InputError(
                f"the file {row.path} may belong to either of two images, {first} or {second}",
                "file patterns whose wildcards, such as {case}, link each mask to exactly one "
                "image",
                "use the same wildcards in the patterns of the images and the masks, as in "
                "--images 'images/{case}.png' --masks 'masks/{case}.png'. If the two files are "
                "channels of one image, such as T1 and T2, write {channel} where their names "
                "differ",
            )
        if candidates:
            groups[candidates[0]].append(row)
        else:
            orphans.append(row)

    for role in ("mask", "target", "field_of_view"):
        lost = [row for row in orphans if row.role == role]
        if table.patterns and lost and len(lost) == len(table.with_role(role)):
            raise _unpaired_error(lost[0], groups[identities[0]][0])
    for row in orphans:
        if row.role != "mask":
            row.set_unused("no image")
    groups |= _group(row for row in orphans if row.role == "mask")


def _unpaired_error(row: FileRow, image: FileRow) -> InputError:
    def values(row: FileRow) -> str:
        pairs = zip(("case", "patient", "class", "part", "site"), _identity(row), strict=True)
        return ", ".join(f"{name} {value}" for name, value in pairs if value)

    return InputError(
        f"no {row.role.replace('_', ' ')} belongs to an image, because the wildcards of their "
        f"patterns differ: {row.path} has {values(row)}, but {image.path} has "
        f"{values(image) or 'no wildcard'}",
        "each wildcard in your file patterns, such as {case}, to match the same text in the path "
        f"of an image and in that of its {row.role.replace('_', ' ')}",
        "correct the patterns in quorum.yaml, or after --images and --masks (you can limit a "
        "wildcard with a regular expression: {case,\\d+} matches only digits)",
    )


def _unique_names(groups: Mapping[_Identity, Sequence[FileRow]]) -> list[str]:
    """Return each case's name. If names recur, they start with what tells the cases apart."""
    names = [case or patient or "case" for case, patient, *_ in groups]
    for values in list(zip(*groups, strict=True))[1:]:
        num_distinct = len(set(names))
        if num_distinct == len(names):
            break
        longer = [f"{value}_{name}" for value, name in zip(values, names, strict=True)]
        if len(set(longer)) > num_distinct:
            names = longer
    return unique_plain_names(names)


def _require_distinct_roles(name: str, rows: Sequence[FileRow], table: FileTable) -> None:
    first_with_key: dict[tuple[str, ...], FileRow] = {}
    for row in rows:
        key = (row.role, row.channel, row.reader, row.repeat, row.structure or row.segment)
        other = first_with_key.setdefault(key, row)
        if (row.series or row.path) == (other.series or other.path) or row.reason:
            continue
        if row.role != "mask":
            raise InputError(
                f"{other.path} and {row.path} are both the {row.role.replace('_', ' ')} of {name}",
                "only one file or DICOM series for each case, or one for each of its channels",
                "in the file pattern (in quorum.yaml, or after --images), put a wildcard where "
                "the two paths differ: {case} if they are different cases, or {channel} if they "
                "are channels of one case, such as T1 and T2",
            )
        if row.merge or other.merge:
            continue
        mask_patterns = table.patterns.masks if table.patterns else None
        if mask_patterns and not row.structure:
            raise _objects_question(name)
        raise _unmerged_error(name, other, row, table)


def _objects_question(name: str) -> OpenQuestionError:
    return OpenQuestionError(
        f"the case {name} has several mask files, as if each object had its own file",
        "to be told whether they are separate objects, such as single cells (instances: true), or "
        "parts of one mask (instances: false). If they are by different readers, write a file "
        "pattern with {reader} instead",
        "instances: true",
        "instances: false",
    )


def _unmerged_error(name: str, first: FileRow, second: FileRow, table: FileTable) -> InputError:
    what = f"{first.path} and {second.path} are masks of {name} with the same reader and structure"
    expected = (
        "one mask file for each case, reader and structure, unless you ask for the files to be "
        "merged into one mask or kept as separate objects (instances)"
    )
    if not (table.patterns and table.patterns.masks):
        return InputError(
            what,
            expected,
            "in the CSV that lists your files (files.csv), give the two rows different values in "
            "the column `reader`, `repeat` or `structure`, or write yes in its column `merge`",
        )
    merged = [
        {**(entry if isinstance(entry, dict) else {"pattern": entry}), "merge": True}
        for entry in table.patterns.masks
    ]
    return OpenQuestionError(what, expected, pattern_line("masks", merged), "instances: true")


def _channels(rows: Iterable[FileRow]) -> set[str]:
    return {row.channel for row in rows if row.role == "image"}


def _rows_by_channel(
    rows: Iterable[FileRow], declared: Sequence[str], role: Role = "image"
) -> dict[str, list[FileRow]]:
    """Return the images' rows by channel: in the order of the setting channels, or sorted."""
    channels = defaultdict(list)
    for row in rows:
        if row.role == role:
            channels[row.channel].append(row)
    return {name: channels[name] for name in in_declared_order(channels, declared)}
