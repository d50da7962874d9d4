"""The stated data set: all that the commands know of a user's files."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Literal, NamedTuple, Self

import pandas as pd

from quorum.cases.case import FolderCase
from quorum.cases.settings import FolderSettings
from quorum.cases.shortcut_baseline import ShortcutBaseline
from quorum.core.errors import DropReason
from quorum.core.facts import Fact
from quorum.images.duplicates import PerceptualHash
from quorum.images.exclusions import no_samples_error
from quorum.images.legend import Legend

RATING_KEYS = ["case", "patient", "reader", "repeat"]
"""The columns of `StatedDataSet.ratings` that say whose a row is."""


class StatedImage(NamedTuple):
    """An image's grid, along the axes z, y and x that a network gets, and a hash of its content."""

    shape_vox: tuple[int, ...]
    spacing_mm: tuple[float, ...]
    perceptual_hash: PerceptualHash | None = None


class Reviewed(NamedTuple):
    """What the user's review says of a reader's masks; see the table `reviewed_labels`."""

    case: str
    reader: str
    """Empty for the whole case."""
    state: Literal["corrected", "right", "left out", "open", "outdated"]
    knows_mask: bool = True
    """False for a decision that the user typed without the mask's digest."""


@dataclass(frozen=True)
class Issues:
    """What the checks of a whole data set have found. Cases are given by their names."""

    duplicate_groups: Mapping[str, int] = field(default_factory=dict)
    """The number of each case's group of duplicates, which stay in one part of a split."""
    left_out: Mapping[str, DropReason] = field(default_factory=dict)
    """The usable cases that a study leaves out: they would leak, or a duplicate disputes them."""
    sparse_cases: frozenset[str] = frozenset()
    """Those whose masks are scribbles, or on every few slices."""
    unusual_cases: frozenset[str] = frozenset()
    """Those that a person should look at."""
    mask_faults: Mapping[str, str] = field(default_factory=dict)
    """What looks wrong in the masks of some of these."""
    shortcuts: ShortcutBaseline | None = None
    """How well the labels can be predicted without anatomy."""


@dataclass(frozen=True)
class StatementBasis:
    """How the files were understood, for the user. No result depends on it."""

    facts: tuple[Fact, ...] = ()
    warnings: tuple[str, ...] = ()
    """In words that name no file and no patient, so that they may be shared."""
    documents: Mapping[str, str] = field(default_factory=dict)
    """The texts of files to write, such as quorum.yaml, by their names."""


@dataclass(frozen=True, eq=False)
class StatedDataSet:
    """Cases whose files have a known meaning. What its purpose doesn't need stays empty."""

    root: Path
    """The folder that the files of DICOM series are relative to."""
    cases: tuple[FolderCase, ...]
    """Those that can be used, each with its patient, files, readers and columns."""
    excluded: tuple[FolderCase, ...] = ()
    """The others, each with the reason in `dropped`."""
    unlabelled: tuple[FolderCase, ...] = ()
    """The images without a mask or class, which a study's report shows predictions of."""
    legend: Legend = field(default_factory=Legend)
    """The channels, structures and readers."""
    images: Mapping[str, StatedImage] = field(default_factory=dict)
    """By the name of their case. New images have none, as each is read only once, to predict it."""
    settings: FolderSettings = field(default_factory=FolderSettings)
    """What the user has stated."""
    positive_classes: Mapping[str, str | None] = field(default_factory=dict)
    """For each column of two classes: the disease, if their names show it."""
    is_private: bool = False
    """Whether the names of cases and patients come from DICOM, and so may be a hospital's."""
    models: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """The readers that are models, each with the cases that it is known to have learned from."""
    subgroups: pd.DataFrame | None = None
    """Columns of texts that divide the cases, indexed by the cases' names."""
    ratings: pd.DataFrame | None = None
    """Columns of texts, with a row for each `case`, `reader` and any `repeat`."""
    review: tuple[Reviewed, ...] = ()
    """The labels that the user has corrected or decided on. The cases are already changed so."""
    issues: Issues = field(default_factory=Issues)
    explanation: StatementBasis = field(default_factory=StatementBasis)

    @property
    def all_cases(self) -> list[FolderCase]:
        """The usable cases, and then the excluded ones."""
        return [*self.cases, *self.excluded]

    def require_cases(self) -> None:
        """Raise an `InputError` with the commonest reason if no case can be used."""
        if self.cases:
            return
        rows = [(case.name, *case.dropped) for case in self.excluded if case.dropped]
        raise no_samples_error(pd.DataFrame(rows, columns=["sample_id", "reason", "detail"]))

    def with_cases(self, cases: Iterable[FolderCase]) -> Self:
        """Return it with other cases, of which those that are `dropped` become the `excluded`."""
        cases = list(cases)
        return replace(
            self,
            cases=tuple(case for case in cases if not case.dropped),
            excluded=tuple(case for case in cases if case.dropped),
        )
