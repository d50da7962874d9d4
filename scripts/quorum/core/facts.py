"""The lines in which Quorum says how it understood a folder."""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from quorum.core.terminal import printable

WITHHELD = "(private)"
"""What a shared page has in place of a name."""

_MAX_NAMED = 10


class Fact(NamedTuple):
    """Something that is known of a folder, and where it comes from."""

    topic: str
    value: str
    origin: str

    def __str__(self) -> str:
        return printable(f"{self.topic}: {self.value} ({self.origin})")


def counted(counts: Mapping[str, int]) -> str:
    """Return counts as text, the highest first."""
    return joined(f"{count} {name}" for name, count in Counter(counts).most_common())


def joined(texts: Iterable[str], limit: int = _MAX_NAMED) -> str:
    """Return the first few texts, and how many more there are."""
    items = list(texts)
    more = f" and {len(items) - limit} more" if len(items) > limit else ""
    return ", ".join(items[:limit]) + more


def without_example(warning: str) -> str:
    """Return a warning without the file or case that it names, for pages that are shared."""
    return warning.partition(", such as ")[0]
