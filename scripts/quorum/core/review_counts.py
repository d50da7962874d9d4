"""What a user's review has done to the labels, in the same words for the console and the report."""

from collections import Counter
from collections.abc import Iterable

_PHRASES = {
    "corrected": "mask{s} corrected",
    "right": "label{s} called right",
    "left out": "case{s} left out",
    "mark": "reader's mask{s} left out",
}


def count_review(labels: Iterable[tuple[str, str | None]]) -> str:
    """Return a phrase, given the `state` and `reader` of the table `reviewed_labels`; or ""."""
    counts = Counter(
        "mark" if state == "left out" and reader else state for state, reader in labels
    )
    return ", ".join(
        f"{counts[state]} {phrase.format(s='s' if counts[state] > 1 else '')}"
        for state, phrase in _PHRASES.items()
        if counts[state]
    )
