"""Images without masks, and a spreadsheet with a row for each patient or examination."""

from pathlib import Path

from quorum.core.facts import joined
from quorum.folders.file_table import FileRow, FileTable, FolderQuery
from quorum.folders.files import layouts
from quorum.folders.files.file_tree import find_masks
from quorum.folders.files.formats.annotations import find_foreign_format
from quorum.folders.tables.identifiers import Cases
from quorum.folders.tables.labels import label_columns
from quorum.folders.tables.table_join import find_join
from quorum.names.files import PART_NAME, is_mask_name, stems_or_paths
from quorum.spreadsheets.reading import Spreadsheet


def list_files(query: FolderQuery) -> FileTable | None:
    """Return each image as a case, if there are spreadsheets but no masks.

    `patients.assign_patients` adds the cells later.
    """
    if not query.image_paths or any(map(is_mask_name, query.image_paths)):
        return None
    files = [file for file in query.spreadsheets if len(file.columns) > 1]
    files = [file for file in files if not find_foreign_format(query.root, [file.path.name])]
    if not files or any(find_masks(query.root, query.image_paths)):
        return None
    rows = [FileRow(path, "image") for path in query.image_paths]
    _name_cases(rows)
    cases = {row.case: row for row in rows}
    by_layout = layouts.list_masks_or_classes(query)
    if by_layout and not any(_labels_folders(file, cases, query) for file in files):
        return by_layout
    return FileTable(rows, f"your table {joined(file.name for file in files)}")


def _labels_folders(file: Spreadsheet, cases: Cases, query: FolderQuery) -> bool:
    """Return whether a table of labels is joined by the folders, which then are no classes."""
    table = file.read()
    folders = {Path(row.path).parent.name for row in cases.values()}
    has_row_per_folder = any(
        cells.is_unique and folders <= set(cells) for _, cells in table.items()
    )
    if not (has_row_per_folder or label_columns(table.to_dict("list"), query.settings)):
        return False
    join = find_join(cases, file.name, table, query.settings)
    return bool(join.folders) or any(key.names.source.startswith("folder") for key in join.keys)


def _name_cases(rows: list[FileRow]) -> None:
    for row, name in zip(rows, stems_or_paths([row.path for row in rows]), strict=True):
        row.case = name
        first_folder = row.path.partition("/")[0]
        row.part = first_folder if PART_NAME.fullmatch(first_folder) else ""
