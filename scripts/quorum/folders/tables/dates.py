"""The dates in a table's cells and in the names of files, as dateutil reads them."""

import contextlib
import functools
import re
from collections.abc import Collection, Iterator
from datetime import date, datetime

from dateutil import parser

DATE = "date"
"""What `read_dates` calls a reading if no other one fits."""
WORD = re.compile(r"\d+|[^\W\d_]+")
"""A run of digits, or of letters."""

_YEARS = range(1900, 2100)
_DIGITS_OF_DICOM_DATE = 8
# Such as `th` and `of`.
_is_filler = parser.parserinfo().jump


def read_dates(texts: Collection[str]) -> dict[str, dict[str, date]]:
    """Return each text's date, if it has one, by the name of the reading.

    One order of day and month holds for all texts. Unless exactly one order fits them all, there
    are two readings: `day-first date` and `month-first date`.
    """
    day_first, month_first = (
        {text: day for text in texts if (day := _date_in(text, is_day_first=is_day_first))}
        for is_day_first in (True, False)
    )
    if day_first == month_first or day_first.keys() > month_first.keys():
        return {DATE: day_first} if day_first else {}
    if month_first.keys() > day_first.keys():
        return {DATE: month_first}
    return {f"day-first {DATE}": day_first, f"month-first {DATE}": month_first}


@functools.cache
def _date_in(text: str, *, is_day_first: bool) -> date | None:
    for words in _candidates(text):
        with contextlib.suppress(ValueError, OverflowError):
            day = parser.parse(
                "-".join(words),
                default=datetime.min,
                dayfirst=is_day_first and not _is_year(words[0][:4]),
            ).date()
            # dateutil swaps day and month if the order that it is given doesn't fit.
            swapped = (day.month, day.day) if is_day_first else (day.day, day.month)
            numbers = tuple(int(word) for word in words[:2] if word.isdigit())
            if day.year in _YEARS:
                return day if numbers != swapped or day.day == day.month else None
    return None


def _candidates(text: str) -> Iterator[list[str]]:
    """Yield the words that may be a date, the likeliest first. A time of day is left out."""
    words = [word for word in WORD.findall(text.partition(":")[0]) if not _is_filler(word)]
    triples = [words[start : start + 3] for start in range(len(words) - 2)]
    for word in words:
        if len(word) >= _DIGITS_OF_DICOM_DATE and _is_year(word[:4]):
            yield [word[:_DIGITS_OF_DICOM_DATE]]
    yield from (triple for triple in triples if _is_year(triple[0]))
    yield from (triple for triple in triples if _is_year(triple[-1]))
    # Among other numbers, a year of two digits can't be recognised.
    yield from (triple for triple in triples[:1] if triple[0].isdigit())


def _is_year(word: str) -> bool:
    return len(word) == 4 and word.isdecimal() and int(word) in _YEARS
