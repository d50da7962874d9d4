"""The roles of files in a folder of new images, which need no masks, and what is skipped there."""

import re
from collections.abc import Container, Iterator, Mapping, Sequence
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.label_files import looks_like_mask
from quorum.cases.patterns import PatternEntry, reusable_patterns
from quorum.cases.settings import FolderSettings
from quorum.core.errors import DropReason
from quorum.folders.file_table import FileRow, FileTable, FolderQuery, match_patterns, may_be_dicom
from quorum.folders.files.dicom_index import index_folder
from quorum.folders.files.formats import dicom, files_csv
from quorum.folders.files.formats.dicom import MASK
from quorum.folders.files.listing import NO_ROLE, NOT_AN_IMAGE, UNSUPPORTED, find_roles
from quorum.folders.files.series_channels import OTHER_CHANNELS
from quorum.images.dicom.image_kinds import is_cross_section
from quorum.images.suffixes import IMAGE_SUFFIXES
from quorum.names.files import SEPARATORS, image_stem, is_mask_name

TRAINING_PATTERNS = "the training's patterns"
"""The origin of a table from `by_training_patterns`."""

_DETAIL_BY_REASON = {
    MASK: (
        "this file is skipped, because its name and its values, or the folder's layout, say that "
        "it is a mask"
    ),
    OTHER_CHANNELS: (
        "the model doesn't use a channel of this name; to use this file all the same, choose it "
        "with a file pattern after --pattern"
    ),
    NO_ROLE: (
        "the file pattern of the images doesn't match this file; to predict it, pass another, as "
        "in --pattern 'scans/{case}.nii.gz'"
    ),
    UNSUPPORTED: "Quorum can't read this file's format; convert it to PNG or NIfTI",
}


def as_described(query: FolderQuery) -> FileTable | None:
    """Return the files by the user's patterns or table. The masks that these name may be absent."""
    settings = query.settings
    if settings.files or not settings.images:
        return files_csv.list_files(query)
    # This raises the error for a pattern of images that matches nothing.
    match_patterns(query, FolderSettings.with_patterns(images=settings.images))
    return FileTable(match_patterns(query, settings, strict=False), "your patterns", settings)


def by_training_patterns(query: FolderQuery, patterns: Mapping[str, str]) -> FileTable | None:
    """Return the files that a model's `Legend.image_patterns` match, if there are any."""
    # The model is untrusted, so its patterns are limited once more.
    stored = FolderSettings.with_patterns(images=_entries(patterns))
    limited = FolderSettings.with_patterns(images=_entries(reusable_patterns(stored.images or ())))
    rows = match_patterns(query, limited, strict=False)
    if not rows:
        return None
    return FileTable(_without_masks(rows, query.root, _named_after_others(rows)), TRAINING_PATTERNS)


def as_for_training(query: FolderQuery) -> FileTable | None:
    """Return the files of a folder that could be trained on, if that explains all its images."""
    if not query.image_paths:
        return None
    table = find_roles(query)
    explains_all = {row.path for row in table.rows}.issuperset(query.image_paths)
    return table if explains_all and table.with_role("mask") else None


def all_but_masks(query: FolderQuery) -> FileTable:
    """Return every file that may be an image. Its rows have no cases."""
    paths = [*query.image_paths, *filter(may_be_dicom, query.paths)]
    # As in training, a label map beside DICOM series may have any name.
    suspects = set(query.image_paths) if dicom.list_files(query) else set()
    rows = _without_masks([FileRow(path, "image") for path in paths], query.root, suspects)
    return FileTable(rows, "the files' names", needs_names=True)


def skipped_images(table: FileTable, query: FolderQuery) -> Iterator[FolderCase]:
    """Yield an excluded case for each image file or DICOM series that a table leaves unused.

    What only accompanies DICOM images, such as a localizer or a mask, is none.
    """
    seen = {row.series for row in table.rows}
    index = None
    for row in sorted(table.with_role("unused"), key=lambda row: row.path):
        reason = row.reason
        if may_be_dicom(row.path) and reason in (NO_ROLE, NOT_AN_IMAGE):
            index = index or index_folder(query)
            file = index.files.get(row.path)
            if file is None or file.is_mask:
                continue
            is_slice = file.frames and is_cross_section(file.frames[0])
            image = index.uid_of[row.path] if is_slice else row.path
            if image in seen:
                continue
            seen.add(image)
            reason = NO_ROLE
        elif reason != UNSUPPORTED and not row.path.lower().endswith(IMAGE_SUFFIXES):
            continue
        dropped = DropReason(reason, _DETAIL_BY_REASON.get(reason, table.origin))
        yield FolderCase(row.path, row.path, (str(query.root / row.path),), dropped=dropped)


def _entries(patterns: Mapping[str, str]) -> list[PatternEntry]:
    return [{"pattern": pattern, "channel": channel} for pattern, channel in patterns.items()]


def _named_after_others(rows: Sequence[FileRow]) -> set[str]:
    """Return the paths whose name adds words to another's, as `01_ann.png` does to `01.png`.

    The patterns of the training's masks would tell, but they may name readers.
    """
    stem_of = {row.path: stem for row in rows if (stem := image_stem(Path(row.path)))}
    stems = set(stem_of.values())
    return {
        path
        for path, stem in stem_of.items()
        for gap in re.finditer(f"[{SEPARATORS}]", stem)
        if stem[: gap.start()] in stems or stem[gap.end() :] in stems
    }


def _without_masks(rows: list[FileRow], root: Path, suspects: Container[str] = ()) -> list[FileRow]:
    """Set aside the files that have a mask's values, and either its name or a suspect's path."""
    for row in rows:
        has_mask_name = not may_be_dicom(row.path) and is_mask_name(row.path)
        if (has_mask_name or row.path in suspects) and looks_like_mask(root / row.path):
            row.set_unused(MASK)
    return rows
