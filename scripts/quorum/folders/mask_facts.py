"""Say what was done to mask files before they were used."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from quorum.core.terminal import printable
from quorum.folders.cases import Case
from quorum.folders.survey import MaskValues

_MAX_NAMED = 10


class Fact(NamedTuple):
    """Something that is known of a folder, and where it comes from."""

    topic: str
    value: str
    origin: str

    def __str__(self) -> str:
        return printable(f"{self.topic}: {self.value} ({self.origin})")


def treatment_facts(
    cases: Sequence[Case], files: Mapping[str, MaskValues], readers: Collection[str]
) -> Iterator[Fact]:
    """Yield how many of some readers' mask files were cut, were placed, or are unusable."""
    sources = (source for case in cases for source in case.masks if source.reader in readers)
    cuts = {source.path: source.cut for source in sources}
    for cut, count in Counter(filter(None, cuts.values())).items():
        yield Fact("graded masks", f"{count} with {cut}", "one rule for all; see `scale_of`")
    placements: Counter[str] = Counter(files[path].placement for path in cuts if path in files)
    del placements["as stored"]
    if placements:
        yield Fact("masks on other grids", counted(placements), "placed by their world coordinates")
    unusable = (file for case in cases for file in case.unusable if file.reader in readers)
    if faults := {file.path: file.reason for file in unusable}:
        yield Fact("unusable masks", counted(Counter(faults.values())), "they count as missing")


def counted(counts: Mapping[str, int]) -> str:
    """Return counts as text, the highest first."""
    return joined(f"{count} {name}" for name, count in Counter(counts).most_common())


def joined(texts: Iterable[str]) -> str:
    """Return the first few texts, and how many more there are."""
    items = list(texts)
    more = f" and {len(items) - _MAX_NAMED} more" if len(items) > _MAX_NAMED else ""
    return ", ".join(items[:_MAX_NAMED]) + more
