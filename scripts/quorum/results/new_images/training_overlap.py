"""Find the images of another folder that were in a model's training set.

The files are compared as `quorum inspect` compares them. The study's samples are compared too,
since they remain when its files are moved, edited or deleted.
"""

import contextlib
import functools
import os
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence, Set
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple, TypeAlias

from quorum.cases.case import FolderCase
from quorum.cases.data_set import StatedDataSet
from quorum.cases.hashes import case_hash
from quorum.cases.settings import SETTINGS_FILE
from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.files import sha256_file
from quorum.core.logs import collecting_warnings, progress
from quorum.core.pseudonyms import patient_digest
from quorum.core.tables import read_table
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.data.samples.patient_ids import is_listed_under_any_id
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.data.samples.source import SourceConfig
from quorum.data.splits.keyed_digests import restored_patients
from quorum.data.splits.seen_patients import has_foreign_key
from quorum.data.splits.split import TEST_PART
from quorum.images.dicom.series_info import VOLUME_MARK
from quorum.images.duplicates import PerceptualHash, find_duplicates, image_hash
from quorum.inference.description import ModelDescription
from quorum.inference.preparation import read_new_image
from quorum.names.patients import person_in_path
from quorum.names.spellings import person_key
from quorum.results.prediction.ensembles import Ensemble

IF_OTHER_PATIENTS = (
    "if these are other people who only have the same IDs, write `names_in_parts: "
    f"different_patients` into {SETTINGS_FILE} in the test folder"
)

_REASON = "learned in training"
_SAME_PATIENT = "patient seen in training"
# No case's name has a space.
_TRAINING = "the training image "

_Hashes: TypeAlias = dict[str, PerceptualHash | None]


class TrainingOverlap(NamedTuple):
    """What a folder shares with a model's training.

    Attributes:
        duplicates: By their names, the cases with a training image's content or DICOM UID, the
            other cases of their patients, and the cases with a training patient's ID.
        warnings: What only may be shared, or couldn't be checked.
        has_compared_images: Whether the content or the UID of any training image was at hand.
            Otherwise, a training image under another name would pass.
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
    """Compare cases with an ensemble's list of patients, and with the samples of its study.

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

    shards = sorted(results.glob("make_samples/*.h5"))
    source = read_description(results / "list_samples" / "description.json").source
    listing = results / "list_samples" / "samples.parquet"
    # A colleague's list of DICOM files is as private as the key of the pseudonyms.
    is_listed = os.access(listing, os.R_OK)
    training = _training_cases(listing, source, patients) if is_listed else {}
    known: _Hashes = {}
    listed_patients = [sample.patient_id for sample in read_listing(listing)] if is_listed else []
    if shards:
        with contextlib.closing(open_shards(shards)) as samples:
            # A cube doesn't look like its scan.
            known = _sample_hashes(samples, patients) if samples.is_whole else {}
            listed_patients = list(samples.patient_id)
    elsewhere = patients - set(map(patient_digest, listed_patients))
    prepared = _prepared_hashes(usable, folder.root, model) if known else {}
    duplicates = _with_same_content(prepared, known)
    has_compared_images = bool(known)
    compared = "only their resampled copies were" if known else "they weren't"

    known = _file_hashes(training, source, results, threads)
    new = {name: image.perceptual_hash for name, image in folder.images.items()}
    duplicates |= _with_same_content(new, known)
    duplicates |= _with_same_uid(cases, training.values())
    duplicates = _with_whole_patients(cases, duplicates)
    ids = {case.patient for case in training.values()}
    unlisted = elsewhere if is_listed else patients
    duplicates = _with_same_patient_id(usable, folder, ids, unlisted, duplicates) | duplicates
    has_uids = not isinstance(source, FolderSource) or any(
        case.is_series or case.instance_uid for case in training.values()
    )
    has_compared_images |= bool(known) or (bool(training) and has_uids)

    warnings = []
    if not is_listed:
        warnings.append(
            f"{listing} can't be read, so the training images' files, names and DICOM UIDs are "
            f"unknown, and {compared} compared with the test images"
        )
    if num_unread := len(training) - len(known):
        warnings.append(
            f"the files of {num_unread} training images can't be found, so {compared} compared "
            "with the test images, and cropped copies of them may be missed"
        )
    names = {person_key(name) for case in training.values() for name in (case.name, case.patient)}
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
    if elsewhere:
        warnings.append(
            f"{ensemble.name} also learned from {len(elsewhere)} patients who aren't among its "
            "study's samples, so Quorum can only check for their IDs, and not for their images"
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
        results = ensemble.results_folder
        if not results or not os.access(results / "list_samples" / "samples.parquet", os.R_OK):
            continue
        source = read_description(results / "list_samples" / "description.json").source
        patients = _learned_patients(ensemble)
        training = _training_cases(results / "list_samples" / "samples.parquet", source, patients)
        if not isinstance(source, FolderSource):
            learned.update(_with_same_uid(usable, training.values()))
            continue
        labelled = [
            case
            for case in training.values()
            if case.masks or case.category or case.legend.findings
        ]
        learned.update(_with_same_uid(usable, labelled))
        start = _working_folder(labelled, _root_of(source), results)
        files = {case.name: _image_files(case, start) for case in labelled if not case.is_series}
        learned |= _with_same_files(usable, files.values())
        gone = {name for name, paths in files.items() if not all(map(os.path.isfile, paths))}
        namesakes = [case for case in usable if case.name in gone - learned]
        if namesakes and (shards := sorted(results.glob("make_samples/*.h5"))):
            with contextlib.closing(open_shards(shards)) as samples:
                known = _sample_hashes(samples, patients) if samples.is_whole else {}
            learned.update(_with_same_content(_prepared_hashes(namesakes, root, model), known))
    return learned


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


def _root_of(source: FolderSource) -> Path:
    return Path(os.path.expandvars(os.path.expanduser(source.root or "")))


def _training_cases(
    listing: Path, source: SourceConfig, patients: Collection[str]
) -> dict[str, FolderCase]:
    """Return the cases of the patients with some `patient_digest`, by their samples' IDs."""
    listed = read_listing(listing)
    samples = [sample for sample in listed if patient_digest(sample.patient_id) in patients]
    if isinstance(source, FolderSource):
        # These have the real names, where the samples have pseudonyms.
        cases = {sample.sample_id: sample.recipe_as(FolderCase) for sample in samples}
        # Cubes may share their scan.
        id_of = {case.name: sample_id for sample_id, case in cases.items()}
        return {sample_id: cases[sample_id] for sample_id in id_of.values()}
    return {
        sample.sample_id: FolderCase(sample.sample_id, sample.patient_id, sample.series_uids)
        for sample in samples
    }


def _with_same_uid(
    cases: Sequence[FolderCase], training: Iterable[FolderCase]
) -> dict[str, DropReason]:
    known = {
        _series_of(uid) for case in training for uid in (*case.images, case.instance_uid) if uid
    }
    return {
        case.name: DropReason(_REASON, f"a training image has the same DICOM UID, {uid}")
        for case in cases
        for uid in (case.images if case.is_series else [case.instance_uid])
        if _series_of(uid) in known
    }


def _series_of(uid: str) -> str:
    return uid.partition(VOLUME_MARK)[0]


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


def _file_hashes(
    training: Mapping[str, FolderCase], source: SourceConfig, results: Path, threads: int
) -> _Hashes:
    """Return the hashes of those training images whose files can still be read."""
    if not isinstance(source, FolderSource):
        return {}
    root = _root_of(source)
    start = _working_folder(training.values(), root, results)

    def read(name: str) -> _Hashes:
        case = training[name]
        if not case.is_series:
            case = replace(case, images=tuple(str(start / path) for path in case.images))
        try:
            return {name: case_hash(case, start / root)}
        except Dropped, InputError, OSError:
            return {}

    hashes: _Hashes = {}
    with ThreadPoolExecutor(threads) as pool:
        for entry in progress(pool.map(read, training), "training images read", len(training)):
            hashes |= entry
    return hashes


def _working_folder(training: Iterable[FolderCase], root: Path, results: Path) -> Path:
    """Return where a study's relative paths start: usually above its results, or else here."""
    for case in training:
        path = root / case.series_files[0][0] if case.is_series else case.images[0]
        for parent in results.resolve().parents:
            if os.path.exists(parent / path):
                return parent
    return Path()


def _sample_hashes(samples: SampleSet, patients: Collection[str]) -> _Hashes:
    return {
        samples.sample_id[index]: image_hash(samples.image(index))
        for index, patient_id in enumerate(samples.patient_id)
        if patient_digest(patient_id) in patients
    }


def _prepared_hashes(cases: Sequence[FolderCase], root: Path, model: ModelDescription) -> _Hashes:
    hashes = {}
    for case in progress(cases, "compared with the training"):
        # Its prediction meets the same faults and warnings, and reports them.
        with contextlib.suppress(Dropped, InputError, MemoryError), collecting_warnings():
            hashes[case.name] = image_hash(read_new_image(case, root, model).prepared.values)
    return hashes


def _with_same_content(new: _Hashes, known: _Hashes) -> dict[str, DropReason]:
    image_hashes = new | {_TRAINING + name: value for name, value in known.items()}
    duplicates: dict[str, DropReason] = {}
    for group in find_duplicates({name: value for name, value in image_hashes.items() if value}):
        if originals := [name for name in group if name.startswith(_TRAINING)]:
            reason = DropReason(_REASON, f"it is a duplicate of {originals[0]}")
            duplicates |= {name: reason for name in group if name not in originals}
    return duplicates
