"""How a line names structures: each of a few, but of an atlas only the count and the worst."""

import statistics
from collections.abc import Mapping, Sequence

MAX_LISTED = 15
"""Up to this many structures are listed one by one."""
NUM_WORST = 5
"""Of more, this many are named."""


def name_structures(names: Sequence[str]) -> str:
    """Return their names or, of many, a count such as `134 structures`."""
    return ", ".join(names) if len(names) <= MAX_LISTED else f"{len(names)} structures"


def shown_structures(scores: Mapping[str, float]) -> list[str]:
    """Return the names of all scores or, of many, those of the lowest, from the lowest up."""
    if len(scores) <= MAX_LISTED:
        return list(scores)
    return sorted(scores, key=scores.__getitem__)[:NUM_WORST]


def list_scores(scores: Mapping[str, float]) -> str:
    """Return each structure's score or, of many, their mean and the lowest. None may be nan."""
    listed = ", ".join(f"{name} {scores[name]:.2f}" for name in shown_structures(scores))
    if len(scores) <= MAX_LISTED:
        return listed
    mean = statistics.fmean(scores.values())
    return f"mean {mean:.2f} over {len(scores)} structures; lowest: {listed}"
