"""What the columns of a user's spreadsheet mean, by their names. All layouts share these names.

The constants are patterns for `find_column`, the preferred ones first.
"""

import re
from collections.abc import Iterable, Sequence

import pandas as pd

from quorum.folders.names import published_part

_ID = "(id|uid|no|nr|num|number|code|key|identifier)"
_FILE = "(file)?(path|name)?s?"

IMAGE_COLUMNS = ("image", f"(image|img|scan){_FILE}", f"(?=[fp]){_FILE}", "(image|img)(id|index)")
MASK_COLUMNS = (f"(mask|label|seg|segmentation|gt|annotation){_FILE}",)
_PERSON = (
    "patient(id)?",
    f"(anon)?(patient(en)?|subject|subj|participant|person){_ID}?",
    f"(pat|pt|sub){_ID}|{_ID}patient|pid|mrn|medicalrecordnumber",
)
PATIENT_COLUMNS = (*_PERSON, "lesionid", "(patient|subject)name")
CASE_COLUMNS = (f"(case|study|exam|accession|folder)({_ID}|name)?",)
COUNTER_COLUMNS = (
    r"(unnamed\d*)?",
    "index|idx",
    f"(row|serial){_ID}?",
    "(s[lr]?)?no|(lfd)?nr|number",
)
PART_COLUMNS = ("part", "split", "subset", "set")
SITE_COLUMNS = ("site", f"(site|hospital|clinic|cent(er|re)|institution)({_ID}|name)?")
SCANNER_COLUMNS = (
    f"(scanner|manufacturer|vendor|device|machine)s?(model|type|vendor|manufacturer)?({_ID}|name)?",
)
CLINICAL_COLUMNS = ("(patient)?(age|sex|gender)", "(is)?(fe)?male", *SCANNER_COLUMNS)
"""These are kept from every table, whatever else there is to learn."""
BOX_COLUMNS = ("(b|bounding)?box(es)?",)
CLASS_COLUMNS = (
    "class",
    "labels?",
    "diagnosis",
    "dx",
    "category",
    "target",
    "finding(s|labels)?",
    "classification|pathology",
    "grade",
    "group",
)

# If rows share one of these, their images are one patient's.
_SHARED_ID_COLUMNS = (f"(case|accession){_ID}", "id")
_PART = re.compile(r"train|test|fold\d+")


def find_columns(columns: Iterable[str], patterns: Sequence[str]) -> list[str]:
    """Return the columns that match, but for spaces and punctuation, in the patterns' order."""
    plain = {name: re.sub(r"[\W_]", "", name) for name in columns}
    matches = (name for pattern in patterns for name in plain if re.fullmatch(pattern, plain[name]))
    return list(dict.fromkeys(matches))


def find_column(columns: Iterable[str], patterns: Sequence[str]) -> str | None:
    """Return the first of `find_columns`, if there is one."""
    return next(iter(find_columns(columns, patterns)), None)


def standard_columns(table: pd.DataFrame) -> dict[str, str]:
    """Return a table's own names for the columns patient, class, part and site, if it has them."""
    parts = (
        name
        for name in find_columns(table, PART_COLUMNS)
        if name == "part" or any(_PART.fullmatch(published_part(cell)) for cell in table[name])
    )
    columns = {
        "patient": _patient_column(table),
        "class": find_column(table, ["class"]),
        "part": next(parts, None),
        "site": find_column(table, SITE_COLUMNS),
    }
    return {meaning: name for meaning, name in columns.items() if name}


def with_standard_names(table: pd.DataFrame, **more: str) -> pd.DataFrame:
    """Return a table whose `standard_columns`, and any more, are called by their meaning."""
    meaning_of = {name: meaning for meaning, name in (standard_columns(table) | more).items()}
    displaced = [name for name in meaning_of.values() if name in table and name not in meaning_of]
    return table.drop(columns=displaced).rename(columns=meaning_of)


def _patient_column(table: pd.DataFrame) -> str | None:
    filled = {
        name: table.loc[table[name] != "", name]
        for name in find_columns(table, PATIENT_COLUMNS + _SHARED_ID_COLUMNS)
    }
    named = [name for name in find_columns(filled, PATIENT_COLUMNS) if len(filled[name])]
    if not named:
        return next((name for name, cells in filled.items() if not cells.is_unique), None)
    # Beside `MRN`, a column `Patient No` may merely count the rows.
    row_numbers = {str(number + 1) for number in range(len(table))}
    others = (name for name in find_columns(named, _PERSON) if set(filled[name]) != row_numbers)
    return next(others, named[0])
