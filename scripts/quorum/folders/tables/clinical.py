"""New images' clinical data, from a table in their folder as in training."""

from collections.abc import Sequence
from dataclasses import replace

from quorum.cases.case import FolderCase
from quorum.core.errors import DropReason, InputError
from quorum.core.logs import LOG
from quorum.folders.file_table import FolderQuery
from quorum.folders.tables.given_tables import case_rows
from quorum.folders.tables.table_join import find_join


def with_clinical_data(
    cases: Sequence[FolderCase], query: FolderQuery, names: Sequence[str]
) -> list[FolderCase]:
    """Return the cases with these columns as labels. One without a row is excluded.

    Raises:
        InputError: If the folder has no such table, or its join is unclear.
    """
    if not names:
        return list(cases)
    root = query.root
    files = [file for file in query.spreadsheets if set(names) <= set(file.columns)]
    if not files:
        raise InputError(
            f"the model needs clinical data besides the images, but no table in {root} has "
            f"{', '.join(names)}",
            f"a CSV with the columns image, {', '.join(names)}",
            "add such a table to that folder, and leave a cell empty if its value is unknown",
        )
    rows = case_rows((case for case in cases if not case.dropped), root, has_patients=False)
    cells: dict[str, dict[str, str]] = {}
    for file in files:
        join = find_join(rows, file.name, file.read(), query.settings)
        LOG.info("%s", join.fact)
        cells |= join.cells

    def with_labels(case: FolderCase) -> FolderCase:
        if case.name in cells:
            return replace(case, labels={name: cells[case.name][name] for name in names})
        return replace(
            case,
            dropped=DropReason(
                "no clinical data", "the table of clinical data has no row for this image"
            ),
        )

    return [case if case.dropped else with_labels(case) for case in cases]
