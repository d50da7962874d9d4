"""Refuse a split that would spoil the test set or a fold, and warn of patients who move."""

from collections.abc import Mapping, Sequence

from pydantic import ValidationError

from quorum.cases.case import FolderCase
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.core.pseudonyms import patient_digest
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.assignments import Assignments
from quorum.data.splits.split import TEST_PART, TRAINING_PART, fold_name

NEW_SPLIT_FIX = (
    "start over with a new split, by deleting the folder split_patients from every results folder "
    "that uses these data"
)


def refuse_seen_held_out(part_of: Mapping[str, str], seen: set[str], learned: set[str]) -> None:
    """Raise an `InputError` if the data set's own split would score `seen` patients as new."""
    for patient_id in sorted(seen):
        part = part_of[patient_id]
        # A training checks its own fold, which may be free of them, but it only knows the IDs.
        is_hidden = patient_digest(patient_id) not in learned
        if part == TEST_PART or (part != TRAINING_PART and is_hidden):
            raise InputError(
                f"the model that you are fine-tuning has learned from the patient {patient_id}, "
                f"but your data set's own split puts this patient into {part} to be scored",
                "to score only patients whom that model has never seen",
                "move this patient's cases to the training cases; if it is a different person with "
                "the same ID, rename the cases",
            )


def refuse_trained_in_test_set(
    part_of: Mapping[str, str], recorded_parts: Mapping[str, set[str]]
) -> None:
    """Raise an `InputError` if patients whom earlier runs trained on would enter the test set."""
    entering = [
        patient_id
        for patient_id, parts in recorded_parts.items()
        if part_of[patient_id] == TEST_PART and parts != {TEST_PART}
    ]
    if entering:
        raise InputError(
            f"{len(entering)} patients who were used for training in earlier runs would enter the "
            f"test set, such as {min(entering)}",
            "test patients who were never trained on",
            "undo your change to the data folder's test cases, or to the split that you import "
            f"with split_patients.from_file; or {NEW_SPLIT_FIX}",
        )


def refuse_conflicting_folds(
    part_of: Mapping[str, str],
    listed: Sequence[ListedSample],
    recorded_parts: Mapping[str, set[str]],
) -> None:
    """Raise an `InputError` if the folds in a folder's table or paths would move a patient."""
    for sample in listed:
        part = part_of[sample.patient_id]
        earlier = recorded_parts.get(sample.patient_id, set()) - {part, TRAINING_PART}
        if earlier and part == _part_in_folder(sample):
            raise InputError(
                "the cross-validation folds that your data folder specifies (in a table or in its "
                "paths) disagree with the recorded split of an earlier run: they move "
                f"{sample.patient_id} from {min(earlier)} to {part}",
                "each patient to stay in the same fold from run to run",
                "remove the folds from your table or paths, to keep the earlier split; or "
                f"{NEW_SPLIT_FIX}",
            )


def require_full_masks(
    listed: Sequence[ListedSample], part_of: Mapping[str, str], num_folds: int
) -> None:
    """Raise an `InputError` if sparse masks leave a fold without a case to score on."""
    if not any(sample.is_sparse for sample in listed):
        return
    parts = {part_of[sample.patient_id] for sample in listed if sample.is_fully_labelled}
    if not parts.issuperset(map(fold_name, range(num_folds))):
        raise InputError(
            "some cross-validation folds have no fully labelled case, only scribbles or single "
            "labelled slices, on which a Dice would say little",
            f"a fully labelled patient in each of the {num_folds} folds",
            "label more cases fully, or train on all cases without getting a score, by adding "
            "--config 'run_folds=[]'",
        )


def check_test_fraction(part_of: Mapping[str, str], earlier: float, wanted: float) -> None:
    """Say if the test set can't follow a changed `test_fraction`; raise if there is none at all."""
    if wanted == earlier:
        return
    num_locked = list(part_of.values()).count(TEST_PART)
    if wanted > earlier and not num_locked:
        raise InputError(
            f"you asked for a test set (split_patients.test_fraction is now {wanted:g}), but all "
            "patients were used for training in earlier runs",
            "patients who were never trained on, to form the test set",
            f"add new patients to your data, or {NEW_SPLIT_FIX}",
        )
    if num_locked:
        LOG.warning(
            "warning: split_patients.test_fraction has changed from %g to %g, but patients who are "
            "in the test set stay there, and only new patients can join them. The test set now has "
            "%d of %d patients. To apply the new fraction to all patients, %s",
            *(earlier, wanted, num_locked, len(part_of), NEW_SPLIT_FIX),
        )


def warn_of_moves(
    part_of: Mapping[str, str], earlier_parts: Mapping[str, set[str]], origin: str
) -> None:
    """Warn of the patients who had another part in `origin`, unless they get their first fold."""
    moves = [
        (patient_id, earlier, part_of[patient_id])
        for patient_id, parts in sorted(earlier_parts.items())
        for earlier in sorted(parts - {part_of[patient_id]})
        if earlier != TRAINING_PART
    ]
    if not moves:
        return
    LOG.warning(
        "warning: your settings or data have changed (such as renamed, duplicated or removed "
        "cases), and the changes move %d patients to another fold or set, such as %s from %s to "
        "%s; %d leave the test set. The new scores can't be compared with those of %s",
        len({patient_id for patient_id, _, _ in moves}),
        *moves[0],
        sum(earlier == TEST_PART for _, earlier, _ in moves),
        origin,
    )


def report_earlier_test_set(
    part_of: Mapping[str, str], listed: Sequence[ListedSample], ancestors: Sequence[Assignments]
) -> None:
    """Say what becomes of the earlier studies' test patients; raise if there are no others."""
    locked = {
        patient_id
        for earlier in ancestors
        for patient_id, parts in earlier.parts_of(listed).items()
        if TEST_PART in parts
    }
    if not locked:
        return
    num_kept = sum(part_of[patient_id] == TEST_PART for patient_id in locked)
    if num_kept == len(part_of):
        raise InputError(
            f"no patient is left to train on: all {num_kept} patients, such as {min(locked)}, are "
            "in the test set of the model that you are fine-tuning, and stay held out",
            "patients to train on, outside that test set",
            "add other patients; or, if these are different people who only have the same IDs, "
            "rename them",
        )
    only_by_id = locked.difference(*(earlier.known_by_image(listed) for earlier in ancestors))
    if num_kept == len(locked) and not only_by_id:
        LOG.info("the earlier study's %d test patients stay in the test set", num_kept)
        return
    advice = ". If they are different people who only have the same IDs, rename them"
    LOG.warning(
        "warning: %d patients, such as %s, were in the test set of the model that you are "
        "fine-tuning: %d stay in the test set, and %d are used for training%s",
        *(len(locked), min(only_by_id or locked), num_kept, len(locked) - num_kept),
        advice if only_by_id else "",
    )


def _part_in_folder(sample: ListedSample) -> str | None:
    try:
        return sample.recipe_as(FolderCase).published_part
    except ValidationError:
        return None
