"""What is held against a label."""

from dataclasses import dataclass
from enum import StrEnum

import numpy as np

from quorum.core.arrays import FloatArray

# ASSUME: fewer cases than this don't show what is usual (choice).
MIN_CASES = 5
# The median absolute deviation of a normal distribution, in standard deviations.
_MAD_PER_SD = 0.6745


class Cause(StrEnum):
    """The faults that a simple repair reveals, or that need no model (`FaultKind`)."""

    SWAPPED = "swapped"
    SHIFTED = "shifted"
    MIRRORED = "mirrored"
    MISSING = "missing"
    SKIPPED_SLICES = "skipped_slices"
    EMPTY_MASK = "empty_mask"
    FAR_FROM_READERS = "far_from_readers"
    OTHER_CASE = "other_case"
    OTHER_CLASS = "other_class"


@dataclass(frozen=True)
class Suspicion:
    """The evidence against one reader's labels of a case; see the table `suspects`.

    Attributes:
        index: The sample.
        score: How unusual the labels are. From 1 on, they stand out.
        is_held_out: Whether the model was trained without this case.
        detail: The evidence as a phrase. It names no case, since pages show pseudonyms.
        cause: None if no repair explains the difference.
        structure: The structure or class that is most in doubt.
        fit: Its Dice with the model's mask, or the probability of the given class.
        reader: Counted from 0; None for a class.
        other_index: The sample to which the masks belong.
        is_remembered: Whether the evidence is that of an earlier run, against the same labels.
        is_called_right: Whether the user has decided so.
    """

    index: int
    score: float
    is_held_out: bool
    detail: str = ""
    cause: Cause | None = None
    structure: str | None = None
    fit: float | None = None
    reader: int | None = None
    other_index: int | None = None
    is_remembered: bool = False
    is_called_right: bool = False

    @property
    def stands_out(self) -> bool:
        """Whether it is worth a user's look."""
        is_in_doubt = self.cause is not None or self.score >= 1 or self.is_remembered
        return is_in_doubt and not self.is_called_right

    @property
    def priority(self) -> tuple[bool, bool, bool, float]:
        """Higher ones come first. A known cause rules out that the model has merely failed."""
        return not self.is_called_right, self.stands_out, self.cause is not None, self.score


def median_and_spread(values: FloatArray) -> tuple[FloatArray, FloatArray]:
    """Return the median of values (case, ...) and a robust standard deviation, each (...).

    Values that are nan are left out. Where fewer than `MIN_CASES` remain, both are nan.
    """
    known = np.ma.masked_invalid(values)
    known[:, known.count(axis=0) < MIN_CASES] = np.ma.masked
    median = np.ma.median(known, axis=0)
    spread = np.ma.median(abs(known - median), axis=0) / _MAD_PER_SD
    return np.ma.filled(median, np.nan), np.ma.filled(spread, np.nan)
