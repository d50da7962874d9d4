"""The lines about the labels that end a run: what the review has changed, and what to check."""

import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path

from quorum.core import advice
from quorum.core.review_counts import count_review

_MAX_NAMED = 3

_Rows = Sequence[Mapping[str, str]]


def review_lines(reviewed: _Rows) -> list[str]:
    """Return what a study uses of the user's review, given the table `reviewed_labels`."""
    counts = count_review((row["state"], row["reader"]) for row in reviewed)
    lines = [f"your review is used: {counts}"] if counts else []
    if outdated := [row["case"] for row in reviewed if row["state"] == "outdated"]:
        names = ", ".join(outdated[:_MAX_NAMED]) + (", ..." if outdated[_MAX_NAMED:] else "")
        lines.append(f"decisions that no longer count, because the mask has changed since: {names}")
    return lines


def suspect_lines(cases: _Rows, widths: _Rows, table: Path) -> list[str]:
    """Return the first cases of the table `suspects`, and the rows of `mask_widths` that matter."""
    lines = []
    if suspects := [row for row in cases if row["stands_out"] == "True"]:
        lines.append(f"labels to check: {len(suspects)} of {len(cases)} stand out; see {table}")
        for row in suspects[:_MAX_NAMED]:
            reader = f", by {row['reader']}" if row["reader"] else ""
            other_case = f", {row['other_case']}" if row["other_case"] else ""
            lines.append(f"  {row['case']}{reader}: {row['detail']}{other_case}")
        results = shlex.quote(str(table.parent.parent))
        lines.append(f"to review them: {advice.command('export suspects', f'--results {results}')}")
    for row in widths:
        if row["stands_out"] == "True":
            difference = float(row["size_difference"])
            size = f"{100 * abs(difference):.0f} % {'larger' if difference > 0 else 'smaller'}"
            lines.append(f"the masks of {row['kind']} {row['name']} are {size} than the others'")
    return lines
