"""The record of a split, by which each patient keeps their part when the data set changes."""

import json
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, NamedTuple

from pydantic import BaseModel, StringConstraints

from quorum.config.cohort import SplitConfig
from quorum.core.errors import reading
from quorum.core.files import write_text
from quorum.core.formats import ASSIGNMENTS_FORMAT
from quorum.data.samples.patient_ids import possible_ids
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.split import TEST_PART, TRAINING_PART
from quorum.names.files import plain_name
from quorum.names.spellings import is_serial_number, person_key

_Part = Annotated[str, StringConstraints(pattern=r"^(test|train|fold\d+)$")]
# Between a sample's ID, which never has it, and the digest of another file with the same image.
_OTHER_FILE = "/"


class RecordedCase(NamedTuple):
    """A sample from the user's own files, by which its patient is known under another name."""

    patient_id: str
    image_digest: str


class Assignments(BaseModel):
    """The content of `assignments.json`. The IDs are those of the table `splits`.

    Attributes:
        config: The settings of the latest split.
        parts: The part of every patient so far. Removed patients stay, since they may return.
        published_test: The patients who are in the test set because the data set says so.
        cases: The samples from the user's own files, by their IDs.
        ancestors: The records of the studies whose models this one's start from, the latest first.
    """

    config: SplitConfig
    parts: dict[str, _Part] = {}
    published_test: list[str] = []
    cases: dict[str, RecordedCase] = {}
    ancestors: list[Assignments] = []

    @property
    def lineage(self) -> list[Assignments]:
        """This record and its ancestors, each without ancestors of its own."""
        return [self.model_copy(update={"ancestors": []}), *self.ancestors]

    @classmethod
    def read(cls, path: Path) -> Assignments:
        """Read a file.

        Raises:
            InputError: If it is missing, damaged, or from a later release.
        """
        expected = (
            "the assignments.json that Quorum writes to the results folder split_patients, to "
            "remember each patient's fold or test set"
        )
        with reading(
            path,
            expected,
            "check the path, or restore that file from a backup; without it, Quorum has to split "
            "the patients anew",
        ):
            content, _ = ASSIGNMENTS_FORMAT.read_json(path)
            return cls.model_validate(content)

    def save(self, path: Path) -> None:
        """Write the file."""
        content = ASSIGNMENTS_FORMAT.header | self.model_dump(mode="json")
        write_text(path, json.dumps(content, indent=1, ensure_ascii=False) + "\n")

    def patients_by_name(self) -> dict[str, str]:
        """Return the patient behind the `plain_name` of each patient, sample and lesion's scan."""
        patient_of = {patient: patient for patient in self.parts}
        for sample_id, case in self.cases.items():
            patient_of.setdefault(re.sub(r"_lesion\d+$", "", sample_id), case.patient_id)
            patient_of[sample_id] = case.patient_id
        return {plain_name(name): patient for name, patient in patient_of.items()}

    def earlier_ids(self, samples: Sequence[ListedSample]) -> dict[str, set[str]]:
        """Return the IDs that each of the samples' patients may have in this record.

        A patient is known by their images' content. Failing that, they are known by their ID, in
        any spelling, or a case's name, unless its image now has another name, as after renumbering.
        They have several IDs if they were several patients before.
        """
        owners_by_digest = defaultdict(set)
        for case in self.cases.values():
            owners_by_digest[case.image_digest].add(case.patient_id)
        present = {sample.image_digest for sample in samples}
        ids_of: dict[str, set[str]] = {sample.patient_id: set() for sample in samples}
        recognised = set()
        for sample in samples:
            same_name_case = self.cases.get(sample.sample_id)
            if same_name_case and same_name_case.image_digest == sample.image_digest:
                ids_of[sample.patient_id].add(same_name_case.patient_id)
                recognised.add(sample.patient_id)
            elif sample.image_digest and sample.image_digest in owners_by_digest:
                ids_of[sample.patient_id] |= owners_by_digest[sample.image_digest]
                recognised.add(sample.patient_id)
            elif same_name_case and same_name_case.image_digest not in present:
                ids_of[sample.patient_id].add(same_name_case.patient_id)
        taken = {case.patient_id for case in self.cases.values() if case.image_digest in present}
        for patient_id in ids_of.keys() - recognised - taken:
            ids_of[patient_id].add(patient_id)
        new = [
            sample for sample in samples if self.parts.keys().isdisjoint(ids_of[sample.patient_id])
        ]
        for patient_id, spellings in _other_spellings(
            new, self.parts.keys() - taken - ids_of.keys()
        ):
            ids_of[patient_id] |= spellings
        return ids_of

    def known_by_image(self, samples: Iterable[ListedSample]) -> set[str]:
        """Return the samples' patients who have an image of this record, and not only an ID."""
        digests = {case.image_digest for case in self.cases.values()}
        return {sample.patient_id for sample in samples if sample.image_digest in digests}

    def reassigned_ids(self, later: Iterable[RecordedCase]) -> set[str]:
        """Return the IDs whose images all belong to others in later cases, as after renumbering."""
        owners_by_digest = defaultdict(set)
        for case in later:
            owners_by_digest[case.image_digest].add(case.patient_id)
        owners: dict[tuple[str, str], set[str]] = defaultdict(set)
        for name, case in self.cases.items():
            sample_id = name.partition(_OTHER_FILE)[0]
            owners[case.patient_id, sample_id] |= owners_by_digest[case.image_digest]
        kept = {patient for (patient, _), now in owners.items() if not now or patient in now}
        return {patient for patient, _ in owners} - kept

    def with_other_files(self, pairs: Iterable[tuple[ListedSample, str]]) -> Assignments:
        """Return the record with other files of its images, given as a sample and a digest each."""
        cases = dict(self.cases)
        for sample, digest in pairs:
            case = self.cases.get(sample.sample_id)
            has_image = (case and case.image_digest) == sample.image_digest
            if has_image and sample.patient_id in self.parts:
                name = f"{sample.sample_id}{_OTHER_FILE}{digest}"
                cases[name] = RecordedCase(case.patient_id if case else sample.patient_id, digest)
        return self.model_copy(update={"cases": cases})

    def parts_of(self, samples: Sequence[ListedSample]) -> dict[str, set[str]]:
        """Return the recorded parts of those of the samples' patients who aren't new."""
        return {
            patient_id: parts
            for patient_id, ids in self.earlier_ids(samples).items()
            if (parts := {self.parts[earlier_id] for earlier_id in ids if earlier_id in self.parts})
        }

    def binding_under(self, config: SplitConfig) -> Assignments:
        """Return the assignments that a split with these settings must keep.

        Another seed or number of folds resets the folds, but never the test set. A published
        test set only holds as long as the data set names it.
        """
        published = set(self.published_test)
        parts = {patient: part for patient, part in self.parts.items() if patient not in published}
        if (config.seed, config.num_folds) != (self.config.seed, self.config.num_folds):
            parts = {
                patient: part if part == TEST_PART else TRAINING_PART
                for patient, part in parts.items()
            }
        return Assignments(config=config, parts=parts, cases=self.cases)

    def with_split(
        self,
        samples: Sequence[ListedSample],
        part_of: Mapping[str, str],
        ancestors: Sequence[Assignments],
    ) -> Assignments:
        """Return the record with the samples' patients in these parts, and these ancestors."""
        cases = recorded_cases(samples)
        parts = {**self.parts, **part_of}
        present = {case.image_digest for case in cases.values()}
        for name, case in self.cases.items():
            if name in cases and case.image_digest not in present:
                # The image may return, so it keeps its part under a name of its own.
                alias = f"removed-{case.image_digest}"
                if (part := self.parts.get(case.patient_id)) is not None:
                    cases[alias] = RecordedCase(alias, case.image_digest)
                    parts[alias] = part
        published = {sample.patient_id for sample in samples if sample.published_part == TEST_PART}
        return Assignments(
            # The file may be shared, so it names no path.
            config=self.config.replace(from_file=None),
            parts=dict(sorted(parts.items())),
            published_test=sorted(published),
            cases=dict(sorted((self.cases | cases).items())),
            ancestors=list(ancestors),
        )


def recorded_cases(samples: Iterable[ListedSample]) -> dict[str, RecordedCase]:
    """Return the samples that are from the user's own files, by their IDs."""
    return {
        sample.sample_id: RecordedCase(sample.patient_id, sample.image_digest)
        for sample in samples
        if sample.image_digest
    }


def _other_spellings(
    samples: Sequence[ListedSample], recorded: set[str]
) -> Iterator[tuple[str, set[str]]]:
    """Yield the samples' patients, each with the `recorded` IDs that are spellings of theirs."""
    if not recorded:
        return
    by_key = defaultdict(set)
    for patient_id in recorded:
        by_key[person_key(patient_id)].add(patient_id)
    for sample in {sample.patient_id: sample for sample in samples}.values():
        patient_id = sample.patient_id
        if sample.original_patient_id:
            yield patient_id, recorded & possible_ids(patient_id, sample.original_patient_id)
        elif not (patient_id == sample.sample_id and is_serial_number(patient_id)):
            yield patient_id, by_key[person_key(patient_id)]
