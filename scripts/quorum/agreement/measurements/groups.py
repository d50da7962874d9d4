"""Does a difference between groups of cases depend on whose masks were measured?"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations

import numpy as np
import pandas as pd

from quorum.agreement.measurements.quantities import Quantity
from quorum.core.errors import check_name
from quorum.core.tables import Row
from quorum.metrics.bootstrap import SIGNIFICANCE_LEVEL
from quorum.metrics.groups import MIN_GROUP_PATIENTS, difference_of_means, p_of_any_difference
from quorum.names.files import natural_order
from quorum.names.spellings import spelled_as
from quorum.pages.formatting import digits_for, format_count, format_number

GROUP_DIFFERENCES = "group_differences"
"""The name of the table of `CaseGrouping.difference_rows`."""

_CONTROL = re.compile(
    r"(healthy[ _-])?(controls?|ctrl?)|healthy|normal|sham|placebo|vehicle|untreated|baseline|pre"
    r"|before|wt|wild[ _-]?type",
    re.IGNORECASE,
)


@dataclass(frozen=True)
class CaseGrouping:
    """The groups that one column of a user's table divides the cases into.

    Attributes:
        name: The column's.
        cases: The names of each group's cases.
        control: The group that the others are compared with.
    """

    name: str
    cases: Mapping[str, Sequence[str]]
    control: str

    def difference_rows(self, quantity: Quantity) -> Iterator[Row]:
        """Yield each group's difference from the control, by each source.

        A patient's images in one group are averaged first.
        """
        images = quantity.values.index.get_level_values("image")
        by_patient = {
            group: quantity.values[images.isin(cases)].groupby("patient_id").mean()
            for group, cases in self.cases.items()
        }
        for source, kind in quantity.source_types.items():
            values = {group: table[source].dropna() for group, table in by_patient.items()}
            control = values.pop(self.control)
            differences = {name: difference_of_means(values[name], control) for name in values}
            p_value = p_of_any_difference([control, *values.values()], list(differences.values()))
            for group, difference in differences.items():
                yield {
                    **quantity.key,
                    "grouping": self.name,
                    "group": group,
                    "control": self.control,
                    "source": source,
                    "source_type": kind,
                    "difference": difference.value,
                    "low": difference.low,
                    "high": difference.high,
                    "p_value": difference.p_value,
                    "p_any_difference": p_value,
                    "mean": values[group].mean(),
                    "control_mean": control.mean(),
                    "num_patients": len(values[group]),
                    "num_control_patients": len(control),
                }


def choose_controls(
    columns: Mapping[str, Mapping[str, Sequence[str]]], stated: Sequence[str]
) -> list[CaseGrouping]:
    """Return the groupings of `divide_cases`, each with its control group.

    That is the `stated` one, or else one with a name such as `control` or `WT`, or else the first.

    Raises:
        InputError: If no column has one of the stated groups.
    """
    known = [group for groups in columns.values() for group in groups]
    stated = [spelled_as(name, known) for name in stated]
    for name in stated:
        check_name(name, known, "group", "after --control, name a group of your --subgroups file")
    groupings = []
    for column, groups in columns.items():
        names = sorted(groups, key=natural_order) if all(map(str.isdigit, groups)) else list(groups)
        control = max(names, key=lambda name: (name in stated, bool(_CONTROL.fullmatch(name))))
        groupings.append(CaseGrouping(column, {name: groups[name] for name in names}, control))
    return groupings


def conclude(rows: pd.DataFrame) -> str:
    """Return whether all sources reach one conclusion, from one quantity's and grouping's rows."""
    p_values = rows.groupby("source", sort=False)["p_any_difference"].first()
    untested = list(p_values.index[p_values.isna()])
    p_values = p_values.dropna()
    if p_values.empty:
        return f"No test, which needs {MIN_GROUP_PATIENTS} patients a group, and values that vary."
    finding = _compare_sources(rows[rows["source"].isin(p_values.index)], p_values)
    return f"{finding} Too few values for a test: {', '.join(untested)}." if untested else finding


def _compare_sources(rows: pd.DataFrame, p_values: pd.Series) -> str:
    finds = list(p_values.index[p_values < SIGNIFICANCE_LEVEL])
    others = [source for source in p_values.index if source not in finds]
    p_range = " to ".join(dict.fromkeys(map(_format_p, p_values.agg(["min", "max"]))))
    if len(p_values) == 1:
        finding = "The groups differ" if finds else "No difference is shown"
        return f"{finding} (p {p_range}), by the masks of {p_values.index[0]} alone."
    agree = f"All {format_count(len(p_values), 'source')} agree"
    if not finds:
        return f"{agree}: no difference is shown (p {p_range})."
    disputed = ", ".join(name for name, each in rows.groupby("group") if _is_disputed(each))
    if not others and not disputed:
        return f"{agree}: the groups differ (p {p_range}). {_largest_difference(rows)}"
    depends = "The conclusion depends on whose masks are measured"
    if not others:
        return f"{depends}: all find a difference, but they disagree on the group {disputed}."
    return (
        f"{depends}: the groups differ by {', '.join(finds)}, but not by {', '.join(others)} "
        f"(p {p_range}). {_largest_difference(rows)}"
    )


def _is_disputed(rows: pd.DataFrame) -> bool:
    """Return whether two sources' intervals for a group say different things, and are apart."""
    intervals = rows[["low", "high"]].dropna().to_numpy()
    return any(
        (first[1] < second[0] or second[1] < first[0])
        and not np.array_equal(np.sign(first), np.sign(second))
        for first, second in combinations(intervals, 2)
    )


def _largest_difference(rows: pd.DataFrame) -> str:
    tested = rows.dropna(subset="low")
    group = tested.groupby("group")["difference"].mean().abs().idxmax()
    its_rows = tested[tested["group"] == group]
    ends = its_rows["difference"].agg(["min", "max"])
    digits = digits_for(ends.abs().max())
    unit = next(iter(its_rows["unit"].dropna()), "")
    amount = f"{' to '.join(format_number(end, digits) for end in ends)} {unit}".strip()
    return f"Group {group} minus group {rows['control'].iloc[0]} ranges from {amount}."


def _format_p(p_value: float) -> str:
    return "< 0.001" if p_value < 0.001 else f"{p_value:.3f}"
