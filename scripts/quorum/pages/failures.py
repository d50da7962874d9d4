"""The one wording of rare failures, for the console, the pages, the tables and the drafts."""

import math

from quorum.metrics.failures import Failures, PairedLead
from quorum.pages.formatting import NO_BREAK_SPACE, Record, format_count

# ASSUME: masks are poor if their mean Dice is below one half, or a quarter of them fail (choice).
_MIN_DICE = 0.5
_MAX_FAILED_SHARE = 0.25


def describe_failures(failures: Failures, patient: str = "patient") -> str:
    """Return a clause such as `no failure in 20 patients, so at most 14 %`."""
    count = failures.num_failed
    patients = format_count(failures.num_patients, patient)
    seen = "no failure in"
    if count:
        seen = f"{'a failure' if count == 1 else 'failures'} in {count:,} of"
    if count == failures.num_patients:
        return f"{seen} {patients}"
    return f"{seen} {patients}, so at most {_percent_rounded_up(failures.upper_limit)}"


def describe_lead(lead: PairedLead, winner: str, patient: str = "patient") -> str:
    """Return in how many patients the model with the better mean wins, and what would undo that."""
    if not lead.cancelling_rate:
        return "neither is ahead"
    patients = format_count(lead.num_patients, patient)
    return (
        f"{winner} wins in {lead.num_won:,} of {patients}, and unseen failures in "
        f"{_percent_rounded_up(lead.cancelling_rate)} would cancel its gain"
    )


def describe_poor_masks(
    dice: float, hit_rate: float, failures: Failures, patient: str = "patient"
) -> str:
    """Return why a model's masks are poor, whatever they are compared with; empty if they aren't.

    The `hit_rate` decides, and not the failed patients, because a patient may have many masks.
    """
    if round(dice, 2) < _MIN_DICE or 1 - hit_rate >= _MAX_FAILED_SHARE:
        return f"poor, with a Dice of {dice:.2f}; {describe_failures(failures, patient)}"
    return ""


def failures_in(row: Record) -> Failures | None:
    """Return the failures in a table's row; None if it has no such count."""
    count = row.get("num_failed_patients")
    return None if count is None else Failures(count, row["num_patients"])


def lead_in(row: Record) -> PairedLead | None:
    """Return the lead in a table's row; None if it has no such count."""
    count = row.get("num_patients_won")
    if count is None:
        return None
    return PairedLead(count, row["num_patients"], row["cancelling_failure_rate"])


def _percent_rounded_up(share: float) -> str:
    steps_per_percent = 10 if share < 0.01 else 1
    # Without the rounding, 0.07 would become 8 %.
    steps = math.ceil(round(100 * steps_per_percent * share, 9))
    return f"{steps / steps_per_percent:g}{NO_BREAK_SPACE}%"
