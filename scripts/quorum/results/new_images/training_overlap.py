"""Find the images of another folder that were in a model's training set."""

import contextlib
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from quorum.core.errors import Dropped, DropReason, InputError
from quorum.core.logs import collecting_warnings, progress
from quorum.core.pseudonyms import patient_digest
from quorum.data.datasets.folder import FolderSource
from quorum.data.samples.checks import image_hash
from quorum.data.samples.description import read_description
from quorum.data.samples.listing import read_listing
from quorum.data.samples.shards import SampleSet, open_shards
from quorum.folders.cases import Case
from quorum.folders.duplicates import PerceptualHash, find_duplicates
from quorum.inference.description import ModelDescription
from quorum.inference.preparation import read_new_image
from quorum.results.prediction.ensembles import Ensemble

_REASON = "learned in training"
# No case's name has a space.
_TRAINING = "the training image "


class Overlap(NamedTuple):
    """What a folder shares with a model's training.

    Attributes:
        duplicates: By their names, the cases with a training image's content or DICOM UID.
        warnings: What only may be shared, or couldn't be checked.
    """

    duplicates: dict[str, DropReason]
    warnings: list[str]


def find_overlap(
    ensemble: Ensemble, model: ModelDescription, cases: Sequence[Case], root: Path
) -> Overlap:
    """Compare cases with the samples in an ensemble's results folder.

    Args:
        ensemble: The trained runs.
        model: Their description. The cases are prepared for it, as the samples were.
        cases: From `fit_to_model`.
        root: The folder that the files of their series are relative to.
    """
    results = ensemble.results_folder
    patients = {digest for run in ensemble.models for digest in run.patients}
    shards = sorted(results.glob("make_samples/*.h5")) if results else []
    if not (results and patients and shards):
        unchecked = f"Quorum can't check whether {ensemble.name} learned from these images"
        return Overlap({}, [f"{unchecked}, because its study's samples aren't beside it"])

    training = _training_cases(results, patients)
    usable = [case for case in cases if not case.dropped]
    with contextlib.closing(open_shards(shards)) as samples:
        duplicates = _with_same_content(usable, root, model, samples, patients)
        num_elsewhere = len(patients - set(map(patient_digest, samples.patient_id)))
    duplicates |= _with_same_uid(usable, training)

    warnings = []
    names = {name for case in training for name in (case.name, case.patient)}
    scored = [case for case in usable if case.name not in duplicates]
    if namesakes := [case.name for case in scored if names & {case.name, case.patient}]:
        warnings.append(
            f"{len(namesakes)} cases or their patients have a name from the training, such as "
            f"{namesakes[0]}; their images differ, so they are scored"
        )
    if num_elsewhere:
        warnings.append(
            f"{ensemble.name} also learned from {num_elsewhere} patients who aren't among its "
            "study's samples, so Quorum can't check for their images"
        )
    return Overlap(duplicates, warnings)


def _training_cases(results: Path, patients: Collection[str]) -> list[Case]:
    """Return the names and UIDs of some patients' samples, given their `patient_digest`."""
    source = read_description(results / "list_samples" / "description.json").source
    listed = read_listing(results / "list_samples" / "samples.parquet")
    samples = [sample for sample in listed if patient_digest(sample.patient_id) in patients]
    if isinstance(source, FolderSource):
        # These have the real names, where the samples have pseudonyms.
        return [sample.recipe_as(Case) for sample in samples]
    return [Case(sample.sample_id, sample.patient_id, sample.series_uids) for sample in samples]


def _with_same_uid(cases: Sequence[Case], training: Sequence[Case]) -> dict[str, DropReason]:
    known = {uid for case in training for uid in (*case.images, case.instance_uid) if uid}
    return {
        case.name: DropReason(_REASON, f"a training image has the same DICOM UID, {uid}")
        for case in cases
        for uid in (case.images if case.is_series else [case.instance_uid])
        if uid in known
    }


def _with_same_content(
    cases: Sequence[Case],
    root: Path,
    model: ModelDescription,
    samples: SampleSet,
    patients: Collection[str],
) -> dict[str, DropReason]:
    image_hashes: dict[str, PerceptualHash | None] = {
        _TRAINING + samples.sample_id[index]: image_hash(samples.image(index))
        for index, patient_id in enumerate(samples.patient_id)
        if patient_digest(patient_id) in patients
    }
    for case in progress(cases, "compared with the training"):
        # Its prediction meets the same faults and warnings, and reports them.
        with contextlib.suppress(Dropped, InputError, MemoryError), collecting_warnings():
            prepared = read_new_image(case, root, model).prepared
            image_hashes[case.name] = image_hash(prepared.values)

    duplicates: dict[str, DropReason] = {}
    for group in find_duplicates({name: value for name, value in image_hashes.items() if value}):
        if originals := [name for name in group if name.startswith(_TRAINING)]:
            reason = DropReason(_REASON, f"it is a duplicate of {originals[0]}")
            duplicates |= {name: reason for name in group if name not in originals}
    return duplicates
