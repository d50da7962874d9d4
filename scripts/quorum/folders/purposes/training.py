"""A folder to learn from."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from quorum.cases.case import FolderCase
from quorum.cases.data_set import Issues, StatedDataSet, StatementBasis
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.facts import without_example
from quorum.core.walking import unreadable_warning
from quorum.folders.described import FolderDescription
from quorum.folders.description import describe_folder
from quorum.folders.door import Given
from quorum.folders.file_table import FolderQuery
from quorum.folders.files.grouping import unlabelled_cases
from quorum.folders.issues.acquisition import with_acquisition
from quorum.folders.lesion_scans import describe_cts
from quorum.folders.summary import channel_offers, label_warnings, to_yaml
from quorum.images.legend import Channel
from quorum.names.classes import guess_positive_class


@dataclass(frozen=True)
class ForTraining:
    """Images with masks, classes or targets.

    Attributes:
        inherited_channels: Those of a study that is fine-tuned, whose scaling their namesakes get.
        is_curated: Whether it is a batch of a public collection, whose patients' IDs are trusted.
    """

    inherited_channels: tuple[Channel, ...] = ()
    is_curated: bool = False

    def state(self, given: Given) -> StatedDataSet:
        """Return the cases, with the issues that a split must respect."""
        description = describe_folder(
            given.location,
            given.settings,
            trusts_patient_ids=self.is_curated,
            threads=given.threads,
        )
        return _to_learn_from(description.scaled_like(self.inherited_channels))


@dataclass(frozen=True)
class ForCubes:
    """CTs from which a cube is cut around each lesion.

    Attributes:
        structure: That of the lesions, if the user has named it.
    """

    structure: str | None = None

    def state(self, given: Given) -> StatedDataSet:
        """Return the scans. Labels or names that only number their lesions are one structure."""
        return _to_learn_from(
            describe_cts(given.location, given.settings, self.structure, given.threads)
        )


def _to_learn_from(description: FolderDescription) -> StatedDataSet:
    # `left_out` has the reasons of those that a duplicate disputes.
    undisputed = description.without_disputes(description.cases)
    cases = (
        with_acquisition(replace(case, dropped=None), description.surveys[case.name])
        for case in undisputed
    )
    query = FolderQuery(description.root, description.settings)
    return replace(
        description.stated(),
        cases=tuple(cases),
        unlabelled=tuple(unlabelled_cases(description.files, query)),
        positive_classes=_positive_classes(undisputed),
        issues=Issues(description.duplicate_groups, description.left_out, description.sparse_cases),
        explanation=StatementBasis(
            warnings=tuple(map(without_example, _warnings(description))),
            documents={SETTINGS_FILE: to_yaml(description)},
        ),
    )


def _positive_classes(cases: Sequence[FolderCase]) -> dict[str, str | None]:
    classes_of = defaultdict(set)
    for case in cases:
        for column, value in case.labels.items():
            if value and isinstance(value, str):
                classes_of[column].add(value)
    return {
        column: guess_positive_class(classes)
        for column, classes in classes_of.items()
        if len(classes) == 2
    }


def _warnings(description: FolderDescription) -> Iterator[str]:
    yield from description.warnings
    yield from description.outside_warnings
    yield from (fact.value for fact in label_warnings(description))
    for fact in channel_offers(description):
        yield f"{fact.value}; `quorum inspect` shows how to join them"
    if description.unreadable:
        yield unreadable_warning(description.unreadable)
