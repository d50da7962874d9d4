"""The collection's table of diagnoses by patient: an .xls of 157 patients.

Source: tcia-diagnosis-data-2012-04-20.xls, TCIA, doi 10.7937/k9/tcia.2015.lo9ql9sx.
"""

import io

import pandas as pd
import xlrd

from quorum.core.errors import reading
from quorum.core.table_schemas import column_names

DIAGNOSES = {0: "unknown", 1: "benign", 2: "malignant, primary", 3: "malignant, metastatic"}
METHODS = {
    0: "unknown",
    1: "two years of stable images",
    2: "biopsy",
    3: "surgical resection",
    4: "progression or response",
}
DAMAGED = (OSError, xlrd.XLRDError, ValueError, IndexError)


def read_diagnoses(path) -> pd.DataFrame:
    """Return one row per patient: diagnosis and method as text, primary site, nodules diagnosed."""
    expected = "tcia-diagnosis-data-2012-04-20.xls of the collection"
    fix, rows = "correct label_malignancy.diagnosis, or leave it empty", []
    with reading(f"the table of diagnoses {path}", expected, fix, DAMAGED):
        sheet = xlrd.open_workbook(path, logfile=io.StringIO()).sheet_by_index(0)
        head = [str(value).lower() for value in sheet.row_values(0)] if sheet.nrows else []
        if len(head) < 4 or "patient id" not in head[0] or "diagnosis" not in head[1]:
            raise ValueError("it has other columns")
        for cells in map(sheet.row_values, range(1, sheet.nrows)):
            if patient_id := str(cells[0]).strip():
                codes = meaning_of(cells[1], DIAGNOSES), meaning_of(cells[2], METHODS)
                num_nodules = sum(str(value).strip() != "" for value in cells[4::2])
                rows.append((patient_id, *codes, str(cells[3]).strip() or None, num_nodules))
        frame = pd.DataFrame(rows, columns=column_names("diagnoses"))
        if frame["patient_id"].duplicated().any():
            raise ValueError("it lists a patient twice")
    return frame.sort_values("patient_id", ignore_index=True)


def meaning_of(cell, words: dict) -> str:
    """Return the meaning of a code; ValueError if it has none."""
    if (code := int(float(cell))) not in words:
        raise ValueError(f"it contains the unknown code {cell!r}")
    return words[code]
