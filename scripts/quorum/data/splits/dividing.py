"""Give each patient a part of the split, keeping duplicates together and earlier parts in force."""

from collections.abc import Collection, Mapping, Sequence

import pandas as pd

from quorum.config.cohort import SplitConfig
from quorum.core.errors import InputError
from quorum.core.logs import LOG
from quorum.data.samples.sample import ListedSample
from quorum.data.splits.checks import (
    NEW_SPLIT_FIX,
)
from quorum.data.splits.split import TEST_PART, TRAINING_PART, fold_name
from quorum.data.splits.stratification import (
    count_strata,
    extend_split,
    published_parts,
)
from quorum.images.duplicates import join_duplicates


def divide_patients(
    sample_table: pd.DataFrame,
    listed: Sequence[ListedSample],
    earlier_parts: Mapping[str, set[str]],
    seen: set[str],
    config: SplitConfig,
    *,
    needs_folds: bool,
    lone_fold: Collection[str] = (),
) -> dict[str, str]:
    """Return each patient's part: the published one, `train` if `seen`, an earlier or a new one.

    If some patients are to be a `lone_fold`, all others outside the test set get the part `train`.
    """
    # Patients are split by their original IDs, since pseudonyms follow a random key.
    original_ids = sample_table["original_patient_id"].fillna(sample_table["patient_id"])
    listed_id_of = dict(zip(original_ids, sample_table["patient_id"], strict=True))
    sample_table = sample_table.assign(patient_id=original_ids)
    part_of = published_parts(sample_table, config.num_folds)
    unassigned = count_strata(sample_table).drop(index=list(part_of))
    if len(unassigned):
        first_of = join_duplicates(
            original_ids.tolist(), [sample.duplicate_group for sample in listed]
        )
        joined = unassigned.groupby(first_of).sum()
        if num_joined := len(unassigned) - len(joined):
            LOG.warning(
                "warning: some patients have a duplicate of another patient's image. They are put "
                "into the same fold as that patient, so that no model is scored on an image that "
                "it was trained on. Patients affected: %d",
                num_joined,
            )
        groups: dict[str, list[str]] = {}
        for patient_id in unassigned.index:
            groups.setdefault(first_of[patient_id], []).append(listed_id_of[patient_id])
        sparse = _sparse_patients(listed, earlier_parts)
        trained = [
            first
            for first, members in groups.items()
            if not seen.isdisjoint(members) or sparse.issuperset(members)
        ]
        _refuse_unlocking(
            [patient for first in trained for patient in groups[first]], earlier_parts
        )
        joined = joined.drop(index=trained)
        earlier_part_of = {
            first: part
            for first in joined.index
            if (part := _shared_part(groups[first], earlier_parts))
        }
        if part_of:
            # If any part is published, no test set is added: the other patients all go to folds.
            config = config.replace(test_fraction=0.0)
        # If sparse masks leave too few patients for the folds, `checks.require_full_masks` says so.
        needs_folds = needs_folds and not sparse and not lone_fold
        assigned = extend_split(joined, earlier_part_of, config, needs_folds=needs_folds)
        if lone_fold:
            assigned |= {
                first: TRAINING_PART if set(groups[first]).isdisjoint(lone_fold) else fold_name(0)
                for first, part in assigned.items()
                if part != TEST_PART
            }
        assigned |= dict.fromkeys(trained, TRAINING_PART)
        part_of |= {patient_id: assigned[first_of[patient_id]] for patient_id in unassigned.index}
    return {listed_id_of[patient_id]: part for patient_id, part in part_of.items()}


def _refuse_unlocking(trained: Sequence[str], earlier_parts: Mapping[str, set[str]]) -> None:
    """Raise an `InputError` if patients who can't be held out are in the locked test set."""
    if locked := [patient for patient in trained if TEST_PART in earlier_parts.get(patient, ())]:
        raise InputError(
            f"the model that you are fine-tuning has learned from {len(locked)} patients of your "
            f"locked test set, such as {min(locked)}",
            "test patients who were never trained on",
            "rename them if they are different people who only have the same IDs, or "
            f"{NEW_SPLIT_FIX}",
        )


def _sparse_patients(
    listed: Sequence[ListedSample], earlier_parts: Mapping[str, set[str]]
) -> set[str]:
    """Return the patients with sparse masks and no fully labelled case, unless they are locked."""
    locked = {patient_id for patient_id, parts in earlier_parts.items() if TEST_PART in parts}
    fully_labelled = {sample.patient_id for sample in listed if sample.is_fully_labelled}
    return {sample.patient_id for sample in listed if sample.is_sparse} - fully_labelled - locked


def _shared_part(linked: Sequence[str], earlier_parts: Mapping[str, set[str]]) -> str | None:
    """Return the earlier part for patients who must stay together; None if all are new."""
    known = [patient_id for patient_id in linked if patient_id in earlier_parts]
    parts = {part for patient_id in known for part in earlier_parts[patient_id]}
    if TEST_PART in parts and len(parts) > 1:
        raise InputError(
            f"the cases of {', '.join(known)} now share a duplicate image or a patient ID, so they "
            "must stay together, but an earlier run put some of them into the locked test set and "
            f"others into {min(parts - {TEST_PART})}",
            "test patients who were never trained on",
            "remove those of these cases that were in the test set, or correct their patient IDs; "
            f"or {NEW_SPLIT_FIX}",
        )
    # Any fold comes before `train`.
    return min(parts, default=None)
