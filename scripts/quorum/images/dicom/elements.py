"""Find a frame's DICOM elements wherever the standard allows them. An invalid one is missing."""

import math
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from pydicom.datadict import keyword_dict
from pydicom.dataset import Dataset

from quorum.images.parse_errors import PARSE_ERRORS

GROUP_KEYWORDS = ("SharedFunctionalGroupsSequence", "PerFrameFunctionalGroupsSequence")
"""What must be read of a header, besides the elements themselves, to find a frame's."""


class FrameElements:
    """The elements that apply to one frame of a file.

    The frame's own functional groups count first, then those that all frames share, then the top
    level (PS3.3 C.7.6.16). A legacy converted file's unassigned attributes are such groups too.

    Args:
        header: The file's data set.
        frame: From 0.
    """

    def __init__(self, header: Dataset, frame: int = 0) -> None:
        self.header = header
        shared, per_frame = (header.get(keyword) or () for keyword in GROUP_KEYWORDS)
        self._macros = list(_macros([*per_frame[frame : frame + 1], *shared]))
        self._macro_of = {
            int(tag): macro
            for macro in reversed(self._macros)
            for tag in macro.keys()  # noqa: SIM118
        }

    @property
    def datasets(self) -> list[Dataset]:
        """Where its elements are, in the order in which they count."""
        return [*self._macros, self.header]

    def dataset_with(self, tag: int) -> Dataset:
        """Return the data set whose element with this tag counts; the top level if none has it."""
        return self._macro_of.get(tag, self.header)

    def get(self, keyword: str) -> Any:
        """Return an element's value; None if it is missing or can't be parsed."""
        tag = keyword_dict[keyword]
        return value_of(self.dataset_with(tag), tag)

    def number(self, keyword: str, default: float = math.nan) -> float:
        """Return an element's finite number."""
        return as_number(self.get(keyword), default)

    def numbers(self, keyword: str, count: int) -> tuple[float, ...]:
        """Return an element's numbers; all nan if it is missing or has another count."""
        return as_numbers(self.get(keyword), count)

    def texts(self, keyword: str) -> tuple[str, ...]:
        """Return an element's values, of which it may have none, one or several."""
        value = self.get(keyword)
        if not value:
            return ()
        values = value if isinstance(value, Sequence) and not isinstance(value, str) else [value]
        return tuple(str(each).strip() for each in values)


def value_of(dataset: Dataset, element: str | int) -> Any:
    """Return the value of an element of one data set; None if it is missing or can't be parsed."""
    try:
        return dataset[element].value if element in dataset else None
    except PARSE_ERRORS:
        return None


def as_number(value: Any, default: float = math.nan) -> float:
    """Return a value as a finite number, or else the default."""
    try:
        number = float(value)
    except TypeError, ValueError:
        return default
    return number if math.isfinite(number) else default


def as_numbers(value: Any, count: int) -> tuple[float, ...]:
    """Return a value as so many numbers; all nan if it has another count."""
    if not isinstance(value, Sequence) or isinstance(value, str | bytes) or len(value) != count:
        return (math.nan,) * count
    return tuple(map(as_number, value))


def _macros(groups: Iterable[Dataset]) -> Iterator[Dataset]:
    """Yield the first item of each standard sequence in some items of functional groups."""
    for group in groups:
        for tag in list(group.keys()):
            items = None if tag.is_private else value_of(group, tag)
            if isinstance(items, Sequence) and items and isinstance(items[0], Dataset):
                yield items[0]
