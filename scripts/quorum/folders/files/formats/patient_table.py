"""Images without masks, and a spreadsheet with a row for each patient or examination."""

from pathlib import Path

from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.files import layouts
from quorum.folders.files.file_tree import are_masks
from quorum.folders.names import PART_NAME, group_similar_paths, image_stem, is_mask_name
from quorum.folders.tables.table_join import find_joins

_NUM_CHECKED_GROUPS = 8


def list_files(query: FolderQuery) -> FileTable | None:
    """Return each image as a case, if a spreadsheet names most of them, or their folders.

    `patients.assign_patients` adds the cells later.
    """
    if not query.image_paths or any(map(is_mask_name, query.image_paths)):
        return None
    if not query.spreadsheets or _has_masks(query):
        return None
    rows = [FileRow(path, "image") for path in query.image_paths]
    _name_cases(rows)
    cases = {row.case: row for row in rows}
    by_layout = layouts.list_masks_or_classes(query)
    joins = find_joins(cases, query.spreadsheets, query.settings, needs_classes=not by_layout)
    join = next(joins, None)
    if join is None:
        return None
    # A folder per class stays one, unless the table has a row for each of these folders.
    if by_layout and len({row.category for row in by_layout.rows}) < len(join.key.lines_of):
        return by_layout
    return FileTable(rows, f"the images that {join.name} names")


def _has_masks(query: FolderQuery) -> bool:
    groups = group_similar_paths(query.image_paths)[:_NUM_CHECKED_GROUPS]
    return any(are_masks(query.root, paths) for paths in groups)


def _name_cases(rows: list[FileRow]) -> None:
    stems = [image_stem(Path(row.path)) for row in rows]
    are_unique = len(set(stems)) == len(stems)
    for row, stem in zip(rows, stems, strict=True):
        row.case = stem if are_unique else row.path
        first_folder = row.path.partition("/")[0]
        row.part = first_folder if PART_NAME.fullmatch(first_folder) else ""
