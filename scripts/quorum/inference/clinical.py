"""New images' clinical data, from a CSV in their folder as in training."""

import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from quorum.cases.case import FolderCase
from quorum.cases.settings import read_settings
from quorum.core.arrays import Array
from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.logs import LOG
from quorum.folders.file_table import FileRow, FolderQuery
from quorum.folders.tables.table_join import find_join
from quorum.inference.description import ModelDescription
from quorum.names.spellings import plain_number
from quorum.spreadsheets.cells import is_missing


def with_clinical_data(
    cases: Sequence[FolderCase], root: Path, names: Sequence[str]
) -> list[FolderCase]:
    """Return the cases with these columns as labels. One without a row is excluded.

    Raises:
        InputError: If the folder has no such table, or its join is unclear.
    """
    if not names:
        return list(cases)
    query = FolderQuery(root, read_settings(root))
    files = [file for file in query.spreadsheets if set(names) <= set(file.columns)]
    if not files:
        raise InputError(
            f"the model needs clinical data besides the images, but no table in {root} has "
            f"{', '.join(names)}",
            f"a CSV with the columns image, {', '.join(names)}",
            "add such a table to that folder, and leave a cell empty if its value is unknown",
        )
    rows = {
        case.name: FileRow(os.path.relpath(case.files_on_disk(root)[0], root), "image")
        for case in cases
        if not case.dropped
    }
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


def clinical_columns(case: FolderCase, model: ModelDescription) -> dict[str, Array]:
    """Return the values that an ensemble needs, each as a column (1,); nan or "" if unknown.

    Raises:
        Dropped: If a value isn't a number, or no run has seen a category.
    """
    columns: dict[str, Array] = {}
    for name, categories in model.clinical.items():
        text = str(case.labels[name])
        if text not in categories:
            text = "" if is_missing(text) else plain_number(text)
        if categories:
            if text and text not in categories:
                detail = (
                    f"in the table of clinical data, this image's {name} is {text}, but the model "
                    f"only knows {', '.join(categories)}"
                )
                raise Dropped("other clinical data", detail)
            columns[name] = np.array([text])
            continue
        try:
            columns[name] = np.array([float(text or "nan")])
        except ValueError as error:
            raise Dropped(
                "other clinical data",
                f"in the table of clinical data, this image's {name} is {text}, not a number",
            ) from error
    return columns
