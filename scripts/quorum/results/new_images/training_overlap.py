"""Find the images of another folder that a model, or its starting weights, has learned from."""

import contextlib
import functools
import os
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence, Set
from pathlib import Path
from typing import NamedTuple, override

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.files import sha256_file
from quorum.core.logs import collecting_warnings, progress
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.patient_ids import is_listed_under_any_id
from quorum.data.splits.keyed_digests import restore_digests, restored_patients, studies_with_key
from quorum.data.splits.known_images import (
    Hashes,
    NewImages,
    Recognition,
    StudyImages,
    recognise_images,
    same_content,
    same_uids,
)
from quorum.data.splits.seen_patients import has_foreign_key
from quorum.data.splits.split import TEST_PART
from quorum.images.duplicates import image_hash
from quorum.inference.description import ModelDescription
from quorum.inference.preparation import read_new_image
from quorum.learning.training.lineage import find_lineage
from quorum.names.patients import person_in_path
from quorum.names.spellings import person_key
from quorum.results.prediction.ensembles import Ensemble

IF_OTHER_PATIENTS = (
    "if these are other people who only have the same IDs, write `names_in_parts: "
    f"different_patients` into {SETTINGS_FILE} in the test folder"
)

_REASON = "learned in training"
_SAME_PATIENT = "patient seen in training"


class TrainingOverlap(NamedTuple):
    """What a folder shares with a model's training.

    Attributes:
        duplicates: By their names, the cases with a training image's content or DICOM UID, the
            other cases of their patients, and the cases with a training patient's ID.
        warnings: What only may be shared, or couldn't be checked.
        has_compared_images: Whether the content or the UID of training images was at hand, for
            the model's study and those before it. Otherwise, one under another name would pass.
    """

    duplicates: dict[str, DropReason]
    warnings: list[str]
    has_compared_images: bool


def find_overlap(
    ensemble: Ensemble,
    model: ModelDescription,
    cases: Sequence[FolderCase],
    folder: StatedDataSet,
    threads: int,
) -> TrainingOverlap:
    """Compare cases with an ensemble's list of patients, and with the images of its studies.

    Args:
        ensemble: The trained runs.
        model: Their description. The cases are prepared for it, as the samples were.
        cases: Those of the folder.
        folder: The folder that they are from.
        threads: Number of training images to read at a time.
    """
    results = ensemble.results_folder
    patients = _learned_patients(ensemble)
    usable = [case for case in cases if not case.dropped]
    if not (results and patients):
        of_patients = _with_same_patient_id(usable, folder, set(), patients, duplicates=())
        return TrainingOverlap(of_patients, warnings=[], has_compared_images=False)

    studies, unaccounted, has_compared_images = _training_studies(ensemble, results, patients)
    new = _PreparedImages(usable, folder, model)
    duplicates: dict[str, DropReason] = {}
    warnings: list[str] = []
    for study in studies:
        recognition = recognise_images(new, study, threads)
        duplicates |= {
            name: DropReason(_REASON, _describe_match(new.cases[name], study, min(originals)))
            for name, originals in recognition.originals.items()
        }
        has_compared_images &= recognition.has_compared
        warnings += _describe_gaps(study, recognition)
    duplicates = _with_whole_patients(cases, duplicates)
    training = [case for study in studies for case in study.cases.values()]
    ids = {case.patient for case in training}
    unlisted = unaccounted if all(study.is_listed for study in studies) else patients
    duplicates = _with_same_patient_id(usable, folder, ids, unlisted, duplicates) | duplicates

    names = {person_key(name) for case in training for name in (case.name, case.patient)}
    scored = [case for case in usable if case.name not in duplicates]
    namesakes = [
        case.name for case in scored if names & {person_key(case.name), person_key(case.patient)}
    ]
    if namesakes and folder.settings.names_in_parts != "different_patients":
        warnings.append(
            f"{len(namesakes)} cases or their patients have the same name as one in the training "
            f"data, such as {namesakes[0]}; their images differ, so they are scored. If they "
            f"are the same patients, write `names_in_parts: same_patients` into {SETTINGS_FILE} "
            "in the test folder"
        )
    if unaccounted:
        warnings.append(
            f"{ensemble.name} also learned from {len(unaccounted)} patients whose study can't be "
            "found, so Quorum can only check for their IDs, and not for their images"
        )
    return TrainingOverlap(duplicates, warnings, has_compared_images)


def find_training_images(
    ensembles: Sequence[Ensemble], model: ModelDescription, cases: Sequence[FolderCase], root: Path
) -> set[str]:
    """Return the names of the new images that any ensemble has learned from, with their labels.

    Unlike `find_overlap`, this is quick, and seeks no altered copy. An image must have the content
    of a training image's file, or its DICOM UID. If that file is gone, it must have its name, and
    look like its sample.
    """
    usable = [case for case in cases if not case.dropped]
    learned: set[str] = set()
    for ensemble in ensembles:
        if not (results := ensemble.results_folder):
            continue
        study = StudyImages(results, _learned_patients(ensemble))
        is_folder = isinstance(study.source, FolderSource)
        labelled = {
            case.name: case
            for case in study.cases.values()
            if not is_folder or case.masks or case.category or case.legend.findings
        }
        learned.update(
            name for name, _ in same_uids({case.name: case for case in usable}, labelled)
        )
        if not is_folder:
            continue
        files = {
            name: _image_files(case, study.working_folder)
            for name, case in labelled.items()
            if not case.is_series
        }
        learned |= _with_same_files(usable, files.values())
        gone = {name for name, paths in files.items() if not all(map(os.path.isfile, paths))}
        if namesakes := [case for case in usable if case.name in gone - learned]:
            prepared = _prepared_hashes(namesakes, root, model)
            learned.update(name for name, _ in same_content(prepared, study.sample_hashes()))
    return learned


class _PreparedImages(NewImages):
    """A folder's cases, whose files the door has hashed, and which a model prepares as samples."""

    def __init__(
        self, cases: Sequence[FolderCase], folder: StatedDataSet, model: ModelDescription
    ) -> None:
        super().__init__({case.name: case for case in cases}, folder.root)
        self._folder = folder
        self._model = model

    @functools.cached_property
    @override
    def file_hashes(self) -> Hashes:
        images = self._folder.images
        return {name: images[name].perceptual_hash for name in images if name in self.cases}

    @override
    def sample_hashes(self, known: StudyImages) -> Hashes:
        # A fine-tuning inherits its grid, so one preparation serves for all studies.
        return self._prepared

    @functools.cached_property
    def _prepared(self) -> Hashes:
        return _prepared_hashes(list(self.cases.values()), self._root, self._model)


class _TrainingStudies(NamedTuple):
    """The images that an ensemble has learned from.

    Attributes:
        studies: Those of its own study, and then of the studies behind its starting weights.
        unaccounted: The `patient_digest` of its patients who are in none of these.
        is_whole: False if that may hide private images. Pretrained weights know public ones.
    """

    studies: list[StudyImages]
    unaccounted: set[str]
    is_whole: bool


def _training_studies(ensemble: Ensemble, results: Path, patients: Set[str]) -> _TrainingStudies:
    own = StudyImages(results, patients)
    elsewhere = set(patients - own.all_patients)
    file = ensemble.files[0]
    stored = {digest for run in ensemble.models for digest in run.patients}
    private = {
        keyed: plain
        for keyed, plain in restore_digests(stored, file).items()
        if plain in elsewhere and ":" in keyed
    }
    learned, is_whole = find_lineage(file.parent, ensemble.run.settings.start_from)
    # Copied weights don't say where they are from, but the keys of their patients do.
    folders = dict.fromkeys([*learned, *studies_with_key(private, file)])
    earlier = [
        StudyImages(folder, learned.get(folder, set()) | elsewhere)
        for folder in folders
        if folder != results
    ]
    earlier = [study for study in earlier if study.cases or not study.is_listed]
    unaccounted = elsewhere.difference(*(study.all_patients for study in earlier))
    is_whole &= unaccounted.isdisjoint(private.values())
    return _TrainingStudies([own, *earlier], unaccounted, is_whole)


def _describe_match(case: FolderCase, study: StudyImages, sample_id: str) -> str:
    original = {sample_id: study.cases[sample_id]} if sample_id in study.cases else {}
    if same_uids({case.name: case}, original):
        return f"it has the same DICOM UID as the training image {sample_id}"
    return f"it is a duplicate of the training image {sample_id}"


def _describe_gaps(study: StudyImages, recognition: Recognition) -> Iterator[str]:
    """Yield a warning for each part of a study that couldn't be compared."""
    compared = "they weren't"
    if recognition.has_compared_samples:
        compared = "only their resampled copies were"
    if not study.is_listed:
        yield (
            f"{study.listing} can't be read, so the training images' files, names and DICOM UIDs "
            f"are unknown, and {compared} compared with the test images"
        )
    if recognition.num_unread:
        yield (
            f"the files of {recognition.num_unread} training images can't be found, so {compared} "
            "compared with the test images, and cropped copies of them may be missed"
        )


def _learned_patients(ensemble: Ensemble) -> set[str]:
    """Return the `patient_digest` of each patient whom an ensemble has learned from.

    If it keeps them secret, or their key can't be read, all patients of its study count, except
    those of the test set.
    """
    stored = {digest for run in ensemble.models for digest in run.patients}
    listed = restored_patients(stored, ensemble.files[0])
    results = ensemble.results_folder
    if not (results and (results / "split_patients" / "splits.csv").is_file()):
        return listed
    splits = read_table(results / "split_patients" / "splits.csv", "splits")
    patient_ids = splits.loc[splits["part"] != TEST_PART, "patient_id"]
    of_study = set(map(patient_digest, patient_ids))
    is_unreadable = listed.isdisjoint(of_study) and has_foreign_key(patient_ids, listed)
    return of_study if is_unreadable or not listed else listed


def _image_files(case: FolderCase, start: Path = Path()) -> list[Path]:
    return [start / path for path in case.images]


def _with_same_files(cases: Iterable[FolderCase], training: Iterable[Sequence[Path]]) -> set[str]:
    """Return the cases whose files have the content of a training image's."""
    digest = functools.cache(sha256_file)
    by_sizes = defaultdict(list)
    for files in training:
        if all(os.access(file, os.R_OK) for file in files):
            by_sizes[tuple(map(os.path.getsize, files))].append(files)

    @functools.cache
    def digests_of(sizes: tuple[int, ...]) -> set[tuple[str, ...]]:
        return {tuple(map(digest, files)) for files in by_sizes[sizes]}

    same = set()
    for case in cases:
        files = [file.absolute() for file in _image_files(case)]
        # Its prediction reports a file that can't be read. A series has none of this name.
        with contextlib.suppress(OSError):
            sizes = tuple(map(os.path.getsize, files))
            if sizes in by_sizes and tuple(map(digest, files)) in digests_of(sizes):
                same.add(case.name)
    return same


def _with_same_patient_id(
    cases: Sequence[FolderCase],
    folder: StatedDataSet,
    ids: Iterable[str],
    digests: Set[str],
    duplicates: Collection[str],
) -> dict[str, DropReason]:
    """Return why the cases of patients with a training patient's ID are excluded.

    The training patients are given by their `ids`, or else by their `digests`.

    Any folder may have a `case1`. So a mere file name only counts if the folder's settings say so,
    or if a training image has kept its name, which shows that both folders are from one collection.
    """
    if folder.settings.names_in_parts == "different_patients":
        return {}
    known = set(map(person_key, ids))
    namesakes = [
        case
        for case in cases
        if person_key(case.patient) in known or is_listed_under_any_id(digests, case.patient)
    ]
    are_names_ids = folder.settings.names_in_parts == "same_patients"
    are_names_ids |= any(case.name in duplicates for case in namesakes)
    reason = DropReason(_SAME_PATIENT, f"a training patient has the same ID; {IF_OTHER_PATIENTS}")
    return {
        case.name: reason
        for case in namesakes
        if are_names_ids or case.patient != case.name or person_in_path(case.patient)
    }


def _with_whole_patients(
    cases: Sequence[FolderCase], duplicates: Mapping[str, DropReason]
) -> dict[str, DropReason]:
    """Return why each usable case of the duplicates' patients is excluded."""
    reason_of = {
        case.patient: DropReason(
            _SAME_PATIENT,
            f"the same patient has the image {case.name}, which the model was trained on",
        )
        for case in cases
        if case.name in duplicates
    }
    return {
        case.name: duplicates.get(case.name, reason_of[case.patient])
        for case in cases
        if case.patient in reason_of and not case.dropped
    }


def _prepared_hashes(cases: Sequence[FolderCase], root: Path, model: ModelDescription) -> Hashes:
    hashes = {}
    for case in progress(cases, "compared with the training"):
        # Its prediction meets the same faults and warnings, and reports them.
        with contextlib.suppress(Dropped, InputError, MemoryError), collecting_warnings():
            hashes[case.name] = image_hash(read_new_image(case, root, model).prepared.values)
    return hashes
