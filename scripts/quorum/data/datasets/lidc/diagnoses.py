"""The collection's table of diagnoses by patient: an .xls file with 157 patients.

Source: tcia-diagnosis-data-2012-04-20.xls, TCIA, doi 10.7937/k9/tcia.2015.lo9ql9sx.
"""

import io
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TypeAlias

import pandas as pd
import xlrd

from quorum.core.errors import reading
from quorum.core.table_schemas import column_names

_DIAGNOSES = {0: "unknown", 1: "benign", 2: "malignant, primary", 3: "malignant, metastatic"}
_METHODS = {
    0: "unknown",
    1: "two years of stable images",
    2: "biopsy",
    3: "surgical resection",
    4: "progression or response",
}
# Patient, diagnosis, method and primary site. A diagnosis and a method for each nodule follow.
_NUM_PATIENT_COLUMNS = 4
_READ_ERRORS = (OSError, xlrd.XLRDError, ValueError, IndexError)

_Cell: TypeAlias = str | float


def read_diagnoses(path: Path) -> pd.DataFrame:
    """Return the table `diagnoses`, sorted by patient.

    Raises:
        InputError: If the file is damaged, or is another table.
    """
    expected = "LIDC-IDRI's spreadsheet tcia-diagnosis-data-2012-04-20.xls, as published by TCIA"
    fix = (
        "set label_malignancy.diagnosis in your config file to the path of that spreadsheet, or "
        "remove the setting to work without diagnoses"
    )
    with reading(f"the table of diagnoses {path}", expected, fix, _READ_ERRORS):
        sheet = xlrd.open_workbook(path, logfile=io.StringIO()).sheet_by_index(0)
        _check_header(sheet.row_values(0) if sheet.nrows else [])
        lines = [sheet.row_values(number) for number in range(1, sheet.nrows)]
        rows = [_parse_patient(cells) for cells in lines if _text(cells[0])]
        diagnoses = pd.DataFrame(rows, columns=column_names("diagnoses"))
        if diagnoses["patient_id"].duplicated().any():
            raise ValueError("it lists a patient twice")
    return diagnoses.sort_values("patient_id", ignore_index=True)


def _check_header(cells: Sequence[_Cell]) -> None:
    """Raise a ValueError unless the sheet's first row has the titles of the expected table."""
    titles = [_text(cell).lower() for cell in cells]
    is_complete = len(titles) >= _NUM_PATIENT_COLUMNS
    if not (is_complete and "patient id" in titles[0] and "diagnosis" in titles[1]):
        raise ValueError(
            "it has other columns: the first two should be the patient ID and the diagnosis"
        )


def _parse_patient(cells: Sequence[_Cell]) -> tuple[str, str, str, str | None, int]:
    """Return a row of `diagnoses`: patient, diagnosis, method, primary site, nodules diagnosed."""
    patient_id, diagnosis, method, primary_site = cells[:_NUM_PATIENT_COLUMNS]
    nodule_diagnoses = [cell for cell in cells[_NUM_PATIENT_COLUMNS::2] if _text(cell)]
    return (
        _text(patient_id),
        _decode(diagnosis, _DIAGNOSES),
        _decode(method, _METHODS),
        _text(primary_site) or None,
        len(nodule_diagnoses),
    )


def _decode(cell: _Cell, meanings: Mapping[int, str]) -> str:
    code = int(float(cell))
    if code not in meanings:
        raise ValueError(f"it contains the unknown code {cell!r}")
    return meanings[code]


def _text(cell: _Cell) -> str:
    return str(cell).strip()
