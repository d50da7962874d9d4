"""Readers' masks or ratings, to compare with each other and with models."""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet, StatementBasis
from quorum.core.errors import InputError
from quorum.core.facts import Fact
from quorum.core.logs import LOG
from quorum.core.walking import warn_of_unreadable
from quorum.folders.added_reader import add_reader
from quorum.folders.described import FolderDescription
from quorum.folders.description import describe_folder
from quorum.folders.door import Given
from quorum.folders.file_table import FileRow
from quorum.folders.model_objects import model_folder, training_cases
from quorum.folders.summary import list_facts, shared_warnings
from quorum.folders.tables.given_tables import case_rows, join_subgroups
from quorum.folders.tables.ratings import read_ratings, with_names_of
from quorum.spreadsheets.reading import StatedEncoding


@dataclass(frozen=True)
class ForComparison:
    """A folder of masks, with or without images. To compare only ratings, give their table instead.

    Attributes:
        models: By a model's name, the folder of its masks.
        ratings: A table with the columns `case`, `reader`, and one per class or rating.
        subgroups: A table with a row for each case or patient.
    """

    models: Mapping[str, Path] = field(default_factory=dict)
    ratings: Path | None = None
    subgroups: Path | None = None

    @property
    def model_folders(self) -> dict[str, Path]:
        """The folder that is read for each model."""
        return {name: model_folder(path) for name, path in self.models.items()}

    def state(self, given: Given) -> StatedDataSet:
        """Return the cases with each model as one more reader, and the tables by their names."""
        encoding = StatedEncoding.of_flag(given.settings.encoding)
        ratings = read_ratings(self.ratings, encoding) if self.ratings else None
        stated = StatedDataSet(given.root, (), settings=given.settings)
        rows: dict[str, FileRow] = {}
        if not self.ratings or given.table != self.ratings:
            stated, rows = self._state_masks(given)
        if ratings is not None:
            ratings = with_names_of(rows, ratings, given.root)
            rated = zip(ratings["case"], ratings.get("patient", [""] * len(ratings)), strict=True)
            rows = {name: FileRow(name, "image", name, patient) for name, patient in rated} | rows
        subgroups = None
        if self.subgroups:
            subgroups = join_subgroups(rows, self.subgroups, given)
        return replace(stated, ratings=ratings, subgroups=subgroups)

    def _state_masks(self, given: Given) -> tuple[StatedDataSet, dict[str, FileRow]]:
        """Return the folder's cases, and what a table may call those that are compared."""
        folders = self.model_folders
        description = describe_folder(
            given.location,
            given.settings,
            needs_images=False,
            skipped_folders=list(folders.values()),
            threads=given.threads,
        )
        warn_of_unreadable(given.root, description.unreadable)
        description.require_cases()
        for warning in description.outside_warnings:
            LOG.warning("warning: %s", warning)
        for name, folder in folders.items():
            description = add_reader(description, name, folder)
        facts = list_facts(description, checks_labels=False)
        _require_something_to_compare(description, facts)

        cases = _name_series(description.cases + description.excluded)
        shown = {old.name: new.name for old, new in zip(description.cases, cases, strict=False)}
        stated = description.stated()
        stated = replace(
            stated.with_cases(cases),
            images={shown[name]: image for name, image in stated.images.items() if name in shown},
            models={
                name: frozenset(shown[case] for case in training_cases(folder, description.cases))
                for name, folder in folders.items()
            },
            explanation=StatementBasis(tuple(facts), tuple(shared_warnings(description, facts))),
        )
        compared = [case for case in stated.cases if case.masks]
        has_patients = description.files.are_patients_stated or any(
            case.patient != case.name for case in compared
        )
        return stated, case_rows(compared, given.root, has_patients=has_patients)


def _require_something_to_compare(description: FolderDescription, facts: Sequence[Fact]) -> None:
    has_readers = set(description.readers) - description.models.keys()
    if has_readers and (not description.models or any(map(_has_pair, description.cases))):
        return
    relevant = [fact for fact in facts if fact.topic in ("readers", "structures")]
    summary = "; ".join(f"{fact.topic}: {fact.value}" for fact in relevant) or "no masks"
    raise InputError(
        f"no case in {description.root} has two masks of one structure, so there is nothing to "
        f"compare ({summary})",
        "a reader's masks, and any model's masks of the same cases",
        "run `quorum inspect` to see how the folder was read",
    )


def _has_pair(case: FolderCase) -> bool:
    masks = {(mask.structure, mask.reader) for mask in case.masks}
    return len(masks) > len({structure for structure, _ in masks})


def _name_series(cases: Sequence[FolderCase]) -> tuple[FolderCase, ...]:
    """Name a DICOM series after its patient instead of its UID, if the patient has no other."""
    counts = Counter(case.patient for case in cases)
    return tuple(
        replace(case, name=case.patient) if case.is_series and counts[case.patient] == 1 else case
        for case in cases
    )
