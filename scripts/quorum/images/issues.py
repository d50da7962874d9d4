"""What the check of a series found and decided."""

from dataclasses import dataclass, field
from typing import Literal, TypeAlias

from quorum.core.tables import Row

Decision: TypeAlias = Literal["accepted", "partial", "repaired", "excluded"]
"""`partial` series lack slices, `repaired` ones have slices left out or gaps. Both are used."""


@dataclass(frozen=True)
class CheckResult:
    """The result of checking one series.

    Attributes:
        decision: Whether it is used.
        reason: Why it was excluded, how it was repaired, or other remarks.
        measurements: The columns of the table `issues` that were measured until the decision.
        uncovered_nodules: The IDs of the nodules whose contours lie outside the images.
        slices: Its rows of the table `series_slices`; none if it is excluded.
    """

    decision: Decision
    reason: str | None = None
    measurements: Row = field(default_factory=dict)
    uncovered_nodules: list[str] = field(default_factory=list)
    slices: list[Row] = field(default_factory=list)

    def to_row(self) -> Row:
        """Return its columns of the table `issues`."""
        return self.measurements | {
            "decision": self.decision,
            "reason": self.reason,
            "uncovered_nodules": self.uncovered_nodules,
        }


def excluded(reason: str, measurements: Row | None = None) -> CheckResult:
    """Return the result of a check that excludes the series."""
    return CheckResult("excluded", reason, measurements or {})
