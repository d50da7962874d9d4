"""What binds a new split: the parts that other studies gave, and whom earlier models have seen."""

from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from quorum.config.cohort import SplitConfig
from quorum.config.types import expand_path
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.provenance import record_inputs
from quorum.core.pseudonyms import patient_digest
from quorum.data.samples.patient_ids import is_among
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.assignments import Assignments, RecordedCase, recorded_cases
from quorum.data.splits.split import TEST_PART, TRAINING_PART, fold_name
from quorum.metrics.bootstrap import MIN_PATIENTS


def find_seen_patients(
    listed: Sequence[ListedSample], learned: set[str], ancestors: Sequence[Assignments]
) -> set[str]:
    """Return the patients whose `patient_digest`, now or in an earlier study, is in `learned`."""
    patients = {sample.patient_id: sample.original_patient_id for sample in listed}
    still_named = learned - _reassigned_digests(recorded_cases(listed).values(), ancestors)
    seen = {name for name, original in patients.items() if is_among(still_named, name, original)}
    seen |= _learned_before(listed, learned, ancestors)
    if only_by_id := seen.difference(*(earlier.known_by_image(listed) for earlier in ancestors)):
        LOG.warning(
            "warning: the model that you are fine-tuning has learned from %d patients with the IDs "
            "of yours, such as %s, so they are never held out for scoring. If they are different "
            "people who only have the same IDs, rename them",
            len(only_by_id),
            min(only_by_id),
        )
    if seen:
        LOG.info("%d patients are never held out: the earlier model learned from them", len(seen))
    return seen


def reassigned_digests(results: Path) -> set[str]:
    """Return the `patient_digest` of the earlier study's IDs that now mean other patients.

    A model that learned from such an ID has seen its images, which the split knows by other IDs.
    """
    path = results / "split_patients" / "assignments.json"
    if not path.is_file():
        return set()
    record = Assignments.read(path)
    return _reassigned_digests(record.cases.values(), record.ancestors)


def inherited_test_set(
    listed: Sequence[ListedSample], learned: set[str], ancestors: Sequence[Assignments]
) -> dict[str, set[str]]:
    """Return the part of the patients whom an earlier study locked, and none has learned from."""
    trained = _learned_before(listed, learned, ancestors)
    return {
        patient_id: {TEST_PART}
        for earlier in ancestors
        for patient_id, parts in earlier.binding_under(earlier.config).parts_of(listed).items()
        if parts == {TEST_PART} and patient_id not in trained
    }


def inherited_folds(
    listed: Sequence[ListedSample],
    ancestors: Sequence[Assignments],
    folds: Collection[int],
    seen: set[str],
) -> dict[str, set[str]]:
    """Return the folds of the patients whom the fine-tuned models held out, given those `folds`."""
    held_out = set(map(fold_name, folds))
    return {
        patient_id: parts
        for earlier in ancestors[:1]
        for patient_id, parts in earlier.parts_of(listed).items()
        if parts <= held_out and patient_id not in seen
    }


def has_few_new_patients(listed: Sequence[ListedSample], known: Collection[str]) -> bool:
    """Return whether those who aren't `known` are too few for folds, and have none of their own."""
    if any(sample.published_part not in (None, TEST_PART, TRAINING_PART) for sample in listed):
        return False
    scorable = {sample.patient_id for sample in listed if not sample.is_sparse}
    return len(scorable.difference(known)) < MIN_PATIENTS * SplitConfig().num_folds


def with_parts_of_others(
    own_parts: Mapping[str, set[str]],
    others: Sequence[Assignments],
    listed: Sequence[ListedSample],
    seen: set[str],
    config: SplitConfig,
) -> dict[str, set[str]]:
    """Add the parts that other studies gave to patients who have no fold or test part here.

    A study with another `test_fraction` has a split of its own. Patients whom an earlier model has
    `seen` are never held out.
    """
    parts_of = dict(own_parts)
    for other in others:
        if other.config.test_fraction != config.test_fraction:
            continue
        for patient_id, parts in other.binding_under(config).parts_of(listed).items():
            lacks_fold = parts_of.get(patient_id) == {TRAINING_PART} and TEST_PART not in parts
            if patient_id not in seen and (patient_id not in parts_of or lacks_fold):
                parts_of[patient_id] = parts
    return parts_of


def read_imported_parts(listed: Sequence[ListedSample], config: SplitConfig) -> dict[str, set[str]]:
    """Return the patients' parts in the file `config.from_file`, if there is one."""
    if config.from_file is None:
        return {}
    path = expand_path(config.from_file, "split_patients.from_file")
    imported = Assignments.read(path)
    record_inputs(from_file=path)
    if imported.config.num_folds != config.num_folds:
        raise InputError(
            f"the split that you import with split_patients.from_file, {path}, has "
            f"{imported.config.num_folds} folds",
            f"{config.num_folds} folds, as in your setting split_patients.num_folds",
            f"set split_patients.num_folds to {imported.config.num_folds} in your config file",
        )
    parts = imported.parts_of(listed)
    if not parts:
        raise InputError(
            f"the split that you import with split_patients.from_file, {path}, has none of the "
            "patients in your data",
            "a split of the same patients, recognised by their IDs or by their files",
            "set split_patients.from_file to the assignments.json of a run on these patients, or "
            "remove the setting",
        )
    if others := {sample.patient_id for sample in listed} - parts.keys():
        LOG.warning(
            "warning: the split that you import from %s doesn't have %d of your patients, such as "
            "%s, so Quorum assigns them itself",
            *(path.name, len(others), min(others)),
        )
    return parts


def _reassigned_digests(
    cases: Collection[RecordedCase], ancestors: Sequence[Assignments]
) -> set[str]:
    reassigned = ancestors[0].reassigned_ids(cases) if ancestors else set()
    return {patient_digest(case.patient_id) for case in cases if case.patient_id in reassigned}


def _learned_before(
    listed: Sequence[ListedSample], learned: set[str], ancestors: Sequence[Assignments]
) -> set[str]:
    """Return the patients whose `patient_digest` in an earlier study is in `learned`."""
    seen = set()
    for earlier in ancestors:
        # The model lists its patients by the IDs of its own study.
        reassigned = earlier.reassigned_ids(ancestors[0].cases.values())
        for patient_id, ids in earlier.earlier_ids(listed).items():
            if not learned.isdisjoint(map(patient_digest, ids - reassigned)):
                seen.add(patient_id)
    return seen
