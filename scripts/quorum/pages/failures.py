"""The one wording of rare failures, for the console, the pages, the tables and the drafts."""

import math
from collections.abc import Callable

from quorum.metrics.failures import Failures, PairedLead
from quorum.pages.formatting import NO_BREAK_SPACE, Record, format_count, plural

# ASSUME: masks are poor if their mean Dice is below one half, or a quarter of them fail (choice).
_MIN_DICE = 0.5
_MAX_FAILED_SHARE = 0.25
_FEW_PATIENTS = 100


def describe_failures(
    failures: Failures, patient: str = "patient", *, subject: str = "It", lesion: str = ""
) -> str:
    """Return two sentences: how often a model failed, and how often it could.

    Args:
        failures: Of at least one patient.
        patient: What to call one.
        subject: The first sentence's words before its verb.
        lesion: What a sample is called, if it is a single lesion. A whole image's mask can miss
            lesions without failing.
    """
    count = failures.num_failed
    patients = f"these {format_count(failures.num_patients, patient)}"
    if failures.num_patients == 1:
        patients = f"this {patient}"
    if lesion:
        what = f"a {lesion} in {count:,} of" if count else f"no {lesion} in"
        seen = f"{subject} missed {what} {patients}."
    else:
        seen = (
            f"{subject} failed in {f'{count:,}' if count else 'none'} of {patients} "
            "(a failure is a mask that barely overlaps the reference)."
        )
    if count == failures.num_patients:
        return seen
    could = "It could" if count else "It could still"
    if not count and failures.num_patients < _FEW_PATIENTS:
        could = "With so few, it could still"
    share = f"up to {_limit(failures)} of {plural(patient)}"
    kind = f"upper 95{NO_BREAK_SPACE}% confidence limit"
    return f"{seen} {could} {'miss one' if lesion else 'fail'} in {share} ({kind})."


def format_failures(failures: Failures) -> str:
    """Return a table's cell, such as `0 of 20 (up to 14 %)`."""
    return f"{failures.num_failed:,} of {failures.num_patients:,} (up to {_limit(failures)})"


def describe_lead(lead: PairedLead, winner: str, patient: str = "patient") -> str:
    """Return a clause on how often the model with the better mean is better."""
    if not lead.cancelling_rate:
        return "neither is ahead"
    return f"{winner} is better in {lead.num_won:,} of {format_count(lead.num_patients, patient)}"


def format_lead(lead: PairedLead, winner: str) -> str:
    """Return that as a table's cell, such as `unet: 9 of 10`."""
    if not lead.cancelling_rate:
        return "neither"
    return f"{winner}: {lead.num_won:,} of {lead.num_patients:,}"


def format_cancelling_rate(lead: PairedLead) -> str:
    """Return a table's cell. It is rounded down, so that no gain looks firmer than it is."""
    return _percent(lead.cancelling_rate, math.floor)


def describe_poor_masks(
    dice: float, hit_rate: float, failures: Failures, patient: str = "patient"
) -> str:
    """Return why a model's masks are poor, whatever they are compared with; empty if they aren't.

    The `hit_rate` decides, and not the failed patients, because a patient may have many masks.
    """
    if round(dice, 2) < _MIN_DICE:
        return f"poor, with a Dice below {_MIN_DICE}"
    if 1 - hit_rate >= _MAX_FAILED_SHARE:
        return f"poor, because it fails in {format_count(failures.num_failed, patient)}"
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


def _limit(failures: Failures) -> str:
    return _percent(failures.upper_limit, math.ceil)


def _percent(share: float, to_integer: Callable[[float], int]) -> str:
    steps_per_percent = 10 if share < 0.01 else 1
    # Without the rounding, 0.07 would become 8 %.
    steps = to_integer(round(100 * steps_per_percent * share, 9))
    return f"{steps / steps_per_percent:g}{NO_BREAK_SPACE}%"
