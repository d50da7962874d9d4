"""What the columns of a user's spreadsheet mean, by their names. All layouts share these names.

The constants are patterns for `find_column`, the preferred ones first.
"""

import re
from collections.abc import Iterable, Sequence

import pandas as pd

from quorum.names.files import published_part
from quorum.spreadsheets.cells import is_missing
from quorum.spreadsheets.reading import column_name

_ID = "(id|uid|no|nr|num|number|nummer|code|key|identifier)"
_FILE = "(file)?(path|name)?s?"

IMAGE_COLUMNS = ("image", f"(image|img|scan){_FILE}", f"(?=[fp]){_FILE}", "(image|img)(id|index)")
MASK_COLUMNS = (f"(mask|label|seg|segmentation|gt|annotation){_FILE}",)
PERSON_COLUMNS = (
    "patient(id)?",
    f"(anon)?(patient(en)?|subject|subj|participant|person){_ID}?",
    f"(pat|pt|sub){_ID}|{_ID}patient|pid|mrn|medicalrecordnumber",
)
SUBJECT_COLUMNS = (f"(animal|mouse|rat|pig|fish|donor|volunteer|proband|individual){_ID}?",)
"""What the patients of other studies are called."""
PATIENT_COLUMNS = (*PERSON_COLUMNS, "lesionid", "(patient|subject)name")
ID_COLUMNS = (*PATIENT_COLUMNS, "id|case|study|accession|folder|record", f".+{_ID}")
KEY_COLUMNS = (*IMAGE_COLUMNS, *ID_COLUMNS, "(case|folder|sample)?name|sample|uid")
"""Only these join a table without the setting `join_by`."""
COUNTER_COLUMNS = (
    r"(unnamed\d*)?",
    "index|idx",
    f"(row|serial){_ID}?",
    "(s[lr]?)?no|(lfd)?nr|number",
)
PART_COLUMNS = ("part", "split", "subset", "set")
SITE_COLUMNS = (
    "site",
    f"(site|cent(er|re)|institution)({_ID}|name)?",
    "(hospital|clinic)(name)?",
)
HOSPITAL_NUMBER_COLUMNS = (f"(hospital|clinic){_ID}",)
"""The number of a hospital, or the one that a hospital gives to its patient."""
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
CATEGORY_COLUMNS = (*CLASS_COLUMNS, *CLINICAL_COLUMNS, *PART_COLUMNS, *SITE_COLUMNS)
NUMBER_SUFFIX = re.compile(rf"{_ID}\W*$")
"""What follows the name of a numbered thing in a header, as in `visit_no`."""

# ASSUME: up to ten different values may be classes, sites or visits rather than IDs (choice).
MAX_CATEGORIES = 10

# If rows share one of these, their images are one patient's.
_SHARED_ID_COLUMNS = (f"(case|accession){_ID}", "id")
# These may name patients, however many images each has.
_RECORD_COLUMNS = (
    f"(record|case|study|exam|accession|proband|volunteer|donor|animal|mouse|chart|fall){_ID}?",
)
# These repeat, but count or date something else.
_NO_PATIENT_COLUMNS = (
    "(slice|frame|instance|visit|view|fold|class|label|category|reader|rater|annotator|icd|zip)"
    f"\\d*{_ID}?",
    "age.*|.*date|year",
)
# The last word of a header such as `diameter_mm`, `ldh (U/l)` or `area [µm²]`.
_UNIT = (
    "[cmµμun]?m[23²³]?|[mµμud]?l|cc|[kmµμunp]?g|lbs?|[mµμun]?mol|mmhg|k?pa|hu|[cm]?gy|[km]?bq|m?s"
    "|sec(ond)?s?|min(ute)?s?|h|hours|days|weeks|months|years|yrs|px|pixels|voxels|bpm|deg(rees)?"
    "|%|pct|percent"
)
# Any word of a header, such as `bmi`, `tumorsize` or `diametermm`.
_QUANTITY = re.compile(
    "([a-z]*(size|diameter|volume|length|width|height|depth|thickness|weight|score|density"
    "|durchmesser|volumen|gr(ö|oe)(ß|ss)e|gewicht)"
    "|diam|vol|radius|area|perimeter|bmi|dose|count|duration|survival|intensity|mean|median|ratio"
    "|rate|frequency|level|value|angle|time|uptake|adc|egfr|lvef|crp|ldh|cea|ki67|bilirubin|glucose"
    "|creatinine|ha?emoglobin|cholesterol|albumin|platelets"
    f"|fraction|distance|pressure|temperature|concentration|psa|suv(max|mean)?)({_UNIT})?"
)
_MIN_UNNAMED_IDS = 6
_PART = re.compile(r"train|test|fold\d+")


def find_columns(columns: Iterable[str], patterns: Sequence[str]) -> list[str]:
    """Return the columns that match, but for spaces and punctuation, in the patterns' order."""
    plain = {name: re.sub(r"[\W_]", "", name) for name in columns}
    matches = (name for pattern in patterns for name in plain if re.fullmatch(pattern, plain[name]))
    return list(dict.fromkeys(matches))


def find_column(columns: Iterable[str], patterns: Sequence[str]) -> str | None:
    """Return the first of `find_columns`, if there is one."""
    return next(iter(find_columns(columns, patterns)), None)


def standard_columns(table: pd.DataFrame, patient_column: str | None = None) -> dict[str, str]:
    """Return a table's own names for the columns patient, class, part and site, if it has them.

    Args:
        table: Its cells.
        patient_column: The setting of that name.
    """
    chosen = patient_column and column_name(patient_column)
    patient = chosen if chosen and chosen in table else _patient_column(table)
    parts = (
        name
        for name in find_columns(table, PART_COLUMNS)
        if name == "part" or any(_PART.fullmatch(published_part(cell)) for cell in table[name])
    )
    columns = {
        "patient": patient,
        "class": find_column(table, ["class"]),
        "part": next(parts, None),
        "site": _site_column(table, patient),
    }
    return {meaning: name for meaning, name in columns.items() if name}


def with_standard_names(
    table: pd.DataFrame, patient_column: str | None, **more: str
) -> pd.DataFrame:
    """Return a table whose `standard_columns`, and any more, are called by their meaning."""
    column_of = standard_columns(table, patient_column) | more
    meaning_of = {name: meaning for meaning, name in column_of.items()}
    displaced = [name for name in meaning_of.values() if name in table and name not in meaning_of]
    return table.drop(columns=displaced).rename(columns=meaning_of)


def repeats_like_an_id(column: pd.Series) -> bool:
    """Return whether a column's cells repeat as a patient's ID does, and not as an age does."""
    cells = column[column != ""]
    num_values: int = cells.nunique()
    header = [str(column.name)]
    if num_values == len(cells) or find_column(header, _NO_PATIENT_COLUMNS):
        return False
    if _is_measurement(header[0], cells):
        return False
    are_many = num_values >= _MIN_UNNAMED_IDS
    are_few_each = num_values > min(len(cells) // 4, MAX_CATEGORIES)
    if find_column(header, _RECORD_COLUMNS):
        return are_many or are_few_each
    if find_column(header, ID_COLUMNS):
        return are_few_each
    are_codes = cells.str.fullmatch(r"\D+\d{2,}|\d{5,}").all()
    stand_together = (cells != cells.shift()).sum() == num_values
    are_numbered = stand_together and cells.str.fullmatch(r"\D*\d+").all()
    return are_few_each and bool(
        (are_codes and are_many) or (are_numbered and num_values > MAX_CATEGORIES)
    )


def _is_measurement(header: str, cells: pd.Series) -> bool:
    """Return whether cells are numbers under a header that names a unit or a quantity."""
    words = re.findall(r"[^\W_]+|%", header)
    are_numbers = pd.to_numeric(cells[~cells.map(is_missing)], errors="coerce").notna().all()
    if not (words and are_numbers) or re.fullmatch(_ID, words[-1]):
        return False
    if words == ["volume"]:
        # It may be the scan that each slice is from.
        return bool(2 * cells.nunique() > len(cells))
    has_unit = len(words) > 1 and re.fullmatch(_UNIT, words[-1])
    return bool(has_unit or any(map(_QUANTITY.fullmatch, words)))


def _site_column(table: pd.DataFrame, patient: str | None) -> str | None:
    num_patients = table[patient].nunique() if patient else 0
    max_sites = max(num_patients // 2, min(len(table) // 2, MAX_CATEGORIES))
    numbered = find_columns(table, HOSPITAL_NUMBER_COLUMNS)
    sites = (name for name in numbered if name != patient and table[name].nunique() <= max_sites)
    return find_column(table, SITE_COLUMNS) or next(sites, None)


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
    others = (
        name for name in find_columns(named, PERSON_COLUMNS) if set(filled[name]) != row_numbers
    )
    return next(others, named[0])
