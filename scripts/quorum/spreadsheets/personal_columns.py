"""Find the columns of a user's table that say who a patient is, such as a name or a birthday."""

import pandas as pd

from quorum.spreadsheets.columns import (
    CLASS_COLUMNS,
    CLINICAL_COLUMNS,
    ID_COLUMNS,
    SITE_COLUMNS,
    find_column,
)

_HARMLESS_COLUMNS = (*CLASS_COLUMNS, *CLINICAL_COLUMNS, *SITE_COLUMNS)
# Several patients may have the same surname or birthday, which still says who they are.
_PERSONAL_COLUMNS = (
    "(patient|subject|pat|pt)?s?(first|given|fore|middle|last|family|sur|full|vor|nach)?name",
    "(patient|subject|pat|pt)?s?(dob|dateofbirth|birth(date|day)|geburts(datum|tag))",
    "(patient|subject|home|street|email)?s?address|e?mail|(tele)?phone(no|number)?",
)
# ASSUME: whole numbers of five digits or more are IDs, dates or phone numbers (choice).
_MIN_ID = 10_000


def identifying_columns(cases: pd.DataFrame, patients: pd.Series) -> list[str]:
    """Return the columns that say who a patient is, by their header or by their values.

    Values do if most patients have a text or an ID that no other patient has.

    Args:
        cases: A row per case, with texts or numbers.
        patients: Each row's patient, with the same index.
    """
    return [
        name
        for name in cases
        if find_column([name], _PERSONAL_COLUMNS)
        or (not find_column([name], _HARMLESS_COLUMNS) and _identifies(cases[name], patients))
    ]


def _identifies(column: pd.Series, patients: pd.Series) -> bool:
    values = column[column.notna() & (column != "")]
    numbers = pd.to_numeric(values, errors="coerce").astype(float)
    if numbers.notna().all():
        has_id_header = find_column([str(column.name)], ID_COLUMNS) is not None
        if not (has_id_header or ((numbers % 1 == 0) & (numbers >= _MIN_ID)).all()):
            return False
    owners = patients[values.index]
    is_personal = owners.groupby(values).transform("nunique") == 1
    return len(set(owners[is_personal])) > len(set(owners)) / 2
