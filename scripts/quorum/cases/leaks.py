"""Leave out the cases by which a folder's own split would score a patient that it trains on."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from quorum.core.errors import DropReason
from quorum.images.duplicates import join_duplicates
from quorum.names.files import natural_order

HELD_OUT_ELSEWHERE = "held out elsewhere"


class Membership(NamedTuple):
    """A usable case's patient, its part of a published split, and its group of duplicates."""

    case: str
    patient: str
    part: str | None
    duplicate_group: int | None


def find_leaks(cases: Sequence[Membership]) -> dict[str, DropReason]:
    """Return the cases to leave out, so that each patient is in only one part.

    Patients who share a duplicate are one. They stay in the test set, or else in their first fold.
    """
    first_of = join_duplicates(
        [case.patient for case in cases], [case.duplicate_group for case in cases]
    )
    parts_of = defaultdict(set)
    for case in cases:
        parts_of[first_of[case.patient]].add(case.part or "train")
    leaks = {}
    for case in cases:
        kept = min(parts_of[first_of[case.patient]], key=_precedence)
        if (case.part or "train") != kept:
            where = "the test set" if kept == "test" else kept
            detail = f"its patient, or a duplicate of one of the patient's images, is in {where}"
            leaks[case.case] = DropReason(HELD_OUT_ELSEWHERE, detail)
    return leaks


def _precedence(part: str) -> tuple[bool, bool, list[str | int]]:
    return part != "test", part == "train", natural_order(part)
